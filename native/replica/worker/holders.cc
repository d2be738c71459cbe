#include "replica/worker/holders.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <climits>
#include <cstring>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>

#include "common/clock.h"
#include "common/fd.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {
namespace {

constexpr size_t max_holders = 32;
constexpr const char* own_type = "fuse.holdfast";
constexpr std::string_view removed = " (deleted)";

struct CloseDir {
  void operator()(DIR* stream) const { closedir(stream); }
};

std::string read_link(const std::string& path) {
  char text[PATH_MAX];
  const ssize_t size = readlink(path.c_str(), text, sizeof text);
  return size <= 0 ? std::string() : std::string(text, static_cast<size_t>(size));
}

std::string read_text(const std::string& path) {
  const Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  char buffer[16384];
  ssize_t size;
  while (fd.valid() && (size = read(fd.get(), buffer, sizeof buffer)) > 0)
    text.append(buffer, static_cast<size_t>(size));
  return text;
}

bool is_below(std::string_view path, std::string_view folder) {
  if (folder == "/") return path.starts_with('/');
  return path.starts_with(folder) && (path.size() == folder.size() || path[folder.size()] == '/');
}

/**
 * Returns the part of `path` after `folder`, beginning with a slash, or an empty string if there is
 * none.
 */
std::string rest_of(const std::string& path, const std::string& folder) {
  return folder == "/" ? (path == "/" ? "" : path) : path.substr(folder.size());
}

std::string join(const std::string& root, const std::string& rest) {
  return root == "/" && !rest.empty() ? rest : root + rest;
}

/** A directory of the mirror, as its file system identifies it. */
struct Place {
  std::string dir;
  uint32_t major = 0, minor = 0;
  std::string path;        // path within the file system
  int shared = 0;          // peer group of the mount through which it is seen (mount_namespaces(7))
  bool is_served = false;  // the engine has mounted over it

  bool is_on(const MountInfo& mount) const {
    return mount.device_major == major && mount.device_minor == minor;
  }
};

std::optional<Place> place_of(const std::string& dir, const std::vector<MountInfo>& mounts) {
  Place place;
  place.dir = dir;
  const MountInfo* below = nullptr;
  for (const MountInfo& mount : mounts) {
    if (mount.type == own_type) {
      place.is_served = place.is_served || mount.point == dir;
    } else if (is_below(dir, mount.point) &&
               (below == nullptr || mount.point.size() >= below->point.size())) {
      below = &mount;  // the last one is on top
    }
  }
  if (below == nullptr) return std::nullopt;
  place.major = below->device_major;
  place.minor = below->device_minor;
  place.path = join(below->root, rest_of(dir, below->point));
  place.shared = below->shared;
  return place;
}

/** The mounts of a namespace, some of which may lead past the mirror. */
struct Namespace {
  std::vector<MountInfo> mounts;
  bool is_own = false;
  bool told = false;

  const MountInfo* find(int id) const {
    for (const MountInfo& mount : mounts)
      if (mount.id == id) return &mount;
    return nullptr;
  }
  bool is_covered(const MountInfo& mount) const {
    return std::ranges::any_of(mounts, [&](const MountInfo& other) {
      return other.parent == mount.id && other.point == mount.point;
    });
  }
  const MountInfo* way_to(const Place& place) const;
  std::set<std::string> paths_to(const Place& place) const;
};

/** Returns the paths under which the plain directory is writable. */
std::set<std::string> Namespace::paths_to(const Place& place) const {
  std::set<std::string> paths;
  for (const MountInfo& mount : mounts) {
    if (!place.is_on(mount) || mount.read_only || !is_below(place.path, mount.root)) continue;
    const std::string path = join(mount.point, rest_of(place.path, mount.root));
    const auto covers = [&](const MountInfo& other) {
      return other.parent == mount.id && is_below(path, other.point);
    };
    if (std::ranges::none_of(mounts, covers)) paths.insert(path);
  }
  return paths;
}

/** Returns a mount of the directory, or of a part of it, that the mirror's mount does not cover. */
const MountInfo* Namespace::way_to(const Place& place) const {
  const MountInfo* way = nullptr;
  for (const MountInfo& mount : mounts) {
    if (!place.is_on(mount) || mount.read_only || !is_below(mount.root, place.path)) continue;
    // This is the directory itself, which the engine has covered or is about to cover.
    if (is_own && mount.point == place.dir) continue;
    if (is_covered(mount)) continue;
    // A mount over the directory here will appear there too.
    const bool follows =
        place.shared != 0 && (mount.master == place.shared || mount.shared == place.shared);
    if (!place.is_served && follows && mount.root == place.path) continue;
    // A container's volume is more informative than a copy of the server's own mount.
    if (way == nullptr || way->point == place.dir) way = &mount;
  }
  return way;
}

/**
 * Reduces hundreds of mounts to those that matter: the ones of these places' file systems, and the
 * ones that cover them.
 */
std::vector<MountInfo> relevant(std::vector<MountInfo> mounts, const std::vector<Place>& places) {
  const auto is_on_one = [&](const MountInfo& mount) {
    return std::ranges::any_of(places, [&](const Place& place) { return place.is_on(mount); });
  };
  std::vector<int> ids;
  for (const MountInfo& mount : mounts)
    if (is_on_one(mount)) ids.push_back(mount.id);
  std::erase_if(mounts, [&](const MountInfo& mount) {
    return !is_on_one(mount) && std::ranges::find(ids, mount.parent) == ids.end();
  });
  return mounts;
}

class Search {
 public:
  Search(const std::vector<std::string>& dirs, int64_t limit_ms)
      : until_ns_(boot_ns() + limit_ms * ns_per_ms),
        own_program_(program_of("self")),
        own_space_(read_link("/proc/self/ns/mnt")) {
    Namespace& own = spaces_[own_space_];
    own.mounts = read_mounts().value;
    own.is_own = true;
    for (const std::string& dir : dirs)
      if (auto place = place_of(dir, own.mounts)) places_.push_back(std::move(*place));
    own.mounts = relevant(std::move(own.mounts), places_);
  }
  std::vector<Holder> run();
  Exposure exposure();

