/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * The standby map, which the heartbeat thread writes and the filter reads. holdfastd and the filter
 * may be of different versions, so another layout needs another name. See "Standby" in
 * docs/internals/heartbeat.md.
 *
 * Each lease slot has two words. Both consist of an end (CLOCK_BOOTTIME, in steps of about 1 ms),
 * the member that is taken for lost, and the tag of the view. 0 means that there is none.
 */
#ifndef HOLDFAST_STANDBY_MAP_H
#define HOLDFAST_STANDBY_MAP_H

/* The name of the pin, beside `leases`. It is longer than the name of any device can be. */
#define FARM_STANDBY_PIN "standby_by_lease"
#define FARM_STANDBY_WORDS 128u

/* This server has voted, so other servers may answer the buckets that they inherit. */
#define FARM_PROMISE_AT(slot) (2 * (slot))
/* All remaining members have voted, so this server answers the buckets that it inherits. */
#define FARM_TAKEOVER_AT(slot) (2 * (slot) + 1)

#define FARM_STANDBY_STEP_SHIFT 20
#define FARM_STANDBY_WORD(end_ns, lost, tag) \
  ((end_ns) >> FARM_STANDBY_STEP_SHIFT << 24 | (lost) << 16 | (tag))
#define FARM_STANDBY_END_NS(word) ((word) >> 24 << FARM_STANDBY_STEP_SHIFT)
#define FARM_STANDBY_LOST(word) ((word) >> 16 & 0xff)
#define FARM_STANDBY_TAG(word) ((word)&0xffff)

#endif
