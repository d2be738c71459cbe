#include "replica/worker/volumes.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <cstring>

#include "replica/files/abilities.h"
#include "replica/worker/attendance.h"
#include "replica/worker/copy_mark.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {

namespace {

constexpr int unmount_wait_ms = 2000;

}  // namespace

Failure Volumes::lock_state() {
  if (lock_.valid()) return {};
  if (mkdir(line_.state.c_str(), 0700) != 0 && errno != EEXIST)
    return Failure::of(errno, "state=" + line_.state);
  lock_.reset(::open(state_path("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock_.valid()) return Failure::of(errno, state_path("lock"));
  // The lock belongs to the process, not to the descriptor. So the worker's death releases it, even
  // if others have copies of the descriptor.
  struct flock whole {};
  whole.l_type = F_WRLCK;
  if (fcntl(lock_.get(), F_SETLK, &whole) == 0) return {};
  const bool busy = errno == EAGAIN || errno == EACCES;
  const int error = busy ? EBUSY : errno;
  lock_.reset();
  return Failure::of(error, "state=" + line_.state);
}

bool Volumes::all_guarded() const {
  for (size_t i = 0; i < count(); i++)
    if (!guard(i).look().guarded) return false;
  return true;
}

bool Volumes::handed_over() const {
  return context_.store.get(StoreKind::directory, 0).valid() && all_guarded();
}

Failure Volumes::protect() {
  for (size_t i = 0; i < count(); i++) {
    const Fd root = context_.store.get(StoreKind::directory, i);
    if (!root.valid() || guard(i).look().guarded) continue;
    // A call to this engine's own file system might never return.
    const auto top = mount_at(dir(i));
    if (top && top->type == "fuse.holdfast") continue;
    struct stat own, there;
    if (fstat(root.get(), &own) != 0 || stat(dir(i).c_str(), &there) != 0)
      return Failure::of(errno, "dir=" + dir(i));
    if (own.st_dev != there.st_dev || own.st_ino != there.st_ino) return other_directory(dir(i));
    if (Failure failure = guard(i).raise(); failure.failed()) return failure;
  }
  return {};
}

void Volumes::report_detached(size_t volume) {
  context_.events.event("warning", {{"text",
                                     "the directory was busy: its mount is detached, "
                                     "and who has files open in it keeps them"},
                                    {"dir", dir(volume)}});
}

Failure Volumes::end_serving(size_t volume) {
  // Without the lock, the mounts are those of another engine.
  if (!lock_.valid()) return {};
  bool lazy = false;
  const Failure failure = guard(volume).end_serving(lazy);
  if (lazy) report_detached(volume);
  return failure;
}

Failure Volumes::leave(Leaving how) {
  if (!lock_.valid()) return {};
  if (how == Leaving::guarded || how == Leaving::to_next_role) return protect();
  Failure failure;
  for (size_t i = 0; i < count(); i++) {
    if (how == Leaving::as_found && std::ranges::count(found_plain_, i) == 0) continue;
    bool lazy = false;
    if (Failure one = guard(i).lower(unmount_wait_ms, lazy); one.failed()) failure = one;
    if (lazy) report_detached(i);
  }
  return failure;
}

Failure Volumes::open_one(size_t volume, Fd& out) {
  const std::string& path = dir(volume);
  const bool guarded = guard(volume).look().guarded;
  if (context_.resume || guarded) {
    out = context_.store.get(StoreKind::directory, volume);
    if (out.valid()) return {};
  }
  if (Failure failure = end_serving(volume); failure.failed()) return failure;
  constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  if (guarded) {
    auto covered = open_covered(path);
    if (!covered.ok()) return Failure::of(covered.error, "dir=" + path + ": " + covered.call);
    out = std::move(covered.value);
  } else {
    found_plain_.push_back(volume);
    out.reset(::open(path.c_str(), flags));
  }
  if (!out.valid() && errno == ENOTCONN) {
    // The mount of an older version, which died before it had noted the mount.
    bool lazy = false;
    const auto mount = mount_at(path);
    if (mount && mount->type == "fuse.holdfast" && unmount(path, 0, lazy) == 0)
      out.reset(::open(path.c_str(), flags));
    else
      errno = ENOTCONN;
  }
  if (!out.valid()) return Failure::of(errno, "dir=" + path);
  char real[PATH_MAX];
  if (realpath(path.c_str(), real) == nullptr) return Failure::of(errno, "dir=" + path);
  if (path != real)
    return Failure::of(EINVAL, "dir=" + path + " is not a real path: it is " + real);
  // A parent may have been a link just while the directory was opened. A guarded one has its mark.
  if (!guarded && !lies_at(out.get(), path)) return Failure::of(ELOOP, "dir=" + path);
  const int error = context_.store.keep(StoreKind::directory, volume, out.get());
  return error == 0 ? Failure{} : Failure::of(error, "keeping " + path);
}

std::string Volumes::selinux_context(size_t volume) const {
  const bool applies =
      volume < line_.contexts.size() && access("/sys/fs/selinux/context", F_OK) == 0;
  return applies ? line_.contexts[volume] : std::string();
}

Failure Volumes::probe(size_t volume, int root) {
  if (context_.resume) return {};
  const auto missing = missing_abilities(root);
  // A full disk must not prevent a start. The next one tries again.
  if (!missing.ok())
    context_.events.warning("the file system of " + dir(volume) + " cannot be probed",
                            missing.error);
  return missing.value.empty() ? Failure{} : unsuitable_directory(dir(volume), missing.value);
}

/** Marks a new directory as this copy's. Fails with VOLUME if the copy was in another one. */
Failure Volumes::check_mark(size_t volume, int root) {
  const std::string note = mark_note(line_.state, volume);
  const auto found = find_mark(root, note);
  if (!found.ok()) return Failure::of(found.error, dir(volume) + ": " + found.call);
  if (found.value == Found::other) return other_directory(dir(volume));
  if (!context_.resume && is_older(line_.state, volume, root)) return older_directory(dir(volume));
  if (found.value == Found::same) return {};
  // An unsuitable directory is not marked, so that the operator can put another one in its place.
  if (Failure failure = probe(volume, root); failure.failed()) return failure;
  // If this fails, on a full disk for example, the copy works without the mark, and the next start
  // tries again.
  if (const int error = make_mark(root, note); error != 0)
    context_.events.warning(
        "a directory cannot be marked as this copy's: were its file system not mounted at the next "
        "start, nobody would notice",
        error);
  return {};
}

Failure Volumes::open(Tree& tree) {
  for (size_t i = 0; i < count(); i++) {
    Fd directory;
    if (Failure failure = open_one(i, directory); failure.failed()) return failure;
    if (Failure failure = check_mark(i, directory.get()); failure.failed()) return failure;
    const auto added = tree.add_volume(std::move(directory));
    if (!added.ok()) return Failure::of(added.error, dir(i) + ": " + added.call);
  }
  return {};
}

void Volumes::forget() {
  context_.store.drop_all(StoreKind::directory);
  lock_.reset();
}

}  // namespace holdfast::replica
