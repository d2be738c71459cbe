/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Lets the frames of a virtual machine pass only while its module has a lease.
 */
/* clang-format off */
#include <linux/bpf.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_helpers.h>

#include "filter/farm_abi.h"
/* clang-format on */

struct {
  __uint(type, BPF_MAP_TYPE_ARRAY);
  __uint(max_entries, FARM_LEASES);
  __uint(map_flags, BPF_F_MMAPABLE);
  __type(key, __u32);
  __type(value, __u64);
} leases SEC(".maps");

/* Its only entry is the module's slot in `leases`. */
struct {
  __uint(type, BPF_MAP_TYPE_ARRAY);
  __uint(max_entries, 1);
  __type(key, __u32);
  __type(value, __u32);
} lease_slot SEC(".maps");

SEC("tc")
int guest_guard(struct __sk_buff* skb) {
  __u32 zero = 0;
  __u32* slot = bpf_map_lookup_elem(&lease_slot, &zero);
  __u64* until = slot ? bpf_map_lookup_elem(&leases, slot) : 0;
  if (!until || bpf_ktime_get_boot_ns() >= *(volatile __u64*)until) return TC_ACT_SHOT;
  /* libvirt's own filters, which limit the bandwidth, come next. */
  return TC_ACT_UNSPEC;
}

char guest_license[] SEC("license") = "GPL";
