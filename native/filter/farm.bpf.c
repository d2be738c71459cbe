/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * The farm's packet filter. It sees every packet to a VIP on every server of a farm, and makes sure
 * that exactly one server answers it. There are four programs:
 *
 * - farm_xdp decides on ingress, in native or generic XDP.
 * - farm_tc makes the same decisions on tc ingress if XDP is not used.
 * - farm_host runs on tc ingress after farm_xdp, so that frames with a rewritten MAC count as ours.
 * - farm_egress runs on tc egress. It stops packets from a VIP whose lease has lapsed, and corrects
 *   their MAC in ARP and neighbour discovery, and their MSS if the VIP uses the tunnel.
 *
 * farm_abi.h defines the layout and the limits. docs/internals/filter.md explains the design.
 */
/* The order matters, because the libbpf headers take their types from linux/bpf.h. */
/* clang-format off */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/pkt_cls.h>
#include <linux/tcp.h>
#include <linux/udp.h>
#include <stdbool.h>
#include <stddef.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "farm_abi.h"
#include "farm_hash.h"
#include "common/standby_map.h"
/* clang-format on */

/* From RFC 792 and RFC 4861. linux/icmp.h would include the C library. */
#define FARM_ICMP_HEADER 8u
#define FARM_ICMP_UNREACHABLE 3
#define FARM_ICMP_QUENCH 4
#define FARM_ICMP_REDIRECT 5
#define FARM_ICMP_EXCEEDED 11
#define FARM_ICMP_PARAMETER 12
#define FARM_ND_FIRST 133
#define FARM_ND_NS 135
#define FARM_ND_NA 136
#define FARM_ND_LAST 137

struct farm_state farm;

struct {
  __uint(type, BPF_MAP_TYPE_ARRAY);
  __uint(max_entries, FARM_LEASES);
  __uint(map_flags, BPF_F_MMAPABLE);
  __type(key, __u32);
  __type(value, __u64);
} leases SEC(".maps");

struct {
  __uint(type, BPF_MAP_TYPE_ARRAY);
  __uint(max_entries, FARM_STANDBY_WORDS);
  __uint(map_flags, BPF_F_MMAPABLE);
  __type(key, __u32);
  __type(value, __u64);
} standby SEC(".maps");

struct {
  __uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
  __uint(max_entries, 1);
  __type(key, __u32);
  __type(value, struct farm_counters);
} counters SEC(".maps");

/*
 * Remembers what happened to the first fragment of a TCP packet, so that the later ones follow it.
 */
struct farm_fragment_key {
  __u32 src[4];
  __u32 dst[4];
  __u32 ident;
  __u32 family;
};

struct farm_fragment_fate {
  __u8 action;
  __u8 node;
  __u8 second;
  __u8 unused;
};

struct {
  __uint(type, BPF_MAP_TYPE_LRU_HASH);
  __uint(max_entries, FARM_FRAGMENTS);
  __type(key, struct farm_fragment_key);
  __type(value, struct farm_fragment_fate);
} fragments SEC(".maps");

/* A connection about which not to ask other servers again yet (see farm_noted). */
struct farm_noted_key {
  __u32 src[4];
  __u16 sport;
  __u16 dport;
  __u16 vip;
  __u16 proto;
};

struct {
  __uint(type, BPF_MAP_TYPE_LRU_HASH);
  __uint(max_entries, FARM_NOTED);
  __type(key, struct farm_noted_key);
  __type(value, __u64); /* when it was noted, CLOCK_BOOTTIME in ns */
} noted SEC(".maps");

struct {
  __uint(type, BPF_MAP_TYPE_LRU_HASH);
  __uint(max_entries, FARM_LASTING);
  __type(key, struct farm_session_key);
  __type(value, struct farm_session);
} lasting SEC(".maps");

/*
 * New sessions have their own map, so that a flood of single datagrams cannot displace established
 * sessions.
 */
struct {
  __uint(type, BPF_MAP_TYPE_LRU_HASH);
  __uint(max_entries, FARM_FLEETING);
  __type(key, struct farm_session_key);
  __type(value, struct farm_session);
} fleeting SEC(".maps");

