#pragma once
#include <atomic>
#include <mutex>
#include <vector>

#include "replica/send/standing.h"
#include "replica/send/status.h"
#include "replica/send/waits.h"

namespace holdfast::replica {

/**
 * The callers of a link that wait for the peer or for room in the ring, and what the peer has.
 * Callbacks run without a lock. Any thread may call the methods, unless they say otherwise.
 */
class Callers {
 public:
  enum class Level { durable, received };
  /** `refused` means that the waiter was not stored, so the caller must call it back. */
  enum class Wait { over, queued, refused };

  Callers(Ring& ring, Standing& standing) : ring_(ring), standing_(standing) {}

  Lsn durable() const { return durable_.load(); }
  Lsn received() const { return received_.load(); }
  /** Returns true if everything up to `lsn` may be acknowledged. */
  bool reached(Level level, Lsn lsn) const;
  /** Stores the waiter unless `lsn` has been reached. Refuses it once `stopping` is set. */
  Wait wait_for_peer(Level level, Lsn lsn, const Waiter& waiter, const std::atomic<bool>& stopping);
  /** Reserves room in the ring, or stores the waiter until another try is worthwhile. */
  Wait wait_for_room(size_t bytes, const Waiter& ready);
  bool need_room() const { return reservers_count_.load() > 0; }
  /** Notes that there may be room. Returns true if the link's thread must be woken for that. */
  bool offer_room();
  /** Fails the waits for the peer that began at `since_ns` or earlier with EIO. */
  void give_up(int64_t since_ns);
  /** Adds the number of waiters, and the times of the waits at `level`. */
  void show(Level level, LinkStatus& out) const;

  // Only the link's thread may call the rest, or its owner before that thread starts.
  /** Notes what the peer has. `ends_hold` means that this includes the end of a run. */
  void peer_has(Lsn durable, Lsn received, bool ends_hold);
  /** Notes that the peer has left (Standing::leave), at what it has durably now. */
  void peer_left(const SuperLock& super_lock, Lsn since);
  /** Calls back everyone whose wait for the peer is over. */
  void complete();
  /** Calls back everyone who waits for room. */
  void wake_reservers();
  /** Does the same if room was offered since the last call. */
  void pass_on_room();
  /** Calls back everyone with EIO. */
  void fail_all();

 private:
  Lsn acknowledged(Level level) const;
  void call_back(int error);

  Ring& ring_;
  Standing& standing_;

  // Guarded by mutex_. The atomics may be read without it.
  mutable std::mutex mutex_;
  Waits durable_waits_;
  Waits received_waits_;
  std::vector<Waiter> reservers_;
  std::atomic<size_t> reservers_count_{0};
  std::atomic<Lsn> durable_{0};
  std::atomic<Lsn> received_{0};

  std::atomic<bool> room_{false};  // set by any thread, and cleared by the link's thread
  std::vector<Waiter> ready_;      // used only by the link's thread; empty between calls
};

}  // namespace holdfast::replica
