#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/clock.h"
#include "replica/receive/receiver.h"
#include "replica/state/watermark_file.h"
#include "replica/view/views.h"
#include "replica/wire/upheld.h"

/** The receiving thread: socket, checks, journal, acknowledgements. */
namespace holdfast::replica {
namespace {

constexpr int64_t tick_every_ns = ns_per_s;
// A swap waits while the backlog would take longer.
constexpr uint64_t long_takeover_ms = 500;
// A backlog that has grown by this much is reported before the next tick.
constexpr uint64_t backlog_step = 512u << 10;
// How long a peer has to read why this side leaves.
constexpr int64_t farewell_ns = ns_per_s;

/**
 * Sends what is queued, then waits for the other end to close. Closing the socket while it has
 * unread data would discard what was sent.
 */
void say_farewell(Channel& channel) {
  const int64_t until = boot_ns() + farewell_ns;
  bool sending = channel.sending();
  if (!sending) ::shutdown(channel.fd(), SHUT_WR);
  std::vector<uint8_t> ignored(64 * 1024);
  for (;;) {
    const int64_t left_ms = (until - boot_ns()) / ns_per_ms;
    if (left_ms <= 0) return;
    pollfd wait{channel.fd(), static_cast<short>(sending ? POLLIN | POLLOUT : POLLIN), 0};
    if (poll(&wait, 1, static_cast<int>(left_ms)) < 0 && errno != EINTR) return;
    if ((wait.revents & POLLOUT) != 0) {
      const Io io = channel.flush();
      if (io == Io::closed) return;
      sending = io == Io::blocked;
      if (!sending) ::shutdown(channel.fd(), SHUT_WR);
    }
    if ((wait.revents & ~POLLOUT) == 0) continue;
    const ssize_t got = recv(channel.fd(), ignored.data(), ignored.size(), MSG_DONTWAIT);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) return;
  }
}

}  // namespace

void Receiver::run() {
  while (!stopping_) {
    const int64_t now = boot_ns();
    if (full_) {
      journal_.free_to(feed_.freed());
      full_ = false;
    }
    if (feed_.error() != 0 && !failed_) fail(Leave::apply, feed_.error(), feed_.failed_call());
    if (channel_ != nullptr && now < cut_until_ns_) lose("lost", ECONNRESET);
    if (journal_.writing() && journal_.written()) end_batch();
    if (write_is_due(now)) write_batch();
    greet();
    if (channel_ != nullptr) receive();
    if (write_is_due(boot_ns())) write_batch();
    close_gaps();
    go_on();
    tick(boot_ns());
    tell_backlog(false);
    wait(boot_ns());
  }
  end_batch();
  if (!orderly_) return;
  // The waiting records may have been acknowledged as received, so they are written too.
  while (intake_.waiting() > 0 && !failed_) {
    write_batch();
    end_batch();
    if (!full_) continue;
    close_gaps();
    pollfd bell{wake_.get(), POLLIN, 0};
    poll(&bell, 1, 100);
    uint64_t rung;
    if (read(wake_.get(), &rung, sizeof rung) < 0 && errno != EAGAIN) break;
    if (feed_.error() != 0) fail(Leave::apply, feed_.error(), feed_.failed_call());
    journal_.free_to(feed_.freed());
    full_ = false;
  }
  if (channel_ == nullptr) return;
  // After `cut` there is nobody to say farewell to, so this does not wait for an answer.
  if (boot_ns() < cut_until_ns_) return lose("lost", ECONNRESET);
  leave(Leave::stop, 0);
}