/* Prevents the compiler from checking one copy of a value and using another. */
#define FARM_IN_REGISTER(x) asm volatile("" : "+r"(x))

/*
 * Returns its argument. The verifier assumes nothing about the result of a global function, so it
 * checks the following code once, instead of once for each path that leads there.
 */
__attribute__((noinline)) __u64 farm_opaque(__u64 value) {
  FARM_IN_REGISTER(value); /* otherwise, the compiler could infer the result */
  return value;
}

/* clang-format off */
#include "farm_flow.bpf.h"
#include "farm_standby.bpf.h"
#include "farm_place.bpf.h"
#include "farm_ask.bpf.h"
#include "farm_session.bpf.h"
#include "farm_conntrack.bpf.h"
#include "farm_dynamic.bpf.h"
#include "farm_decide.bpf.h"
#include "farm_neighbour.bpf.h"
#include "farm_probe.bpf.h"
#include "farm_mss.bpf.h"
/* clang-format on */

static __always_inline void farm_count(const struct farm_verdict* v) {
  __u32 zero = 0;
  struct farm_counters* n = bpf_map_lookup_elem(&counters, &zero);
  if (!n) return;
  __u64 reason = v->reason;
  FARM_IN_REGISTER(reason);
  if (reason < FARM_REASON_COUNT) n->reasons[reason]++;
  __u64 rule = v->rule;
  if (rule >= FARM_RULES) return;
  /*
   * The compiler may reload the index from the stack after the check, and Linux 6.1 then no longer
   * knows its bound. A mask that the compiler cannot remove restores it.
   */
  FARM_IN_REGISTER(rule);
  rule &= FARM_RULES - 1;
  if (v->action == FARM_ACCEPT) {
    n->rules[rule].accepted++;
  } else {
    n->rules[rule].dropped++;
  }
}

/*
 * Reads an IPv4 packet. Returns true if it is for a VIP and still has to be decided. Otherwise, the
 * verdict is final (PASS if the packet is not for a VIP).
 */
static __always_inline bool farm_read4(void* data, void* end, __u32 l3, struct farm_flow* f,
                                       struct farm_verdict* v) {
  struct iphdr* ip = farm_at(data, end, l3, sizeof(*ip));
  if (!ip) return false;
  __u32 vip = farm_vip_of4(f->meta.side, ip->daddr);
  if (!vip) return false;
  f->meta.vip = v->vip = (__u8)(vip - 1);
  if (farm_flow4(data, end, ip, l3, f)) return true;
  farm_drop(v, FARM_REASON_dropped_malformed);
  return false;
}

static __always_inline bool farm_read6(void* data, void* end, __u32 l3, struct farm_flow* f,
                                       struct farm_verdict* v) {
  struct ipv6hdr* ip = farm_at(data, end, l3, sizeof(*ip));
  if (!ip) return false;
  __u32 dst[4];
  farm_copy6(dst, &ip->daddr);
  __u32 vip = farm_vip_of6_words(f->meta.side, dst);
  bool group = (dst[0] & bpf_htonl(0xff000000)) == bpf_htonl(0xff000000);
  if (!vip && !(group && ip->nexthdr == IPPROTO_ICMPV6)) return false;
  f->meta.vip = v->vip = vip ? (__u8)(vip - 1) : 0;
  bool well = farm_flow6(data, end, ip, l3, f);
  f->meta.word = farm_opaque(f->meta.word);
  f->l4 = (__u32)farm_opaque(f->l4);
  bool neighbour = f->meta.kind == FARM_SOLICIT || f->meta.kind == FARM_NEIGHBOUR;
  if (!vip) {
    if (well && neighbour) farm_decide_nd(data, end, f, v);
    return false;
  }
  if (well && !neighbour) return true;
  if (well && f->meta.kind == FARM_NEIGHBOUR) {
    farm_accept(v, FARM_REASON_accepted_neighbour);
    return false;
  }
  /* This also applies to a solicitation whose target is not a VIP. */
  farm_drop(v, FARM_REASON_dropped_malformed);
  if (well) farm_decide_nd(data, end, f, v);
  return false;
}

