#include "replica/files/protection.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "replica/files/tree.h"

namespace holdfast::replica {
namespace {

constexpr int protecting = FS_APPEND_FL | FS_IMMUTABLE_FL;

/** One file in the notes. If a crash cut a note short, that file still had its flags. */
struct Note {
  Handle handle;
  uint32_t type = 0;
  uint32_t flags = 0;
  uint32_t volume = 0;
};

int give_back(Tree& tree, const Ids& ids, const Note& note) {
  IdEntry entry;
  entry.handle = note.handle;
  entry.type = note.type;
  entry.volume = static_cast<uint8_t>(note.volume);
  const auto opened = tree.open_entry(entry);
  if (!opened.ok()) return opened.error == ESTALE ? 0 : opened.error;
  const int fd = opened.value->fd.get();
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return errno;
  flags |= static_cast<int>(note.flags);
  if (ioctl(fd, FS_IOC_SETFLAGS, &flags) != 0 || fsync(fd) != 0) return errno;
  // A descriptor that was opened before could still write anywhere in the file.
  tree.drop(ids.find(entry.volume, note.handle));
  return 0;
}

}  // namespace

void Protection::searched(bool met_any) {
  // Flags that are lifted at present count too.
  if (met_any || access(path_.c_str(), F_OK) == 0) {
    unlink(none_path_.c_str());
  } else {
    const Fd made(open(none_path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  }
}

bool Protection::has_none() const {
  return access(none_path_.c_str(), F_OK) == 0;
}

bool Protection::lift(int fd, uint8_t volume) {
  int flags = 0;
  if (path_.empty() || ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return false;
  if ((flags & protecting) == 0) return false;
  Note note;
  struct stat now;
  if (Tree::identify(fd, note.handle, now) != 0) return false;
  note.type = now.st_mode & S_IFMT;
  note.flags = static_cast<uint32_t>(flags & protecting);
  note.volume = volume;
  if (!notes_.valid()) {
    notes_.reset(open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  }
  if (write(notes_.get(), &note, sizeof note) != sizeof note || fdatasync(notes_.get()) != 0) {
    return false;
  }
  flags &= ~protecting;
  return ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0;
}

int Protection::restore(Tree& tree, const Ids& ids) {
  notes_.reset();
  const Fd notes(open(path_.c_str(), O_RDONLY | O_CLOEXEC));
  if (!notes.valid()) return errno == ENOENT ? 0 : errno;
  int first = 0;
  for (Note note; read(notes.get(), &note, sizeof note) == sizeof note;) {
    const int error = give_back(tree, ids, note);
    if (first == 0) first = error;
  }
  if (first != 0) return first;
  return unlink(path_.c_str()) == 0 ? 0 : errno;
}

}  // namespace holdfast::replica
