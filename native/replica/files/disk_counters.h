#pragma once
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>

/** What disks have completed, according to the kernel (Documentation/block/stat.rst). */
namespace holdfast::replica {

struct DiskCounters {
  uint64_t ended = 0;  // writes and flushes
  uint64_t written_bytes = 0;
};

/** File systems without a disk of their own (btrfs, ZFS) have no counters. */
std::optional<DiskCounters> disk_counters(dev_t device,
                                          const std::string& disks = "/sys/dev/block");

/** Returns the bytes written to the disks of these open directories, if all have counters. */
std::optional<uint64_t> written_to_disks(std::span<const int> directories);

}  // namespace holdfast::replica
