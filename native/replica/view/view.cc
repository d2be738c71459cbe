#include "replica/view/view.h"

#include <fcntl.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

#include "replica/files/open_handle.h"
#include "replica/files/scan.h"
#include "replica/files/xattrs.h"

namespace holdfast::replica {
namespace {

constexpr size_t max_open = 64;  // for each of the two threads

}  // namespace

View::View(const Tree& tree, std::shared_ptr<const Ids> ids, const ViewOptions& options)
    : options_(options),
      ids_(std::move(ids)),
      bell_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      lsn_(options.lsn) {
  if (!bell_.valid()) check(errno);
  for (uint8_t i = 0; i < tree.volumes(); i++) {
    Volume& volume = volumes_.emplace_back(Fd(fcntl(tree.root_fd(i), F_DUPFD_CLOEXEC, 0)));
    struct stat root {};
    if (!volume.root.valid() || fstat(volume.root.get(), &root) != 0) check(errno);
    volume.device = root.st_dev;
  }
}

void View::end(ViewEnd reason, int error) {
  if (!lasts() || (reason == ViewEnd::resync && options_.faults.outlasts_resync)) return;
  error_ = error;
  ViewEnd none = ViewEnd::none;
  if (ended_.compare_exchange_strong(none, reason)) eventfd_write(bell_.get(), 1);
}

/** Ends the view after an error or at its memory limit. Returns true if it lasts. */
bool View::check(int error) {
  if (error == ENOSPC || error == EDQUOT) end(ViewEnd::space);
  if (error != 0) end(ViewEnd::failure, error);
  if (memory_ > options_.max_memory) end(ViewEnd::memory);
  return lasts();
}

void View::charge(int64_t bytes) {
  memory_ += uint64_t(bytes);
  check(0);
}

ViewSpace View::space(std::optional<uint8_t> volume) const {
  ViewSpace sum;
  for (const Volume& each : volumes_) {
    if (volume && each.device != volumes_[*volume].device) continue;
    sum.spooled += each.spool.size();
    sum.kept += each.kept_bytes;
    sum.files += each.kept_files;
  }
  return sum;
}

bool View::has_room() const {
  return std::ranges::all_of(
      volumes_, [](const Volume& each) { return each.spool.size() == 0 || each.spool.has_room(); });
}

void View::release() {
  // The applier may still be in `before`. Once it has left, it touches nothing of an ended view.
  saving_mutex_.lock();
  saving_mutex_.unlock();
  saving_.clear();
  reading_.clear();
  kept_.clear();
  for (Volume& volume : volumes_) {
    volume.kept_bytes = volume.kept_files = 0;
    volume.spool.discard();
    volume.root.reset();
  }
  index_.reset();
  ids_.reset();
}

std::optional<View::File> View::noted(FileId id) const {
  const std::lock_guard lock(mutex_);
  const File* file = index_->file(id);
  return file == nullptr ? std::nullopt : std::optional(*file);
}

/**
 * Opens the live file for reading. Sets `out` to null if it was removed and has not been kept: the
 * index has everything of it then. Returns 0 or errno.
 */
int View::open(FileId id, OpenFiles& cache, FileRef& out) {
  if (const auto found = cache.find(id); found != cache.end()) return out = found->second, 0;
  IdEntry entry;
  bool is_known = ids_->get(id, entry);
  if (!is_known) {
    const std::lock_guard lock(mutex_);
    is_known = index_->local_entry(id, entry);
  }
  const auto file = std::make_shared<OpenFile>(OpenFile{Fd(), entry.type, entry.volume});
  int error = ESTALE;
  if (is_known) {
    const int how = entry.type == S_IFREG || entry.type == S_IFDIR ? O_RDONLY | O_NOATIME : O_PATH;
    file->fd.reset(open_handle(volumes_[entry.volume].root.get(), entry.handle, how | O_NOFOLLOW));
    error = file->fd.valid() ? 0 : errno;
  }
  if (cache.size() >= max_open) cache.clear();
  out.reset();
  const std::lock_guard lock(mutex_);
  if (const File* was = index_->file(id); was != nullptr && was->fate == Fate::removed) {
    if (const auto kept = kept_.find(id); kept != kept_.end()) out = kept->second;
    return 0;
  }
  if (error == 0) out = cache[id] = file;
  return error;
}

/** Identifies the live file at a name. Returns ENOENT if there is none that a view may show. */
int View::occupant(FileId folder, const std::string& name, OpenFiles& cache, IdEntry& out,
                   struct stat& attributes) {
  if (folder <= max_root && is_internal_name(name)) return ENOENT;
  FileRef parent;
  if (const int error = open(folder, cache, parent); error != 0) return error;
  if (parent == nullptr) return ENOENT;
  const dev_t device = attributes.st_dev = volumes_[parent->volume].device;
  const int error = Tree::identify(parent->fd.get(), name.c_str(), out.handle, attributes);
  if (attributes.st_dev != device) return ENOENT;  // another file system is mounted there
  if (error != 0) return error == ENAMETOOLONG ? ENOENT : error;
  if (const FileId id = ids_->find(parent->volume, out.handle); id != 0) ids_->get(id, out);
  out.volume = parent->volume;
  out.type = attributes.st_mode & S_IFMT;
  return 0;
}

/** Returns the id of an occupant in this view, or 0 if it is hidden. The caller holds the mutex. */
FileId View::id_of(const IdEntry& found) {
  if (found.id == 0 || (found.flags & id_unlinked) != 0)
    return options_.shows_local ? index_->local_id(found) : 0;
  return options_.shows_local || (found.flags & id_local) == 0 ? found.id : 0;
}

int View::read_metadata(const OpenFile& file, bool whole, Metadata& out) {
  if (fstat(file.fd.get(), &out.attributes) != 0) return errno;
  if (!whole) return 0;
  if (file.type == S_IFLNK) {
    char target[PATH_MAX];
    const ssize_t size = readlinkat(file.fd.get(), "", target, sizeof target);
    if (size < 0) return errno;
    out.target.assign(target, size_t(size));
  }
  return read_xattrs(ProcPath(file.fd.get()).text, true, out.xattrs);
}

}  // namespace holdfast::replica
