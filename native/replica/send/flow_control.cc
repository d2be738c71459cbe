#include "replica/send/flow_control.h"

#include <algorithm>
#include <cmath>

#include "common/clock.h"

namespace holdfast::replica {
namespace {

// A pressure of 0 is where the limit begins. On the way to 1, the rate is halved this many times.
constexpr double halvings = 14;
// These shares of the journal have the pressures 0 and 1. The rest is left for the lowest rate.
constexpr double journal_from = 1.0 / 2, journal_to = 7.0 / 8;
// The window is what the secondary acknowledges in `window_ns`, plus `least_window`. One window in
// the ring has the pressure 0, and two have the pressure 1.
constexpr double window_ns = 500 * ns_per_ms;
constexpr uint64_t least_window = 2u << 20;

}  // namespace

void FlowControl::reported(const std::optional<BacklogBody>& backlog) {
  const double share = backlog ? double(backlog->bytes) / double(backlog->journal_size) : 0;
  journal_pressure_ = (share - journal_from) / (journal_to - journal_from);
  const std::lock_guard lock(mutex_);
  backlog_ = backlog;
}

std::optional<BacklogBody> FlowControl::backlog() const {
  const std::lock_guard lock(mutex_);
  return backlog_;
}

void FlowControl::freed(uint64_t bytes, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  freed_ = freed_lately(now_ns) + double(bytes);
  freed_ns_ = now_ns;
}

/** The caller holds the mutex. */
double FlowControl::freed_lately(int64_t now_ns) const {
  return freed_ * std::exp(double(std::min<int64_t>(freed_ns_ - now_ns, 0)) / window_ns);
}

uint64_t FlowControl::allowed_rate(uint64_t ring_used, int64_t now_ns) const {
  double pressure = journal_pressure_;
  if (ring_used > least_window) {
    const std::lock_guard lock(mutex_);
    pressure = std::max(pressure, double(ring_used) / (least_window + freed_lately(now_ns)) - 1);
  }
  if (pressure <= 0) return 0;
  return uint64_t(lowest_rate * std::exp2(halvings * std::max(1 - pressure, 0.0)));
}

}  // namespace holdfast::replica
