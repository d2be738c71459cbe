#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/clock.h"
#include "replica/send/link.h"
#include "replica/state/watermark_file.h"
#include "replica/wire/stream_versions.h"

// Connecting, and finding out what the peer needs.

namespace holdfast::replica {
namespace {

constexpr int64_t first_backoff = 20 * ns_per_ms;
constexpr int64_t last_backoff = ns_per_s;
constexpr int64_t attempt_time = 3 * ns_per_s;

Refusal refusal_of(Rejoin what) {
  if (what == Rejoin::fork) return Refusal::fork;
  if (what == Rejoin::older) return Refusal::older;
  return what == Rejoin::behind ? Refusal::behind : Refusal::unrelated;
}

bool is_protocol(int error) {
  return error == EPROTO || error == EBADMSG || error == EKEYREJECTED;
}

/**
 * Reads the body of a `welcome` and what it says about the copy. Returns false if it is invalid.
 */
bool read_welcome(std::span<const uint8_t> body, WelcomeBody& welcome, Lineage& peer) {
  if (body.size() < sizeof welcome) return false;
  std::memcpy(&welcome, body.data(), sizeof welcome);
  if ((welcome.flags & welcome_watermarks) != 0) {
    constexpr size_t size = sizeof(Watermarks);
    if (body.size() < size) return false;
    std::memcpy(&peer.watermarks.emplace(), body.last(size).data(), size);
    body = body.first(body.size() - size);
  }
  if (welcome.history > max_history ||
      welcome.state > static_cast<uint32_t>(DiskState::inconsistent) ||
      body.size() != sizeof welcome + welcome.history * sizeof(EpochStart)) {
    return false;
  }
  peer.node = welcome.node;
  peer.state = static_cast<DiskState>(welcome.state);
  peer.at = {welcome.durable, welcome.epoch, welcome.chain};
  peer.base = {welcome.base_lsn, welcome.base_epoch, 0};
  peer.resync = welcome.resync;
  peer.was_primary = (welcome.flags & welcome_was_primary) != 0;
  peer.changed = (welcome.flags & welcome_changed) != 0;
  peer.marks_lost = (welcome.flags & welcome_marks_lost) != 0 && !peer.changed;
  peer.history.resize(welcome.history);
  if (welcome.history > 0) {
    std::memcpy(peer.history.data(), body.data() + sizeof welcome,
                welcome.history * sizeof(EpochStart));
  }
  return true;
}

}  // namespace

/** Returns false if everyone who watches was told the same about the last attempt. */
bool Link::is_news(const std::string& refusal) {
  const std::string said = std::to_string(events_.watched()) + " " + refusal;
  return std::exchange(refused_said_, said) != said;
}

void Link::refused(const char* reason) {
  counters_.refusals.add();
  refused_here_ = reason;
  if (!is_news(reason)) return;
  events_.event("peer", {{"state", "refused"}, {"reason", reason}});
}

/** Refuses a copy that nothing can be done with, and reports what each side has. */
void Link::refused(Channel& channel, const Decision& decision) {
  channel.post(Frame::refuse, RefuseBody{static_cast<uint32_t>(refusal_of(decision.what)), 0});
  counters_.refusals.add();
  refused_here_ = replica::name_of(decision.what);
  const std::string said = std::string(replica::name_of(decision.what)) + " " +
                           std::to_string(decision.common) + " " +
                           std::to_string(decision.target_more);
  if (!is_news(said)) return;
  events_.event("peer", {{"state", "refused"},
                         {"reason", replica::name_of(decision.what)},
                         {"common", decision.common},
                         {"epoch", decision.epoch},
                         {"source_more", decision.source_more},
                         {"target_more", decision.target_more}});
}

/** Makes one attempt to connect. If it succeeds, the sender has the connection. */
void Link::connect(int64_t now_ns) {
  backoff_ns_ = std::clamp(2 * backoff_ns_, first_backoff, last_backoff);
  next_try_ns_ = now_ns + backoff_ns_;
  int64_t deadline = now_ns + attempt_time;
  const int64_t lost_at = lost_since_ns_ + options_.lock_timeout_ms * ns_per_ms;
  if (!lost_said_ && says_lost()) {
    deadline = std::min(deadline, std::max(lost_at, now_ns + first_backoff));
  }

  const Route::Ends ends = route_.take();
  Result<Fd> socket = connect_to(ends.to, deadline, abort_.get(), ends.from);
  auto channel = std::make_unique<Channel>();
  Greeting greeting;
  bool good = false;
  refused_here_ = "";
  if (socket.ok()) {
    identity_.refresh();
    const SocketOptions options{options_.send_timeout_ms, options_.send_buffer};
    const auto started = channel->start(identity_, std::move(socket.value), TlsStream::Side::client,
                                        options, deadline, abort_.get());
    good = started.ok() && greet(*channel, greeting, deadline);
    if (is_protocol(channel->error())) {
      counters_.protocol_errors.add();
      refused(channel->error() == EKEYREJECTED ? "certificate" : "protocol");
    }
  }
  refused_now_.store(refused_here_);
  if (good) adopt(std::move(channel), greeting);
  if (sender_.channel() != nullptr) return;
  set_forgives(false);
  release_ring();
  counters_.failed_connects.add();
  say_lost(boot_ns());
}

/**
 * Sends `hello` and evaluates the answer. Returns true if the copy can continue, with or without a
 * resync.
 */
bool Link::greet(Channel& channel, Greeting& greeting, int64_t deadline_ns) {
  std::vector<uint8_t> bytes(sizeof(HelloBody));
  HelloBody hello{};
  hello.magic = stream_magic;
  hello.version = stream_versions.lowest;
  std::copy(std::begin(options_.set), std::end(options_.set), hello.set);
  hello.node = options_.node;
  hello.volumes = options_.volumes;
  hello.epoch = greeting.epoch = standing_.epoch();
  hello.first = ring_.before_first().lsn + 1;
  hello.last = last();
  hello.applied = applied_.load();
  hello.flags = options_.strict || options_.second ? uint32_t{hello_receipts} : 0;
  if (!options_.distant) hello.flags |= hello_backlog;
  // A distant copy needs the whole window for the round trip, and has no time for checkpoints.
  const uint64_t window_mib = options_.distant ? 0 : resync_window(ring_.size()) >> 20;
  hello.flags |= uint32_t(std::min<uint64_t>(window_mib, most_window_mib)) << window_shift;
  if (options_.watermarks != nullptr) hello.flags |= hello_watermarks;
  hello.flags |= stream_versions.highest << version_shift;
  {
    const std::lock_guard lock(standing_.super_mutex());
    const SuperState& state = standing_.saved(lock);
    hello.history = state.history_size;
    const auto* starts = reinterpret_cast<const uint8_t*>(state.history);
    bytes.insert(bytes.end(), starts, starts + state.history_size * sizeof(EpochStart));
  }
  std::memcpy(bytes.data(), &hello, sizeof hello);
  if (channel.post(Frame::hello, bytes.data(), bytes.size()) == Io::closed) return false;
  Lineage peer;
  return await_welcome(channel, peer, greeting.welcome, deadline_ns) &&
         plan(channel, peer, greeting);
}

bool Link::await_welcome(Channel& channel, Lineage& peer, WelcomeBody& welcome,
                         int64_t deadline_ns) {
  FrameHead head{};
  if (channel.await(head, deadline_ns, abort_.get()) != 0) return false;
  if (head.type == static_cast<uint32_t>(Frame::refuse)) {
    RefuseBody refuse{};
    if (channel.body(refuse)) {
      refused(name_of(static_cast<Refusal>(refuse.reason)));
    } else {
      channel.shut(EPROTO);
    }
    return false;
  }
  if (head.type == static_cast<uint32_t>(Frame::welcome) &&
      read_welcome(channel.control(), welcome, peer)) {
    if (stream_versions.has(version_in(welcome))) return true;
    channel.post(Frame::refuse, RefuseBody{static_cast<uint32_t>(Refusal::version), 0});
    refused(name_of(Refusal::version));
    return false;
  }
  channel.shut(EPROTO);
  return false;
}

/** Decides what the peer needs. From here on, nothing leaves the ring until the peer has it. */
bool Link::plan(Channel& channel, const Lineage& peer, Greeting& greeting) {
  ring_.keep(true);
  Rejoining* rejoining = options_.rejoining;
  SourceMeans means;
  means.ring_first = ring_.before_first();
  means.dirty_since = standing_.dirty_since();
  means.dirty_whole = !standing_.left() || rejoining->known();
  means.resync = run_.number();
  Lineage source;
  {
    const std::lock_guard lock(standing_.super_mutex());
    source = lineage_of(standing_.saved(lock), ring_.last());
  }
  exchanges_watermarks_ = options_.watermarks != nullptr && peer.watermarks;
  watermarks_told_ = 0;
  if (exchanges_watermarks_) source.watermarks = options_.watermarks->latest();
  Decision& decision = greeting.decision;
  decision = options_.distant ? decide_distant(source, means, peer, faults_)
                              : decide(source, means, peer, faults_);
  const bool in_ring = ring_.find(peer.at, greeting.cursor);
  // This server went on alone again after the record that ended the run. The copy would count as in
  // sync because of that record, so it needs another run.
  if (decision.what == Rejoin::resume && standing_.left() && run_.ended())
    decision.what = Rejoin::dirty;
  if (options_.distant) refine(decision, in_ring);
  // A chain value that matches ours proves more than any list of epochs.
  const bool prefix = in_ring && !peer.was_primary &&
                      (peer.state == DiskState::in_sync || peer.state == DiskState::outdated);
  if (decision.what == Rejoin::unrelated && prefix) {
    decision.what = peer.changed ? Rejoin::dirty : Rejoin::catch_up;
    decision.common = peer.at.lsn;
    decision.epoch = peer.at.epoch;
  }
  if (decision.what == Rejoin::catch_up && in_ring && rejoining != nullptr &&
      rejoining->has_doubts())
    decision.what = Rejoin::dirty;
  const bool by_ring = decision.what == Rejoin::catch_up || decision.what == Rejoin::resume;
  const bool refuses = decision.what == Rejoin::fork || decision.what == Rejoin::behind ||
                       decision.what == Rejoin::older ||
                       (decision.what == Rejoin::unrelated && rejoining != nullptr);
  if (refuses) {
    if (decision.what == Rejoin::older && !options_.distant)
      options_.watermarks->refuse(greeting.epoch);
    refused(channel, decision);
    return false;
  }
  if (by_ring ? !in_ring : rejoining == nullptr) {
    channel.post(Frame::refuse, RefuseBody{static_cast<uint32_t>(Refusal::history), 0});
    refused("history");
    return false;
  }
  // An outdated copy counts as in sync only after the record `synced`, even if the ring has
  // everything that it lacks.
  const bool counts = rejoining == nullptr || peer.state != DiskState::outdated;
  greeting.follows = decision.what == Rejoin::resume ||
                     (decision.what == Rejoin::catch_up && !standing_.left() && counts);
  return greeting.follows || announce(channel, peer, greeting);
}

/**
 * Corrects the decision for a distant copy. Records may have been diverted past its ring, so the
 * ring has everything that the copy lacks only if nothing is dirty. A copy whose records differ is
 * compared, not refused.
 */
void Link::refine(Decision& decision, bool in_ring) const {
  const bool catches_up = decision.what == Rejoin::catch_up;
  if (!in_ring && (catches_up || decision.what == Rejoin::resume)) {
    decision.what = Rejoin::compare;
  } else if (catches_up && standing_.left() && !options_.rejoining->nothing_dirty()) {
    decision.what = Rejoin::dirty;
  }
}

/** Announces a resync. If the stream skips part of the ring, that part becomes dirty. */
bool Link::announce(Channel& channel, const Lineage& peer, Greeting& greeting) {
  // Not yet: the link will try again in a moment.
  if (!serving_.load()) return false;
  if (const int error = peer_left(); error != 0) {
    events_.warning("the superblock cannot be written: no resync", error);
    return false;
  }
  Rejoining& rejoining = *options_.rejoining;
  const Decision& decision = greeting.decision;
  const bool same = run_.number() != 0 && peer.resync == run_.number();
  if (run_.stated() && !same) {
    // What was stated in another run is not dirty any more, but this copy may not have it.
    if (faults_ == nullptr || !faults_->bitmap_cleared_early) rejoining.own_marks();
    run_.forget_stated();
  }
  if (decision.what == Rejoin::catch_up) {
    greeting.tail = peer.at;
  } else {
    rejoining.take_doubts();
    if (decision.what == Rejoin::compare) rejoining.compare_all();
    if (decision.what == Rejoin::first_copy) rejoining.first_copy(peer.marks_lost);
    greeting.tail = options_.distant
                        ? empty_ring(true)
                        : ring_.skip_to_end(same ? 0 : decision.common,
                                            [&](const Record& record) { rejoining.touch(record); });
  }
  greeting.run = same ? run_.number() : random_run();
  const ResyncBody body{greeting.run,
                        greeting.tail.lsn,
                        greeting.tail.epoch,
                        greeting.tail.chain,
                        static_cast<uint32_t>(decision.what),
                        0};
  return channel.post(Frame::resync, body) != Io::closed;
}

/**
 * Takes over a connection after a successful greeting. Sends what the peer lacks, at once or when
 * it is ready.
 */
void Link::adopt(std::unique_ptr<Channel> channel, const Greeting& greeting) {
  const Decision& decision = greeting.decision;
  {
    const Sender::Turn turn(sender_);
    // If this server has gone on alone since `hello`, a peer that followed does not any more.
    const bool left = greeting.follows && decision.what == Rejoin::catch_up &&
                      (standing_.left() || (standing_.alone() && options_.rejoining == nullptr));
    const bool late = left || (options_.distant && greeting.epoch != standing_.epoch());
    if (late) return;
    sender_.attach(turn, std::move(channel));
  }
  peer_whole_.store(greeting.follows &&
                    greeting.welcome.state == static_cast<uint32_t>(DiskState::in_sync));
  peer_node_.store(greeting.welcome.node);
  counters_.connects.add();  // first, because `connection` reads both
  connected_.store(true);
  heard_ns_ = boot_ns();
  refused_said_.clear();
  events_.event("peer", {{"state", "connected"}, {"node", greeting.welcome.node}});
  if (decision.what != Rejoin::resume) run_.set_kind(decision.what);
  const bool tells = !greeting.follows || (decision.what == Rejoin::resume && run_.synced() == 0);
  if (tells) {
    events_.event("resync", {{"state", "started"},
                             {"run", greeting.follows ? run_.number() : greeting.run},
                             {"kind", replica::name_of(decision.what)},
                             {"common", decision.common},
                             {"epoch", decision.epoch}});
  }
  if (!greeting.follows) {
    run_.announce(greeting.run, greeting.tail);
    release_ring();
    return;
  }
  const bool states = decision.what == Rejoin::resume && run_.synced() == 0 && standing_.left();
  // If it states, the ring keeps what the peer has not applied from here on.
  run_.continue_on(decision.what == Rejoin::resume, states);
  if (states && !run_.catches_up()) set_forgives(true);
  // The peer may be a new process, which still has to apply the journal of the previous one again
  // and to report about it.
  if (states) applied_.store(0);
  begin_stream(greeting.cursor, greeting.welcome.durable);
  if (states) {
    begin_stating();
  } else if (decision.what == Rejoin::catch_up && run_.ends_by(greeting.welcome.durable)) {
    is_whole();
  }
}

/** Starts to send records from `cursor` on. The peer has everything up to `has` durably. */
void Link::begin_stream(uint64_t cursor, Lsn has) {
  sender_.begin_stream(cursor, has);
  // The peer may have lost what it had received but not made durable.
  callers_.peer_has(has, has, run_.ends_by(has));
  callers_.complete();
  free_ring();
  sender_.send();
}

}  // namespace holdfast::replica
