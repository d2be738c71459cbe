// The image in a view is read-only, but the kernel must replay its journal. This file system of one
// file takes those few writes, so that nothing has to copy the image.
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

// Before glibc 2.36, this header compiles only after sys/mount.h.
#include <linux/mount.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <vector>

#include "replica/files/tree.h"
#include "replica/serve/session.h"
#include "replica/state/disk.h"
#include "replica/worker/image.h"

namespace holdfast::replica::image {
namespace {

class Overlay {
 public:
  Overlay(int original, Fd fuse)
      : original_(original), session_(0, std::move(fuse), "", {.silent_opens = true}, turns_) {}

  /** Returns when the file has been closed for the last time. */
  void serve() {
    if (session_.negotiate(nullptr) != 0) return;
    for (;;) {
      const ssize_t size = ::read(session_.fd(), buffer_.data(), buffer_.size());
      if (size < 0 && (errno == EINTR || errno == ENOENT)) continue;
      if (size < ssize_t(sizeof head_)) return;
      std::memcpy(&head_, buffer_.data(), sizeof head_);
      dispatch();
    }
  }

 private:
  using Block = std::array<uint8_t, block_size>;

  template <typename Body>
  Body body() const {
    Body out;
    std::memcpy(&out, &buffer_[sizeof head_], sizeof out);
    return out;
  }

  void dispatch() {
    switch (head_.opcode) {
      case FUSE_GETATTR:
        return get_attributes();
      case FUSE_READ:
        return read();
      case FUSE_WRITE:
        return write();
      case FUSE_FORGET:
      case FUSE_BATCH_FORGET:
      case FUSE_INTERRUPT:
        return;
      default:
        // After this answer, the kernel opens, flushes and syncs the file without asking.
        return session_.answer(head_.unique, ENOSYS);
    }
  }

  void get_attributes() {
    struct stat is {};
    if (fstat(original_, &is) != 0) return session_.answer(head_.unique, EIO);
    fuse_attr_out out{};
    out.attr_valid = UINT32_MAX;
    fill_attributes(is, out.attr);
    session_.answer(head_.unique, &out, sizeof out);
  }

  /** The loop device asks only for whole blocks within the image. */
  static bool is_whole(uint64_t offset, uint32_t size) {
    return offset % block_size == 0 && size % block_size == 0 && size <= fuse_max_write;
  }

  void read() {
    const auto in = body<fuse_read_in>();
    if (!is_whole(in.offset, in.size) ||
        read_at(original_, buffer_.data(), in.size, in.offset) != 0)
      return session_.answer(head_.unique, EIO);
    const auto end = changed_.lower_bound(in.offset + in.size);
    for (auto at = changed_.lower_bound(in.offset); at != end; ++at)
      std::memcpy(&buffer_[at->first - in.offset], at->second.data(), block_size);
    session_.answer(head_.unique, buffer_.data(), in.size);
  }

  void write() {
    const auto in = body<fuse_write_in>();
    if (!is_whole(in.offset, in.size)) return session_.answer(head_.unique, EIO);
    const uint8_t* data = &buffer_[sizeof head_ + sizeof in];
    for (uint32_t at = 0; at < in.size; at += block_size)
      std::memcpy(changed_[in.offset + at].data(), data + at, block_size);
    const fuse_write_out out{in.size, 0};
    session_.answer(head_.unique, &out, sizeof out);
  }

  const int original_;
  Turns turns_;  // never started, because there is only one writer
  Session session_;
  fuse_in_header head_{};
  std::vector<uint8_t> buffer_ = std::vector<uint8_t>(call_bytes);
  std::map<uint64_t, Block> changed_;  // by their offsets
};

Fd mount_file(const Fd& fuse) {
  const Fd context(int(syscall(SYS_fsopen, "fuse", FSOPEN_CLOEXEC)));
  const std::string descriptor = std::to_string(fuse.get());
  const std::pair<const char*, const char*> options[] = {
      {"fd", descriptor.c_str()}, {"rootmode", "100000"}, {"user_id", "0"}, {"group_id", "0"}};
  for (const auto& [key, value] : options)
    require(syscall(SYS_fsconfig, context.get(), FSCONFIG_SET_STRING, key, value, 0) == 0, key);
  require(syscall(SYS_fsconfig, context.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0,
          "mounting the overlay");
  return Fd(int(syscall(SYS_fsmount, context.get(), FSMOUNT_CLOEXEC, 0)));
}

}  // namespace

Fd open_overlay(const Fd& original) {
  Fd fuse(open("/dev/fuse", O_RDWR | O_CLOEXEC));
  require(fuse.valid(), "/dev/fuse");
  const Fd mount = mount_file(fuse);
  const pid_t child = mount.valid() ? fork() : -1;
  require(child >= 0, "starting the overlay");
  if (child == 0) {
    // The program must not have a child that it knows nothing of, and Ctrl-C is not meant for it.
    if (setsid() < 0 || fork() != 0) _exit(0);
    // Any other descriptor could keep a mount alive, or make the caller wait.
    const int source = fcntl(original.get(), F_DUPFD, 3), requests = fcntl(fuse.get(), F_DUPFD, 3);
    dup2(source, 0);
    dup2(requests, 1);
    syscall(SYS_close_range, 2, ~0u, 0);
    (void)!chdir("/");
    Overlay(0, Fd(1)).serve();
    _exit(0);
  }
  fuse.reset();
  waitpid(child, nullptr, 0);
  Fd file(open(ProcPath(mount.get()).text, O_RDWR | O_CLOEXEC));
  // The loop device takes the size that the kernel has cached.
  struct stat is {};
  require(file.valid() && fstat(file.get(), &is) == 0, "opening the overlay");
  return file;
}

}  // namespace holdfast::replica::image