/* A question that is accepted gets this TTL, because DNAT may route it on to a container. */
#define FARM_ACCEPTED_TTL 64

/*
 * Sets the TTL. A TTL of 1 turns the frame into a question (see farm_is_question), which has the
 * view in the IPv4 identification or in the last 16 bits of the IPv6 flow label. Fragments keep
 * theirs, because they are needed for reassembly.
 */
static __always_inline int farm_put_ttl(void* ctx, const bool tc, void* data, void* end, __u32 l3,
                                        const struct farm_flow* f, __u8 ttl, __u16 view) {
  bool tagged = ttl == 1 && f->meta.fragment == FARM_WHOLE;
  if (f->meta.family == 6) {
    if (tagged && farm_put(ctx, tc, l3 + 2, &view, sizeof(view))) return -1;
    return farm_put(ctx, tc, l3 + offsetof(struct ipv6hdr, hop_limit), &ttl, 1);
  }
  struct iphdr* ip = farm_at(data, end, l3, sizeof(*ip));
  if (!ip) return -1;
  struct {
    __u16 id, frag_off;
    __u8 ttl, proto;
    __u16 check;
  } words = {tagged ? view : ip->id, ip->frag_off, ttl, ip->protocol, 0};
  /*
   * Updates the checksum by RFC 1624, equation 3, for the identification and for the word with TTL
   * and protocol.
   */
  __u32 sum = (__u16)~ip->check;
  sum += (__u16)~ip->id + words.id;
  sum += (__u16) ~*(__u16*)&ip->ttl + *(__u16*)&words.ttl;
  words.check = farm_fold(sum);
  return farm_put(ctx, tc, l3 + offsetof(struct iphdr, id), &words, sizeof(words));
}

/* Carries out every verdict except a drop: checks the lease, rewrites the frame and counts it. */
static __always_inline int farm_carry_out(void* ctx, const bool tc, void* data, void* end, __u32 l3,
                                          const struct farm_flow* f,
                                          const struct farm_verdict* decided) {
  union {
    struct farm_verdict verdict;
    __u64 word;
  } u = {};
  u.verdict = *decided;
  u.word = farm_opaque(u.word);
  struct farm_verdict v = u.verdict;
  const struct farm_config* c = &farm.config[f->meta.side & 1];
  int failed = 0;
  if (!farm_lease_live(c, v.vip)) {
    farm_drop(&v, FARM_REASON_dropped_lease);
  } else if (tc && v.action == FARM_ACCEPT && farm_echoes_probe(data, end, f)) {
    v.action = FARM_DROP;
  } else if (v.action == FARM_ACCEPT) {
    if (farm_is_question(c, data, end, f)) {
      failed = farm_put_ttl(ctx, tc, data, end, l3, f, FARM_ACCEPTED_TTL, 0);
    }
    failed |= farm_put(ctx, tc, 0, c->mac, 6);
    if (tc) bpf_skb_change_type(ctx, PACKET_HOST);
  } else if (v.action == FARM_FORWARD) {
    if (v.second) failed = farm_put_ttl(ctx, tc, data, end, l3, f, 1, v.view);
    __u64 to = *(const __u64*)&c->macs[v.node & (FARM_NODES - 1)];
    if (farm_is_tunnelled(c, v.vip)) {
      to = FARM_TUNNEL_MAC(v.node);
      v.action = FARM_TUNNEL;
    }
    failed |= farm_put_macs(ctx, tc, (const __u8*)&to, c->mac);
  } else if (v.action == FARM_ANSWER) {
    failed = v.reason == FARM_REASON_answered_arp
                 ? farm_answer_arp(ctx, tc, data, end, f->meta.side, l3, v.vip)
                 : farm_answer_nd(ctx, tc, data, end, l3, f, v.vip);
  }
  if (failed) farm_drop(&v, FARM_REASON_dropped_malformed);
  farm_count(&v);
  return v.action;
}

