#include "replica/worker/guard.h"

#include <fcntl.h>

#include <cerrno>

#include "replica/worker/attendance.h"
#include "replica/worker/copy_mark.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {
namespace {

/** Mount ids are meaningful only until the next boot. */
std::string note_for(int mount) {
  return Moment::now().boot + " " + std::to_string(mount) + "\n";
}

std::string read_note(const std::string& path) {
  const Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  char buffer[256];
  const ssize_t size = fd.valid() ? read(fd.get(), buffer, sizeof buffer) : -1;
  return size <= 0 ? std::string() : std::string(buffer, size_t(size));
}

/** Returns 0 or errno. The note is overwritten in place, which a full disk allows. */
int write_note(const std::string& path, const std::string& text) {
  const Fd fd(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  const ssize_t size = fd.valid() ? write(fd.get(), text.data(), text.size()) : -1;
  if (size != ssize_t(text.size())) return size < 0 ? errno : ENOSPC;
  return ftruncate(fd.get(), size) == 0 ? 0 : errno;
}

}  // namespace

Guard::Mounts Guard::look() const {
  const auto top = mount_at(dir_);
  if (!top) return {};
  const std::string noted = read_note(note_);
  const bool is_noted = noted == note_for(top->id);
  // The kernel reuses the id of a mount that is gone, perhaps for one of an administrator's.
  if (top->type != "fuse.holdfast") return {is_noted && top->read_only, false};
  const bool guarded = noted == note_for(top->parent);
  return {guarded, guarded || is_noted};
}

Failure Guard::raise() const {
  if (const Mounts now = look(); now.guarded || now.served) return {};
  // The note comes first, so that no crash leaves a mount which nobody recognises.
  const int error = mount_read_only(dir_, [&](int id) { return write_note(note_, note_for(id)); });
  return error == 0 ? Failure{} : Failure::of(error, "mounting read-only over " + dir_);
}

Failure Guard::end_serving(bool& lazy) const {
  const int error = look().served ? unmount(dir_, 0, lazy) : 0;
  return error == 0 ? Failure{} : Failure::of(error, "unmounting " + dir_);
}

Failure Guard::lower(int wait_ms, bool& lazy) const {
  if (const Mounts now = look(); !now.guarded || now.served) return {};
  if (const int error = unmount(dir_, wait_ms, lazy); error != 0)
    return Failure::of(error, "unmounting " + dir_);
  unlink(note_.c_str());
  return {};
}

Failure guard_directories(const std::string& state, const std::vector<std::string>& dirs) {
  // A new copy that was refused has its mark, but the operator may have to empty it.
  if (read_attendance(state).error == ENOENT) return {};
  Failure failure;
  for (size_t volume = 0; volume < dirs.size(); volume++) {
    const auto top = mount_at(dirs[volume]);
    if (top && top->type == "fuse.holdfast") continue;
    const Fd root(open(dirs[volume].c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!root.valid()) continue;
    const auto found = find_mark(root.get(), mark_note(state, volume));
    if (!found.ok() || found.value != Found::same || is_older(state, volume, root.get())) continue;
    if (Failure one = Guard(state, volume, dirs[volume]).raise(); one.failed()) failure = one;
  }
  return failure;
}

}  // namespace holdfast::replica
