#include "replica/serve/session.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

#include "replica/files/tree.h"

namespace holdfast::replica {
namespace {

// Left out on purpose: WRITEBACK_CACHE (every write must arrive at once), POSIX_LOCKS and
// FLOCK_LOCKS (the kernel manages the locks itself), AUTO_INVAL_DATA (nothing else changes a file),
// passthrough (writes and stores to mappings would bypass the server), OVER_IO_URING (faster, but
// requests that a worker had taken before it died could not be recovered).
constexpr uint32_t wanted = FUSE_ASYNC_READ | FUSE_ATOMIC_O_TRUNC | FUSE_BIG_WRITES |
                            FUSE_DONT_MASK | FUSE_DO_READDIRPLUS | FUSE_READDIRPLUS_AUTO |
                            FUSE_ASYNC_DIO | FUSE_PARALLEL_DIROPS | FUSE_POSIX_ACL |
                            FUSE_MAX_PAGES | FUSE_CACHE_SYMLINKS | FUSE_EXPLICIT_INVAL_DATA |
                            FUSE_HANDLE_KILLPRIV_V2 | FUSE_SETXATTR_EXT;

unsigned long mount_flags(int root) {
  struct statvfs there {};
  if (fstatvfs(root, &there) != 0) return 0;
  unsigned long flags = 0;
  if ((there.f_flag & ST_NOSUID) != 0) flags |= MS_NOSUID;
  if ((there.f_flag & ST_NODEV) != 0) flags |= MS_NODEV;
  if ((there.f_flag & ST_NOEXEC) != 0) flags |= MS_NOEXEC;
  if ((there.f_flag & ST_RDONLY) != 0) flags |= MS_RDONLY;
  if ((there.f_flag & ST_SYNCHRONOUS) != 0) flags |= MS_SYNCHRONOUS;
  return flags;
}

}  // namespace

Result<Fd> Session::mount(const char* path, int root, const char* name,
                          const std::string& context) {
  Fd fuse(open("/dev/fuse", O_RDWR | O_CLOEXEC));
  if (!fuse.valid()) return Result<Fd>::failure(errno, "open(/dev/fuse)");
  std::string options = "rootmode=40000,user_id=0,group_id=0,default_permissions,allow_other";
  options += ",fd=" + std::to_string(fuse.get()) + ",max_read=" + std::to_string(fuse_max_write);
  // The quotes keep the commas between categories from ending the option.
  if (!context.empty()) options += ",context=\"" + context + '"';
  const Fd point = open_mount_point(path);
  if (!point.valid()) return Result<Fd>::failure(errno, "open");
  if (::mount(name, ProcPath(point.get()).text, "fuse.holdfast", mount_flags(root),
              options.c_str()) != 0) {
    return Result<Fd>::failure(errno, "mount");
  }
  return Result<Fd>::success(std::move(fuse));
}

int Session::negotiate(Shared* shared) {
  const auto buffer = std::make_unique<uint8_t[]>(call_bytes);
  for (;;) {
    const ssize_t got = read(fuse_.get(), buffer.get(), call_bytes);
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    if (got < 0) return errno;
    fuse_in_header head;
    if (static_cast<size_t>(got) < sizeof head) return EPROTO;
    std::memcpy(&head, buffer.get(), sizeof head);
    if (head.opcode != FUSE_INIT) return EPROTO;
    const int error = answer_init(buffer.get(), static_cast<size_t>(got), shared);
    // A kernel with a later major version offers that first, and then falls back to ours.
    if (error != EAGAIN) return error;
  }
}

int Session::answer_init(const uint8_t* request, size_t size, Shared* shared) {
  fuse_in_header head;
  fuse_init_in in{};
  std::memcpy(&head, request, sizeof head);
  std::memcpy(&in, request + sizeof head, std::min(sizeof in, size - sizeof head));
  fuse_init_out out{};
  out.major = FUSE_KERNEL_VERSION;
  out.minor = 45;
  if (in.major > FUSE_KERNEL_VERSION) {
    answer(head.unique, &out, sizeof out);
    return EAGAIN;
  }
  if (in.major < FUSE_KERNEL_VERSION || in.minor < 31) {
    answer(head.unique, EPROTO);
    return EPROTO;
  }
  uint32_t flags = in.flags & (wishes_.exported ? wanted | FUSE_EXPORT_SUPPORT : wanted);
  // Without a request for the open, O_TRUNC needs one of its own.
  if (wishes_.silent_opens && (in.flags & FUSE_NO_OPEN_SUPPORT) != 0) {
    flags = (flags | FUSE_NO_OPEN_SUPPORT) & ~uint32_t{FUSE_ATOMIC_O_TRUNC};
  }
  out.minor = std::min<uint32_t>(in.minor, out.minor);
  out.max_readahead = std::max<uint32_t>(in.max_readahead, 1u << 20);
  out.flags = flags;
  out.max_background = 64;
  out.congestion_threshold = 48;
  out.max_write = flags & FUSE_MAX_PAGES ? fuse_max_write : 32 * 4096;
  out.max_pages = static_cast<uint16_t>(fuse_max_write / sysconf(_SC_PAGESIZE));
  out.time_gran = 1;
  if (shared != nullptr) {
    shared->fuse_minor = out.minor;
    shared->fuse_flags = flags;
    shared->fuse_max_write = out.max_write;
  }
  answer(head.unique, &out, sizeof out);
  return 0;
}

/**
 * Answers a FUSE_INTERRUPT. The answer has the number of the interrupted request, with the lowest
 * bit set. An answer without an error has no effect, and fails with ENOENT if that request has been
 * answered (fuse_dev_do_write in every kernel since 5.0).
 */
static int answer_interrupt(int fuse, uint64_t unique) {
  fuse_out_header head{};
  head.len = sizeof head;
  head.unique = unique | 1;
  return write(fuse, &head, sizeof head) < 0 ? errno : 0;
}

bool Session::awaits(uint64_t unique) const {
  return answer_interrupt(fuse_.get(), unique) == 0;
}

bool Session::tells_what_it_awaits() const {
  // No request ever has this number.
  return answer_interrupt(fuse_.get(), ~uint64_t{1}) == ENOENT;
}

bool Session::has_dropped(FileId id) const {
  // With a negative offset, this invalidates only the attributes of an inode that is still there.
  struct {
    fuse_out_header head;
    fuse_notify_inval_inode_out inode;
  } notice{{sizeof notice, FUSE_NOTIFY_INVAL_INODE, 0}, {node_of(id), -1, 0}};
  return write(fuse_.get(), &notice, sizeof notice) < 0 && errno == ENOENT;
}

void Session::answer(uint64_t unique, int error) {
  fuse_out_header head{};
  head.len = sizeof head;
  head.error = -error;
  head.unique = unique;
  turns_.answering();
  // ENOENT: the request was aborted, or needs no answer.
  if (write(fuse_.get(), &head, sizeof head) < 0 && errno == ENODEV) gone = true;
}

void Session::answer(uint64_t unique, std::span<const iovec> parts) {
  iovec all[8];
  fuse_out_header head{};
  size_t size = sizeof head;
  size_t count = 1;
  for (const iovec& part : parts.first(std::min<size_t>(parts.size(), 7))) {
    all[count++] = part;
    size += part.iov_len;
  }
  head.len = static_cast<uint32_t>(size);
  head.unique = unique;
  all[0] = {&head, sizeof head};
  turns_.answering();
  if (writev(fuse_.get(), all, static_cast<int>(count)) < 0 && errno == ENODEV) gone = true;
}

void Session::answer(uint64_t unique, const void* payload, size_t size) {
  const iovec part{const_cast<void*>(payload), size};
  answer(unique, std::span<const iovec>(&part, 1));
}

void fill_attributes(const struct stat& from, fuse_attr& to) {
  to = fuse_attr();
  to.ino = from.st_ino;
  to.size = static_cast<uint64_t>(from.st_size);
  to.blocks = static_cast<uint64_t>(from.st_blocks);
  to.atime = static_cast<uint64_t>(from.st_atim.tv_sec);
  to.mtime = static_cast<uint64_t>(from.st_mtim.tv_sec);
  to.ctime = static_cast<uint64_t>(from.st_ctim.tv_sec);
  to.atimensec = static_cast<uint32_t>(from.st_atim.tv_nsec);
  to.mtimensec = static_cast<uint32_t>(from.st_mtim.tv_nsec);
  to.ctimensec = static_cast<uint32_t>(from.st_ctim.tv_nsec);
  to.mode = from.st_mode;
  to.nlink = static_cast<uint32_t>(from.st_nlink);
  to.uid = from.st_uid;
  to.gid = from.st_gid;
  // The kernel expects the format of its huge_encode_dev: 12 bits major, 20 bits minor.
  to.rdev = static_cast<uint32_t>((minor(from.st_rdev) & 0xff) | (major(from.st_rdev) << 8) |
                                  ((minor(from.st_rdev) & ~0xffu) << 12));
  to.blksize = static_cast<uint32_t>(from.st_blksize);
}

}  // namespace holdfast::replica
