#pragma once
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>

#include "replica/wire/frames.h"

namespace holdfast::replica {

/**
 * Decides how fast the application may write. All records share one stream, so every sync stands
 * still behind a full journal or a long queue in the ring. The allowed rate therefore falls as
 * either of them grows, and settles where it equals the speed of the secondary. There is no limit
 * until the secondary has enough work to stay busy. Any thread may use this.
 */
class FlowControl {
 public:
  /**
   * The lowest rate, in bytes per second. A secondary that cannot even take this still fills up,
   * so that it is given up instead of slowing the application down for ever.
   */
  static constexpr uint64_t lowest_rate = 256u << 10;

  /** Takes a report of the secondary, or nothing when the connection has ended. */
  void reported(const std::optional<BacklogBody>& backlog);
  std::optional<BacklogBody> backlog() const;
  /** Notes that an acknowledgement has freed this much of the ring. */
  void freed(uint64_t bytes, int64_t now_ns);
  /** See Log::allowed_rate. */
  uint64_t allowed_rate(uint64_t ring_used, int64_t now_ns) const;

 private:
  double freed_lately(int64_t now_ns) const;

  std::atomic<double> journal_pressure_{0};
  mutable std::mutex mutex_;  // guards the rest; no other lock is taken while it is held
  std::optional<BacklogBody> backlog_;
  double freed_ = 0;  // a sum that fades with time, as it was at freed_ns_
  int64_t freed_ns_ = 0;
};

}  // namespace holdfast::replica
