#pragma once
#include <atomic>
#include <cstdint>

#include "replica/send/status.h"

namespace holdfast::replica {

/** A number that only grows. Any thread may add to it or read it, and it orders nothing else. */
class Counter {
 public:
  void add(uint64_t amount = 1) { value_.fetch_add(amount, std::memory_order_relaxed); }
  uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> value_{0};
};

/** What a link has done since it was created. */
struct LinkCounters {
  Counter overflows, bytes_sent, records_sent, sends, barriers, acks;
  Counter connects, failed_connects, refusals, protocol_errors;

  void show(LinkStatus& out) const {
    out.overflows = overflows.value();
    out.bytes_sent = bytes_sent.value();
    out.records_sent = records_sent.value();
    out.sends = sends.value();
    out.barriers = barriers.value();
    out.acks = acks.value();
    out.connects = connects.value();
    out.failed_connects = failed_connects.value();
    out.refusals = refusals.value();
    out.protocol_errors = protocol_errors.value();
  }
};

}  // namespace holdfast::replica
