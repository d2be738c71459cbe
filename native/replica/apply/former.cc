#include "replica/apply/former.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "replica/state/disk.h"

namespace holdfast::replica {
namespace {

using Copy = Overwritten::Copy;

// Files are copied as a whole up to this size, until the copies have this size together.
constexpr uint64_t small_file = 64u << 20, small_files = 256u << 20;
constexpr uint64_t share_of_free = 4;

/** `suspects` are sorted by file. */
bool is_suspect(const std::vector<Overwritten>& suspects, FileId id, uint64_t from, uint64_t to) {
  const auto at = std::ranges::lower_bound(suspects, id, {}, &Overwritten::file);
  const auto overlaps = [&](const auto& range) { return range.first < to && from < range.second; };
  return at != suspects.end() && at->file == id && std::ranges::any_of(at->ranges, overlaps);
}

bool copy_start(int from, int to, uint64_t size) {
  for (off_t at = 0; uint64_t(at) < size;) {
    const ssize_t copied = copy_file_range(from, &at, to, nullptr, size - uint64_t(at), 0);
    if (copied <= 0) return copied == 0;
  }
  return true;
}

bool put_back(int fd, const Record& record) {
  if (record.kind == Kind::write)
    return write_at(fd, record.data.data(), record.data.size(), record.write.offset) == 0;
  const AllocateBody& hole = record.allocate;
  return fallocate(fd, int(hole.mode), off_t(hole.offset), off_t(hole.length)) == 0;
}

bool set_attributes(int fd, const InodeBody& was) {
  const Time mtime = was.mtime;
  const timespec times[2] = {{0, UTIME_OMIT}, {mtime.seconds, long(mtime.nanoseconds)}};
  return ftruncate(fd, off_t(was.size)) == 0 && fchown(fd, was.uid, was.gid) == 0 &&
         fchmod(fd, was.mode & 0777) == 0 && futimens(fd, times) == 0;
}

}  // namespace

/** Passes on the records about regular files that existed before the resync, and still do. */
int FormerFiles::each_record(size_t batch, const std::function<void(FileId, const Record&)>& each) {
  return log_.read(batch, [&](const UndoFile::Block& block) {
    for (const FileId made : block.made) present_.emplace(made, 0);
    for (const UndoNote& note : block.notes) {
      if (note.handle_size > max_handle) return EBADMSG;
      Handle handle{note.handle_type, note.handle_size, {}};
      std::memcpy(handle.bytes, note.handle, handle.size);
      const FileId id = ids_.find(note.volume, handle);
      IdEntry now;
      if (id != 0 && ids_.get(id, now) && now.type == S_IFREG && (now.flags & id_unlinked) == 0)
        present_.emplace(note.id, id);
    }
    for (std::span<const uint8_t> left = block.records; !left.empty();) {
      Record record;
      if (parse_record(left, record, true) != ParseStatus::ok) return EBADMSG;
      left = left.subspan(record.head.size);
      const auto at = present_.find(record.head.file);
      if (at != present_.end() && at->second != 0) each(at->second, record);
    }
    return 0;
  });
}

bool FormerFiles::differs(FileId id, const Record& write) {
  const auto file = tree_.open(id);
  std::vector<uint8_t> now(write.data.size());
  return !file.ok() ||
         read_at(quiet_reader(*file.value).get(), now.data(), now.size(), write.write.offset) !=
             0 ||
         !std::ranges::equal(now, write.data);
}

void FormerFiles::survey(FileId id, const Record& record,
                         const std::vector<Overwritten>* suspects) {
  // The oldest statement counts, and it comes before the data of the file.
  if (record.kind == Kind::inode && !files_.contains(id)) files_[id].was = record.inode;
  if (record.kind != Kind::write || !files_.contains(id)) return;
  File& file = files_[id];
  const uint64_t from = record.write.offset;
  const uint64_t to = std::min(from + record.data.size(), file.was.size);
  file.saved.add(from, to);
  if (file.lost || from >= to) return;
  file.lost = (suspects == nullptr || is_suspect(*suspects, id, from, to)) && differs(id, record);
}

/** Changes the copy of a file, if it has one. A copy that cannot be completed is removed. */
void FormerFiles::change_copy(FileId id, const std::function<bool(int fd)>& change) {
  const auto at = files_.find(id);
  if (at == files_.end() || at->second.copy == Copy::none) return;
  const int folder = folder_(at->second.was.volume);
  const Fd fd(
      openat(folder, name_of(id).c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (fd.valid() && change(fd.get())) return;
  unlinkat(folder, name_of(id).c_str(), 0);
  at->second.copy = Copy::none;
}

/** Creates the copy, with the parts that the resync has not changed if it is to be whole. */
void FormerFiles::begin_copy(FileId id, File& file, uint64_t& spent) {
  const auto opened = tree_.open(id);
  struct statvfs disk {};
  if (!opened.ok() || fstatvfs(opened.value->fd.get(), &disk) != 0) return;
  const uint64_t room = uint64_t{disk.f_bavail} * disk.f_frsize / share_of_free;
  if (spent + file.saved.bytes() > room) return;
  const uint64_t size = file.was.size;
  const bool is_small = size <= small_file && spent + size <= std::min(room, small_files);
  spent += is_small ? size : file.saved.bytes();
  file.copy = Copy::whole;
  change_copy(id, [&](int fd) {
    const Fd now = quiet_reader(*opened.value);
    if (ftruncate(fd, 0) != 0) return false;
    if (file.saved.bytes() == size || ioctl(fd, FICLONE, now.get()) == 0) return true;
    if (is_small) return copy_start(now.get(), fd, size);
    file.copy = Copy::partial;
    return true;
  });
}

int FormerFiles::rebuild(const std::vector<Overwritten>* suspects, std::vector<Overwritten>& out) {
  for (size_t batch = 0; batch < log_.batches(); batch++) {
    const auto look = [&](FileId id, const Record& record) { survey(id, record, suspects); };
    if (const int error = each_record(batch, look); error != 0) return error;
  }
  std::vector<FileId> lost;
  for (const auto& [id, file] : files_)
    if (file.lost) lost.push_back(id);
  std::ranges::sort(lost, {}, [this](FileId id) { return files_[id].was.size; });
  uint64_t spent = 0;
  for (const FileId id : lost) begin_copy(id, files_[id], spent);
  // The last batch comes first, so that the oldest state remains.
  for (size_t batch = lost.empty() ? 0 : log_.batches(); batch-- > 0;) {
    const int error = each_record(batch, [&](FileId id, const Record& record) {
      if (record.kind == Kind::write || record.kind == Kind::allocate)
        change_copy(id, [&](int fd) { return put_back(fd, record); });
    });
    if (error != 0) return error;
  }
  for (const FileId id : lost) {
    const File& file = files_[id];
    change_copy(id, [&](int fd) { return set_attributes(fd, file.was); });
    out.push_back({id, {file.saved.begin(), file.saved.end()}, file.copy});
  }
  return 0;
}

}  // namespace holdfast::replica
