/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Finds TCP connections behind DNAT, such as those to the published port of a container. No local
 * socket has their addresses, but the kernel's connection tracking does.
 *
 * A program that merely names these functions needs nf_conntrack and its BTF. The filter is
 * therefore built twice, and only farm_conntrack.bpf.o has FARM_CONNTRACK.
 */
#ifndef HOLDFAST_FARM_CONNTRACK_BPF_H
#define HOLDFAST_FARM_CONNTRACK_BPF_H

enum farm_tracked { FARM_UNTRACKED, FARM_TRACKED_OPEN, FARM_TRACKED_TIME_WAIT };

/* The default of nf_conntrack_tcp_timeout_time_wait. */
#define FARM_TRACKED_TIME_WAIT_NS 120000000000ull

#ifdef FARM_CONNTRACK

#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>

/* The loader finds the offsets of these fields in the running kernel. */
struct ip_ct_tcp {
  __u8 state;
} __attribute__((preserve_access_index));

union nf_conntrack_proto {
  struct ip_ct_tcp tcp;
} __attribute__((preserve_access_index));

struct nf_conn {
  unsigned long status;
  union nf_conntrack_proto proto;
} __attribute__((preserve_access_index));

/* The layout of Linux 6.1, which later kernels recognise by its size. */
struct bpf_ct_opts {
  __s32 netns_id;
  __s32 error;
  __u8 l4proto;
  __u8 dir;
  __u8 reserved[2];
};

extern struct nf_conn* bpf_skb_ct_lookup(struct __sk_buff* skb, struct bpf_sock_tuple* tuple,
                                         __u32 tuple_size, struct bpf_ct_opts* options,
                                         __u32 options_size) __ksym;
extern struct nf_conn* bpf_xdp_ct_lookup(struct xdp_md* xdp, struct bpf_sock_tuple* tuple,
                                         __u32 tuple_size, struct bpf_ct_opts* options,
                                         __u32 options_size) __ksym;
extern void bpf_ct_release(struct nf_conn* connection) __ksym;

static __always_inline __u32 farm_look_up(void* ctx, const bool tc, const struct farm_flow* f) {
  struct bpf_sock_tuple tuple = {};
  __u32 size = farm_tuple_of(f, f->sport, &tuple);
  struct bpf_ct_opts options = {.netns_id = BPF_F_CURRENT_NETNS, .l4proto = IPPROTO_TCP};
  struct nf_conn* connection = tc ? bpf_skb_ct_lookup(ctx, &tuple, size, &options, sizeof(options))
                                  : bpf_xdp_ct_lookup(ctx, &tuple, size, &options, sizeof(options));
  if (!connection) return FARM_UNTRACKED;
  unsigned long status = connection->status;
  __u8 state = connection->proto.tcp.state;
  bpf_ct_release(connection);
  /* A SYN that got no answer here may have been repeated, and accepted by another server. */
  if (!(status & IPS_DST_NAT) || !(status & IPS_SEEN_REPLY) || state == TCP_CONNTRACK_CLOSE) {
    return FARM_UNTRACKED;
  }
  return state == TCP_CONNTRACK_TIME_WAIT ? FARM_TRACKED_TIME_WAIT : FARM_TRACKED_OPEN;
}

/* These are global functions, so that the verifier checks each only once. */
__attribute__((noinline)) __u32 farm_tracked_tc(struct __sk_buff* skb, const struct farm_flow* f) {
  return f ? farm_look_up(skb, true, f) : FARM_UNTRACKED;
}

__attribute__((noinline)) __u32 farm_tracked_xdp(struct xdp_md* xdp, const struct farm_flow* f) {
  return f ? farm_look_up(xdp, false, f) : FARM_UNTRACKED;
}

static __always_inline __u32 farm_tracked(void* ctx, const bool tc, const struct farm_flow* f) {
  return tc ? farm_tracked_tc(ctx, f) : farm_tracked_xdp(ctx, f);
}

#else

static __always_inline __u32 farm_tracked(void* ctx, const bool tc, const struct farm_flow* f) {
  return FARM_UNTRACKED;
}

#endif
#endif
