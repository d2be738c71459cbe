#include <algorithm>
#include <cerrno>

#include "replica/files/orphanage.h"
#include "replica/view/view.h"

/* The reader's side of a view: first the live file, then the index, and last `check`. */
namespace holdfast::replica {
namespace {

template <typename Item>
std::span<uint8_t> bytes_of(Item* items, size_t count) {
  return {reinterpret_cast<uint8_t*>(items), count * sizeof(Item)};
}

}  // namespace

bool View::lookup(FileId folder, const std::string& name, FileId& out) {
  std::unique_lock lock(mutex_);
  searched_ = folder;
  lock.unlock();
  IdEntry found;
  struct stat now {};
  const int error = occupant(folder, name, reading_, found, now);
  lock.lock();
  searched_ = 0;
  const FileId* former = index_->name(folder, name);
  out = former != nullptr ? *former : error == 0 ? id_of(found) : 0;
  return check(former != nullptr || error == ENOENT ? 0 : error);
}

bool View::list(FileId folder, std::vector<std::string>& out) {
  out.clear();
  FileRef live;
  int error = open(folder, reading_, live);
  // This finds every name that does not change meanwhile, and the index has the others.
  if (live != nullptr) error = list_names(live->fd.get(), out);
  {
    const std::lock_guard lock(mutex_);
    const File* file = index_->file(folder);
    if (file != nullptr && file->fate == Fate::removed) error = 0;
    index_->former_names(folder, out);
  }
  std::ranges::sort(out);
  out.erase(std::unique(out.begin(), out.end()), out.end());
  return check(error);
}

bool View::describe(FileId id, bool whole, Metadata& out) {
  int error = 0;
  if (!noted(id)) {
    FileRef live;
    error = open(id, reading_, live);
    if (live != nullptr) error = read_metadata(*live, whole, out);
  }
  if (const std::optional<File> file = noted(id)) error = read_saved(*file, whole, out);
  return check(error);
}

int View::read_saved(const File& file, bool whole, Metadata& out) const {
  if (file.fate == Fate::added) return ESTALE;
  const Spool& spool = volumes_[file.volume].spool;
  MetadataHead head;
  if (const int error = spool.read(file.metadata_at, bytes_of(&head, 1)); error != 0) return error;
  out.attributes = head.attributes;
  if (!whole) return 0;
  out.xattrs.resize(head.xattrs_size);
  out.target.resize(head.target_size);
  const uint64_t at = file.metadata_at + sizeof head;
  if (const int error = spool.read(at, out.xattrs); error != 0) return error;
  return spool.read(at + head.xattrs_size, bytes_of(out.target.data(), head.target_size));
}

bool View::read(FileId id, uint64_t offset, std::span<uint8_t>& out) {
  FileRef live;
  if (!check(open(id, reading_, live))) return false;
  size_t got = 0;
  while (live != nullptr && got < out.size()) {
    const ssize_t more = pread(live->fd.get(), &out[got], out.size() - got, off_t(offset + got));
    if (more < 0) return check(errno);
    if (more == 0) break;
    got += size_t(more);
  }
  const std::optional<File> file = noted(id);
  if (!file) return out = out.first(got), check(0);
  std::ranges::fill(out.subspan(got), 0);
  out = out.first(std::min<uint64_t>(out.size(), file->size - std::min(offset, file->size)));
  std::unique_lock lock(mutex_);
  const auto saved = index_->extents(id, offset, offset + out.size());
  lock.unlock();
  for (const auto& [from, to, at] : saved) {
    const std::span<uint8_t> part = out.subspan(from - offset, to - from);
    if (at == ViewIndex::hole)
      std::ranges::fill(part, 0);
    else
      check(volumes_[file->volume].spool.read(at, part));
  }
  return check(0);
}

bool View::seek(FileId id, bool data, uint64_t size, uint64_t& offset) {
  FileRef live;
  if (!check(open(id, reading_, live))) return false;
  while (offset < size && lasts()) {
    const off_t found =
        live ? lseek(live->fd.get(), off_t(offset), data ? SEEK_DATA : SEEK_HOLE) : -1;
    if (live && found < 0 && errno != ENXIO) return check(errno);
    const uint64_t next = std::min(found >= 0 ? uint64_t(found) : data ? size : offset, size);
    // That holds unless a saved extent comes first, or covers it.
    while (offset <= next && offset < size) {
      const std::lock_guard lock(mutex_);
      const auto saved = index_->extents(id, offset, size, 1);
      if (saved.empty() || saved[0].from > next) return offset = next, check(0);
      if ((saved[0].at != ViewIndex::hole) == data) return offset = saved[0].from, check(0);
      offset = saved[0].to;
    }
  }
  return check(0);
}

}  // namespace holdfast::replica
