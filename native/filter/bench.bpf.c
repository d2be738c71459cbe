/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * BPF programs for the filter's benchmarks: the packet generator (generator.h), and minimal
 * programs for comparison.
 */
/* clang-format off */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/ip.h>
#include <linux/pkt_cls.h>
#include <linux/udp.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>
/* clang-format on */

/*
 * The number of copies of each frame. The map contains the same device this many times, so one
 * frame sent to all its entries becomes this many frames. 128 is two NAPI batches, or half of a
 * veth queue.
 */
#define COPIES 128

struct {
  __uint(type, BPF_MAP_TYPE_DEVMAP);
  __uint(max_entries, COPIES);
  __type(key, __u32);
  __type(value, struct bpf_devmap_val);
} bench_copies SEC(".maps");

SEC("xdp")
int bench_copy(struct xdp_md* ctx) {
  return bpf_redirect_map(&bench_copies, 0, BPF_F_BROADCAST);
}

/* The port of the discard protocol (RFC 863). Frames to it are generated but not delivered. */
#define DISCARD 9

/*
 * Gives each outgoing copy a random client, with a source address in 10.64.0.0/10 and a random
 * source port. Corrects the IP checksum (RFC 1624). UDP has no checksum here, and TCP's is left
 * wrong.
 */
SEC("xdp/devmap")
int bench_client(struct xdp_md* ctx) {
  void* data = (void*)(long)ctx->data;
  void* end = (void*)(long)ctx->data_end;
  struct ethhdr* eth = data;
  struct iphdr* ip = (void*)(eth + 1);
  struct udphdr* ports = (void*)(ip + 1);
  if ((void*)(ports + 1) > end) return XDP_DROP;
  __u32 random = bpf_get_prandom_u32();
  __u32 from = bpf_htonl(0x0a400000u | (random & 0x3fffff));
  __u32 old = ip->saddr;
  __u32 sum = (__u16)~ip->check + (__u16) ~(old & 0xffff) + (__u16) ~(old >> 16) + (from & 0xffff) +
              (from >> 16);
  sum = (sum & 0xffff) + (sum >> 16);
  sum = (sum & 0xffff) + (sum >> 16);
  ip->check = (__u16)~sum;
  ip->saddr = from;
  ports->source = (__u16)(random >> 16) | 4;
  return ports->dest == bpf_htons(DISCARD) ? XDP_DROP : XDP_PASS;
}

SEC("xdp")
int bench_drop(struct xdp_md* ctx) {
  return XDP_DROP;
}

SEC("tc")
int bench_tc_drop(struct __sk_buff* skb) {
  return TC_ACT_SHOT;
}

SEC("xdp")
int bench_pass(struct xdp_md* ctx) {
  return XDP_PASS;
}

/* Drops frames after a delay of SLOW_NS. The benchmark must detect the difference. */
#define SLOW_NS 2000
#define SLOW_READS_MAX 1000

SEC("xdp")
int bench_slow_drop(struct xdp_md* ctx) {
  __u64 end = bpf_ktime_get_ns() + SLOW_NS;
  for (int i = 0; i < SLOW_READS_MAX; i++) {
    if (bpf_ktime_get_ns() >= end) break;
  }
  return XDP_DROP;
}

char bench_license[] SEC("license") = "GPL";
