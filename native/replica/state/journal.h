#pragma once
#include <functional>
#include <span>
#include <string>

#include "common/result.h"
#include "replica/state/disk.h"
#include "replica/wire/faults.h"
#include "replica/wire/record.h"

/**
 * The secondary's journal: a preallocated file, used as a ring and written in whole 4 KiB blocks
 * with O_DIRECT | O_DSYNC. Each `write` starts a new block and fills its last one with zeros, so an
 * acknowledged block is never rewritten before the checkpoint has passed it. At the end of the
 * file, writing continues at the beginning, even in the middle of a record. There is no header and
 * no index: the chain of the records shows where the history ends.
 */
namespace holdfast::replica {

inline constexpr size_t journal_block = disk_block;

/**
 * Where a record begins. The cursor counts bytes since the journal was started; the position in the
 * file is cursor % size.
 */
struct JournalPoint {
  uint64_t cursor = 0;  // a multiple of journal_block
  Tail tail;            // what the record at `cursor` follows
};

/**
 * Only one thread writes. `read` and JournalReader may be used in other threads, for what was
 * written before.
 */
class Journal {
 public:
  explicit Journal(const Faults* faults = nullptr) : faults_(faults) {}

  /**
   * Opens `path`. If it is missing, creates it with `size` zero bytes and returns true. Fails with
   * EINVAL if the file has another size, or if `size` is not a multiple of journal_block.
   */
  Result<bool> open(const std::string& path, uint64_t size);

  /** Durably discards everything and continues after `tail`, at cursor 0. Returns 0 or errno. */
  int reset(const Tail& tail);

  /**
   * Finds the end of the journal, which is the first place after `from` without a well-formed
   * record that follows the previous one (because of a torn write, or an older lap). `each` gets
   * the records before it, in order. They are durable afterwards. Fails with EBADMSG if `from`
   * cannot be a point of this journal.
   */
  Result<JournalPoint> recover(
      const JournalPoint& from,
      const std::function<void(const Record&, std::span<const uint8_t>)>& each);

  /**
   * Appends whole records, which are durable when it returns 0. `buffer` must be aligned to
   * journal_block and have room up to the next multiple of it, which is filled with zeros. `tail`
   * is the tail after the last record. Returns ENOSPC if there is no room; `free_to` makes some.
   * After any other error the journal must not be used any more.
   */
  int write(uint8_t* buffer, size_t size, const Tail& tail);

  /**
   * Does the same in two steps, for one write at a time. Once `end_write` has returned 0, the write
   * is durable and `end` is after it. `buffer` must not change until then. For `bell`, see
   * WriteAside::begin.
   */
  int begin_write(uint8_t* buffer, size_t size, const Tail& tail, int bell);
  /** Returns true between `begin_write` and `end_write`. */
  bool writing() const { return written_ > 0; }
  /** Returns true if `end_write` would not wait. */
  bool written() { return aside_.over(); }
  /** Waits for the write. Returns 0 or errno; 0 also if no write was begun. */
  int end_write();

  /**
   * Continues as if `size` bytes of records up to `tail` had been written. They must have room. A
   * recovery that starts before them ends there.
   */
  void skip(size_t size, const Tail& tail);

  /** Where the next write will go. */
  JournalPoint end() const { return end_; }
  /** Frees everything before this point, because it has been applied and checkpointed. */
  void free_to(uint64_t cursor);
  uint64_t room() const { return size_ - used(); }
  uint64_t used() const { return end_.cursor - free_; }
  uint64_t size() const { return size_; }
  /**
   * Returns false if the file system has no O_DIRECT. Writes then go through the page cache, with
   * O_DSYNC.
   */
  bool direct() const { return file_.direct; }

  /**
   * Reads whole blocks at `cursor` into aligned memory, continuing at the beginning after the end
   * of the file. Returns 0 or errno.
   */
  int read(uint64_t cursor, uint8_t* buffer, size_t size) const;
  const Faults* faults() const { return faults_; }

 private:
  DurableFile file_;
  uint64_t size_ = 0;
  uint64_t free_ = 0;  // cursor of the oldest block that is kept
  JournalPoint end_;
  const Faults* faults_;

  WriteAside aside_;
  uint64_t written_ = 0;  // size of the write that was begun, 0 = none
  Tail written_tail_;     // tail after that write
};

/** Reads a journal in order, 1 MiB at a time. */
class JournalReader {
 public:
  /** `journal` must outlive the reader. */
  JournalReader(const Journal& journal, const JournalPoint& from);

  /**
   * Gets the next record, if there is one before the cursor `limit`; otherwise returns false. The
   * record and its bytes are valid until the next call. Fails with the errors of pread.
   */
  Result<bool> next(uint64_t limit, Record& record, std::span<const uint8_t>& bytes);

  /**
   * The point after the last record that was returned: where a write would begin, and what it would
   * follow.
   */
  JournalPoint point() const;
  /**
   * A point to recover from: the last record so far that begins a block, or the point where this
   * reader began.
   */
  const JournalPoint& start() const { return start_; }

 private:
  enum class Look { found, absent, beyond };
  Result<Look> look(uint64_t limit, Record& record, std::span<const uint8_t>& bytes);
  int more(uint64_t limit);

  const Journal& journal_;
  AlignedBuffer buffer_;
  uint64_t base_;      // cursor of the first byte in the buffer
  size_t filled_ = 0;  // bytes in the buffer, always whole blocks
  size_t at_ = 0;      // where in the buffer to look for the next record
  uint64_t end_;       // cursor after the last record
  Tail tail_;
  JournalPoint start_;
};

}  // namespace holdfast::replica
