#include "replica/files/disk_counters.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <set>

#include "common/fd.h"

namespace holdfast::replica {

std::optional<DiskCounters> disk_counters(dev_t device, const std::string& disks) {
  constexpr uint64_t sector_bytes = 512;
  const std::string path =
      disks + "/" + std::to_string(major(device)) + ":" + std::to_string(minor(device)) + "/stat";
  const Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  char text[512];
  const ssize_t size = file.valid() ? read(file.get(), text, sizeof text - 1) : 0;
  if (size <= 0) return std::nullopt;
  text[size] = 0;
  uint64_t writes = 0, sectors = 0, flushes = 0;
  // Kernels before 5.5 do not count flushes.
  const int found = sscanf(
      text, "%*u %*u %*u %*u %" SCNu64 " %*u %" SCNu64 " %*u %*u %*u %*u %*u %*u %*u %*u %" SCNu64,
      &writes, &sectors, &flushes);
  if (found < 1) return std::nullopt;
  return DiskCounters{writes + flushes, sectors * sector_bytes};
}

std::optional<uint64_t> written_to_disks(std::span<const int> directories) {
  std::set<dev_t> seen;
  uint64_t sum = 0;
  for (const int directory : directories) {
    struct stat now {};
    if (fstat(directory, &now) != 0) return std::nullopt;
    if (!seen.insert(now.st_dev).second) continue;
    const std::optional<DiskCounters> counters = disk_counters(now.st_dev);
    if (!counters) return std::nullopt;
    sum += counters->written_bytes;
  }
  return sum;
}

}  // namespace holdfast::replica
