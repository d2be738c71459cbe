// Handles stores into a hole of a mapped file while the disk is almost full.
//
// A local file system allocates a block when a program first stores to a page of a mapping. If
// there is no space, the program gets SIGBUS. A FUSE server does not learn of the store until the
// kernel writes the page back, and if it refuses that, the data is lost and nobody gets an error.
// But a page that is not cached is read first, and the server does get that request. So while the
// disk is almost full, a read that is caused by a page fault is answered only after its holes have
// been allocated, here and on the peer. If that fails, the read fails too, and the program gets
// SIGBUS.

#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "common/caller.h"
#include "common/clock.h"
#include "replica/serve/file_server.h"

namespace holdfast::replica {
namespace {

// More than the kernel keeps in memory of data that was stored to mappings and not yet written
// back.
constexpr uint64_t short_of_room = 64u << 20;
constexpr int64_t look_ns = 10 * ns_per_ms;

/**
 * Returns true if a thread waits in a page fault, and not in a system call (proc_pid_syscall(5)). A
 * thread that has only just sent its request may still be running, so this waits until it is not.
 */
bool is_in_fault(uint32_t thread) {
  char path[48];
  std::snprintf(path, sizeof path, "/proc/%u/syscall", thread);
  for (int i = 0; i < 100; i++) {
    const Fd file(open(path, O_RDONLY | O_CLOEXEC));
    char text[128] = "";
    if (!file.valid() || read(file.get(), text, sizeof text - 1) <= 0) return false;
    if (std::strncmp(text, "running", 7) != 0) return std::strncmp(text, "-1 ", 3) == 0;
    usleep(100);
  }
  return false;
}

bool has_hole(int fd, off_t from, off_t to) {
  const off_t hole = lseek(fd, from, SEEK_HOLE);
  return hole >= 0 && hole < to;
}

}  // namespace

bool FileServer::is_short_of_room(const OpenFile& f) {
  RoomSeen& seen = room_seen[f.volume];
  const int64_t now = boot_ns();
  if (now - seen.at_ns.load(std::memory_order_relaxed) > look_ns) {
    struct statvfs there {};
    if (fstatvfs(f.fd.get(), &there) != 0) return false;
    seen.is_short = uint64_t{there.f_bavail} * there.f_frsize < short_of_room;
    seen.at_ns = now;
  }
  return seen.is_short;
}

Handled FileServer::reserve_holes(Call& call, const fuse_read_in& in, const OpenFile& f,
                                  int& error) {
  error = 0;
  // A store to a shared mapping requires a file that is open for reading and writing.
  if ((in.flags & O_ACCMODE) != O_RDWR || (in.flags & O_DIRECT) != 0 || !f.writable) {
    return Handled::yes;
  }
  const int fd = f.fd.get();
  struct stat was {};
  if (!is_short_of_room(f) || fstat(fd, &was) != 0) return Handled::yes;
  const auto from = static_cast<off_t>(in.offset);
  const off_t to = std::min<off_t>(from + in.size, was.st_size);
  if (from >= to || !has_hole(fd, from, to) || !is_in_fault(call.head.pid)) return Handled::yes;
  Room r(log);
  const Locks::Hold hold(locks, call.file);
  uint8_t flags = 0;
  // A write may have changed the mtime before the lock was taken.
  if (!flags_of(call.file, flags) || fstat(fd, &was) != 0) return Handled::yes;
  const bool silent = (flags & (id_local | id_unlinked)) != 0;
  if (!silent && !room(r, call, record_size(sizeof(AllocateBody)))) return Handled::no_room;
  Marks::Guard held;
  if ((flags & id_local) == 0) {
    MarkSet touched;
    touched.inode(call.file);
    if (error = guard(touched, held); error != 0) return Handled::yes;
  }
  act_for({call.head.uid, call.head.gid});
  const int done = fallocate(fd, FALLOC_FL_KEEP_SIZE, from, to - from);
  if (done != 0 && errno != EOPNOTSUPP) {
    error = errno;
    check_failure(error, "fallocate");
  }
  // The program may only want to read the page, so the mtime stays.
  const timespec times[2] = {{0, UTIME_OMIT}, was.st_mtim};
  futimens(fd, times);
  struct stat now {};
  if (done != 0 || silent || fstat(fd, &now) != 0 || now.st_blocks == was.st_blocks) {
    return Handled::yes;
  }
  AllocateBody body{};
  body.offset = in.offset;
  body.length = static_cast<uint64_t>(to - from);
  body.mode = FALLOC_FL_KEEP_SIZE;
  body.mtime = to_time(now.st_mtim);
  const iovec part{&body, sizeof body};
  locks.changed(call.file, append(r, Kind::allocate, 0, call.file, {&part, 1}));
  return Handled::yes;
}

}  // namespace holdfast::replica