/* Does the same as farm_opaque for a flow, which a global function might change. */
__attribute__((noinline)) int farm_opaque_flow(struct farm_flow* f) {
  asm volatile("" : : "r"(f) : "memory");
  return 0;
}

/*
 * Makes the verifier forget how a packet was parsed, so that it checks the following code once, and
 * not once for each kind of packet. Some kernels would otherwise give up.
 */
static __always_inline void farm_forget(void* ctx, const bool tc, void** data, void** end,
                                        __u32* l3, struct farm_flow* f) {
  const volatile struct __sk_buff* skb = ctx;
  const volatile struct xdp_md* xdp = ctx;
  farm_opaque_flow(f);
  *l3 = (__u32)farm_opaque(*l3);
  *data = (void*)(long)(tc ? skb->data : xdp->data);
  *end = (void*)(long)(tc ? skb->data_end : xdp->data_end);
}

/*
 * The common part of the two ingress programs. Returns what the caller has to do: FARM_PASS,
 * FARM_ACCEPT, FARM_DROP, FARM_TUNNEL, or, for FARM_ANSWER and FARM_FORWARD, send the frame out of
 * the same device.
 */
static __always_inline int farm_ingress(void* ctx, const bool tc, void* data, void* end) {
  struct farm_verdict v = {.action = FARM_PASS, .reason = FARM_REASON_COUNT, .rule = FARM_NONE};
  __u32 side = *(volatile __u32*)&farm.side & 1;
  __u32 l3 = 0;
  bool decide = false;
  bool decided = farm_shortcut(data, end, side, &v);
  if (decided && v.action == FARM_DROP) {
    farm_count(&v);
    return FARM_DROP;
  }
  struct farm_flow f = {.meta.side = (__u8)side};
  if (!decided) {
    switch (farm_ether(data, end, &l3)) {
      case ETH_P_IP:
        decide = farm_read4(data, end, l3, &f, &v);
        break;
      case ETH_P_IPV6:
        decide = farm_read6(data, end, l3, &f, &v);
        break;
      case ETH_P_ARP:
        farm_decide_arp(side, data, end, l3, &v);
        break;
      default:
        break;
    }
  }
  if (decide) {
    farm_forget(ctx, tc, &data, &end, &l3, &f);
    farm_decide(ctx, tc, data, end, l3, &f, &v);
  }
  if (v.action == FARM_PASS) return FARM_PASS;
  if (v.action != FARM_DROP) return farm_carry_out(ctx, tc, data, end, l3, &f, &v);
  farm_count(&v);
  return FARM_DROP;
}

SEC("xdp")
int farm_xdp(struct xdp_md* ctx) {
  switch (farm_ingress(ctx, false, (void*)(long)ctx->data, (void*)(long)ctx->data_end)) {
    case FARM_PASS:
    case FARM_ACCEPT:
      return XDP_PASS;
    case FARM_DROP:
    case FARM_TUNNEL: /* out of reach for XDP, so the agent asks for tc */
      return XDP_DROP;
    default:
      return XDP_TX;
  }
}

/*
 * Returns whether a TCP or UDP header follows a plain IP header, and both are directly readable.
 * This is a global function so that its branches do not multiply the verifier's paths.
 */
__attribute__((noinline)) bool farm_has_plain_headers(struct __sk_buff* skb) {
  struct ethhdr* eth = (void*)(long)skb->data;
  void* end = (void*)(long)skb->data_end;
  struct iphdr* ip = (void*)(eth + 1);
  struct ipv6hdr* ip6 = (void*)(eth + 1);
  if ((void*)(ip + 1) > end) return false;
  bool is4 = eth->h_proto == bpf_htons(ETH_P_IP) && ip->ihl == 5;
  if (!is4 && eth->h_proto != bpf_htons(ETH_P_IPV6)) return false;
  __u8 proto = is4 ? ip->protocol : ip6->nexthdr;
  void* l4 = is4 ? (void*)(ip + 1) : (void*)(ip6 + 1);
  if (proto == IPPROTO_TCP) return l4 + sizeof(struct tcphdr) <= end;
  return proto == IPPROTO_UDP && l4 + sizeof(struct udphdr) <= end;
}

