#pragma once
#include <cstdint>
#include <deque>

#include "replica/state/journal.h"

/**
 * In a resync, a batch of large writes is applied without being written to the journal, where it
 * leaves a *gap*. A recovery stops at a gap, until a checkpoint has passed and thereby *closed* it.
 * The receiver therefore follows three rules:
 *
 * - It tells the source of nothing behind an open gap as durable or applied. So the source keeps
 *   those records, and after a crash sends them again or makes them dirty.
 * - It writes `synced` only when no gap is open, because that record ends the way back.
 * - It leaves no gap after `synced`, because the application waits for those records.
 */
namespace holdfast::replica {

/** The open gaps. Used only by the receiving thread. */
class Gaps {
 public:
  /** Sets how many bytes the source sends before it waits for them. 0 = it has not said so. */
  void set_window(uint64_t bytes) { window_ = bytes; }
  /** Returns true if gaps would not make the source wait for checkpoints most of the time. */
  bool pay_off(int64_t checkpoint_ns) const;

  void add(const JournalPoint& at, const JournalPoint& end, int64_t now_ns);
  /** Closes the gaps before the checkpoint with this cursor. */
  void close_to(uint64_t cursor);

  bool any() const { return !open_.empty(); }
  /** Returns true if another gap could keep too many records in memory. */
  bool full() const;
  /** Returns the last record that a recovery would find, in a journal that ends with `last`. */
  Lsn durable(Lsn last) const { return any() ? open_.front().at.tail.lsn : last; }
  /**
   * Returns the cursor that a checkpoint should reach now, or 0 if none is due. `end` is the
   * journal's cursor, and `awaited` means that somebody waits until all gaps are closed.
   */
  uint64_t take_due(Lsn applied, uint64_t end, bool awaited, int64_t now_ns);

 private:
  struct Gap {
    JournalPoint at, end;
    int64_t since_ns;
    bool asked = false;  // a checkpoint will close it
  };
  std::deque<Gap> open_;
  uint64_t window_ = 0;
};

}  // namespace holdfast::replica
