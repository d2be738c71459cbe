#pragma once
#include <atomic>
#include <string>

#include "replica/send/guards.h"
#include "replica/send/options.h"
#include "replica/state/ring.h"
#include "replica/state/super.h"

namespace holdfast::replica {

/**
 * The epoch of a link, whether it may acknowledge without the peer, and whether the peer follows.
 *
 * The superblock is saved first, and only then do these values change. Where the caller has work
 * to do in between, that takes two calls under the same locks, and the second one checks that the
 * first has succeeded. Methods without a lock among their arguments may be called from any thread.
 */
class Standing {
 public:
  Standing(Super& super, Ring& ring) : super_(super), ring_(ring) {}

  /** Reads the superblock. Call this before the link's thread starts. */
  void restore(const LinkOptions& options);

  SuperMutex& super_mutex() const { return super_mutex_; }
  AppendMutex& append_mutex() { return append_mutex_; }

  /** Returns the epoch of new records. It does not change while either lock is held. */
  uint64_t epoch() const { return epoch_.load(); }
  /** Returns true if the superblock durably says that no peer is required. */
  bool alone() const { return alone_.load(); }
  /** Returns true if the peer does not follow: it may lack more than the ring has. */
  bool left() const { return left_.load(); }
  /**
   * Returns true if the peer's copy is not whole, but nothing may be acknowledged without it. What
   * it has durably then counts only up to `held_from`.
   */
  bool held() const { return held_.load(); }
  Lsn held_from() const { return held_from_.load(); }
  /** Returns the LSN after which all changes are dirty or in the ring. */
  Lsn dirty_since() const { return left() ? dirty_since_.load() : ring_.before_first().lsn; }
  /** Returns the newest epochs as `status` shows them. Takes the superblock's lock. */
  std::string history() const;

  const SuperState& saved(const SuperLock&) const { return super_.state(); }
  // Each of the following saves returns 0 or errno. After an error, nothing has changed.
  /** Saves that this server's own copy has failed. */
  int save_failed(const SuperLock&);
  /** Saves that a distant copy follows, and has everything up to `has` durably. */
  int save_copy_has(const SuperLock&, Lsn has);

  /** Saves that an epoch begins after the last record. `alone` is noted in the history. */
  int save_epoch(const SuperLock&, const AppendLock&, uint64_t epoch, bool alone);
  void enter_epoch(const SuperLock&, const AppendLock&, uint64_t epoch);

  /** Saves that no peer is required from `epoch` on, and that it lacks what follows `since`. */
  int save_alone(const SuperLock&, const AppendLock&, uint64_t epoch, Lsn since);
  void go_alone(const SuperLock&, const AppendLock&, uint64_t epoch, Lsn since);

  /** Saves that the peer does not follow, and lacks what follows `since`. */
  int save_left(const SuperLock&, Lsn since);
  /** The caller also holds the lock of the waiting callers, so `durable` does not change. */
  void leave(const SuperLock&, Lsn since, Lsn durable);

  /** Saves that the peer is required again at the end of a run, and holds acknowledgements. */
  int require_peer(const SuperLock&, const AppendLock&, uint64_t run);

  // Only the link's thread may call the rest.
  /** Notes that a distant copy is about to get the end of its run. */
  void hold(const AppendLock&) { held_.store(true); }
  /** Notes that the record that ends the run is the next one. */
  void follow(const AppendLock&) { left_.store(false); }
  /** Notes that the peer has that record. The caller holds the lock of the waiting callers. */
  void end_hold() { held_.store(false); }
  /** Notes that the peer has everything up to `lsn`, during a run that only catches up. */
  void set_dirty_since(Lsn lsn) { dirty_since_.store(lsn); }

 private:
  Super& super_;  // guarded by super_mutex_
  Ring& ring_;
  uint32_t node_ = 0;     // constant after `restore`
  bool rejoins_ = false;  // the same; there are resyncs

  mutable SuperMutex super_mutex_;
  AppendMutex append_mutex_;
  // Written with both locks held.
  std::atomic<uint64_t> epoch_{0};
  std::atomic<bool> alone_{false};
  // Written with super_mutex_ held, and by the link's thread in the last four methods.
  std::atomic<bool> left_{false};
  std::atomic<bool> held_{false};
  std::atomic<Lsn> dirty_since_{0};
  std::atomic<Lsn> held_from_{0};
};

}  // namespace holdfast::replica
