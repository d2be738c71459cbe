#include "replica/serve/disk_work.h"

#include <algorithm>

#include "common/clock.h"
#include "replica/files/disk_counters.h"

namespace holdfast::replica {
namespace {

/** Shorter waits are ignored: almost every request takes less time than this. */
constexpr int64_t short_ns = ns_per_s;

}  // namespace

int64_t DiskWork::moving_ns(dev_t device, int64_t now_ns) {
  const std::optional<DiskCounters> counters = disk_counters(device, disks_);
  if (!counters) return 0;
  const uint64_t ended = counters->ended;
  const auto is_it = [&](const Disk& disk) { return disk.device == device; };
  const auto known = std::find_if(seen_.begin(), seen_.end(), is_it);
  // The first look cannot tell how long the number has been unchanged.
  if (known == seen_.end()) return seen_.push_back({device, ended, now_ns}), now_ns;
  if (known->ended != ended) *known = {device, ended, now_ns};
  return known->moving_ns;
}

int64_t DiskWork::wait_ns(int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  int64_t longest = 0;
  for (const AtWork& work : works_) {
    const int64_t since = work.since_ns.load(std::memory_order_relaxed);
    if (since == 0 || now_ns - since < short_ns) continue;
    const int64_t moving = moving_ns(work.device.load(std::memory_order_relaxed), now_ns);
    longest = std::max(longest, now_ns - std::max(since, moving));
  }
  return longest;
}

}  // namespace holdfast::replica
