#include "replica/view/spool.h"

#include <fcntl.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>

#include "replica/state/disk.h"

namespace holdfast::replica {
namespace {

// A view leaves 1/32 of a file system free, or 1 GiB of a large one.
constexpr uint64_t free_share = 32, most_free = 1u << 30;
constexpr uint64_t check_each = 256 * 1024;
constexpr uint64_t write_each = 4u << 20, most_unwritten = 8 * write_each;
constexpr uint64_t discard_each = 64u << 20;

}  // namespace

bool Spool::has_room() const {
  struct statvfs space;
  if (fstatvfs(root_, &space) != 0) return false;
  const uint64_t margin = std::min(space.f_blocks * space.f_frsize / free_share, most_free);
  return space.f_bavail * space.f_frsize >= margin;
}

int Spool::prepare() {
  if (size_ >= check_at_) {
    if (!has_room()) return ENOSPC;
    check_at_ = size_ + check_each;
  }
  if (!file_.valid()) file_.reset(openat(root_, ".", O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0));
  return file_.valid() ? 0 : errno;
}

/** Nothing here needs to be durable, but a takeover syncs the file system and would wait for it. */
int Spool::write_back() {
  for (; written_ + write_each <= size_; written_ += write_each) {
    sync_file_range(file_.get(), off_t(written_), write_each, SYNC_FILE_RANGE_WRITE);
    if (written_ < most_unwritten) continue;
    const auto old = off_t(written_ - most_unwritten);
    if (sync_file_range(file_.get(), old, write_each, SYNC_FILE_RANGE_WAIT_BEFORE) != 0)
      return errno;
    posix_fadvise(file_.get(), old, write_each, POSIX_FADV_DONTNEED);
  }
  return 0;
}

int Spool::append(std::span<const uint8_t> bytes, uint64_t& at) {
  at = size_;
  int error = prepare();
  if (error == 0) error = write_at(file_.get(), bytes.data(), bytes.size(), at);
  if (error != 0) return error;
  size_ = at + bytes.size();
  return write_back();
}

int Spool::clone(int fd, uint64_t offset, size_t size, uint64_t& at) {
  if (const int error = prepare(); error != 0) return error;
  at = (size_ + disk_block - 1) / disk_block * disk_block;
  off64_t from = off64_t(offset), to = off64_t(at);
  for (size_t left = size; left > 0;) {
    const ssize_t copied = copy_file_range(fd, &from, file_.get(), &to, left, 0);
    if (copied <= 0) return copied < 0 ? errno : EIO;
    left -= size_t(copied);
  }
  size_ = at + size;
  return write_back();
}

int Spool::read(uint64_t at, std::span<uint8_t> out) const {
  return read_at(file_.get(), out.data(), out.size(), at);
}

void Spool::discard() {
  while (size_ > discard_each && ftruncate(file_.get(), off_t(size_ - discard_each)) == 0)
    size_ -= discard_each;
  file_.reset();
  size_ = 0;
}

}  // namespace holdfast::replica
