#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/clock.h"
#include "replica/send/link.h"

// The course of a resync, on the link's thread.

namespace holdfast::replica {
namespace {

/**
 * A resync ends when at most this fraction (1/8) of the ring is in use, so that nobody waits long …
 */
constexpr uint64_t end_share = 8;
/** … or after this time: a peer that never gets closer is no reason to stay alone. */
constexpr int64_t end_after = 5 * ns_per_s;
constexpr int64_t save_again = ns_per_s;
constexpr int64_t applied_poll = 20 * ns_per_ms;

}  // namespace

/** Saves that the peer does not follow any more. This is durable once it returns 0. */
int Link::peer_left() {
  const std::lock_guard lock(standing_.super_mutex());
  if (standing_.left()) return 0;
  const Lsn since = standing_.dirty_since();
  const int error = standing_.save_left(lock, since);
  if (error != 0) return error;
  options_.rejoining->follows(false);
  if (options_.distant) distant_.fell_behind(callers_.durable());
  callers_.peer_left(lock, since);
  return 0;
}

/** Takes the peer's report of what only it may have changed. */
bool Link::take_touched(std::span<const uint8_t> body) {
  TouchedBody head{};
  if (body.size() < sizeof head) return false;
  std::memcpy(&head, body.data(), sizeof head);
  // A frame for a run that has already begun means that reports were lost, so everything is
  // compared.
  const uint64_t run = run_.newest();
  if (run == 0 || head.run != run || head.everything > 1 ||
      body.size() != sizeof head + head.count * sizeof(Mark)) {
    return false;
  }
  Marked marked;
  marked.first_new = head.first_new;
  marked.everything = head.everything != 0;
  marked.marks.resize(head.count);
  if (head.count > 0) {
    std::memcpy(marked.marks.data(), body.data() + sizeof head, head.count * sizeof(Mark));
  }
  options_.rejoining->touched(marked);
  return true;
}

/**
 * Starts to send the records after the tail, because the peer is ready for them. Returns false if
 * the connection must end.
 */
bool Link::take_ready(const ReadyBody& ready) {
  if (!run_.awaits(ready)) {
    sender_.channel()->shut(EPROTO);
    return false;
  }
  ring_.keep(true);
  uint64_t cursor = 0;
  // While this server is alone, the ring may have moved on meanwhile. Then the greeting is
  // repeated.
  if (!ring_.find(run_.announced_tail(), cursor)) {
    sender_.channel()->shut(ECONNABORTED);
    return false;
  }
  run_.begin();
  applied_.store(ready.lsn);
  if (run_.catches_up()) {
    // The ring has everything that the peer lacks. So nothing is stated, and what was dirty before
    // does not matter. For a distant copy nothing was dirty then; what is dirty by now was diverted
    // later.
    if (!options_.distant) options_.rejoining->clear();
    standing_.set_dirty_since(ready.lsn);
  }
  begin_stream(cursor, ready.lsn);
  begin_stating();
  return true;
}

/**
 * Asks the peer what it has applied. Without that, a peer that has nothing to write sends no
 * acknowledgement. Once nothing is left to state, the peer should not wait for more before it makes
 * the rest durable (gaps.h).
 */
void Link::ask_applied(int64_t now_ns) {
  if (!run_.stating() || applied_.load() >= sender_.sent()) return;
  if (!run_.may_ask(now_ns, applied_poll)) return;
  if (sender_.channel()->sending()) return;
  const bool stated = options_.rejoining->progress().left_bytes == 0;
  sender_.post(Frame::barrier, BarrierBody{stated ? callers_.received() : callers_.durable()});
}

/** Begins to state what is dirty. */
void Link::begin_stating() {
  run_.begin_round();
  options_.rejoining->start(
      run_.number(),
      [this] {
        run_.round_done();
        wake();
      },
      [this](int error, const char* call) {
        events_.event("warning",
                      {{"text", "what is dirty cannot be read"}, {"errno", error}, {"call", call}});
        run_.round_failed();
        wake();
      });
}

/** Interrupts the resync, because the connection has ended. What was not stated stays dirty. */
void Link::interrupt() {
  const bool under_way = run_.under_way();
  set_forgives(false);
  if (run_.stating()) {
    options_.rejoining->stop();
    // Reports about records that are not applied yet may be lost with the connection or with the
    // peer.
    if (run_.keeps_unapplied()) {
      touch_unapplied();
    } else {
      // Records that the peer has durably have left the ring.
      standing_.set_dirty_since(std::max(standing_.dirty_since(), callers_.durable()));
    }
  }
  if (under_way) {
    const ResyncProgress& progress = options_.rejoining->progress();
    events_.event("resync", {{"state", "interrupted"},
                             {"run", run_.newest()},
                             {"kind", replica::name_of(run_.kind())},
                             {"sent", progress.sent_bytes.load()},
                             {"read", progress.read_bytes.load()}});
  }
  run_.interrupt();
}

/** Ends the resync once everything has been stated and the peer is close enough. */
void Link::try_end(int64_t now_ns) {
  if (run_.ends_again()) end_again();
  const int64_t ready_ns = run_.ready_for_ns(now_ns);
  if (ready_ns < 0) return;
  const bool close = ring_.used() <= ring_.size() / end_share;
  if (!close && ready_ns < end_after) return;
  options_.rejoining->stop();
  const bool early = options_.distant && faults_ != nullptr && faults_->distant_ends_early;
  if (!early && !options_.rejoining->nothing_dirty()) return begin_stating();
  const int error = options_.distant ? end_distant_run() : end_run();
  if (error == 0) return;
  if (error != EAGAIN) {
    if (!save_failed_said_) {
      events_.warning("the superblock cannot be written: the resync does not end", error);
    }
    save_failed_said_ = true;
    run_.put_off_end(now_ns + save_again);
  }
}

/**
 * Saves durably that nothing is acknowledged without the peer, then appends the record that ends
 * the resync. From here on, acknowledgements wait until the peer has that record.
 */
int Link::end_run() {
  const SyncedBody body{run_.number(), standing_.epoch()};
  const size_t bytes = record_size(sizeof body);
  if (!ring_.reserve(bytes)) return EAGAIN;
  {
    const std::lock_guard super_lock(standing_.super_mutex());
    const std::lock_guard append_lock(standing_.append_mutex());
    const int error = standing_.require_peer(super_lock, append_lock, body.run);
    if (error != 0) {
      ring_.release(bytes);
      return error;
    }
    append_synced(append_lock, body);
  }
  alone_noticed_ = false;
  send_synced();
  return 0;
}

/**
 * Sends the end of the run once more. The previous process had saved it, but may have died before
 * it appended the record that tells the peer. A second record does no harm: a copy that is whole
 * ignores it.
 */
void Link::end_again() {
  const size_t bytes = record_size(sizeof(SyncedBody));
  if (!ring_.reserve(bytes)) return;  // tried again once the peer has made room
  {
    const std::lock_guard append_lock(standing_.append_mutex());
    // This server has gone on alone since. The next connection brings another round.
    if (standing_.left()) return ring_.release(bytes);
    append_synced(append_lock, {run_.number(), standing_.epoch()});
  }
  send_synced();
  run_.ended_again();
}

/** Appends the record that ends the run, using a reservation. */
void Link::append_synced(const AppendLock& lock, const SyncedBody& body) {
  standing_.follow(lock);
  const iovec part{const_cast<SyncedBody*>(&body), sizeof body};
  // The record is not about a file, but every record must name one: the first root.
  const Lsn lsn = ring_.append(Kind::synced, 0, 1, {&part, 1}, standing_.epoch());
  last_.store(lsn, std::memory_order_release);
  run_.end(lsn);
}

/**
 * Sends the record at once: syncs are waiting for it, and perhaps nothing else is about to be sent.
 */
void Link::send_synced() {
  save_failed_said_ = false;
  sender_.want_barrier(run_.synced());
  sender_.send();
}

bool Link::take_whole(const ReadyBody& whole) {
  if (whole.run != run_.number() || (run_.synced() != 0 && whole.lsn != run_.synced()))
    return false;
  // If this server has gone on alone since, the peer learns of it on the next connection.
  if (!standing_.left()) is_whole();
  return true;
}

/** Ends the resync on this side: the peer's copy durably counts as in sync. */
void Link::is_whole() {
  peer_whole_.store(true);
  raise_watermark();
  watermarks_told_ = 0;  // the copy takes `shared` only now
  const ResyncProgress& progress = options_.rejoining->progress();
  const uint64_t run = run_.finish();
  if (options_.distant) {
    // `note` reports that the copy follows, once the superblock says so.
    const std::lock_guard append_lock(standing_.append_mutex());
    if (!distant_.overrun()) options_.rejoining->clear();
    distant_.caught_up();
  } else {
    options_.rejoining->clear();
    options_.rejoining->follows(true);
  }
  events_.event("resync", {{"state", "done"},
                           {"run", run},
                           {"kind", replica::name_of(run_.kind())},
                           {"sent", progress.sent_bytes.load()},
                           {"read", progress.read_bytes.load()}});
  events_.event("insync",
                {{"run", run}, {"lsn", callers_.durable()}, {"epoch", standing_.epoch()}});
}

}  // namespace holdfast::replica
