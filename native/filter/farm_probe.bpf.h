/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Keeps the answers to path probes from the kernel. The agent has already read them from its packet
 * socket. The kernel knows no such connection, so its firewall might reject them, and on a server
 * of a farm it would log them as martians.
 */
#ifndef HOLDFAST_FARM_PROBE_BPF_H
#define HOLDFAST_FARM_PROBE_BPF_H

#include "common/probe_mark.h"

#define FARM_ECHO_REPLY4 0
#define FARM_ECHO_REPLY6 129

/* Returns whether a packet to a VIP is the reply of a router that was pinged from there. */
static __always_inline bool farm_echoes_probe(void* data, void* end, const struct farm_flow* f) {
  if (f->meta.kind != FARM_ECHO) return false;
  __u8* type = farm_at(data, end, f->l4, 1);
  return type && (*type == FARM_ECHO_REPLY4 || *type == FARM_ECHO_REPLY6) && farm_is_probe(f);
}

/* Returns whether a TCP packet comes from a VIP, and goes to a port that a probe has reserved. */
__attribute__((noinline)) bool farm_answers_probe(struct __sk_buff* skb) {
  void* data = (void*)(long)skb->data;
  void* end = (void*)(long)skb->data_end;
  __u32 side = *(volatile __u32*)&farm.side & 1;
  struct bpf_sock_tuple* tuple;
  struct bpf_sock* sk;
  /* Without IP options, the addresses and ports lie in the packet as they do in a tuple. */
  if (skb->protocol == bpf_htons(ETH_P_IP)) {
    struct iphdr* ip = farm_at(data, end, ETH_HLEN, sizeof(*ip) + sizeof(struct farm_ports));
    if (!ip || ip->protocol != IPPROTO_TCP || !farm_vip_of4(side, ip->saddr)) return false;
    if (ip->ihl != 5 || ip->frag_off & bpf_htons(0x1fff)) return false;
    tuple = (void*)&ip->saddr;
    sk = bpf_sk_lookup_tcp(skb, tuple, sizeof(tuple->ipv4), -1, 0);
  } else if (skb->protocol == bpf_htons(ETH_P_IPV6)) {
    struct ipv6hdr* ip = farm_at(data, end, ETH_HLEN, sizeof(*ip) + sizeof(struct farm_ports));
    if (!ip || ip->nexthdr != IPPROTO_TCP) return false;
    if (!farm_vip_of6_words(side, ip->saddr.in6_u.u6_addr32)) return false;
    tuple = (void*)&ip->saddr;
    sk = bpf_sk_lookup_tcp(skb, tuple, sizeof(tuple->ipv6), -1, 0);
  } else {
    return false;
  }
  if (!sk) return false;
  bool reserved = sk->mark == FARM_PROBE_MARK;
  bpf_sk_release(sk);
  return reserved;
}

#endif