 private:
  static std::string program_of(const std::string& process);
  void look_at(const std::string& process);
  void look_at_files(const std::string& folder, const Namespace& space, Holder& found);
  void look_at_maps(const std::string& folder, const Namespace& space, Holder& found);
  void look_at_folder(const std::string& link, const Namespace& space, Holder& found);
  const Place* place_in(const Namespace& space, const std::string& path, int mount) const;
  const Place* may_be(const Namespace& space, const std::string& path) const;
  static void take(Holder& found, Hold how, const Place& place, const std::string& path);

  const int64_t until_ns_;
  const std::string own_program_;
  const std::string own_space_;
  std::vector<Place> places_;
  std::map<std::string, Namespace> spaces_;
  std::vector<Holder> all_;
};

/**
 * Returns the name of a process's program without its folder: after an update, the running engines
 * are still those of the former release.
 */
std::string Search::program_of(const std::string& process) {
  std::string path = read_link("/proc/" + process + "/exe");
  if (path.ends_with(removed)) path.resize(path.size() - removed.size());
  return path.substr(path.rfind('/') + 1);
}

/** Returns a directory in which `path` may be, according to the mounts of that namespace. */
const Place* Search::may_be(const Namespace& space, const std::string& path) const {
  if (!path.starts_with('/') || path.ends_with(removed)) return nullptr;
  for (const Place& place : places_) {
    for (const MountInfo& mount : space.mounts) {
      if (place.is_on(mount) && is_below(path, mount.point) &&
          is_below(join(mount.root, rest_of(path, mount.point)), place.path))
        return &place;
    }
  }
  return nullptr;
}

/** Does the same for something that was opened through the mount with this id. */
const Place* Search::place_in(const Namespace& space, const std::string& path, int id) const {
  const MountInfo* mount = space.find(id);
  if (mount == nullptr || mount->read_only || !is_below(path, mount->point)) return nullptr;
  const std::string inside = join(mount->root, rest_of(path, mount->point));
  for (const Place& place : places_)
    if (place.is_on(*mount) && is_below(inside, place.path)) return &place;
  return nullptr;
}

void Search::take(Holder& found, Hold how, const Place& place, const std::string& path) {
  if (!found.dir.empty() && found.how == Hold::writes) return;
  found.how = how;
  found.dir = place.dir;
  found.path = path;
}

/** Returns the value of a line "KEY:\tVALUE" of fdinfo. */
long value_of(const std::string& text, std::string_view key, int base) {
  const size_t at = text.find(key);
  return at == std::string::npos ? -1 : strtol(text.c_str() + at + key.size(), nullptr, base);
}

void Search::look_at_files(const std::string& folder, const Namespace& space, Holder& found) {
  const std::unique_ptr<DIR, CloseDir> files(opendir((folder + "/fd").c_str()));
  while (const dirent* each = files ? readdir(files.get()) : nullptr) {
    if (each->d_name[0] == '.') continue;
    const std::string path = read_link(folder + "/fd/" + each->d_name);
    if (may_be(space, path) == nullptr) continue;
    const std::string info = read_text(folder + "/fdinfo/" + each->d_name);
    const long flags = value_of(info, "flags:", 8);
    const Place* place = place_in(space, path, static_cast<int>(value_of(info, "mnt_id:", 10)));
    if (place == nullptr || flags < 0) continue;
    if ((flags & O_ACCMODE) != O_RDONLY) return take(found, Hold::writes, *place, path);
    if ((flags & O_DIRECTORY) != 0) take(found, Hold::inside, *place, path);
  }
}

/**
 * Looks for shared writable mappings, because a file may be closed and still be written to through
 * one. The lines look like "… rw-s OFFSET MAJOR:MINOR INODE PATH".
 */
void Search::look_at_maps(const std::string& folder, const Namespace& space, Holder& found) {
  const std::string text = read_text(folder + "/maps");
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find('\n', at), text.size());
    const std::string_view line(text.data() + at, end - at);
    at = end + 1;
    const size_t rights = line.find(' ');
    if (rights == line.npos || line.size() < rights + 5) continue;
    if (line[rights + 2] != 'w' || line[rights + 4] != 's') continue;
    const size_t name = line.find('/');
    const size_t device = line.find(' ', rights + 6);
    if (name == line.npos || device == line.npos) continue;
    unsigned major = 0, minor = 0;
    if (sscanf(line.data() + device, " %x:%x", &major, &minor) != 2) continue;
    const std::string path(line.substr(name));
    const Place* place = may_be(space, path);
    if (place != nullptr && place->major == major && place->minor == minor)
      return take(found, Hold::writes, *place, path);
  }
}