/** Takes the next caller, once everything that the previous one sent is durable. */
void Receiver::greet() {
  Caller caller;
  {
    const std::lock_guard lock(caller_mutex_);
    if (!caller_.channel) return;
    caller = std::move(caller_);
  }
  Refusal reason{};
  if (!fits(caller.hello, reason)) return refuse(*caller.channel, reason);
  if (channel_ != nullptr) lose("lost", ECONNABORTED);
  if (intake_.waiting() > 0) write_batch();
  end_batch();
  if (full_ || (gaps_.any() && !failed_ && !planted(&Faults::welcome_behind_gap))) {
    // Tried again after a checkpoint, unless a newer caller has come by then.
    const std::lock_guard lock(caller_mutex_);
    if (!caller_.channel) caller_ = std::move(caller);
    return;
  }
  if (failed_) return refuse(*caller.channel, Refusal::state);
  const Tail tail = journal_.end().tail;
  {
    // From now on, a primary with an older epoch is refused. How much of the caller's history this
    // copy shares is known only when records arrive.
    const std::lock_guard lock(super_mutex_);
    SuperState state = super_.state();
    if (caller.hello.epoch > state.epoch) {
      state.epoch = caller.hello.epoch;
      if (super_.save(state) != 0) return refuse(*caller.channel, Refusal::state);
    }
  }
  hello_ = caller.hello;
  history_ = std::move(caller.history);
  begun_ = catching_up_ = false;
  told_applied_ = 0;
  epoch_ = hello_.epoch;
  intake_.begin(hello_.epoch);
  gaps_.set_window(uint64_t{hello_.flags >> window_shift & most_window_mib} << 20);
  receipts_ = (hello_.flags & hello_receipts) != 0;
  told_received_ = tail.lsn;
  barrier_ = 0;
  heard_ns_ = boot_ns();
  drained_ = false;
  {
    const std::lock_guard lock(channel_mutex_);
    channel_ = std::move(caller.channel);
  }
  say_welcome(tail);
  tick_ns_ = 0;
  peer_node_ = hello_.node;
  // A primary that refused this copy tries again each second. It counts as connected only once it
  // does not refuse any more.
  if (refused_by_ == 0) meet();
}

/** Reports that the primary is connected. */
void Receiver::meet() {
  refused_by_ = 0;
  turned_away_ = 0;
  connected_ = true;
  connects_++;
  events_.event("peer", {{"state", "connected"}, {"node", hello_.node}});
}

/**
 * Checks whether the superblock allows this caller. The source decides whether the history
 * continues here.
 */
bool Receiver::fits(const HelloBody& hello, Refusal& reason) {
  const std::lock_guard lock(super_mutex_);
  reason = Refusal::state;
  if (failed_) return false;
  reason = Refusal::epoch;
  return hello.epoch >= super_.state().epoch;
}

/** Reads until there is nothing more, or until a batch is full. */
void Receiver::receive() {
  while (channel_ != nullptr && !full_ && !intake_.full()) {
    Io io;
    if (channel_->records_left() > 0) {
      size_t got = 0;
      const std::span<uint8_t> room = intake_.room();
      const bool first = intake_.waiting() == 0;
      io = channel_->records(room.data(), room.size(), got);
      const bool good = intake_.took(got) && (channel_->records_left() > 0 || intake_.whole());
      if (first && intake_.waiting() > 0) first_ns_ = boot_ns();
      received_ = intake_.received().lsn;
      // The end of another run must not be taken for the end of this one.
      const bool other =
          intake_.sealed() && state_ == DiskState::inconsistent && intake_.sealed_run() != run_;
      if (other) {
        end_batch();
        intake_.clear();
      }
      if (io == Io::done && (!good || other)) return leave(Leave::protocol, EBADMSG);
    } else {
      FrameHead head{};
      io = channel_->next(head);
      if (io == Io::done && !take_frame(head)) return;
    }
    if (io == Io::closed) {
      if (channel_->error() == EPROTO || channel_->error() == EBADMSG) protocol_errors_++;
      return lose("lost", channel_->error());
    }
    drained_ = io == Io::blocked;
    if (drained_) break;
    heard_ns_ = boot_ns();
  }
  if (receipts_ && channel_ != nullptr && intake_.received().lsn > told_received_) {
    // A barrier has been counted already.
    if (drained_ && barrier_ <= told_received_) attention_.came(heard_ns_);
    acknowledge(journal_.end().tail.lsn);
  }
}

