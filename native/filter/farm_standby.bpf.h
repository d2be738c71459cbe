/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Applies the votes of the heartbeat threads to a bucket, before the agents have agreed on the next
 * view. See "Standby" in docs/internals/heartbeat.md.
 */
#ifndef HOLDFAST_FARM_STANDBY_BPF_H
#define HOLDFAST_FARM_STANDBY_BPF_H

/* Returns a word of the standby map, or 0 if it has ended. */
static __always_inline __u64 farm_standby_word(__u32 at) {
  __u64* found = bpf_map_lookup_elem(&standby, &at);
  __u64 word = found ? *(volatile __u64*)found : 0;
  return word && bpf_ktime_get_boot_ns() < FARM_STANDBY_END_NS(word) ? word : 0;
}

/*
 * Returns the flags that a bucket with FARM_HEIR or FARM_BOUND has at this moment. They include
 * none of the flags for standby. This is a separate function so that the verifier checks it once.
 */
__attribute__((noinline)) __u32 farm_standby_flags(__u32 side, __u32 vip, __u32 table, __u32 bucket,
                                                   __u32 flags) {
  const struct farm_config* c = &farm.config[side & 1];
  __u32 slot = c->vips[vip & (FARM_VIPS - 1)].lease_slot;
  table &= FARM_TABLES - 1;
  if (flags & FARM_HEIR) {
    __u64 takeover = farm_standby_word(FARM_TAKEOVER_AT(slot));
    bool inherits = takeover && FARM_STANDBY_TAG(takeover) == c->view[table] &&
                    FARM_STANDBY_LOST(takeover) == c->owner[table][bucket & (FARM_BUCKETS - 1)];
    return inherits ? FARM_OWN : 0;
  }
  __u64 promise = farm_standby_word(FARM_PROMISE_AT(slot));
  bool is_free = !promise || FARM_STANDBY_TAG(promise) == c->view[table] ||
                 (flags & FARM_KEPT && FARM_STANDBY_TAG(promise) == c->pledged[table]);
  return is_free ? flags & ~(FARM_BOUND | FARM_KEPT) : 0;
}

#endif
