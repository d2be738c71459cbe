#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>

#include "replica/resync/stater.h"
#include "replica/resync/stater_room.h"

/*
 * States the data of regular files: written data as write records, holes as records that punch a
 * hole, and blocks that were allocated but never written as records that allocate them.
 */
namespace holdfast::replica {
namespace {

constexpr size_t most_piece = max_data;
constexpr size_t write_head = record_size(sizeof(WriteBody)) + record_align;
constexpr size_t hole_size = record_size(sizeof(AllocateBody));
constexpr uint64_t leaf_most_offset = INT64_MAX / leaf_size * leaf_size;

/** Returns the room for a piece in which every other grain is a hole. */
constexpr size_t room_of(size_t piece) {
  return piece + (piece / dirty_grain + 1) * (write_head + hole_size);
}

uint64_t up(uint64_t offset, uint64_t to) {
  return (offset + to - 1) / to * to;
}
uint64_t down(uint64_t offset, uint64_t to) {
  return offset / to * to;
}

struct Shape {
  uint64_t size = 0;
  Time mtime{};
};

int shape_of(int fd, Shape& out) {
  struct stat now;
  if (fstat(fd, &now) != 0) return errno;
  out.size = static_cast<uint64_t>(now.st_size);
  out.mtime = to_time(now.st_mtim);
  return 0;
}

/**
 * Returns where the next data begins, or `size` if there is none. On a file system without holes,
 * everything is data.
 */
uint64_t next_data(int fd, uint64_t from, uint64_t size) {
  if (from >= size) return size;
  const off_t found = seek_data(fd, from);
  if (found < 0) return errno == ENXIO ? size : from;
  return std::min<uint64_t>(static_cast<uint64_t>(found), size);
}

uint64_t next_hole(int fd, uint64_t from, uint64_t size) {
  const off_t found = lseek(fd, static_cast<off_t>(from), SEEK_HOLE);
  return found < 0 ? size : std::min<uint64_t>(static_cast<uint64_t>(found), size);
}

int read_all(int fd, uint8_t* to, size_t size, uint64_t offset) {
  while (size > 0) {
    const ssize_t got = pread(fd, to, size, static_cast<off_t>(offset));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return got < 0 ? errno : EIO;
    to += got;
    size -= static_cast<size_t>(got);
    offset += static_cast<uint64_t>(got);
  }
  return 0;
}

}  // namespace

/** Part of a file that reads as zeros and begins at a known offset. */
struct Stater::Blank {
  uint64_t end = 0;
  bool has_blocks = false;  // allocated by the application, with fallocate(2)