/** Handles a frame. Returns false if the connection has ended. */
bool Receiver::take_frame(const FrameHead& head) {
  if (!connected_ && head.type != static_cast<uint32_t>(Frame::refuse)) meet();
  switch (static_cast<Frame>(head.type)) {
    case Frame::ping:
      // A primary that sends a ping has decided to continue here, and may have nothing else to
      // send.
      if (begun_ || unfit_ || stage_ != Stage::none || begin_records()) return true;
      break;
    case Frame::records:
      if (stage_ != Stage::none || (!begun_ && !begin_records())) break;
      return true;
    case Frame::resync:
      if (!take_resync()) break;
      return true;
    case Frame::barrier: {
      BarrierBody body{};
      if (stage_ != Stage::none || (!begun_ && !begin_records())) break;
      if (!channel_->body(body) || body.lsn > intake_.received().lsn) break;
      barriers_++;
      attention_.came(boot_ns());
      barrier_ = std::max(barrier_, body.lsn);
      // The record is durable already, as after a reconnection, so no write will lead to an
      // acknowledgement.
      if (body.lsn <= journal_.end().tail.lsn) acknowledge(journal_.end().tail.lsn);
      if (early()) acknowledge(body.lsn);
      return true;
    }
    case Frame::watermark:
      if (!take_watermark()) break;
      return true;
    case Frame::checkpoint:
      if (head.size != 0) break;
      feed_.ask_checkpoint();
      tell_backlog(true);
      return true;
    case Frame::leave:
      lose("left", 0);
      return false;
    case Frame::refuse: {
      RefuseBody body{};
      if (!channel_->body(body)) break;
      refusals_++;
      const auto reason = static_cast<Refusal>(body.reason);
      if (reason == Refusal::older && options_.watermarks != nullptr)
        options_.watermarks->refuse(hello_.epoch);
      const uint64_t told_now = told(reason);
      const bool is_news = std::exchange(refused_by_, told_now) != told_now;
      lose(is_news ? "refused" : nullptr, 0, name_of(reason));
      return false;
    }
    default:
      break;
  }
  leave(Leave::protocol, EPROTO);
  return false;
}

bool Receiver::write_is_due(int64_t now) const {
  if (intake_.waiting() == 0 || full_ || failed_) return false;
  if (intake_.full() || channel_ == nullptr) return true;
  // One write serves all barriers that arrived while the last write was running.
  if (drained_ && barrier_ > journal_.end().tail.lsn && !early()) return true;
  return !journal_.writing() && now - first_ns_ >= options_.group_ms * ns_per_ms;
}

/**
 * Writes the waiting records. The kernel writes them while this thread receives if the batch is
 * full and more data follows, or if the primary waits for receipts but not for this write.
 */
void Receiver::write_batch() {
  end_batch();
  if (failed_ || bypass_journal()) return;
  batch_ = {intake_.waiting(), boot_ns(), intake_.sealed()};
  const bool more_follows = !drained_ && intake_.full();
  const bool only_receipts = receipts_ && barrier_ <= journal_.end().tail.lsn;
  const bool aside = channel_ != nullptr && !batch_.sealed && (more_follows || only_receipts);
  const int bell = aside ? wake_.get() : -1;
  int error = intake_.begin_write(bell);
  if (error == ENOSPC) {
    // The applier may have made room since the journal last heard of it.
    journal_.free_to(feed_.freed());
    error = intake_.begin_write(bell);
  }
  if (error == ENOSPC) {
    full_ = true;
    waits_++;
    return feed_.urge();
  }
  if (error != 0) return fail(Leave::journal, error, "journal");
  first_ns_ = boot_ns();
  // No bell rings for a write that the kernel could not do aside.
  if (!aside || journal_.written()) end_batch();
}

/**
 * Waits for the batch that is being written, if there is one. It is then durable, so it is
 * acknowledged and passed on to be applied.
 */
