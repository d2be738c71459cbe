#include "replica/receive/takeover_time.h"

#include <algorithm>

#include "common/clock.h"

namespace holdfast::replica {
namespace {

// Less data than this shows the latency of a disk rather than its rate. If it takes long
// nevertheless, it counts as this much, so that one hiccup does not predict hours.
constexpr uint64_t small_bytes = 4u << 20;
constexpr int64_t long_ns = ns_per_s;

}  // namespace

/** Applying continues during a checkpoint, but that time counts only once. */
int64_t TakeoverTime::spent_ns(const Reading& reading) const {
  const int64_t more =
      syncing_ ? reading.now_ns - last_.now_ns : reading.applying_ns - last_.applying_ns;
  return spent_ns_ + std::max<int64_t>(more, 0);
}

void TakeoverTime::begin_checkpoint(const Reading& reading) {
  const std::lock_guard lock(mutex_);
  spent_ns_ = spent_ns(reading);
  last_ = reading;
  syncing_ = true;
}

void TakeoverTime::end_checkpoint(const Reading& reading, uint64_t freed_bytes) {
  const std::lock_guard lock(mutex_);
  spent_ns_ = spent_ns(reading);
  const int64_t sync_ns = reading.now_ns - last_.now_ns;
  last_ = reading;
  syncing_ = false;
  if (freed_bytes == 0) {
    // Quick checkpoints in vain, as during a comparison, must not add up to a slow disk.
    if (sync_ns < long_ns) spent_ns_ -= sync_ns;
    return;
  }
  const bool is_small = freed_bytes < small_bytes;
  fixed_ns_ = is_small ? sync_ns : std::min(fixed_ns_, sync_ns);
  if (!is_small || spent_ns_ >= long_ns) {
    const auto bytes = double(std::max(freed_bytes, small_bytes));
    // After a sudden change of speed, earlier checkpoints say nothing about the disk any more.
    const double ratio = ns_ == 0 ? 0 : double(spent_ns_) / bytes / (ns_ / bytes_);
    const double kept = ratio > 0.25 && ratio < 4 ? 0.5 : 0;
    bytes_ = bytes_ * kept + bytes;
    ns_ = ns_ * kept + double(spent_ns_);
  }
  spent_ns_ = 0;
}

std::optional<int64_t> TakeoverTime::estimate_ns(const Reading& reading, uint64_t backlog,
                                                 uint64_t submitted) const {
  if (backlog == 0) return 0;
  const std::lock_guard lock(mutex_);
  const int64_t spent = spent_ns(reading);
  const int64_t sync_ns = syncing_ ? reading.now_ns - last_.now_ns : 0;
  const auto usual_ns = [this](uint64_t bytes) {
    return bytes_ == 0 ? 0 : int64_t(double(bytes) * ns_ / bytes_);
  };
  if (spent < long_ns || spent < 2 * usual_ns(submitted)) {
    if (bytes_ == 0 && backlog >= small_bytes) return std::nullopt;
    const int64_t left = usual_ns(backlog) - std::min(spent, usual_ns(submitted));
    return std::max({left, fixed_ns_, std::min(sync_ns, long_ns)});
  }
  // The work is overdue. At best it is about to end, unless the disks show that it is not. If they
  // show no progress, or mostly that of other programs, it is expected to last as long again.
  uint64_t done = submitted;
  int64_t least = spent;
  if (sync_ns >= long_ns && reading.written && last_.written) {
    const uint64_t written = *reading.written - *last_.written;
    done = std::min(done, written);
    if (written >= small_bytes && written <= 2 * submitted) least = long_ns;
  }
  const double whole = double(backlog) / double(std::max(done, small_bytes)) * double(spent);
  return std::max(int64_t(whole) - spent, least);
}

}  // namespace holdfast::replica
