#include "replica/worker/image.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>

// Before glibc 2.36, this header compiles only after sys/mount.h.
#include <linux/mount.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <thread>

#include "replica/files/tree.h"

namespace holdfast::replica::image {
namespace {

// Linux has had these since 4.11, but publishes them only since 6.4.
constexpr unsigned long ext4_shutdown = _IOR('X', 125, uint32_t);
constexpr uint32_t after_flush = 0, at_once = 2;

/** The kernel frees a loop device a moment after its last user, and udev may be one of them. */
constexpr int lock_tries = 100, lock_pause_us = 20'000;

template <typename... Arguments>
int call(long number, Arguments... arguments) {
  return static_cast<int>(syscall(number, arguments...));
}

void set_flags(const Fd& mount, unsigned flags) {
  mount_attr attributes{};
  attributes.attr_set = flags;
  attributes.propagation = MS_PRIVATE;
  require(
      call(SYS_mount_setattr, mount.get(), "", AT_EMPTY_PATH, &attributes, sizeof attributes) == 0,
      "mount_setattr");
}

}  // namespace

void give_up(const std::string& why, int code) {
  fprintf(stderr, "%s\n", why.c_str());
  _exit(code);
}

void require(bool done, const std::string& what) {
  if (!done) give_up(what + ": " + strerror(errno));
}

void leave_mount_namespace() {
  require(unshare(CLONE_NEWNS) == 0 && mount("", "/", nullptr, MS_REC | MS_SLAVE, nullptr) == 0,
          "creating a mount namespace");
}

Fd open_file(const std::string& path, int flags) {
  Fd file(open(path.c_str(), flags | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!file.valid() && errno == ENOENT) return file;
  struct stat is {};
  require(file.valid() && fstat(file.get(), &is) == 0, path);
  // The kernel trusts what it reads there.
  if (!S_ISREG(is.st_mode) || is.st_uid != 0 || (is.st_mode & 022) != 0)
    give_up(path + " is not a file that only root can write", refused);
  return file;
}

Loop Loop::attach(const Fd& file, uint32_t sector_size) {
  // The lock stays with the open file, and therefore with the loop device. Two file systems on one
  // image would destroy it.
  for (int tries = 1; flock(file.get(), LOCK_EX | LOCK_NB) != 0; tries++) {
    if (tries == lock_tries) give_up("a former mount of its image is still in use");
    usleep(lock_pause_us);
  }
  const Fd control(open("/dev/loop-control", O_RDWR | O_CLOEXEC));
  require(control.valid(), "/dev/loop-control");
  loop_config config{};
  config.fd = uint32_t(file.get());
  config.block_size = sector_size;
  // Direct I/O spares FUSE's copy in the cache. The file itself lacks O_DIRECT, with which the
  // engine would wait for its disk at every write.
  config.info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO;
  for (int tries = 1;; tries++) {
    const int number = ioctl(control.get(), LOOP_CTL_GET_FREE);
    require(number >= 0, "finding a loop device");
    const std::string path = "/dev/loop" + std::to_string(number);
    Fd device(open(path.c_str(), O_RDWR | O_CLOEXEC));
    if (device.valid() && ioctl(device.get(), LOOP_CONFIGURE, &config) == 0)
      return {path, std::move(device)};
    // Another program was faster, or the device is only just being freed.
    require((errno == EBUSY || errno == ENXIO) && tries < lock_tries, path);
    usleep(1000);
  }
}

Loop Loop::find(uint32_t minor) {
  std::error_code error;
  const auto link =
      std::filesystem::read_symlink("/sys/dev/block/7:" + std::to_string(minor), error);
  const std::string path = "/dev/" + link.filename().string();
  Fd device(error ? -1 : open(path.c_str(), O_RDONLY | O_CLOEXEC));
  require(device.valid(), "opening its loop device");
  return {path, std::move(device)};
}

Fd mount_whole(const Loop& loop, unsigned flags) {
  const Fd context(call(SYS_fsopen, "ext4", FSOPEN_CLOEXEC));
  require(context.valid(), "opening the file system ext4");
  const auto set = [&](const char* key, const char* value = nullptr) {
    const unsigned how = value == nullptr ? FSCONFIG_SET_FLAG : FSCONFIG_SET_STRING;
    require(call(SYS_fsconfig, context.get(), how, key, value, 0) == 0, key);
  };
  set("source", loop.path.c_str());
  // After a write has failed, no later one may be confirmed.
  set("errors", "remount-ro");
  set("data_err", "abort");
  // The unused parts of an image read as zeros already.
  set("noinit_itable");
  if ((flags & MOUNT_ATTR_RDONLY) != 0) set("ro");
  require(call(SYS_fsconfig, context.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) == 0,
          "the kernel does not mount its image");
  Fd mount(call(SYS_fsmount, context.get(), FSMOUNT_CLOEXEC, flags));
  require(mount.valid(), "fsmount");
  return mount;
}

Fd mount_files(const Loop& loop, const std::string& scratch, unsigned flags) {
  const Fd whole = mount_whole(loop, flags);
  Fd files;
  // Before Linux 6.15, only a mount that is attached somewhere can be copied.
  std::thread([&] {
    leave_mount_namespace();
    attach(whole, scratch);
    files = copy_mount(scratch + "/" + root_name, flags);
  }).join();
  return files;
}

Fd copy_mount(const std::string& dir, unsigned flags) {
  const Fd point = open_mount_point(dir);
  require(point.valid(), dir);
  Fd copy(
      call(SYS_open_tree, point.get(), "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH));
  require(copy.valid(), dir);
  set_flags(copy, flags);
  return copy;
}

void attach(const Fd& mount, const std::string& dir) {
  const Fd point = open_mount_point(dir);
  constexpr unsigned by_descriptors = MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH;
  require(
      point.valid() && call(SYS_move_mount, mount.get(), "", point.get(), "", by_descriptors) == 0,
      "mounting at " + dir);
}

void shut_down(const Fd& folder, bool flushes) {
  if (flushes && ioctl(folder.get(), ext4_shutdown, &after_flush) == 0) return;
  (void)ioctl(folder.get(), ext4_shutdown, &at_once);
}

}  // namespace holdfast::replica::image