void Receiver::end_batch() {
  if (!journal_.writing()) return;
  const int error = intake_.end_write();
  if (error != 0) return fail(Leave::journal, error, "journal");
  const int64_t took = boot_ns() - batch_.began_ns;
  const Lsn durable = journal_.end().tail.lsn;
  durable_ = gaps_.durable(durable);
  write_last_ns_ = took;
  write_total_ns_ += took;
  if (took > write_most_ns_) write_most_ns_ = took;
  writes_++;
  written_bytes_ += batch_.size;
  if (batch_.sealed && state_ == DiskState::inconsistent) ended_ = true;
  acknowledge(durable);
  intake_.pass_on();
  // What arrived after `synced` has not been parsed yet.
  if (batch_.sealed && !intake_.took(0)) return leave(Leave::protocol, EBADMSG);
  received_ = intake_.received().lsn;
}

void Receiver::acknowledge(Lsn durable) {
  if (channel_ == nullptr) return;
  told_received_ = intake_.received().lsn;
  acks_++;
  // Records count as applied only after the reports about them have been sent.
  const Lsn applied = applied_.load(std::memory_order_acquire);
  const Lsn written = journal_.end().tail.lsn;
  if (!UPHELD(faults_, durable <= written && applied <= written && written <= told_received_)) {
    // The callers still use the connection, so `run` ends it.
    return feed_.fail(invariant_error, "acknowledgement");
  }
  if (tell_reports()) told_applied_ = applied;
  const Lsn most = planted(&Faults::gap_acknowledged) ? written : gaps_.durable(told_received_);
  // If the connection is over, the next read will notice.
  channel_->post(Frame::ack,
                 AckBody{told_received_, std::min(durable, most), std::min(told_applied_, most)});
}

/** Reports the backlog if it has changed enough to matter, or in any case with `always`. */
void Receiver::tell_backlog(bool always) {
  if (options_.views != nullptr) {
    const uint64_t ms = told_backlog_.takeover_ms;
    options_.views->set_behind(feed_.backlog() > journal_.size() / 2 ||
                               (ms != unknown_ms && ms > long_takeover_ms));
  }
  // A primary that refuses this copy closes the connection, and a failed write would hide why.
  if (channel_ == nullptr || !begun_ || (hello_.flags & hello_backlog) == 0) return;
  const bool is_news = feed_.checkpointed() != told_backlog_.checkpointed ||
                       feed_.backlog() >= told_backlog_.bytes + backlog_step;
  if (!always && !is_news) return;
  told_backlog_ = backlog();
  channel_->post(Frame::backlog, told_backlog_);
}

/** Once a second, reports free space and backlog, and checks whether the primary is still alive. */
void Receiver::tick(int64_t now) {
  if (channel_ == nullptr || now - tick_ns_ < tick_every_ns) return;
  tick_ns_ = now;
  if (now - heard_ns_ >= options_.send_timeout_ms * ns_per_ms && !full_) {
    return lose("lost", ETIMEDOUT);
  }
  bool said = false;
  for (uint32_t volume = 0; volume < options_.volumes.size(); volume++) {
    struct statvfs space;
    if (fstatvfs(options_.volumes[volume], &space) != 0) continue;
    if (options_.views != nullptr) {
      // Views give their space back when it is needed, so the primary may count on it.
      const Views::Usage held = options_.views->usage(uint8_t(volume));
      space.f_bavail = std::min(space.f_bavail + held.bytes / space.f_frsize, space.f_blocks);
      space.f_favail = std::min(space.f_favail + held.files, space.f_files);
    }
    // Counted in units of f_frsize, as in statvfs. The free space is what ordinary users may use.
    channel_->post(Frame::space,
                   SpaceBody{space.f_blocks, space.f_bavail, space.f_files, space.f_favail,
                             static_cast<uint32_t>(space.f_frsize), volume});
    said = true;
  }
  if (!said) channel_->post(Frame::ping);
  tell_backlog(true);
}

