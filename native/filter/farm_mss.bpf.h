/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Lowers the maximum segment size that a VIP tells its clients, so that their packets still fit
 * into the tunnel. The packets of the servers go straight to the clients, and keep their size.
 */
#ifndef HOLDFAST_FARM_MSS_BPF_H
#define HOLDFAST_FARM_MSS_BPF_H

#define FARM_OPTION_NOP 1
#define FARM_OPTION_MSS 2
/* Linux puts at most a signature and its padding before the MSS. */
#define FARM_OPTIONS_TRIED 6

/* `l4` is the offset of a TCP header that has SYN set, and `length` includes its options. */
__attribute__((noinline)) int farm_lower_mss(struct __sk_buff* skb, __u32 l4, __u32 length,
                                             __u32 limit) {
  struct {
    __u8 kind, length;
    __u16 mss;
  } option;
  __u32 at = sizeof(struct tcphdr);
  for (int i = 0; i < FARM_OPTIONS_TRIED && at + sizeof(option) <= length; i++) {
    if (bpf_skb_load_bytes(skb, l4 + at, &option, sizeof(option))) return -1;
    if (option.kind != FARM_OPTION_MSS) {
      at += option.kind == FARM_OPTION_NOP ? 1 : option.length;
      continue;
    }
    /* The checksum is updated by aligned words. */
    if (at & 1 || bpf_ntohs(option.mss) <= limit) return 0;
    __u16 mss = bpf_htons((__u16)limit);
    if (bpf_skb_store_bytes(skb, l4 + at + 2, &mss, sizeof(mss), 0)) return -1;
    return (int)bpf_l4_csum_replace(skb, l4 + offsetof(struct tcphdr, check), option.mss, mss, 2);
  }
  return 0;
}

/* Takes a TCP packet from a VIP. Afterwards, all packet pointers must be read again. */
static __always_inline void farm_clamp_mss(struct __sk_buff* skb, const struct farm_config* c,
                                           __u32 vip, __u32 l3, __u32 ip_length) {
  if (!c->tunnel_mtu || !farm_is_tunnelled(c, vip)) return;
  __u32 l4 = l3 + ip_length;
  struct tcphdr* tcp =
      farm_at((void*)(long)skb->data, (void*)(long)skb->data_end, l4, sizeof(*tcp));
  if (!tcp || !tcp->syn) return;
  farm_lower_mss(skb, l4, tcp->doff * 4, c->tunnel_mtu - ip_length - sizeof(*tcp));
}

#endif
