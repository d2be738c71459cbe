#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/clock.h"
#include "replica/files/verify.h"
#include "replica/send/link.h"
#include "replica/state/watermark_file.h"

// The link's own thread, which connects, receives and calls back the waiters.

namespace holdfast::replica {
namespace {

constexpr int64_t last_backoff = ns_per_s;
constexpr int64_t farewell_time = 200 * ns_per_ms;
constexpr int64_t for_ever = INT64_MAX;
/** How often to check whether a resync can end. */
constexpr int64_t end_poll = 10 * ns_per_ms;
/** How many frames are handled before the thread looks after its other duties. */
constexpr int frames_per_turn = 256;

bool is_protocol(int error) {
  return error == EPROTO || error == EBADMSG || error == EKEYREJECTED;
}

void empty(int fd) {
  uint64_t count;
  while (read(fd, &count, sizeof count) > 0) {
  }
}

int poll_time(int64_t until_ns, int64_t now_ns) {
  if (until_ns == for_ever) return -1;
  const int64_t left = std::max<int64_t>(until_ns - now_ns, 0);
  return static_cast<int>(std::min<int64_t>((left + ns_per_ms - 1) / ns_per_ms, 3600 * 1000));
}

}  // namespace

void Link::run() {
  while (!stopping_.load()) {
    if (peer_failed_) {
      const int error = standing_.alone() ? 0 : save_alone(standing_.epoch());
      peer_failed_ = error != 0;
      if (error != 0) {
        if (!save_failed_said_) events_.warning("the superblock cannot be written: frozen", error);
        save_failed_said_ = true;
        idle(boot_ns() + ns_per_s);
        continue;
      }
    }
    notice_alone();
    settle_overrun();
    if (standing_.alone() && options_.rejoining == nullptr) {
      idle(for_ever);
      continue;
    }
    const int64_t now = boot_ns();
    if (at_once_.exchange(false)) next_try_ns_ = now;
    const int64_t start = std::max(next_try_ns_, cut_until_ns_.load());
    if (now < start) {
      idle(start);
      continue;
    }
    connect(now);
    if (sender_.channel() != nullptr) serve();
  }
  finish();
}

/**
 * Waits until `until_ns`, or until there is something else to do. There is no connection to receive
 * from.
 */
void Link::idle(int64_t until_ns) {
  const int64_t now = boot_ns();
  say_lost(now);
  const int64_t lost_at = lost_since_ns_ + options_.lock_timeout_ms * ns_per_ms;
  if (!lost_said_ && says_lost()) until_ns = std::min(until_ns, lost_at);
  pollfd wait[3] = {
      {wake_.get(), POLLIN, 0}, {abort_.get(), POLLIN, 0}, {sender_.timer(), POLLIN, 0}};
  poll(wait, 3, poll_time(until_ns, now));
  if (wait[0].revents != 0) empty(wake_.get());
  if (wait[1].revents != 0) empty(abort_.get());
  if (wait[2].revents != 0) {
    empty(sender_.timer());
    sender_.timer_expired();
  }
  callers_.pass_on_room();
}

void Link::say_lost(int64_t now_ns) {
  if (lost_said_ || !says_lost()) return;
  if (now_ns - lost_since_ns_ < options_.lock_timeout_ms * ns_per_ms) return;
  lost_said_ = true;
  events_.event("peer", {{"state", "lost"}});
}

/** Ends the connection, if there is one. */
void Link::drop() {
  const std::unique_ptr<Channel> old = sender_.detach();
  if (old == nullptr) return;
  // Make room first, then end the resync: its thread may be waiting for the lock of a file, held by
  // a thread that waits for room.
  release_ring();
  interrupt();
  if (is_protocol(old->error())) counters_.protocol_errors.add();
  connected_.store(false);
  flow_.reported(std::nullopt);
  lost_since_ns_ = boot_ns();
  lost_said_ = false;
}

/**
 * Allows the ring to drop old records if this server is alone, because nobody reads the ring.
 * Reservations that wait for room are tried again.
 */
void Link::release_ring() {
  ring_.keep(false);
  if (callers_.need_room()) callers_.wake_reservers();
}

/** Calls back everyone who waits for the peer or for room, once this server is alone. */
void Link::notice_alone() {
  if (!standing_.alone() || alone_noticed_) return;
  alone_noticed_ = true;
  callers_.complete();
  callers_.wake_reservers();
}

/**
 * Returns true if writers have waited too long for room in the ring, because a peer that is being
 * brought back accepts nothing. This applies only while this server is alone.
 */
bool Link::stalled(int64_t now_ns) {
  // The application never waits for room in a distant copy's ring.
  const bool waited_for = standing_.alone() && !options_.distant && callers_.need_room();
  if (!waited_for) progress_ns_ = now_ns;
  return now_ns - progress_ns_ >= options_.lock_timeout_ms * ns_per_ms;
}

void Link::serve() {
  const int64_t silence = options_.send_timeout_ms * ns_per_ms;
  const int64_t beat = std::min(ns_per_s, silence / 3);
  int64_t next_beat = boot_ns() + beat;
  // Frames that arrived together with `welcome` are already in the channel's buffers.
  bool good = take_frames();
  while (good && !stopping_.load() && sender_.channel()->error() == 0) {
    const int64_t now = boot_ns();
    if (cut_until_ns_.load() > now || now - heard_ns_ >= silence || route_.changed()) break;
    notice_alone();
    try_end(now);
    ask_applied(now);
    // A peer that reports no backlog is too old to know this frame.
    if (checkpoint_asked_.exchange(false) && flow_.backlog()) {
      sender_.post(Frame::checkpoint);
    }
    tell_watermarks();
    if (run_.failed() || stalled(now) || distant_.overrun()) break;
    if (options_.distant) note(now);
    if (now >= next_beat) {
      const uint64_t sends = counters_.sends.value();
      if (sends == sends_seen_ && !sender_.channel()->sending()) sender_.post(Frame::ping);
      sends_seen_ = sends;
      next_beat = now + beat;
      backoff_ns_ = 0;  // the connection has lasted, so the next retry is quick again
    }
    const auto events = static_cast<short>(POLLIN | (sender_.channel()->sending() ? POLLOUT : 0));
    pollfd wait[4] = {{sender_.channel()->fd(), events, 0},
                      {wake_.get(), POLLIN, 0},
                      {abort_.get(), POLLIN, 0},
                      {sender_.timer(), POLLIN, 0}};
    const int64_t until = run_.stating() ? std::min(next_beat, now + end_poll) : next_beat;
    if (attention_.watch(wait, 4) == 0 && poll(wait, 4, poll_time(until, now)) <= 0) {
      sender_.kick();
      continue;
    }
    if ((wait[0].revents & ~POLLOUT) != 0) good = take_frames();
    if (wait[1].revents != 0) empty(wake_.get());
    if (wait[2].revents != 0) empty(abort_.get());
    if (wait[3].revents != 0) {
      empty(sender_.timer());
      sender_.timer_expired();
      sender_.ask();
    }
    if ((wait[0].revents & POLLOUT) != 0) {
      sender_.writable();
      sender_.ask();
    }
    sender_.kick();
    callers_.pass_on_room();
  }
  if (stopping_.load()) return;
  if (run_.take_failure()) next_try_ns_ = boot_ns() + last_backoff;
  drop();
}

bool Link::take_frames() {
  for (int i = 0; i < frames_per_turn; i++) {
    FrameHead head{};
    const Io io = sender_.channel()->next(head);
    if (io == Io::blocked) return true;
    if (io == Io::closed) return false;
    if (!take_frame(head)) return false;
  }
  // More frames may be in the channel's buffers, where poll does not see them.
  wake();
  return true;
}

/** Handles a frame. Returns false if the connection must end. */
bool Link::take_frame(const FrameHead& head) {
  heard_ns_ = boot_ns();
  bool good = false;
  switch (static_cast<Frame>(head.type)) {
    case Frame::ack: {
      AckBody ack{};
      good = sender_.channel()->body(ack) && take_ack(ack);
      break;
    }
    case Frame::space: {
      SpaceBody space{};
      good = sender_.channel()->body(space) && space.volume < options_.volumes;
      if (good) space_.set(space);
      break;
    }
    case Frame::backlog: {
      BacklogBody backlog{};
      good = sender_.channel()->body(backlog) && backlog.journal_size > 0;
      if (good) flow_.reported(backlog);
      break;
    }
    case Frame::leave: {
      LeaveBody leave{};
      if (!sender_.channel()->body(leave)) break;
      take_leave(leave);
      return false;
    }
    case Frame::ping:
      good = head.size == 0;
      break;
    case Frame::differs:
      take_differs(sender_.channel()->control());
      good = true;
      break;
    default:
      good = take_resync_frame(head);
      break;
  }
  if (!good) sender_.channel()->shut(EPROTO);
  return good;
}

/**
 * Takes the result of a comparison, which was either requested (`verify`) or is part of a resync.
 */
void Link::take_differs(std::span<const uint8_t> body) {
  CheckResult result{};
  if (body.size() != sizeof result) return;
  std::memcpy(&result, body.data(), sizeof result);
  const bool mine =
      options_.rejoining != nullptr && run_.number() != 0 && result.run == run_.number();
  if (mine) {
    options_.rejoining->differs(body);
  } else if (options_.differs) {
    options_.differs(body);
  }
}

bool Link::take_resync_frame(const FrameHead& head) {
  if (options_.rejoining == nullptr) return false;
  ReadyBody body{};
  switch (static_cast<Frame>(head.type)) {
    case Frame::touched:
      return take_touched(sender_.channel()->control());
    case Frame::ready:
      return sender_.channel()->body(body) && take_ready(body);
    case Frame::missing:
      return sender_.streaming() && run_.number() != 0 &&
             options_.rejoining->missing(sender_.channel()->control());
    case Frame::whole:
      return sender_.channel()->body(body) && take_whole(body);
    default:
      return false;
  }
}

bool Link::take_ack(const AckBody& ack) {
  if (!sender_.streaming()) return true;  // about what the peer had before it was ready
  if (ack.received > sender_.sent() || ack.durable > ack.received || ack.applied > ack.received ||
      ack.durable < callers_.durable() || ack.received < callers_.received()) {
    return false;
  }
  counters_.acks.add();
  attention_.came(heard_ns_);
  backoff_ns_ = 0;
  // A peer that was restarted applies its journal again, so this value may be lower than before.
  const bool more_applied = ack.applied > applied_.load();
  if (more_applied) applied_.store(ack.applied);
  const bool more_durable = ack.durable > callers_.durable();
  if (more_durable || ack.received != callers_.received()) {
    callers_.peer_has(ack.durable, ack.received, run_.ends_by(ack.durable));
    callers_.complete();
  }
  if (more_durable || more_applied) free_ring();
  return true;
}

/** Frees the part of the ring that the peer has durably or, in a resync, has applied. */
void Link::free_ring() {
  const Lsn durable = callers_.durable();
  progress_ns_ = boot_ns();
  const Lsn last_freed = run_.keeps_unapplied() ? std::min(durable, applied_.load()) : durable;
  flow_.freed(ring_.free_to(last_freed), progress_ns_);
  if (options_.distant) {
    distant_.lag().had(durable);
  } else if (options_.peer_has && !standing_.left()) {
    options_.peer_has(durable);
  }
  if (callers_.need_room()) callers_.wake_reservers();
  raise_watermark();
}

void Link::take_leave(const LeaveBody& leave) {
  // Whoever reacts to the event must find the peer gone.
  connected_.store(false);
  events_.event("peer", {{"state", "left"},
                         {"reason", name_of(static_cast<Leave>(leave.reason))},
                         {"errno", leave.error},
                         {"durable", leave.durable}});
  // A peer that was stopped in order may become primary with what it has, so this server may go on
  // only after `alone`. A peer that failed has stored that it must not become primary. With
  // `decided`, whoever decides learns of the failure and then sends `alone`.
  const auto reason = static_cast<Leave>(leave.reason);
  peer_failed_ = !options_.decided && (leave.error != 0 || reason == Leave::journal ||
                                       reason == Leave::apply || reason == Leave::protocol);
  backoff_ns_ = last_backoff;
  next_try_ns_ = boot_ns() + last_backoff;
}

/**
 * Tells the peer that this side stops, and lets the peer close the connection. If this side closed
 * it while the peer is still sending, data that the peer has not read yet would be lost.
 */
void Link::farewell() {
  if (exchanges_watermarks_) options_.watermarks->flush();
  tell_watermarks();
  const LeaveBody leave{0, static_cast<uint32_t>(Leave::stop), callers_.durable()};
  const int64_t deadline = boot_ns() + farewell_time;
  sender_.channel()->post(Frame::leave, leave);
  for (FrameHead head{}; sender_.channel()->await(head, deadline, -1) == 0;) {
    if (!take_frame(head)) break;
  }
}

void Link::finish() {
  if (sender_.channel() != nullptr && sender_.channel()->error() == 0) farewell();
  drop();
  callers_.complete();
  callers_.fail_all();
}

}  // namespace holdfast::replica
