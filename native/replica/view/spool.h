#pragma once
#include <atomic>
#include <cstdint>
#include <span>

#include "common/fd.h"

namespace holdfast::replica {

/**
 * A file without a name, to which a view appends what it saves. The file system frees it by itself
 * after a crash. One thread appends, and another may read what has been appended. The methods
 * return 0 or errno.
 */
class Spool {
 public:
  /** The file is created when it is first needed, on the file system of the directory `root`. */
  explicit Spool(int root) : root_(root) {}

  /** Sets `at` to where the bytes are. Fails with ENOSPC well before the disk is full. */
  int append(std::span<const uint8_t> bytes, uint64_t& at);
  /** Does the same for a range of a file, and shares its blocks if the file system can. */
  int clone(int fd, uint64_t offset, size_t size, uint64_t& at);
  int read(uint64_t at, std::span<uint8_t> out) const;
  /** Frees the file in steps, so that other users of the disk get their turns. */
  void discard();

  uint64_t size() const { return size_; }
  /** Returns false if so little space is left that replication should have all of it. */
  bool has_room() const;

 private:
  int prepare();
  int write_back();

  const int root_;
  Fd file_;
  std::atomic<uint64_t> size_{0};
  uint64_t check_at_ = 0;  // the size at which the free space is checked again
  uint64_t written_ = 0;   // the disk has been asked to write everything before this
};

}  // namespace holdfast::replica