  /**
   * Returns the first such part of [from, to), in whole grains. If the file system does not report
   * blocks, none are assumed.
   */
  static Blank at(int fd, uint64_t from, uint64_t to) {
    alignas(fiemap) uint8_t memory[sizeof(fiemap) + sizeof(fiemap_extent)] = {};
    auto* map = reinterpret_cast<fiemap*>(memory);
    map->fm_start = from;
    map->fm_length = to - from;
    map->fm_extent_count = 1;
    if (ioctl(fd, FS_IOC_FIEMAP, map) != 0 || map->fm_mapped_extents == 0) return {to, false};
    const fiemap_extent& extent = map->fm_extents[0];
    const uint64_t begin = down(extent.fe_logical, dirty_grain);
    if (begin > from) return {std::min(begin, to), false};
    const uint64_t end = up(extent.fe_logical + extent.fe_length, dirty_grain);
    return {std::min(end, to), (extent.fe_flags & FIEMAP_EXTENT_UNWRITTEN) != 0};
  }
};

int Stater::write_within(FileId id, int fd, uint64_t from, uint64_t to, Time mtime,
                         Reserved& room) {
  const size_t size = static_cast<size_t>(to - from);
  buffer_.resize(std::max(buffer_.size(), size));
  if (const int error = read_all(fd, buffer_.data(), size, from); error != 0) {
    return fail(error, "pread");
  }
  stated_.read_bytes += size;
  // Planted bug: no lock is held, so another change can come in between.
  if (faults_ != nullptr && faults_->old_over_new) usleep(5000);
  WriteBody body{from, mtime};
  const iovec parts[] = {{&body, sizeof body}, {buffer_.data(), size}};
  room.append(Kind::write, id, parts);
  return 0;
}

void Stater::blank_within(FileId id, uint64_t from, const Blank& blank, Time mtime,
                          Reserved& room) {
  AllocateBody body{};
  body.offset = from;
  body.length = blank.end - from;
  body.mode =
      FALLOC_FL_KEEP_SIZE | (blank.has_blocks ? FALLOC_FL_ZERO_RANGE : FALLOC_FL_PUNCH_HOLE);
  body.mtime = mtime;
  const iovec parts[] = {{&body, sizeof body}};
  room.append(Kind::allocate, id, parts);
}

int Stater::data(FileId id, uint64_t from, uint64_t to, size_t piece, uint64_t& done) {
  done = to;
  piece = std::clamp<size_t>(down(piece, dirty_grain), dirty_grain, most_piece);
  from = down(from, dirty_grain);
  Reserved room(*this);
  if (const int error = room.take(room_of(piece)); error != 0) return error;
  std::optional<Locks::Hold> hold;
  if (faults_ == nullptr || !faults_->old_over_new) hold.emplace(locks_, id);
  FileRef file;
  Shape shape;
  int error = open(id, file);
  if (error == ESTALE || (error == 0 && file->type != S_IFREG)) return 0;
  if (error != 0) return fail(error, "open_by_handle_at");
  const int fd = file->fd.get();
  if (error = shape_of(fd, shape); error != 0) return fail(error, "fstat");
  const uint64_t end = std::min(to, shape.size);
  if (from >= end) return 0;
  // A hole at the beginning is stated whatever its length. Then the piece follows.
  uint64_t at = from;
  uint64_t data = next_data(fd, at, end);
  data = data >= end ? end : down(data, dirty_grain);
  if (data > at) {
    const Blank blank = Blank::at(fd, at, data);
    blank_within(id, at, blank, shape.mtime, room);
    if (blank.end < data) return done = blank.end, 0;
  }
  at = data;
  const uint64_t stop = end - at > piece ? at + piece : end;
  while (at < stop) {
    // A grain counts as data if any part of it is data.
    data = next_data(fd, at, stop);
    const uint64_t begin = data >= stop ? stop : std::max(down(data, dirty_grain), at);
    while (at < begin) {
      const Blank blank = Blank::at(fd, at, begin);
      blank_within(id, at, blank, shape.mtime, room);
      at = blank.end;
    }
    if (at >= stop) break;
    const uint64_t hole = std::min(up(next_hole(fd, data, stop), dirty_grain), stop);
    if (error = write_within(id, fd, at, hole, shape.mtime, room); error != 0) return error;
    at = hole;
  }
  if (at < end) done = at;
  return 0;
}

uint64_t Stater::size_of(FileId id) const {
  FileRef file;
  Shape shape;
  return open(id, file) == 0 && shape_of(file->fd.get(), shape) == 0 ? shape.size : 0;
}

int Stater::compare(FileId id, uint64_t from, uint64_t to, size_t piece, uint64_t run,
                    uint64_t& done) {
  done = to;
  const auto leaves = static_cast<uint32_t>(std::max<size_t>(1, piece / leaf_size));
  from = std::min(down(from, leaf_size), leaf_most_offset);
  Reserved room(*this);
  const size_t one = record_size(sizeof(CheckBody) + sizeof(Hash));
  int error = room.take(hole_size + leaves * one);
  if (error != 0) return error;
  const Locks::Hold hold(locks_, id);
  FileRef file;
  Shape shape;
  error = open(id, file);
  if (error == ESTALE || (error == 0 && file->type != S_IFREG)) return 0;
  if (error != 0) return fail(error, "open_by_handle_at");
  const int fd = file->fd.get();
  if (error = shape_of(fd, shape); error != 0) return fail(error, "fstat");
  // Stating a large hole is faster than comparing it.
  const uint64_t end = std::min(to, shape.size);
  const uint64_t data = next_data(fd, from, shape.size);
  if (from < end && data - from >= leaves * leaf_size) {
    const uint64_t hole = data >= end ? end : down(data, leaf_size);
    Blank blank = Blank::at(fd, from, hole);
    if (blank.end < hole) blank.end = down(blank.end, leaf_size);
    if (blank.end > from) {
      blank_within(id, from, blank, shape.mtime, room);
      if (blank.end < end) done = blank.end;
      return 0;
    }
  }
  std::vector<Hash> hashes;
  CheckBody body{static_cast<uint32_t>(Check::data), 0, run, from, shape.size};
  if (from < end) {
    const auto count =
        static_cast<uint32_t>(std::min<uint64_t>(leaves, up(end - from, leaf_size) / leaf_size));
    uint64_t size = 0;
    error = hash_leaves(fd, from, count, hashes, size, &stated_.read_bytes);
    if (error != 0) return fail(error, "pread");
  }
  if (hashes.empty()) {
    // There is nothing to hash, but the size is compared anyway.
    const iovec parts[] = {{&body, sizeof body}};
    room.append(Kind::check, id, parts);
    return 0;
  }
  for (const Hash& hash : hashes) {
    body.count = 1;
    const iovec parts[] = {{&body, sizeof body}, {const_cast<Hash*>(&hash), sizeof hash}};
    room.append(Kind::check, id, parts);
    body.offset += leaf_size;
  }
  if (body.offset < end) done = body.offset;
  return 0;
}

int Stater::compare_inode(FileId id, uint64_t run) {
  Reserved room(*this);
  int error = room.take(record_size(sizeof(CheckBody) + sizeof(Hash)));
  if (error != 0) return error;
  const Locks::Hold hold(locks_, id);
  FileRef file;
  error = open(id, file);
  if (error == ESTALE) return 0;
  if (error != 0) return fail(error, "open_by_handle_at");
  Hash hash;
  if (error = hash_attributes(*file, hash); error != 0) return fail(error, "fstat");
  CheckBody body{static_cast<uint32_t>(Check::attributes), 1, run, 0, 0};
  const iovec parts[] = {{&body, sizeof body}, {&hash, sizeof hash}};
  room.append(Kind::check, id, parts);
  return 0;
}

}  // namespace holdfast::replica
