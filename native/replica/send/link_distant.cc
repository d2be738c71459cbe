#include <sys/eventfd.h>

#include <cerrno>

#include "common/clock.h"
#include "replica/send/link.h"

// What is different for a distant copy: nothing ever waits for it.
//
// If its ring has no room for a record, the record is *diverted*: what it touches becomes dirty
// instead. A copy that follows would accept the next record as if none were missing. So all
// records after the first diverted one are diverted too (an *overrun*), until the link's thread has
// closed the connection, moved the contents of the ring to the dirty set and left a gap in the
// LSNs of the stream. The copy then needs a resync. A copy in a run that states what is dirty can
// do without single records.

namespace holdfast::replica {
namespace {

/** How many records are dropped at a time while the ring's lock is held to empty it. */
constexpr size_t drops_at_once = 256;
/** If no marks wait for the copy, its superblock is saved less often by this factor. */
constexpr int64_t note_late = 10;

}  // namespace

void Link::offer(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload, Lsn main) {
  size_t size = 0;
  for (const iovec& part : payload) size += part.iov_len;
  bool first = false;
  {
    const std::lock_guard lock(standing_.append_mutex());
    const bool before = distant_.overrun();
    if (distant_.reserve(lock, record_size(size), standing_.left())) {
      const Lsn lsn = ring_.append(kind, flags, file, payload, standing_.epoch());
      last_.store(lsn, std::memory_order_release);
      distant_.lag().add(lsn, main, boot_ns());
    } else {
      distant_.divert(lock, *options_.rejoining, kind, flags, file, payload);
      first = !before && distant_.overrun();
    }
  }
  if (first) wake();
}

void Link::reached(Lsn main) {
  const std::lock_guard lock(standing_.append_mutex());
  // After an overrun, the latest changes are not in the ring.
  if (!distant_.overrun()) distant_.lag().reached(last(), main, boot_ns());
}

/**
 * Notes that a copy does not follow any more after a record was diverted. Called while there is no
 * connection. If this cannot be saved, records continue to be diverted.
 */
void Link::settle_overrun() {
  if (!distant_.overrun()) return;
  if (const int error = peer_left(); error != 0) {
    if (!save_failed_said_) {
      events_.warning("the superblock of a distant copy cannot be written", error);
    }
    save_failed_said_ = true;
    return;
  }
  save_failed_said_ = false;
  empty_ring(false);
}

/**
 * Makes everything in the ring dirty, in small steps, so that a thread that appends never waits for
 * more than one of them. Nobody reads the ring meanwhile, and the superblock already says that the
 * copy does not follow. Returns the end of the stream, which no copy has yet. `forgives` means that
 * the copy will continue there, in a run.
 */
Tail Link::empty_ring(bool forgives) {
  {
    // New records are diverted meanwhile, so the ring does get empty.
    const std::lock_guard lock(standing_.append_mutex());
    distant_.begin_overrun(lock);
  }
  while (ring_.drop(drops_at_once)) {
  }
  const std::lock_guard lock(standing_.append_mutex());
  const Tail end = ring_.leave_gap(
      random_chain(), [this](const Record& record) { options_.rejoining->touch(record); });
  last_.store(end.lsn, std::memory_order_release);
  distant_.end_overrun(lock, forgives);
  return end;
}

void Link::set_forgives(bool forgives) {
  if (!options_.distant) return;
  const std::lock_guard lock(standing_.append_mutex());
  distant_.set_forgives(lock, forgives);
}

/**
 * Makes dirty again what the copy has not applied, because the connection ended during a resync.
 */
void Link::touch_unapplied() {
  const Lsn applied = applied_.load();
  const auto touch = [this, applied](const Record& record) {
    if (record.head.lsn > applied) options_.rejoining->touch(record);
  };
  if (!options_.distant) return ring_.for_each(applied, touch);
  for (uint64_t cursor = 0; ring_.for_some(cursor, drops_at_once, touch);) {
  }
}

/**
 * Does what end_run does, for a distant copy. No acknowledgement depends on the superblock, so it
 * stays as it is until the copy has the record. Until then the copy may come back as it was before
 * the run, so the marks are kept too (`note`).
 */
int Link::end_distant_run() {
  const SyncedBody body{run_.number(), standing_.epoch()};
  const size_t bytes = record_size(sizeof body);
  if (!ring_.reserve(bytes)) return EAGAIN;
  {
    const std::lock_guard append_lock(standing_.append_mutex());
    const bool early = faults_ != nullptr && faults_->distant_ends_early;
    // A record was diverted after everything had been stated: try again later. Otherwise the copy
    // must not lack any record from here on.
    if (distant_.overrun() || (!early && !options_.rejoining->nothing_dirty())) {
      ring_.release(bytes);
      return EAGAIN;
    }
    distant_.set_forgives(append_lock, false);
    standing_.hold(append_lock);
    append_synced(append_lock, body);
  }
  send_synced();
  return 0;
}

/**
 * Saves what the copy has durably. If this primary dies, the next comparison begins there, so marks
 * may be removed only for what was saved. The first save after a resync also says that the copy
 * follows.
 */
void Link::note(int64_t now_ns) {
  if (standing_.left() || standing_.held() || run_.synced() != 0 || distant_.overrun()) return;
  const Lsn has = callers_.durable();
  bool returned = false;
  {
    const std::lock_guard lock(standing_.super_mutex());
    returned = standing_.saved(lock).base_state != 0;
  }
  const bool soon = returned || (options_.marks_wait && options_.marks_wait());
  if (!soon && has == distant_.noted()) return;
  const int64_t pause = options_.note_ms * ns_per_ms * (soon ? 1 : note_late);
  if (!distant_.may_note(now_ns, pause)) return;
  if (options_.compare_streams) options_.compare_streams();
  if (returned || has != distant_.noted()) {
    const std::lock_guard lock(standing_.super_mutex());
    if (const int error = standing_.save_copy_has(lock, has); error != 0) {
      if (!save_failed_said_) {
        events_.warning("the superblock of a distant copy cannot be written", error);
      }
      save_failed_said_ = true;
      return;
    }
  }
  save_failed_said_ = false;
  distant_.set_noted(has);
  if (returned) options_.rejoining->follows(true);
  if (options_.peer_has) options_.peer_has(distant_.lag().main_of(has));
}

int Link::begin_epoch(uint64_t epoch) {
  const std::lock_guard super_lock(standing_.super_mutex());
  // Nothing may be appended during the save, because the epoch must begin exactly where the
  // superblock says. This is the only time that writers wait for a distant copy: one write to the
  // local disk for each new epoch, as in Link::joined for the secondary.
  const std::lock_guard append_lock(standing_.append_mutex());
  if (epoch <= standing_.epoch()) return 0;
  if (const int error = standing_.save_epoch(super_lock, append_lock, epoch, false); error != 0)
    return error;
  // The copy learns of the epoch from `hello` and accepts no records of it before that. `adopt`
  // drops a greeting that was already under way.
  {
    const Sender::Turn turn(sender_);
    sender_.shut(turn);
    standing_.enter_epoch(super_lock, append_lock, epoch);
  }
  eventfd_write(abort_.get(), 1);
  return 0;
}

bool Link::need_not_wait() const {
  return !connected_.load() || standing_.left() || standing_.held() || distant_.overrun() ||
         callers_.durable() >= last();
}

void Link::begin_stop() {
  stopping_.store(true);
  eventfd_write(abort_.get(), 1);
}

}  // namespace holdfast::replica