/*
 * Makes the headers directly readable. 256 bytes are enough for two VLAN tags, IPv6 with extension
 * headers, and the packet that an ICMP error quotes.
 */
#define FARM_LINEAR 256u

static __always_inline void farm_pull(struct __sk_buff* skb) {
  __u32 want = skb->len < FARM_LINEAR ? skb->len : FARM_LINEAR;
  if ((long)skb->data + want <= (long)skb->data_end) return;
  /* The payload often lies in other pages. It is never read, and a pull may reallocate the head. */
  if (!farm_has_plain_headers(skb)) bpf_skb_pull_data(skb, want);
}

SEC("tc")
int farm_tc(struct __sk_buff* skb) {
  farm_pull(skb);
  switch (farm_ingress(skb, true, (void*)(long)skb->data, (void*)(long)skb->data_end)) {
    case FARM_ACCEPT:
      return TC_ACT_UNSPEC; /* lets the next filter handle the packet */
    case FARM_PASS:
      return farm_answers_probe(skb) ? TC_ACT_SHOT : TC_ACT_UNSPEC;
    case FARM_DROP:
      return TC_ACT_SHOT;
    case FARM_TUNNEL:
      return (int)bpf_redirect(farm.config[*(volatile __u32*)&farm.side & 1].tunnel_index, 0);
    default:
      return (int)bpf_redirect(skb->ifindex, 0);
  }
}

/*
 * Corrects pkt_type on veth with native XDP, where the kernel sets it before the XDP program runs
 * and not again afterwards. A frame whose MAC farm_xdp has rewritten would still count as multicast
 * or as another host's, and TCP would silently drop it.
 */
SEC("tc")
int farm_host(struct __sk_buff* skb) {
  if (skb->pkt_type == PACKET_HOST) return farm_answers_probe(skb) ? TC_ACT_SHOT : TC_ACT_UNSPEC;
  const struct farm_config* c = &farm.config[*(volatile __u32*)&farm.side & 1];
  __u8* eth = farm_at((void*)(long)skb->data, (void*)(long)skb->data_end, 0, 14);
  if (eth && farm_mac_at(eth) == farm_mac_at(c->mac)) bpf_skb_change_type(skb, PACKET_HOST);
  return TC_ACT_UNSPEC;
}

/*
 * Puts the farm MAC into the link-layer address option of a neighbour solicitation or advertisement
 * that the kernel sends.
 */
static __always_inline int farm_guard_option(struct __sk_buff* skb, __u32 l4, __u8 option,
                                             const __u8* mac) {
  __u32 off = l4 + FARM_ND_BARE;
  for (int i = 0; i < 4; i++) {
    __u8 old[8];
    if (bpf_skb_load_bytes(skb, off, old, sizeof(old))) return 0;
    if (old[0] == option && old[1] == 1) {
      if (farm_mac_at(old + 2) == farm_mac_at(mac)) return 0;
      __u8 new[8] = {old[0], old[1]};
      __builtin_memcpy(new + 2, mac, 6);
      __s64 diff = bpf_csum_diff((__be32*)old, 8, (__be32*)new, 8, 0);
      if (diff < 0) return -1;
      if (bpf_skb_store_bytes(skb, off, new, sizeof(new), BPF_F_RECOMPUTE_CSUM)) return -1;
      if (bpf_l4_csum_replace(skb, l4 + 2, 0, (__u64)diff, 0)) return -1;
      return 1;
    }
    if (old[1] == 0) return 0;
    off += old[1] * 8u;
  }
  return 0;
}

