#include "replica/receive/receiver.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "common/clock.h"
#include "replica/files/disk_counters.h"
#include "replica/receive/handshakes.h"
#include "replica/wire/stream_versions.h"

namespace holdfast::replica {
namespace {

// How often an idle accepting thread looks for late callers and for new keys.
constexpr int idle_ms = 1000;

uint16_t port_of(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  if (getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size) != 0) return 0;
  // The port is at the same offset for IPv4 and IPv6.
  return ntohs(reinterpret_cast<const sockaddr_in*>(&address)->sin_port);
}

void ring_bell(const Fd& bell) {
  const uint64_t one = 1;
  // This fails only if the counter is full, and then the bell has been rung anyway.
  if (write(bell.get(), &one, sizeof one) < 0) return;
}

}  // namespace

Receiver::Receiver(Super& super, Events& events, ApplyTarget& target, const Faults* faults)
    : super_(super),
      events_(events),
      target_(target),
      faults_(faults),
      journal_(faults),
      feed_(journal_, target,
            FeedHooks{[this](const JournalPoint& point) { return save_checkpoint(point); },
                      [this] { wake(); }, [this] { return written_to_disks(options_.volumes); }}),
      intake_(journal_, feed_) {}

Receiver::~Receiver() {
  stopping_ = true;
  if (end_.valid()) ring_bell(end_);
  if (acceptor_.joinable()) acceptor_.join();
  if (thread_.joinable()) thread_.join();
  feed_.stop();  // it still uses wake_
}

