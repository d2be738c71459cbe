#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "replica/wire/frames.h"
#include "replica/wire/record.h"

namespace holdfast::replica {

/** What `status` shows. Times are in ns; quantiles cover the time since the start. */
struct LinkStatus {
  bool connected = false;
  bool alone = false;
  bool in_sync = false;   // the peer is connected and follows
  uint64_t run = 0;       // number of the resync under way, connected or not; 0 = none
  const char* kind = "";  // kind of that resync
  std::string history;    // EPOCH:LSN:NODE:ALONE,…
  uint64_t epoch = 0;
  uint64_t permit = 0;  // epoch of the newest permission to acknowledge without the peer, 0 = none
  /**
   * `none`: the peer is not connected. `resync`: its copy lacks something. `caught_up`: it was sent
   * everything but has not confirmed yet that its copy is whole. `in_sync`: it has everything that
   * was acknowledged, its copy counts as whole, and nothing is acknowledged without it under
   * `permit`. All three are durable and were true at the same moment, as was `alone`.
   */
  const char* peer_copy = "none";
  bool own_failed = false;  // the superblock says that this server's copy has failed
  uint32_t peer_node = 0;
  Lsn last = 0, sent = 0, received = 0, durable = 0, applied = 0;
  uint64_t ring_used = 0, ring_size = 0, ring_full = 0;  // ring_full: reservations refused
  uint64_t waiters = 0, reservers = 0, overflows = 0;    // overflows: waits refused with ENOMEM
  uint64_t bytes_sent = 0, records_sent = 0, sends = 0, barriers = 0, acks = 0;
  uint64_t connects = 0, failed_connects = 0, refusals = 0, protocol_errors = 0;
  uint64_t syncs = 0;
  int64_t sync_p50_ns = 0, sync_p99_ns = 0;
  uint64_t sync_total_us = 0;
  std::string sync_counts;             // Histogram::text
  std::optional<BacklogBody> backlog;  // as the connected peer last reported it
  uint64_t allowed_rate = 0;           // see Log::allowed_rate
  // For a distant copy.
  const char* refused = "";  // why the last attempt was refused; "" if it was not
  uint64_t diverted = 0;     // records that the ring had no room for
  int64_t lag_ns = 0;        // age of the oldest change that the copy does not have durably
};

}  // namespace holdfast::replica