static __always_inline int farm_guard_nd(struct __sk_buff* skb, void* data, void* end, __u32 side,
                                         struct ipv6hdr* ip, __u32 l3, __u32* vip) {
  __u32 l4 = l3 + sizeof(*ip);
  if (ip->nexthdr != IPPROTO_ICMPV6) return 0;
  struct farm_nd* nd = farm_at(data, end, l4, FARM_ND_BARE);
  if (!nd || (nd->type != FARM_ND_NS && nd->type != FARM_ND_NA)) return 0;
  if (nd->type == FARM_ND_NA && !*vip) *vip = farm_vip_of6_words(side, nd->target);
  if (!*vip) return 0;
  const struct farm_vip* v = &farm.config[side & 1].vips[(*vip - 1) & (FARM_VIPS - 1)];
  return farm_guard_option(skb, l4, nd->type == FARM_ND_NS ? 1 : 2, v->farm_mac);
}

static __always_inline int farm_guard_arp(struct __sk_buff* skb, void* data, void* end, __u32 side,
                                          __u32 l3, __u32* vip) {
  struct farm_arp* arp = farm_at(data, end, l3, sizeof(*arp));
  if (!arp || arp->ptype != bpf_htons(ETH_P_IP) || arp->hlen != 6 || arp->plen != 4) return 0;
  *vip = farm_vip_of4(side, farm_word_at(arp->spa));
  if (!*vip) return 0;
  const struct farm_vip* v = &farm.config[side & 1].vips[(*vip - 1) & (FARM_VIPS - 1)];
  if (farm_mac_at(arp->sha) == farm_mac_at(v->farm_mac)) return 0;
  return farm_put(skb, true, l3 + offsetof(struct farm_arp, sha), v->farm_mac, 6) ? -1 : 1;
}

/*
 * Guards packets whose source is a VIP, and neighbour advertisements about a VIP. All others pass.
 */
SEC("tc")
int farm_egress(struct __sk_buff* skb) {
  farm_pull(skb);
  void* data = (void*)(long)skb->data;
  void* end = (void*)(long)skb->data_end;
  __u32 side = *(volatile __u32*)&farm.side & 1;
  __u32 l3 = 0;
  __u32 vip = 0;
  __u32 before_tcp = 0; /* the length of the IP header, if a TCP header follows it */
  int wrote = 0;
  switch (farm_ether(data, end, &l3)) {
    case ETH_P_IP: {
      struct iphdr* ip = farm_at(data, end, l3, sizeof(*ip));
      if (!ip) break;
      vip = farm_vip_of4(side, ip->saddr);
      if (ip->protocol == IPPROTO_TCP && !(ip->frag_off & bpf_htons(0x1fff))) {
        before_tcp = ip->ihl * 4;
      }
      break;
    }
    case ETH_P_IPV6: {
      struct ipv6hdr* ip = farm_at(data, end, l3, sizeof(*ip));
      if (!ip) break;
      __u32 src[4];
      farm_copy6(src, &ip->saddr);
      vip = farm_vip_of6_words(side, src);
      if (ip->nexthdr == IPPROTO_TCP) before_tcp = sizeof(*ip);
      wrote = farm_guard_nd(skb, data, end, side, ip, l3, &vip);
      break;
    }
    case ETH_P_ARP:
      wrote = farm_guard_arp(skb, data, end, side, l3, &vip);
      break;
    default:
      break;
  }
  if (!vip) return TC_ACT_UNSPEC;
  if (before_tcp) farm_clamp_mss(skb, &farm.config[side & 1], vip - 1, l3, before_tcp);
  struct farm_verdict v = {.reason = FARM_REASON_egress_rewritten, .rule = FARM_NONE};
  if (wrote < 0 || !farm_lease_live(&farm.config[side & 1], vip - 1)) {
    farm_drop(&v, wrote < 0 ? FARM_REASON_dropped_malformed : FARM_REASON_egress_lease);
  }
  if (wrote || v.action == FARM_DROP) farm_count(&v);
  return v.action == FARM_DROP ? TC_ACT_SHOT : TC_ACT_UNSPEC;
}

/*
 * The kernel requires a license string that it considers GPL-compatible. This file is
 * dual-licensed.
 */
char farm_license[] SEC("license") = "GPL";
