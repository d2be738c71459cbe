/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * The two tc programs of the VXLAN device through which a farm forwards across subnets. Nothing
 * that arrives there reaches the network stack directly: a client's packet enters the card of its
 * VIP, where the packet filter and the firewall judge it. See "Tunnel" in docs/internals/filter.md.
 */
/* clang-format off */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/pkt_cls.h>
#include <stdbool.h>
#include <stddef.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "filter/tunnel_abi.h"
/* clang-format on */

#define TUNNEL_TTL 64
#define TUNNEL_IPV4 bpf_htonl(0xffff)

struct {
  __uint(type, BPF_MAP_TYPE_ARRAY);
  __uint(max_entries, 1);
  __type(key, __u32);
  __type(value, struct tunnel_settings);
} settings SEC(".maps");

/* The loader sets the sizes of these two maps. */
struct {
  __uint(type, BPF_MAP_TYPE_HASH);
  __uint(max_entries, 1);
  __type(key, struct tunnel_addr);
  __type(value, struct tunnel_path);
} paths SEC(".maps");

struct {
  __uint(type, BPF_MAP_TYPE_HASH);
  __uint(max_entries, 1);
  __type(key, struct tunnel_addr);
  __type(value, struct tunnel_card);
} cards SEC(".maps");

static __always_inline const struct tunnel_settings* read_settings(void) {
  __u32 zero = 0;
  return bpf_map_lookup_elem(&settings, &zero);
}

static __always_inline __u64 destination_mac(struct __sk_buff* skb) {
  __u64 mac = 0;
  bpf_skb_load_bytes(skb, 0, &mac, ETH_ALEN);
  return mac;
}

/* Tells the device which outer header the frame gets. Returns 0 on success. */
static __always_inline long address_frame(struct __sk_buff* skb, const struct tunnel_ends* ends,
                                          __u32 vni) {
  struct bpf_tunnel_key key = {.tunnel_id = vni, .tunnel_ttl = TUNNEL_TTL};
  if (ends->remote.words[0] != 0) {
    __builtin_memcpy(key.remote_ipv6, &ends->remote, sizeof(key.remote_ipv6));
    __builtin_memcpy(key.local_ipv6, &ends->local, sizeof(key.local_ipv6));
    return bpf_skb_set_tunnel_key(skb, &key, sizeof(key), BPF_F_TUNINFO_IPV6);
  }
  if (ends->remote.words[2] != TUNNEL_IPV4) return -1;
  key.remote_ipv4 = bpf_ntohl(ends->remote.words[3]);
  key.local_ipv4 = bpf_ntohl(ends->local.words[3]);
  return bpf_skb_set_tunnel_key(skb, &key, sizeof(key), 0);
}

/* Returns the path over which a frame has come, or NULL if no server of this cluster sent it. */
static __always_inline struct tunnel_path* path_of(struct __sk_buff* skb,
                                                   const struct tunnel_settings* s) {
  struct bpf_tunnel_key key = {};
  struct tunnel_addr from = {};
  if (!bpf_skb_get_tunnel_key(skb, &key, sizeof(key), 0)) {
    from.words[2] = TUNNEL_IPV4;
    from.words[3] = bpf_htonl(key.remote_ipv4);
  } else if (!bpf_skb_get_tunnel_key(skb, &key, sizeof(key), BPF_F_TUNINFO_IPV6) &&
             key.remote_ipv6[0] != 0) {
    __builtin_memcpy(&from, key.remote_ipv6, sizeof(from));
  } else {
    return NULL;
  }
  __u64 token = 0;
  __builtin_memcpy(&token, s->token, ETH_ALEN);
  if (key.tunnel_id != s->vni || destination_mac(skb) != token) return NULL;
  return bpf_map_lookup_elem(&paths, &from);
}

/* Returns the card of a packet's destination, or NULL if that is not a VIP of the tunnel. */
static __always_inline const struct tunnel_card* card_of(struct __sk_buff* skb) {
  struct tunnel_addr to = {};
  long failed = -1;
  if (skb->protocol == bpf_htons(ETH_P_IP)) {
    to.words[2] = TUNNEL_IPV4;
    failed = bpf_skb_load_bytes(skb, ETH_HLEN + offsetof(struct iphdr, daddr), &to.words[3], 4);
  } else if (skb->protocol == bpf_htons(ETH_P_IPV6)) {
    failed = bpf_skb_load_bytes(skb, ETH_HLEN + offsetof(struct ipv6hdr, daddr), &to, sizeof(to));
    if (to.words[0] == 0) return NULL;
  }
  return failed ? NULL : bpf_map_lookup_elem(&cards, &to);
}

/* Sends a probe back, which therefore needs no agent at this end, or notes that one has returned.
 */
static __always_inline int answer_probe(struct __sk_buff* skb, struct tunnel_path* path,
                                        __u32 vni) {
  struct tunnel_probe probe;
  if (bpf_skb_load_bytes(skb, ETH_HLEN, &probe, sizeof(probe))) return TC_ACT_SHOT;
  if (probe.is_echo) {
    path->echoed[probe.is_full & 1] = probe.round;
    return TC_ACT_STOLEN;
  }
  probe.is_echo = 1;
  if (bpf_skb_store_bytes(skb, ETH_HLEN, &probe, sizeof(probe), BPF_F_RECOMPUTE_CSUM) ||
      address_frame(skb, &path->ends, vni)) {
    return TC_ACT_SHOT;
  }
  return (int)bpf_redirect(skb->ifindex, 0);
}

SEC("tc")
int tunnel_ingress(struct __sk_buff* skb) {
  const struct tunnel_settings* s = read_settings();
  if (!s) return TC_ACT_SHOT;
  struct tunnel_path* path = path_of(skb, s);
  if (!path) return TC_ACT_SHOT;
  if (skb->protocol == bpf_htons(TUNNEL_PROBE_TYPE)) return answer_probe(skb, path, s->vni);
  const struct tunnel_card* card = card_of(skb);
  if (!card) return TC_ACT_SHOT;
  __u64 from = FARM_TUNNEL_MAC(path->node);
  __u8 macs[2 * ETH_ALEN];
  __builtin_memcpy(macs, card->mac, ETH_ALEN);
  __builtin_memcpy(macs + ETH_ALEN, &from, ETH_ALEN);
  if (bpf_skb_store_bytes(skb, 0, macs, sizeof(macs), 0)) return TC_ACT_SHOT;
  return (int)bpf_redirect(card->index, BPF_F_INGRESS);
}

SEC("tc")
int tunnel_egress(struct __sk_buff* skb) {
  if (skb->protocol == bpf_htons(TUNNEL_PROBE_TYPE)) return TC_ACT_OK;
  const struct tunnel_settings* s = read_settings();
  __u64 mac = destination_mac(skb);
  if (!s || !FARM_IS_TUNNEL_MAC(mac)) return TC_ACT_SHOT;
  if (bpf_skb_store_bytes(skb, 0, s->token, ETH_ALEN, 0)) return TC_ACT_SHOT;
  return address_frame(skb, &s->to[FARM_TUNNEL_NODE(mac)], s->vni) ? TC_ACT_SHOT : TC_ACT_OK;
}

char tunnel_license[] SEC("license") = "GPL";
