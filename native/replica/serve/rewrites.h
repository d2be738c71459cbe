#pragma once
#include <array>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

#include "replica/wire/record.h"

namespace holdfast::replica {

/** Data and its offset in a file. */
struct Written {
  uint64_t offset = 0;
  std::span<const uint8_t> data;
};

/**
 * A database writes the last page of its log again for each commit, with a few more bytes in it.
 * This class remembers the last write of such a file, so that the next record can leave out what
 * the peer has just got (docs/decisions/rewritten-pages-are-sent-in-part.md).
 *
 * Files may share a slot. A write that is forgotten only makes the next record longer.
 */
class Rewrites {
 public:
  /** At most this many bytes at the end of a write are remembered. */
  static constexpr size_t most_kept = 16 * 1024;

  /**
   * Returns the part of `write` that its record must contain. At least one byte remains, so that
   * there is a record for the new mtime. `before` is the number of the file's last change
   * (Locks::changes) before this write. The caller holds the lock of the file until it has called
   * `logged`.
   */
  Written shorten(FileId id, Written write, uint64_t before);
  /** Notes that the record is in the log, and which number the write has got as a change. */
  void logged(FileId id, uint64_t change);

 private:
  struct Last {
    std::mutex mutex;  // guards the rest
    FileId id = 0;
    uint64_t change = 0;  // 0 = not logged yet
    uint64_t from = 0;
    uint64_t to = 0;
    std::vector<uint8_t> end;  // the bytes before `to`; kept only if this write was a rewrite too
  };

  std::array<Last, 61> lasts_;
};

}  // namespace holdfast::replica
