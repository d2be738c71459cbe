#include "replica/send/callers.h"

#include <cerrno>

#include "common/clock.h"
#include "common/invariant.h"

namespace holdfast::replica {

/** Returns the LSN up to which waits at this level are over. */
Lsn Callers::acknowledged(Level level) const {
  if (standing_.alone()) return UINT64_MAX;
  if (standing_.held()) return standing_.held_from();
  return level == Level::durable ? durable() : received();
}

bool Callers::reached(Level level, Lsn lsn) const {
  return lsn <= acknowledged(level);
}

Callers::Wait Callers::wait_for_peer(Level level, Lsn lsn, const Waiter& waiter,
                                     const std::atomic<bool>& stopping) {
  const std::lock_guard lock(mutex_);
  if (reached(level, lsn)) return Wait::over;
  Waits& waits = level == Level::durable ? durable_waits_ : received_waits_;
  return !stopping.load() && waits.add(lsn, waiter, boot_ns()) ? Wait::queued : Wait::refused;
}

Callers::Wait Callers::wait_for_room(size_t bytes, const Waiter& ready) {
  // While this server is alone, old records are dropped, unless the peer is being brought back
  // (Ring::keep).
  if (ring_.reserve(bytes, standing_.alone())) return Wait::over;
  const std::lock_guard lock(mutex_);
  INVARIANT(reservers_count_.load() == reservers_.size());
  // From here on, whoever makes room sees this request. Room that was made earlier is found by
  // the second attempt.
  reservers_count_.store(reservers_.size() + 1);
  const bool reserved = ring_.reserve(bytes, standing_.alone());
  if (reserved || reservers_.size() >= max_waits) {
    reservers_count_.store(reservers_.size());
    return reserved ? Wait::over : Wait::refused;
  }
  reservers_.push_back(ready);
  return Wait::queued;
}

bool Callers::offer_room() {
  if (!need_room()) return false;
  room_.store(true);
  return true;
}

void Callers::give_up(int64_t since_ns) {
  std::vector<Waiter> old;
  {
    const std::lock_guard lock(mutex_);
    durable_waits_.take_old(since_ns, old);
    received_waits_.take_old(since_ns, old);
  }
  for (const Waiter& waiter : old) waiter.done(waiter.context, waiter.argument, EIO);
}

void Callers::show(Level level, LinkStatus& out) const {
  {
    const std::lock_guard lock(mutex_);
    out.waiters = durable_waits_.size() + received_waits_.size();
    out.reservers = reservers_.size();
  }
  // A histogram may be read without the lock.
  const Histogram& times = (level == Level::durable ? durable_waits_ : received_waits_).times();
  out.syncs = times.count();
  out.sync_p50_ns = times.quantile(0.5);
  out.sync_p99_ns = times.quantile(0.99);
  out.sync_total_us = times.total_us();
  out.sync_counts = times.text();
}

void Callers::peer_has(Lsn durable, Lsn received, bool ends_hold) {
  INVARIANT(durable <= received);  // an acknowledgement that says otherwise ends the connection
  const std::lock_guard lock(mutex_);
  received_.store(received);
  durable_.store(durable);
  if (ends_hold) standing_.end_hold();
}

void Callers::peer_left(const SuperLock& super_lock, Lsn since) {
  const std::lock_guard lock(mutex_);
  standing_.leave(super_lock, since, durable());
}

void Callers::complete() {
  INVARIANT(ready_.empty());
  {
    const std::lock_guard lock(mutex_);
    const int64_t now = boot_ns();
    durable_waits_.take(acknowledged(Level::durable), now, ready_);
    received_waits_.take(acknowledged(Level::received), now, ready_);
  }
  call_back(0);
}

void Callers::wake_reservers() {
  INVARIANT(ready_.empty());
  {
    const std::lock_guard lock(mutex_);
    std::swap(ready_, reservers_);
    reservers_count_.store(0);
  }
  call_back(0);
}

void Callers::pass_on_room() {
  if (room_.exchange(false)) wake_reservers();
}

void Callers::fail_all() {
  {
    const std::lock_guard lock(mutex_);
    durable_waits_.take(UINT64_MAX, boot_ns(), ready_);
    received_waits_.take(UINT64_MAX, boot_ns(), ready_);
    ready_.insert(ready_.end(), reservers_.begin(), reservers_.end());
    reservers_.clear();
    reservers_count_.store(0);
  }
  call_back(EIO);
}

void Callers::call_back(int error) {
  for (const Waiter& waiter : ready_) waiter.done(waiter.context, waiter.argument, error);
  ready_.clear();
}

}  // namespace holdfast::replica
