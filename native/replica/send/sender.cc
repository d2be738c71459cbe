#include "replica/send/sender.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <cerrno>
#include <thread>
#include <utility>

#include "common/clock.h"
#include "common/invariant.h"

namespace holdfast::replica {

namespace {

/** Most bytes in one frame: a larger one would delay a barrier behind it. */
constexpr size_t max_batch = 1u << 20;
/**
 * After this many bytes the link's thread takes over, so that no other thread has to send for long.
 */
constexpr size_t max_turn = 2u << 20;
constexpr int max_turns = 4;
/** A thread that finds this much unsent sends it at once; less waits for push_delay at most. */
constexpr uint64_t push_bytes = 128 * 1024;
constexpr int64_t push_delay = 500 * ns_per_us;

}  // namespace

/** Any other thread gives up the turn soon, so this wait is short. */
Sender::Turn::Turn(Sender& sender) : sender_(sender) {
  while (sender_.sending_.exchange(true)) std::this_thread::yield();
}

bool Sender::open() {
  timer_ = Fd(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
  return timer_.valid();
}

void Sender::shut(const Turn&) {
  if (channel_ != nullptr) channel_->shut(ECONNABORTED);
}

void Sender::attach(const Turn&, std::unique_ptr<Channel> channel) {
  INVARIANT(channel_ == nullptr && !streaming_);
  channel_ = std::move(channel);
  writable_.store(false);
}

void Sender::begin_stream(uint64_t cursor, Lsn has) {
  const Turn turn(*this);
  INVARIANT(channel_ != nullptr && !streaming_);
  cursor_.store(cursor, std::memory_order_relaxed);
  sent_.store(has);
  barrier_sent_ = has;
  streaming_ = true;
}

std::unique_ptr<Channel> Sender::detach() {
  const Turn turn(*this);
  streaming_ = false;
  return std::move(channel_);
}

void Sender::wake() {
  eventfd_write(wake_.get(), 1);
}

void Sender::push(bool may_send) {
  const uint64_t waiting = ring_.after(cursor_.load(std::memory_order_relaxed));
  if (waiting == 0) return;
  if (waiting >= push_bytes && may_send) return send();
  if (timer_set_.exchange(true)) return;
  itimerspec when{};
  when.it_value = to_timespec(push_delay);
  timerfd_settime(timer_.get(), 0, &when, nullptr);
}

void Sender::kick() {
  for (int turn = 0; asked_.load(); turn++) {
    if (turn == max_turns) return wake();
    if (sending_.exchange(true)) return;  // its holder checks asked_ after releasing it
    asked_.store(false);
    const Sent how = send_some();
    sending_.store(false);
    if (how == Sent::all) continue;
    if (how == Sent::some) asked_.store(true);
    wake();
    return;
  }
}

Sender::Sent Sender::send_some() {
  Channel* channel = channel_.get();
  if (channel == nullptr) return Sent::all;
  if (channel->sending()) {
    // The socket was full. The link's thread continues as soon as it has room.
    if (!writable_.exchange(false)) return Sent::all;
    const Io io = channel->flush();
    if (io != Io::done) return io == Io::blocked ? Sent::blocked : Sent::closed;
  }
  if (!streaming_) return Sent::all;
  for (size_t turn = 0; turn < max_turn;) {
    uint64_t cursor = cursor_.load(std::memory_order_relaxed);
    const Lsn before = sent_.load(std::memory_order_relaxed);
    Lsn end = before;
    const Lsn wanted = barrier_wanted_.load();
    const auto records = ring_.next(cursor, max_batch, end);
    const Lsn barrier = wanted > barrier_sent_ && end >= wanted ? end : 0;
    if (records.empty() && barrier == 0) return Sent::all;
    cursor_.store(cursor, std::memory_order_relaxed);
    // Set before they are sent, because acknowledgements are checked against it.
    sent_.store(end);
    if (barrier != 0) {
      barrier_sent_ = barrier;
      counters_.barriers.add();
    }
    counters_.records_sent.add(end - before);
    counters_.bytes_sent.add(records.size());
    counters_.sends.add();
    const Io io = channel->send_records(records, barrier);
    if (io != Io::done) return io == Io::blocked ? Sent::blocked : Sent::closed;
    turn += records.size() + sizeof(BarrierBody);
  }
  return Sent::some;
}

}  // namespace holdfast::replica
