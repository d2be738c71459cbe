#pragma once
#include <atomic>
#include <span>
#include <vector>

#include "replica/send/counters.h"
#include "replica/send/guards.h"
#include "replica/send/lag.h"
#include "replica/send/rejoin.h"
#include "replica/state/ring.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {

/**
 * What only the link of a distant copy has: whether records are diverted past its ring
 * (link_distant.cc explains why), how far the copy is behind, and how much of that is saved.
 */
class DistantCopy {
 public:
  DistantCopy(Ring& ring, const Faults* faults) : ring_(ring), faults_(faults) {}

  /** Call this before the link's thread starts. `noted` is what the superblock says the copy has.
   */
  void restore(bool left, Lsn noted, int64_t now_ns);

  /**
   * Returns true if a record was diverted that the copy cannot do without. All later ones are
   * diverted too, until `end_overrun`. May be called from any thread.
   */
  bool overrun() const { return overrun_.load(); }
  /** Reserves room for a change, or returns false. `left` means that the copy does not follow. */
  bool reserve(const AppendLock&, size_t bytes, bool left);
  /**
   * Makes dirty what a record touches for which `reserve` has just found no room. The resync states
   * it later, as it is then.
   */
  void divert(const AppendLock&, Rejoining& rejoining, Kind kind, uint16_t flags, FileId file,
              std::span<const iovec> payload);
  void begin_overrun(const AppendLock&) { overrun_.store(true); }
  void end_overrun(const AppendLock&, bool forgives);
  /** Says whether the copy is in a run that states what is dirty, so that it may lack records. */
  void set_forgives(const AppendLock&, bool forgives) { forgives_ = forgives; }

  Lag& lag() { return lag_; }
  /** Returns the age of the oldest change after `durable`. May be called from any thread. */
  int64_t lag_ns(Lsn durable) const;
  uint64_t diverted() const { return diverted_.value(); }

  // Only the link's thread may call the rest.
  /** Notes that the copy, which has everything up to `durable`, does not follow any more. */
  void fell_behind(Lsn durable);
  void caught_up() { behind_ns_.store(0); }
  /** Returns what the copy has durably, as saved in the superblock. */
  Lsn noted() const { return noted_; }
  void set_noted(Lsn lsn) { noted_ = lsn; }
  /** Returns true if the superblock may be saved again, which is at most once in `pause_ns`. */
  bool may_note(int64_t now_ns, int64_t pause_ns);

 private:
  Ring& ring_;
  const Faults* const faults_;
  Lag lag_;  // has its own lock
  Counter diverted_;

  // Guarded by the append lock. `overrun_` may be read without it.
  std::atomic<bool> overrun_{false};
  bool forgives_ = false;
  std::vector<uint8_t> scratch_;

  // Used only by the link's thread. Any thread may read `behind_ns_`.
  std::atomic<int64_t> behind_ns_{0};  // since when the copy has not followed, 0 = it follows
  Lsn noted_ = 0;
  int64_t noted_ns_ = 0;
};

}  // namespace holdfast::replica
