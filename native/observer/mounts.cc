#include "observer/mounts.h"

#include <fcntl.h>
#include <sys/fanotify.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "observer/text.h"

namespace holdfast::observer {
namespace {

bool is_within(std::string_view path, std::string_view folder) {
  return path.starts_with(folder) && (path.size() == folder.size() || path[folder.size()] == '/');
}

/** Decodes the octal escapes of the mount table. */
std::string decoded(std::string path) {
  for (size_t at = 0; (at = path.find('\\', at)) != std::string::npos; at++) {
    path.replace(at, 4, 1, static_cast<char>(strtol(path.substr(at + 1, 3).c_str(), nullptr, 8)));
  }
  return path == "/" ? "" : path;
}

bool is_local(unsigned major, const std::string& type, const std::string& point) {
  if (is_within(point, "/run") || is_within(point, "/dev") || is_within(point, "/sys") ||
      is_within(point, "/proc")) {
    return false;
  }
  if (major != 0) return type != "fuseblk" && type != "gfs2" && type != "ocfs2";
  return type == "btrfs" || type == "zfs" || type == "overlay" || type == "tmpfs";
}

}  // namespace

Mounts::Mounts()
    : table_(open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC)),
      fanotify_(fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC, O_RDONLY)),
      open_error_(errno) {}

int Mounts::refresh() {
  if (!table_.valid() || !fanotify_.valid()) return open_error_;
  mounts_.clear();
  const auto lines = split(content_of(table_.get()), '\n');
  for (const std::string& line : lines) {
    const auto words = split(line, ' ');
    const auto dash = std::ranges::find(words, "-");
    unsigned major, minor;
    if (words.end() - dash < 2 || sscanf(words[2].c_str(), "%u:%u", &major, &minor) != 2) continue;
    const std::string point = decoded(words[4]);
    const bool local = is_local(major, dash[1], point);
    // A path that leads into a replicated directory or to another server must not be touched.
    if (!local && dash[1] != "autofs" && !point.empty()) {
      std::erase_if(mounts_, [&](const Mount& below) { return is_within(below.point, point); });
    }
    if (local) mounts_.push_back({major << 20 | minor, decoded(words[3]), point, line});
  }
  return mark_new(lines);
}

int Mounts::mark_new(const std::vector<std::string>& lines) {
  constexpr unsigned flags =
      FAN_MARK_ADD | FAN_MARK_FILESYSTEM | FAN_MARK_IGNORED_MASK | FAN_MARK_IGNORED_SURV_MODIFY;
  std::erase_if(marked_, [&](const auto& line) { return std::ranges::count(lines, line) == 0; });
  std::set<uint32_t> devices;
  int error = 0;
  for (const auto& [device, root, point, line] : mounts_) {
    if (devices.contains(device)) continue;
    const char* path = point.empty() ? "/" : point.c_str();
    if (marked_.contains(line) ||
        fanotify_mark(fanotify_.get(), flags, FAN_OPEN, AT_FDCWD, path) == 0) {
      marked_.insert(line);
      devices.insert(device);
    } else if (errno != ENOENT) {
      error = errno;
    }
  }
  return error;
}

std::string Mounts::path_of(uint32_t device, const std::string& inner) const {
  // Of several paths, the shortest is the usual one. Others lead through a chroot, or through the
  // top volume of Btrfs. Among equals, the earlier mount is the original.
  const auto depth = [](const std::string& path) { return std::ranges::count(path, '/'); };
  std::string best;
  for (const Mount& mount : mounts_) {
    if (mount.device != device || !is_within(inner, mount.root)) continue;
    const std::string path = mount.point + inner.substr(mount.root.size());
    if (best.empty() || depth(path) < depth(best)) best = path;
  }
  return best;
}

}  // namespace holdfast::observer
