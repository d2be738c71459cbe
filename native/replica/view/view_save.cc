#include <linux/falloc.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>

#include "common/clock.h"
#include "replica/files/orphanage.h"
#include "replica/state/disk.h"
#include "replica/view/view.h"

/* The applier's side of a view. An error ends the view, after which these methods do nothing. */
namespace holdfast::replica {
namespace {

constexpr uint64_t page = 4096;
constexpr uint64_t to_end = UINT64_MAX;
// A takeover waits for the piece that is being copied. No write needs more than one.
constexpr uint64_t piece = 2 * max_data;
// Smaller files leave half of the descriptors to those that would take longer to copy.
constexpr uint64_t large_file = 1u << 20;
constexpr int longest_tick_ms = 20;

}  // namespace

void View::pin(Lsn lsn) {
  lsn_ = lsn;
  pinned_ns_ = wall_ns();
  pinned_ = true;
  eventfd_write(bell_.get(), 1);
}

void View::before(const Record& record, const std::atomic<bool>& behind) {
  const std::lock_guard lock(saving_mutex_);
  if (!lasts() || !pinned_) return;
  behind_ = &behind;
  if (!behind) lag_ns_ = 0;
  is_write_ = record.kind == Kind::write;
  counted_ns_ = boot_ns();
  if (pinned_ns_ != 0) begin_saving();
  if (!vacated_.empty()) forget_vacated();
  save(record);
  check(0);
}

void View::begin_saving() {
  // Backup programs skip a file whose ctime is the same as last time. So no change after the moment
  // may fall into the same tick of the kernel's clock as one before it.
  for (int ms = 0; ms < longest_tick_ms && clock_ns(CLOCK_REALTIME_COARSE) <= pinned_ns_; ms++)
    usleep(1000);
  pinned_ns_ = 0;
  // The orphanage changes a root without any record saying so.
  for (FileId root = 1; root <= volumes_.size(); root++) save_metadata(root);
}

/** Forgets names that came and went, unless the reader may have seen them just now. */
void View::forget_vacated() {
  const std::lock_guard lock(mutex_);
  for (const auto& [folder, name] : vacated_)
    if (folder != searched_) index_->erase_name(folder, name);
  vacated_.clear();
}

void View::save(const Record& record) {
  const FileId id = record.head.file;
  save_metadata(id);
  switch (record.kind) {
    case Kind::write:
      if (options_.faults.skips_overwrite) return;
      return save_data(id, record.write.offset, record.write.offset + record.data.size());
    case Kind::attributes:
      if ((record.attributes.mask & attribute_size) == 0 || options_.faults.skips_truncation)
        return;
      return save_data(id, record.attributes.size, to_end);
    case Kind::inode:
      return save_data(id, record.inode.size, to_end);
    case Kind::allocate:
      if ((record.allocate.mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) == 0) return;
      return save_data(id, record.allocate.offset, record.allocate.offset + record.allocate.length);
    case Kind::create:
      return save_name(record.create.parent, record.name, 0, false);
    case Kind::link:
      return save_name(record.link.parent, record.name, 0, false);
    case Kind::unlink:
      return save_occupant(record.unlink.parent, std::string(record.name), loss_of(record), true);
    case Kind::rename:
      return save_rename(record);
    case Kind::entry:
    case Kind::listing:
      return end(ViewEnd::resync);
    case Kind::set_xattr:
    case Kind::remove_xattr:
    case Kind::pad:
    case Kind::check:
    case Kind::synced:
      return;
  }
}

View::Loss View::loss_of(const Record& record) {
  if (record.kind == Kind::rename && record.rename.exchange != 0) return Loss::moved;
  return (record.head.flags & flag_last_name) != 0 ? Loss::last_name : Loss::unlinked;
}

void View::save_rename(const Record& record) {
  const RenameBody& body = record.rename;
  // A file that gets its first name has no other to lose.
  const bool had_name = body.parent != body.new_parent || record.name != record.second;
  if (had_name && !options_.faults.skips_rename)
    save_occupant(body.parent, std::string(record.name), Loss::moved, body.exchange == 0);
  save_occupant(body.new_parent, std::string(record.second), loss_of(record), false);
}

/** Saves a file's metadata once. Returns nothing unless changes to it matter to the view. */
std::optional<View::File> View::save_metadata(FileId id) {
  if (!lasts()) return {};
  std::optional<File> file = noted(id);
  if (file) return file->fate == Fate::changed ? file : std::nullopt;
  IdEntry entry;
  const bool has_name = ids_->get(id, entry) && (entry.flags & id_unlinked) == 0;
  if (const std::lock_guard lock(mutex_); !has_name && !index_->local_entry(id, entry)) {
    index_->set_file(id, {.fate = Fate::added});
    return {};
  }
  FileRef live;
  Metadata was;
  if (!check(open(id, saving_, live)) || !check(read_metadata(*live, true, was))) return {};
  const MetadataHead head{was.attributes, uint32_t(was.xattrs.size()), uint32_t(was.target.size())};
  std::vector<uint8_t> bytes(sizeof head + head.xattrs_size + head.target_size);
  const auto rest = std::copy_n(reinterpret_cast<const uint8_t*>(&head), sizeof head, bytes.data());
  std::ranges::copy(was.target, std::ranges::copy(was.xattrs, rest).out);
  file = File{live->type == S_IFREG ? uint64_t(was.attributes.st_size) : 0, 0, live->volume};
  if (!check(volumes_[live->volume].spool.append(bytes, file->metadata_at))) return {};
  const std::lock_guard lock(mutex_);
  index_->set_file(id, *file);
  return file;
}

/** Notes that `file` has this name now (0 = none). With `vacates`, nothing will have it. */
void View::save_name(FileId folder, std::string_view name, FileId file, bool vacates) {
  if (!save_metadata(folder)) return;
  const std::lock_guard lock(mutex_);
  index_->add_name(folder, name, file);
  if (vacates && *index_->name(folder, name) == 0) vacated_.emplace_back(folder, name);
}

void View::save_occupant(FileId folder, const std::string& name, Loss loss, bool vacates) {
  IdEntry found;
  struct stat now {};
  const int error = occupant(folder, name, saving_, found, now);
  if (!check(error == ENOENT ? 0 : error)) return;
  FileId id = 0;
  if (const std::lock_guard lock(mutex_); error == 0) id = id_of(found);
  save_name(folder, name, id, vacates);
  if (id == 0) return;
  save_metadata(id);
  const bool is_last = loss == Loss::last_name || S_ISDIR(now.st_mode) || now.st_nlink == 1;
  if (loss != Loss::moved && is_last) save_removed(id, now);
}

/** Keeps a file open that is about to lose its last name, or else copies the rest of it. */
void View::save_removed(FileId id, const struct stat& now) {
  std::optional<File> file = save_metadata(id);
  FileRef live;
  if (file && !check(open(id, saving_, live))) return;
  if (file && S_ISDIR(now.st_mode) && options_.shows_local) {
    // The files in it that are not replicated go with it.
    std::vector<std::string> names;
    check(list_names(live->fd.get(), names));
    for (const std::string& name : names) save_occupant(id, name, Loss::unlinked, false);
  }
  const uint64_t size = file ? file->size : 0;
  const size_t max_kept = size < large_file ? options_.max_kept / 2 : options_.max_kept;
  // With another link, the file would live on, and its owner could change it.
  const bool keeps = size > 0 && now.st_nlink == 1 && kept_.size() < max_kept;
  if (keeps) {
    volumes_[file->volume].kept_bytes += uint64_t(now.st_blocks) * S_BLKSIZE;
    volumes_[file->volume].kept_files++;
  } else if (size > 0) {
    save_data(id, 0, to_end);
  }
  saving_.erase(id);
  const std::lock_guard lock(mutex_);
  if (keeps) kept_[id] = live;
  if (file) {
    file->fate = Fate::removed;
    index_->set_file(id, *file);
  } else if (const File* was = index_->file(id); was != nullptr && was->fate == Fate::added) {
    index_->erase_file(id);
  }
}

/** Saves the pages of a range that the file had at the moment, unless they are saved already. */
void View::save_data(FileId id, uint64_t from, uint64_t to) {
  const std::optional<File> file = save_metadata(id);
  if (!file || from >= file->size) return;
  from = from / page * page;
  to = std::min((std::min(to, file->size) + page - 1) / page * page, file->size);
  while (from < to && lasts()) {
    std::unique_lock lock(mutex_);
    const auto saved = index_->extents(id, from, to, 1);
    lock.unlock();
    const uint64_t gap_end = saved.empty() ? to : saved[0].from;
    if (from < gap_end) copy(id, from, gap_end);
    from = saved.empty() ? to : saved[0].to;
  }
}

void View::copy(FileId id, uint64_t from, uint64_t to) {
  FileRef live;
  if (!check(open(id, saving_, live))) return;
  if (to - from > piece) return copy_sparse(id, *live, from, to);
  copy_piece(id, *live, from, to, false);
}

void View::copy_sparse(FileId id, const OpenFile& file, uint64_t from, uint64_t to) {
  const auto next = [&](int whence) {
    const off_t found = lseek(file.fd.get(), off_t(from), whence);
    if (found < 0 && errno != ENXIO) check(errno);
    return found < 0 ? to : std::min(uint64_t(found), to);
  };
  while (from < to && lasts()) {
    if (const uint64_t data = next(SEEK_DATA); data > from) {
      const std::lock_guard lock(mutex_);
      index_->add_extent(id, {std::exchange(from, data), data, ViewIndex::hole});
    }
    for (const uint64_t hole = next(SEEK_HOLE); from < hole && lasts();) {
      const uint64_t end = std::min(hole, from + piece);
      copy_piece(id, file, std::exchange(from, end), end, true);
    }
  }
}

/** Cloning pays only for large ranges, because it waits for the disk and fragments the file. */
void View::copy_piece(FileId id, const OpenFile& file, uint64_t from, uint64_t to, bool clones) {
  Spool& spool = volumes_[file.volume].spool;
  const size_t size = to - from;
  uint64_t at = 0;
  int error = clones ? spool.clone(file.fd.get(), from, size, at) : EOPNOTSUPP;
  if (error == EOPNOTSUPP || error == EXDEV || error == EINVAL) {
    if (buffer_.size() < size) buffer_.resize(size);
    error = read_at(file.fd.get(), buffer_.data(), size, from);
    if (error == 0) error = spool.append({buffer_.data(), size}, at);
  }
  if (!is_write_) count_lag();
  if (!check(error)) return;
  const std::lock_guard lock(mutex_);
  index_->add_extent(id, {from, to, at});
}

/**
 * Saving for a write takes about as long as the write. But one small record may truncate or remove
 * a terabyte, and neither the primary nor a takeover may wait for a copy of that.
 */
void View::count_lag() {
  const int64_t now = boot_ns(), spent = now - std::exchange(counted_ns_, now);
  if (*behind_) lag_ns_ += spent;
  if (lag_ns_ > options_.max_lag_ms * ns_per_ms) end(ViewEnd::lag);
}

}  // namespace holdfast::replica