/** Waits for data, a caller, room in the journal, or the time of the next write. */
void Receiver::wait(int64_t now) {
  if (stopping_ || (channel_ != nullptr && !full_ && !drained_)) return;
  if (write_is_due(now)) return;
  pollfd wait[3] = {{wake_.get(), POLLIN, 0}, {end_.get(), POLLIN, 0}, {-1, 0, 0}};
  int64_t until = now + tick_every_ns;
  if (channel_ != nullptr) {
    const int events = (full_ ? 0 : POLLIN) | (channel_->sending() ? POLLOUT : 0);
    // The socket is left out if no events are wanted, because a broken connection would still wake
    // the poll again and again.
    if (events != 0) wait[2] = {channel_->fd(), static_cast<short>(events), 0};
    until = tick_ns_ + tick_every_ns;
  }
  // A write that is under way rings the bell when it ends.
  if (!full_ && intake_.waiting() > 0 && !journal_.writing()) {
    until = std::min(until, first_ns_ + options_.group_ms * ns_per_ms);
  }
  const timespec left = to_timespec(std::max<int64_t>(until - now, 0));
  if (attention_.watch(wait, 3) == 0 && ppoll(wait, 3, &left, nullptr) < 0) return;
  if (eventfd_t rung; wait[0].revents != 0) eventfd_read(wake_.get(), &rung);
  if ((wait[2].revents & POLLOUT) != 0) channel_->flush();
  if ((wait[2].revents & ~POLLOUT) != 0) drained_ = false;
}

/**
 * Ends the connection. What was received is still written. If `state` is null, no event is
 * reported.
 */
void Receiver::lose(const char* state, int error, const char* reason) {
  std::shared_ptr<Channel> channel;
  {
    const std::lock_guard lock(channel_mutex_);
    channel = std::move(channel_);
  }
  if (channel == nullptr) return;
  channel->shut(error);
  intake_.cut();
  connected_ = false;
  if (stage_ == Stage::resting) feed_.wake_up();
  stage_ = Stage::none;
  if (begun_ && state_ == DiskState::inconsistent) {
    events_.event("resync", {{"state", "interrupted"}, {"run", run_.load()}});
  }
  if (state == nullptr) return;
  events_.event("peer", {{"state", state}, {"reason", reason}, {"errno", error}});
}

/** Ends the connection and tells the primary why. */
void Receiver::leave(Leave reason, int error) {
  if (channel_ == nullptr) return;
  if (reason == Leave::protocol) protocol_errors_++;
  const LeaveBody body{static_cast<uint32_t>(error), static_cast<uint32_t>(reason),
                       gaps_.durable(journal_.end().tail.lsn)};
  if (channel_->post(Frame::leave, body) != Io::closed) say_farewell(*channel_);
  lose("left", error, name_of(reason));
}

/** Gives up this copy after a failure: saves that durably, and tells the primary and the agent. */
void Receiver::fail(Leave reason, int error, const char* call) {
  failed_ = true;
  error_ = error;
  if (options_.views != nullptr)
    options_.views->end(lacks_room(error) ? ViewEnd::space : ViewEnd::failure);
  // During a resync the copy is not lost: the undo log leads back, or the end of the resync is in
  // the journal.
  const bool in_resync = state_ == DiskState::inconsistent;
  if (!in_resync) {
    const std::lock_guard lock(super_mutex_);
    SuperState state = super_.state();
    // The change that had no room is in the journal, so the copy will be whole once there is room.
    // That is not so if this was a second attempt (a replay), or if the journal could not be
    // written.
    const bool waits = reason == Leave::apply && lacks_room(error) && !replaying_;
    state.state = waits ? DiskState::outdated : DiskState::failed;
    if (waits) state.base = journal_.end().tail;
    if (waits) state.base_state = 0;
    const int saved = super_.save(state);
    if (saved != 0) events_.warning("the superblock cannot say that this copy failed", saved);
    note(super_.state());
  }
  events_.event("local_failed", {{"errno", error}, {"call", call}});
  leave(reason, error);
  intake_.clear();
  full_ = false;
  if (in_resync && !ended_) take_back();
}

}  // namespace holdfast::replica