Result<bool> Receiver::start(const ReceiverOptions& options) {
  using Outcome = Result<bool>;
  options_ = options;
  options_.fresh = nullptr;
  const Result<bool> tls = identity_.open_patiently(options.tls);
  if (!tls.ok()) return tls;
  wake_.reset(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  end_.reset(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  moved_.reset(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!wake_.valid() || !end_.valid() || !moved_.valid()) return Outcome::failure(errno, "eventfd");
  const Result<bool> recovered = recover(options);
  if (!recovered.ok()) return recovered;
  Result<Fd> listener = listen_on(options.listen);
  if (!listener.ok()) return Outcome::failure(listener.error, listener.call);
  listener_ = std::move(listener.value);
  port_ = port_of(listener_.get());
  const SuperState& state = super_.state();
  epoch_ = state.epoch;
  note(state);
  unfit_ = options.unfit || state.state == DiskState::failed;
  marks_lost_ = options.marks_lost;
  changed_ = options.changed;
  received_ = durable_ = journal_.end().tail.lsn;
  applied_ = state.checkpoint.tail.lsn;
  replaying_ = true;
  feed_.start(state.checkpoint, journal_.end(), options.feed);
  started_ = true;
  thread_ = std::thread([this] { run(); });
  acceptor_ = std::thread([this] { accept_loop(); });
  return Outcome::success(true);
}

/** Opens the journal, finds its end, and saves the role in the superblock. */
Result<bool> Receiver::recover(const ReceiverOptions& options) {
  using Outcome = Result<bool>;
  if (options.journal_bytes < min_journal) return Outcome::failure(EINVAL, "journal");
  const Result<bool> made = journal_.open(options.journal, options.journal_bytes);
  if (!made.ok()) return made;
  SuperState state = super_.state();
  if (options.fresh != nullptr) {
    const int error = journal_.reset(*options.fresh);
    if (error != 0) return Outcome::failure(error, "journal");
    state.checkpoint = {0, *options.fresh};
  } else if (made.value && state.checkpoint.cursor > 0) {
    return Outcome::failure(EBADMSG, "journal");
  }
  if (!journal_.direct()) events_.warning("no O_DIRECT for the journal");
  const auto look = [&](const Record& record, std::span<const uint8_t>) {
    if (record.kind == Kind::synced && record.synced.run == state.resync &&
        state.state == DiskState::inconsistent) {
      ended_ = true;
    }
  };
  const Result<JournalPoint> end = journal_.recover(state.checkpoint, look);
  if (!end.ok()) return Outcome::failure(end.error, end.call);
  if (!options.folder.empty()) {
    const Result<bool> reports = reports_.open(options.folder + "/reports");
    if (!reports.ok()) return Outcome::failure(reports.error, reports.call);
  }
  // A primary that was not stopped in order keeps this role in the superblock until its copy is
  // brought in line, because it may have more than it reports, and that must not be forgotten.
  if (!was_primary(state)) {
    state.role = 2;
    state.clean = 0;
  }
  const int error = super_.save(state);
  if (error != 0) return Outcome::failure(error, "super");
  return Outcome::success(true);
}

int Receiver::save_checkpoint(const JournalPoint& point) {
  // `synced` deletes the file of reports, with this lock held too.
  const std::lock_guard lock(super_mutex_);
  SuperState state = super_.state();
  if (point.cursor < state.checkpoint.cursor) return 0;  // the end of a resync was saved before
  // Reports about records before the checkpoint will not be made again, so they are saved first.
  if (state.state == DiskState::inconsistent) {
    if (const int error = reports_.save(); error != 0) return error;
  }
  state.checkpoint = point;
  return super_.save(state);
}

void Receiver::wake() {
  if (wake_.valid()) ring_bell(wake_);
}

int Receiver::listen_at(const std::string& address) {
  Result<Fd> listener = listen_on(address);
  if (!listener.ok()) return listener.error;
  const std::lock_guard lock(caller_mutex_);
  next_listener_ = std::move(listener.value);
  ring_bell(moved_);
  return 0;
}

void Receiver::accept_loop() {
  Handshakes handshakes(identity_, {.send_timeout_ms = options_.send_timeout_ms});
  for (;;) {
    std::vector<pollfd> wait{
        {listener_.get(), POLLIN, 0}, {end_.get(), POLLIN, 0}, {moved_.get(), POLLIN, 0}};
    handshakes.prepare_poll(wait);
    const int ready = poll(wait.data(), wait.size(), idle_ms);
    if (ready < 0 && errno != EINTR) return;
    if (wait[1].revents != 0) return;
    // Renewed keys are decoded now, so that a takeover need not do it.
    if (ready == 0) identity_.refresh();
    if (wait[2].revents != 0) {
      const std::lock_guard lock(caller_mutex_);
      eventfd_t rung;
      if (eventfd_read(moved_.get(), &rung) == 0) listener_ = std::move(next_listener_);
      continue;
    }
    for (const pollfd& caller : std::span(wait).subspan(3)) {
      if (caller.revents == 0 || stopping_) continue;
      if (boot_ns() < cut_until_ns_) {
        handshakes.drop(caller.fd);
      } else if (auto channel = handshakes.go_on(caller.fd)) {
        hear(std::move(channel));
      }
    }
    if (wait[0].revents == 0) continue;
    const int error = handshakes.accept(listener_.get());
    // If there are no descriptors or no memory left, the connection stays in the queue, so this
    // loop would spin without a pause.
    if (error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM)
      poll(&wait[1], 1, 100);
  }
}

/** Reads a caller's `hello` and, if it may be the primary, passes it on to the receiving thread. */
void Receiver::hear(std::unique_ptr<Channel> channel) {
  HelloBody hello{};
  std::vector<EpochStart> history;
  const auto bytes = channel->control();
  if (bytes.size() < 2 * sizeof(uint32_t)) return;
  std::memcpy(&hello, bytes.data(), std::min(bytes.size(), sizeof hello));
  if (hello.magic != stream_magic) return;
  if (version_for(hello) == 0) return refuse(*channel, Refusal::version);
  if (hello.history > max_history ||
      bytes.size() != sizeof hello + hello.history * sizeof(EpochStart)) {
    return;
  }
  history.resize(hello.history);
  if (!history.empty()) {
    std::memcpy(history.data(), bytes.data() + sizeof hello, bytes.size() - sizeof hello);
  }
  if (std::memcmp(hello.set, options_.set, sizeof hello.set) != 0) {
    return refuse(*channel, Refusal::set);
  }
  if (hello.volumes != options_.volumes.size()) return refuse(*channel, Refusal::volumes);
  {
    const std::lock_guard lock(caller_mutex_);
    if (caller_.channel && caller_.hello.epoch > hello.epoch) {
      return refuse(*channel, Refusal::epoch);
    }
    caller_ = {std::move(channel), hello, std::move(history)};
  }
  wake();
}

/**
 * Combines a reason with the number of clients that have ever watched events. A primary that is
 * refused tries again each second, but each client should hear of it only once.
 */
uint64_t Receiver::told(Refusal reason) const {
  return events_.watched() << 32 | uint64_t(reason);
}

void Receiver::refuse(Channel& channel, Refusal reason) {
  refusals_++;
  channel.post(Frame::refuse, RefuseBody{static_cast<uint32_t>(reason), 0});
  if (turned_away_.exchange(told(reason)) != told(reason))
    events_.event("peer", {{"state", "refused"}, {"reason", name_of(reason)}});
}

Result<Tail> Receiver::end() {
  using Outcome = Result<Tail>;
  if (!started_) return Outcome::failure(EINVAL, "start");
  // The journal may hold minutes of work for `verify`, and a takeover must not wait for that.
  target_.stop_comparing();
  orderly_ = true;
  stopping_ = true;
  ring_bell(end_);
  if (acceptor_.joinable()) acceptor_.join();
  if (thread_.joinable()) thread_.join();
  listener_.reset();
  next_listener_.reset();
  const Result<JournalPoint> point = feed_.finish();
  if (error_ != 0) return Outcome::failure(error_, "receive");
  if (!point.ok()) return Outcome::failure(point.error, point.call);
  return Outcome::success(point.value.tail);
}

Result<Tail> Receiver::promote() {
  return end();
}

Result<Tail> Receiver::stop() {
  Result<Tail> tail = end();
  if (!tail.ok()) return tail;
  SuperState state = super_.state();
  if (was_primary(state)) return tail;
  state.clean = 1;
  const int error = super_.save(state);
  return error == 0 ? tail : Result<Tail>::failure(error, "super");
}

void Receiver::cut(int64_t ms) {
  cut_until_ns_ = boot_ns() + ms * ns_per_ms;
  wake();
}

void Receiver::applied(Lsn lsn) {
  applied_.store(lsn, std::memory_order_release);
  // The source of a resync is waiting for this.
  if (state_ != DiskState::in_sync) wake();
}

void Receiver::replayed(Lsn lsn) {
  replaying_ = false;
  events_.event("applied_to_end", {{"lsn", lsn}});
}

void Receiver::apply_failed(int error, const char* call) {
  feed_.fail(error, call);
}

void Receiver::send(Frame type, const void* body, size_t size) {
  std::shared_ptr<Channel> channel;
  {
    const std::lock_guard lock(channel_mutex_);
    channel = channel_;
  }
  if (channel == nullptr) return;
  // The receiving thread sends the rest when the socket is writable.
  if (channel->post(type, body, size) != Io::done) wake();
}

BacklogBody Receiver::backlog() const {
  // In this order, the other figures are at least as new as the checkpoint.
  const Lsn checkpointed = feed_.checkpointed();
  const std::optional<int64_t> ns = feed_.takeover_ns();
  return {feed_.backlog(), journal_.size(), checkpointed,
          ns ? uint64_t(*ns / ns_per_ms) : unknown_ms};
}

ReceiverStatus Receiver::status() const {
  ReceiverStatus status;
  status.state = state_;
  status.resync = run_;
  status.base_epoch = base_epoch_;
  status.base_lsn = base_lsn_;
  status.reports = reports_.count();
  status.reports_kept = reports_.kept();
  status.connected = connected_;
  status.failed = failed_ || state_ == DiskState::failed;
  status.replaying = replaying_;
  status.direct = journal_.direct();
  status.peer_node = peer_node_;
  status.epoch = epoch_;
  status.received = received_;
  status.durable = durable_;
  status.applied = applied_;
  status.backlog = backlog();
  status.journal_full = waits_;
  status.writes = writes_;
  status.written_bytes = written_bytes_;
  status.barriers = barriers_;
  status.acks = acks_;
  status.connects = connects_;
  status.refusals = refusals_;
  status.protocol_errors = protocol_errors_;
  status.checkpoints = feed_.checkpoints();
  status.read_back_bytes = feed_.read_back();
  status.write_last_ns = write_last_ns_;
  status.write_most_ns = write_most_ns_;
  status.write_total_us = static_cast<uint64_t>(write_total_ns_ / ns_per_us);
  return status;
}

}  // namespace holdfast::replica
