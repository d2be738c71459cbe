#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstring>

#include "common/clock.h"
#include "common/fd.h"
#include "probe/probe.h"

namespace holdfast::probe {
namespace {

constexpr size_t block = 4096;
constexpr char file_name[] = ".holdfast-check";

struct alignas(block) Block {
  char bytes[block];
};

/** Where a look failed. An errno of 0 means that the disk returned other data than was written. */
struct Failure {
  const char* call;
  int error;
};

/**
 * Returns whether the disk, the path to it or its file system causes an error. Other errors come
 * from names, permissions and limits, and anyone who may write to the folder can cause them.
 */
bool is_disk_fault(int error) {
  switch (error) {
    case 0:
    case EIO:
    case EROFS:
    case EUCLEAN:
    case EBADMSG:
    case EILSEQ:
    case ENODATA:
    case ENODEV:
    case ENOMEDIUM:
    case EREMOTEIO:
    case ETIMEDOUT:
    case ENOLINK:
    case ENOTCONN:
    case ESHUTDOWN:
    case ESTALE:
      return true;
    default:
      return false;
  }
}

/** Writes a block that differs each time and reads it back. Returns a null call if all is well. */
Failure write_and_read(int directory) {
  // The lease of another process would delay an open that may block.
  const int flags = O_RDWR | O_CREAT | O_DSYNC | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  Fd file(openat(directory, file_name, flags | O_DIRECT, 0600));
  // Some file systems have no direct access.
  if (!file.valid() && errno == EINVAL) file.reset(openat(directory, file_name, flags, 0600));
  if (!file.valid()) return {"open", errno};
  struct stat status {};
  if (fstat(file.get(), &status) != 0) return {"open", errno};
  if (!S_ISREG(status.st_mode)) return {"open", EINVAL};
  // The other name may be that of a file that must not be overwritten.
  if (status.st_nlink > 1) return {"open", EMLINK};
  const bool is_private = status.st_uid == geteuid() && (status.st_mode & 022) == 0;

  static Block written, found;
  const int64_t now = boot_ns();
  for (size_t at = 0; at < block; at += sizeof now) memcpy(written.bytes + at, &now, sizeof now);
  const ssize_t stored = pwrite(file.get(), written.bytes, block, 0);
  if (stored < 0) return {"write", errno};
  // A block that fits only in part means that the file system is full.
  if (stored != ssize_t{block}) return {"write", ENOSPC};
  posix_fadvise(file.get(), 0, block, POSIX_FADV_DONTNEED);
  const ssize_t length = pread(file.get(), found.bytes, block, 0);
  if (length < 0) return {"read", errno};
  if (length == ssize_t{block} && memcmp(written.bytes, found.bytes, block) == 0) {
    return {nullptr, 0};
  }
  // Another user may have changed the file in between.
  return {"read", is_private ? 0 : EPERM};
}

Failure check(const char* folder) {
  /** The file system that last stored a block. */
  static dev_t device = 0;
  // The folder is not kept open, because that would prevent its file system from being unmounted.
  const Fd directory(open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct stat status {};
  if (!directory.valid() || fstat(directory.get(), &status) != 0) return {"open", errno};
  const Failure failure = write_and_read(directory.get());
  // A full file system is not a fault of the disk.
  if (failure.error == ENOSPC || failure.error == EDQUOT) return {nullptr, 0};
  if (failure.call == nullptr) device = status.st_dev;
  // A symbolic link may have led to another file system, whose faults are not those of this disk.
  if (failure.call != nullptr && device != 0 && device != status.st_dev) return {"open", EXDEV};
  return failure;
}

void look(const char* folder, bool write) {
  const Failure failure = write ? check(folder) : Failure{nullptr, 0};
  struct statvfs space {};
  const int error = statvfs(folder, &space) == 0 ? 0 : errno;
  struct statx place {};
  statx(AT_FDCWD, folder, AT_STATX_DONT_SYNC, STATX_MNT_ID, &place);
  // `bavail` leaves out the blocks that only root may use, which is when applications stop.
  printf("%s %d %d %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %d %d %" PRIu64 "\n",
         failure.call == nullptr ? "ok" : failure.call, failure.error, error,
         uint64_t{space.f_blocks}, uint64_t{space.f_bfree}, uint64_t{space.f_bavail},
         uint64_t{space.f_files}, uint64_t{space.f_ffree}, (space.f_flag & ST_RDONLY) != 0 ? 1 : 0,
         is_disk_fault(failure.error) ? 1 : 0, uint64_t{place.stx_mnt_id});
  fflush(stdout);
}

}  // namespace

int check_disk(const char* folder, const char* lock) {
  const Fd locked(open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  // A process of the previous agent that still hangs keeps the lock, and this one then stays
  // silent, too.
  if (!locked.valid() || flock(locked.get(), LOCK_EX) != 0) return 1;
  char request = 0;
  while (read(STDIN_FILENO, &request, 1) > 0) look(folder, request == 'w');
  return 0;
}

}  // namespace holdfast::probe