/** Checks `link`, which is cwd or root. Only a descriptor shows which mount it goes through. */
void Search::look_at_folder(const std::string& link, const Namespace& space, Holder& found) {
  const std::string path = read_link(link);
  if (may_be(space, path) == nullptr) return;
  const Fd fd(open(link.c_str(), O_PATH | O_CLOEXEC));
  if (!fd.valid()) return;
  const std::string info = read_text("/proc/self/fdinfo/" + std::to_string(fd.get()));
  const Place* place = place_in(space, path, static_cast<int>(value_of(info, "mnt_id:", 10)));
  if (place != nullptr) take(found, Hold::inside, *place, path);
}

void Search::look_at(const std::string& process) {
  const std::string folder = "/proc/" + process;
  const std::string program = program_of(process);
  // A kernel thread, or an engine.
  if (program.empty() || program == own_program_) return;
  const std::string id = read_link(folder + "/ns/mnt");
  const bool known = spaces_.contains(id);
  Namespace& space = spaces_[id];
  if (!known) space.mounts = relevant(read_mounts(folder + "/mountinfo").value, places_);
  Holder found;
  (void)std::from_chars(process.data(), process.data() + process.size(), found.pid);
  for (const Place& place : places_) {
    const MountInfo* way = space.told || space.is_own ? nullptr : space.way_to(place);
    if (way == nullptr) continue;
    take(found, Hold::mount, place, way->point);
    space.told = true;  // only the first process in this namespace is reported
  }
  look_at_files(folder, space, found);
  if (found.dir.empty()) look_at_maps(folder, space, found);
  if (found.dir.empty()) look_at_folder(folder + "/cwd", space, found);
  if (found.dir.empty()) look_at_folder(folder + "/root", space, found);
  if (found.dir.empty()) return;
  found.name = read_text(folder + "/comm");
  while (!found.name.empty() && found.name.back() == '\n') found.name.pop_back();
  all_.push_back(std::move(found));
}

std::vector<Holder> Search::run() {
  for (const Place& place : places_) {
    const MountInfo* way = spaces_[own_space_].way_to(place);
    if (way != nullptr) all_.push_back({0, "mount", Hold::mount, place.dir, way->point});
  }
  const std::unique_ptr<DIR, CloseDir> processes(opendir("/proc"));
  while (const dirent* each = processes ? readdir(processes.get()) : nullptr) {
    if (each->d_name[0] < '1' || each->d_name[0] > '9') continue;
    if (boot_ns() > until_ns_ || all_.size() >= max_holders) break;
    look_at(each->d_name);
  }
  return std::move(all_);
}

Exposure Search::exposure() {
  const std::vector<Holder> all = run();
  const bool incomplete = boot_ns() > until_ns_ || all.size() >= max_holders;
  if (incomplete || std::ranges::count(all, Hold::writes, &Holder::how) > 0) return Exposure::open;
  for (const Place& place : places_) {
    // The source of a bind mount stays visible on the server. Nothing uses that path by accident.
    const auto sources = spaces_[own_space_].paths_to(place);
    for (const auto& [id, space] : spaces_)
      if (!std::ranges::includes(sources, space.paths_to(place))) return Exposure::possible;
  }
  return all.empty() ? Exposure::none : Exposure::possible;
}

}  // namespace

Exposure find_exposure(const std::vector<std::string>& dirs, int64_t limit_ms) {
  return Search(dirs, limit_ms).exposure();
}

std::vector<Holder> find_holders(const std::vector<std::string>& dirs, int64_t limit_ms) {
  return Search(dirs, limit_ms).run();
}

const char* name_of(Hold how) {
  switch (how) {
    case Hold::writes:
      return "writes";
    case Hold::inside:
      return "inside";
    case Hold::mount:
      return "mount";
  }
  return "unknown";
}

}  // namespace holdfast::replica
