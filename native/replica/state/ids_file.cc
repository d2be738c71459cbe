#include "replica/state/ids_file.h"

#include <fcntl.h>
#include <sys/random.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "common/fd.h"
#include "replica/state/disk.h"

namespace holdfast::replica::ids_file {

int make_table(const std::string& path) {
  const std::string fresh = path + ".new";
  const Fd fd(::open(fresh.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!fd.valid()) return errno;
  constexpr off_t size = 1 << 16;
  if (const int error = posix_fallocate(fd.get(), 0, size); error != 0) return error;
  TableHead head{};
  head.magic = table_magic;
  head.version = table_version;
  head.slot_size = slot_size;
  head.crc = crc32c(0, &head, offsetof(TableHead, crc));
  head.limits[0] = {max_root + 1, limit_crc(max_root + 1), 0};
  if (pwrite(fd.get(), &head, sizeof head, 0) != sizeof head) return errno != 0 ? errno : EIO;
  if (fsync(fd.get()) != 0 || rename(fresh.c_str(), path.c_str()) != 0) return errno;
  const size_t slash = path.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  const Fd parent(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return parent.valid() && fsync(parent.get()) == 0 ? 0 : errno;
}

int randomise_counter(const std::string& path) {
  // Almost half of the 2^40 counters remain after the highest value.
  constexpr uint64_t least = uint64_t{1} << 32;
  constexpr uint64_t range = uint64_t{1} << 39;
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
    if (const int error = make_table(path); error != 0) return error;
  }
  const Fd fd(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  TableHead head{};
  if (!fd.valid() || pread(fd.get(), &head, sizeof head, 0) < 0) return errno;
  const auto end_of = [](const Limit& one) { return one.crc == limit_crc(one.end) ? one.end : 0; };
  const uint64_t ends[] = {end_of(head.limits[0]), end_of(head.limits[1])};
  const uint64_t limit = std::max(ends[0], ends[1]);
  if (head.magic != table_magic || head.version != table_version || limit == 0) return EBADMSG;
  if (limit >= least) return 0;
  uint64_t random = 0;
  if (getrandom(&random, sizeof random, 0) < 0) return errno;
  const uint64_t end = least + random % range;
  const Limit raised{end, limit_crc(end), 0};
  const uint64_t older = offsetof(TableHead, limits) + (ends[0] <= ends[1] ? 0 : sizeof(Limit));
  const int error =
      write_at(fd.get(), reinterpret_cast<const uint8_t*>(&raised), sizeof raised, older);
  if (error != 0) return error;
  return fdatasync(fd.get()) == 0 ? 0 : errno;
}

}  // namespace holdfast::replica::ids_file
