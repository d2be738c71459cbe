#pragma once
#include <sys/stat.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <ctime>

#include "common/clock.h"
#include "replica/wire/record.h"

namespace holdfast::replica {

/**
 * Decides whether the kernel may keep its cached listing of a directory that is being opened.
 *
 * The kernel notices the names that change through the mount. It does not notice that ".." has
 * changed with a move, or that a process has bypassed the mount. Both change the directory's ctime.
 * Directories may share a slot, which only makes the kernel read them again.
 */
class KeptListings {
 public:
  /** Returns true if the directory has not changed since the last call for it. */
  bool is_current(FileId id, const struct stat& directory) {
    const timespec& ctime = directory.st_ctim;
    const int64_t changed = ctime.tv_sec * ns_per_s + ctime.tv_nsec;
    // A further change gets the same ctime until the next tick, or on some file systems the next
    // second.
    const int64_t same_until = changed + (ctime.tv_nsec == 0 ? ns_per_s : 0);
    const bool is_settled = same_until < clock_ns(CLOCK_REALTIME_COARSE);
    const uint64_t stamp =
        is_settled ? id * 0x9e3779b97f4a7c15ULL + static_cast<uint64_t>(changed) : 0;
    return stamps_[id % stamps_.size()].exchange(stamp) == stamp && is_settled;
  }

 private:
  std::array<std::atomic<uint64_t>, 16381> stamps_{};
};

}  // namespace holdfast::replica
