#include "replica/worker/mounts.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>

// Before glibc 2.36, this header compiles only after sys/mount.h.
#include <linux/mount.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <thread>

#include "common/clock.h"
#include "replica/files/tree.h"

namespace holdfast::replica {

namespace {

/** Makes a system call of the new mount API, for which glibc has functions only since 2.36. */
template <typename... Arguments>
int call(long number, Arguments... arguments) {
  return static_cast<int>(syscall(number, arguments...));
}

/** Decodes \ooo, which mountinfo uses for space, tab, newline and backslash. */
std::string unescape(const std::string& text) {
  std::string out;
  for (size_t i = 0; i < text.size(); i++) {
    if (text[i] == '\\' && i + 3 < text.size()) {
      out += char((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 + (text[i + 3] - '0'));
      i += 3;
    } else {
      out += text[i];
    }
  }
  return out;
}

std::vector<std::string> split(const std::string& line) {
  std::vector<std::string> words;
  size_t from = 0;
  while (from < line.size()) {
    size_t end = line.find(' ', from);
    if (end == std::string::npos) end = line.size();
    words.push_back(line.substr(from, end - from));
    from = end + 1;
  }
  return words;
}

/** Parses a line such as "36 35 98:0 /root /point rw,noatime opt:1 - ext4 /dev/sda rw". */
bool parse_mount(const std::string& line, MountInfo& out) {
  const auto words = split(line);
  size_t dash = 6;
  while (dash < words.size() && words[dash] != "-") dash++;
  if (dash + 1 >= words.size()) return false;
  if (sscanf(words[2].c_str(), "%u:%u", &out.device_major, &out.device_minor) != 2) return false;
  out.id = atoi(words[0].c_str());
  out.parent = atoi(words[1].c_str());
  for (size_t i = 6; i < dash; i++) {
    (void)sscanf(words[i].c_str(), "shared:%d", &out.shared);
    (void)sscanf(words[i].c_str(), "master:%d", &out.master);
  }
  out.root = unescape(words[3]);
  out.point = unescape(words[4]);
  out.read_only = words[5] == "ro" || words[5].starts_with("ro,");
  out.type = words[dash + 1];
  return true;
}

constexpr int directory_flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;

/** Returns the id of the mount through which a descriptor was opened, or -1. */
int mount_id(int fd) {
  struct statx now {};
  return statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &now) == 0 ? int(now.stx_mnt_id) : -1;
}

/** Opens a covered directory by its handle, if its parent is on the covered mount. */
Fd open_through_parent(const std::string& path) {
  const auto top = mount_at(path);
  const Fd parent(open(path.substr(0, path.rfind('/') + 1).c_str(), directory_flags));
  if (!top || mount_id(parent.get()) != top->parent) return {};
  alignas(file_handle) uint8_t memory[sizeof(file_handle) + MAX_HANDLE_SZ];
  auto* handle = reinterpret_cast<file_handle*>(memory);
  handle->handle_bytes = MAX_HANDLE_SZ;
  int unused = 0;
  if (name_to_handle_at(AT_FDCWD, path.c_str(), handle, &unused, 0) != 0) return {};
  return Fd(open_by_handle_at(parent.get(), handle, directory_flags));
}

/** Moves this thread to a mount namespace of its own, and uncovers the directory only there. */
Result<Fd> open_in_private(const std::string& path) {
  if (unshare(CLONE_NEWNS) != 0) return Result<Fd>::failure(errno, "unshare");
  if (mount("", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)
    return Result<Fd>::failure(errno, "mount");
  if (umount2(path.c_str(), UMOUNT_NOFOLLOW | MNT_DETACH) != 0)
    return Result<Fd>::failure(errno, "umount");
  // The clone keeps the mounts inside the directory when the namespace ends.
  constexpr unsigned whole = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE;
  const Fd tree(call(SYS_open_tree, AT_FDCWD, path.c_str(), whole));
  if (!tree.valid()) return Result<Fd>::failure(errno, "open_tree");
  Fd root(openat(tree.get(), ".", directory_flags));
  return root.valid() ? Result<Fd>::success(std::move(root)) : Result<Fd>::failure(errno, "open");
}

}  // namespace

Result<std::vector<MountInfo>> read_mounts(const std::string& path) {
  using Mounts = Result<std::vector<MountInfo>>;
  Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd.valid()) return Mounts::failure(errno, "open");
  std::string text;
  char buffer[8192];
  ssize_t size;
  while ((size = read(fd.get(), buffer, sizeof buffer)) > 0) text.append(buffer, size_t(size));
  if (size < 0) return Mounts::failure(errno, "read");
  std::vector<MountInfo> mounts;
  for (size_t from = 0; from < text.size();) {
    size_t end = text.find('\n', from);
    if (end == std::string::npos) end = text.size();
    MountInfo mount;
    if (parse_mount(text.substr(from, end - from), mount)) mounts.push_back(std::move(mount));
    from = end + 1;
  }
  return Mounts::success(std::move(mounts));
}

std::optional<MountInfo> mount_at(const std::string& path) {
  auto mounts = read_mounts();
  for (auto at = mounts.value.rbegin(); at != mounts.value.rend(); ++at)
    if (at->point == path) return *at;
  return std::nullopt;
}

Result<Fd> open_covered(const std::string& path) {
  auto opened = Result<Fd>::success(open_through_parent(path));
  if (!opened.value.valid()) std::thread([&] { opened = open_in_private(path); }).join();
  return opened;
}

int mount_read_only(const std::string& path, const std::function<int(int id)>& note) {
  const Fd point = open_mount_point(path);
  if (!point.valid()) return errno;
  Fd tree(
      call(SYS_open_tree, point.get(), "", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH));
  if (!tree.valid()) return errno;
  mount_attr attributes{};
  // Not executable, because the engine could not write to a program that is running.
  attributes.attr_set = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOEXEC;
  attributes.propagation = MS_PRIVATE;
  if (call(SYS_mount_setattr, tree.get(), "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0)
    return errno;
  const int id = mount_id(tree.get());
  if (const int error = id < 0 ? errno : note(id); error != 0) return error;
  constexpr unsigned by_descriptors = MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH;
  if (call(SYS_move_mount, tree.get(), "", point.get(), "", by_descriptors) != 0) return errno;
  return 0;
}

int unmount(const std::string& path, int wait_ms, bool& lazy) {
  lazy = false;
  const int64_t end = boot_ns() + wait_ms * ns_per_ms;
  while (umount2(path.c_str(), UMOUNT_NOFOLLOW) != 0) {
    if (errno != EBUSY) return errno;
    if (boot_ns() >= end) {
      lazy = true;
      return umount2(path.c_str(), UMOUNT_NOFOLLOW | MNT_DETACH) == 0 ? 0 : errno;
    }
    const timespec pause = to_timespec(20 * ns_per_ms);
    nanosleep(&pause, nullptr);
  }
  return 0;
}

int abort_fuse(uint32_t device_minor) {
  // Uses a detached mount of fusectl, because /sys/fs/fuse/connections may be empty.
  Fd context(call(SYS_fsopen, "fusectl", FSOPEN_CLOEXEC));
  if (!context.valid()) return errno;
  if (call(SYS_fsconfig, context.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0)
    return errno;
  Fd root(call(SYS_fsmount, context.get(), FSMOUNT_CLOEXEC, 0));
  if (!root.valid()) return errno;
  const std::string name = std::to_string(device_minor) + "/abort";
  Fd file(openat(root.get(), name.c_str(), O_WRONLY | O_CLOEXEC));
  if (!file.valid()) return errno;
  return write(file.get(), "1", 1) == 1 ? 0 : errno;
}

}  // namespace holdfast::replica
