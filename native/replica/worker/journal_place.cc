#include "replica/worker/journal_place.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "replica/state/lineage.h"

namespace holdfast::replica {
namespace {

constexpr uint64_t least_bytes = 16u << 20;

/** Where the journal was left. */
struct Place {
  std::string file;
  std::string folder;  // empty for the state folder
  int error = 0;       // why the journal there cannot be used
};

std::string folder_of(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

Place find_journal(const Super& super, const std::string& state) {
  const std::string path = state + "/journal";
  char target[PATH_MAX] = {};
  if (super.seal().id != 0 && readlink(path.c_str(), target, sizeof target - 1) > 0)
    return {target, folder_of(target), super.seal().check(path)};
  return {path, "", needs_journal(super.state()) && access(path.c_str(), F_OK) != 0 ? errno : 0};
}

/**
 * Even a journal without changes is not simply created again in the same folder, because that may
 * be the mount point of a device that is late.
 */
Failure refuse_lost(const Place& place, const SuperState& state, const std::string& wanted) {
  const bool awaited = place.folder == wanted && state.state != DiskState::none;
  if (place.error == 0 || !(awaited || needs_journal(state))) return {};
  if (place.error == ESTALE)
    return Failure::of("JOURNAL", place.file + " is not the one that this copy last wrote");
  return Failure::of("JOURNAL", place.file + ": " + strerror(place.error));
}

Failure unusable(const std::string& folder, int error) {
  return Failure::of("JOURNALDIR", folder + ": " + strerror(error));
}

/** Returns the journal's size without its seal, or `otherwise` if there is no usable journal. */
uint64_t size_of(const Place& place, uint64_t otherwise) {
  struct stat is;
  if (place.error != 0 || stat(place.file.c_str(), &is) != 0 || !S_ISREG(is.st_mode))
    return otherwise;
  return uint64_t(is.st_size) - (place.folder.empty() ? 0 : disk_block);
}

/** The place of each record depends on the size, so only a journal without changes gets another. */
Failure refuse_resizing(uint64_t size) {
  return Failure::of(EINVAL, "the journal may still hold changes, so set journal=\"" +
                                 std::to_string(size) +
                                 "\" again until this copy has been stopped while in sync");
}

/** Mirrors and servers can share a folder. src/module/journal-file.ts knows this name too. */
std::string name_for(const OpenLine& line) {
  char set[2 * sizeof line.set + 1];
  for (size_t i = 0; i < sizeof line.set; i++) snprintf(set + 2 * i, 3, "%02x", line.set[i]);
  return "holdfast-journal-" + std::string(set) + "-" + std::to_string(line.node);
}

int rename_durably(const std::string& from, const std::string& to) {
  if (rename(from.c_str(), to.c_str()) != 0) return errno;
  const Fd folder(open(folder_of(to).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return folder.valid() && fsync(folder.get()) == 0 ? 0 : errno;
}

/** Creates a durable journal that is empty, or a copy of the present one. Returns 0 or errno. */
int make_draft(const std::string& draft, const OpenLine& line, const Seal& seal, bool copy) {
  if (unlink(draft.c_str()) != 0 && errno != ENOENT) return errno;
  const auto made = open_durable(draft, line.journal + (seal.id == 0 ? 0 : disk_block), nullptr);
  int error = made.error;
  if (error == 0 && copy) {
    Journal present;
    error = present.open(line.state + "/journal", line.journal).error;
    const AlignedBuffer buffer(4u << 20);
    for (uint64_t at = 0; error == 0 && at < line.journal; at += buffer.size()) {
      const size_t size = std::min<uint64_t>(buffer.size(), line.journal - at);
      error = present.read(at, buffer.data(), size);
      if (error == 0) error = write_at(made.value.fd.get(), buffer.data(), size, at);
    }
  }
  return error == 0 && seal.id != 0 ? seal.write(draft) : error;
}

/** Records that the files may lack any of the changes since the checkpoint. */
int give_up(Super& super, Events& events) {
  events.warning("the journal is given up by force, so acknowledged changes may be lost");
  SuperState next = super.state();
  if (next.state == DiskState::inconsistent) {
    next.resync = 0;
    next.base_state = uint32_t(DiskState::failed);
  } else {
    next.state = DiskState::failed;
  }
  return super.save(next);
}

int link_to(const std::string& file, const std::string& path) {
  const std::string draft = path + ".next";
  unlink(draft.c_str());
  return symlink(file.c_str(), draft.c_str()) == 0 ? rename_durably(draft, path) : errno;
}

/**
 * The move takes effect with the one rename that replaces `journal` in the state folder. Until then
 * the old journal is valid, and by then the new one is durable.
 */
Failure move_journal(Super& super, const OpenLine& line, const Place& from,
                     const std::string& folder, Events& events) {
  if (Failure failure = check_journal_folder(folder, line.dirs); failure.failed()) return failure;
  const std::string path = line.state + "/journal";
  const std::string file = folder.empty() ? path : folder + "/" + name_for(line);
  const std::string draft = file + ".next";
  const bool needed = needs_journal(super.state()), lost = from.error != 0;
  // A lost journal may reappear, and must not pass for its successor.
  const Seal seal = lost || from.folder.empty() ? Seal{random_run(), 0} : super.seal();
  int error = make_draft(draft, line, folder.empty() ? Seal() : seal, needed && !lost);
  if (error == 0 && needed && lost) error = give_up(super, events);
  if (error == 0) error = rename_durably(draft, file);
  if (error == 0 && !folder.empty()) error = super.save_seal(seal);
  if (error == 0 && !folder.empty()) error = link_to(file, path);
  if (error != 0) {
    unlink(draft.c_str());
    return unusable(folder_of(file), error);
  }
  // The two paths may lead to the same file.
  struct stat old, now;
  if (stat(from.file.c_str(), &old) == 0 && stat(path.c_str(), &now) == 0 &&
      (old.st_dev != now.st_dev || old.st_ino != now.st_ino))
    unlink(from.file.c_str());
  return {};
}

bool is_in_memory(const std::string& folder) {
  struct statfs is;
  return statfs(folder.c_str(), &is) == 0 && (is.f_type == TMPFS_MAGIC || is.f_type == RAMFS_MAGIC);
}

}  // namespace

Failure check_journal_folder(const std::string& folder, const std::vector<std::string>& dirs) {
  if (folder.empty()) return {};
  char real[PATH_MAX];
  if (realpath((folder + "/").c_str(), real) == nullptr) return unusable(folder, errno);
  for (const std::string& dir : dirs) {
    if ((std::string(real) + "/").starts_with(dir + "/"))
      return Failure::of("JOURNALDIR", folder + " is inside the replicated directory " + dir);
  }
  return {};
}

Failure place_journal(Super& super, const OpenLine& line, const RoleContext& context) {
  const SuperState& state = super.state();
  const bool is_prim = line.role == RoleKind::prim;
  const bool dispensable = is_prim && !needs_journal(state);
  const bool was_second = state.role == uint32_t(RoleKind::second);
  if (context.resume && dispensable && !was_second) return {};
  const Place place = find_journal(super, line.state);
  const uint64_t size = size_of(place, line.journal);
  // No setting fits a journal that was cut short, and a failed copy can do without it.
  const bool resized = size != line.journal && size >= least_bytes && size % disk_block == 0;
  if (resized && needs_journal(state)) return refuse_resizing(size);
  const bool renewed = place.error != 0 || (size != line.journal && !needs_journal(state));
  const bool forced = is_prim && line.force && !context.resume;
  Failure failure = forced ? Failure{} : refuse_lost(place, state, line.journaldir);
  if (!failure.failed() && (renewed || place.folder != line.journaldir))
    failure = move_journal(super, line, place, line.journaldir, context.events);
  if (failure.failed() && dispensable) {
    // The files have everything, so the service must not fail. A takeover still opens a journal.
    context.events.warning("this primary does without the journal's folder: " + failure.text);
    failure =
        was_second && renewed ? move_journal(super, line, place, "", context.events) : Failure{};
  }
  if (failure.failed() || super.seal().id == 0) return failure;
  if (is_in_memory(line.journaldir))
    context.events.warning(line.journaldir + " is in memory, so a reboot erases the journal");
  const int error = find_journal(super, line.state).folder.empty() ? super.save_seal({}) : 0;
  return error == 0 ? Failure{} : Failure::of(error, line.state + "/super");
}

Failure look_at_journal(const std::string& state, const std::string& folder,
                        const std::vector<std::string>& dirs, bool force) {
  Super super;
  const std::string path = state + "/super";
  // If the superblock cannot be read, `open` says why.
  if (access(path.c_str(), F_OK) == 0 && !super.open(path).ok()) return {};
  if (force) return needs_journal(super.state()) ? check_journal_folder(folder, dirs) : Failure{};
  const Failure failure = refuse_lost(find_journal(super, state), super.state(), folder);
  return failure.failed() ? failure : check_journal_folder(folder, dirs);
}

}  // namespace holdfast::replica
