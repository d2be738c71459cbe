#include "beat/thread.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "beat/sockets.h"
#include "common/clock.h"

namespace holdfast::beat {
namespace {

constexpr int realtime_priority = 50;
constexpr size_t stack_size = 512 * 1024;
// The most datagrams that are read from one network in one turn. If there are more, the thread
// rests, so that a flood neither delays its schedule nor takes up the processor.
constexpr int drain_limit = 64;
constexpr int64_t rest_ns = ns_per_ms;
constexpr int64_t idle_ns = ns_per_s;
constexpr int64_t stats_interval_ns = 20 * ns_per_ms;

}  // namespace

int HeartbeatThread::start() {
  timer_.reset(timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC));
  waker_.reset(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  if (!timer_.valid() || !waker_.valid()) return errno;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, stack_size);
  const int error = pthread_create(&thread_, &attributes, run, this);
  pthread_attr_destroy(&attributes);
  if (error != 0) return error;
  started_ = true;
  pthread_setname_np(thread_, "heartbeat");
  const sched_param priority{realtime_priority};
  realtime_ = pthread_setschedparam(thread_, SCHED_FIFO, &priority) == 0;
  wake();
  return 0;
}

void HeartbeatThread::stop() {
  if (!started_) return;
  stopping_.store(true, std::memory_order_release);
  wake();
  pthread_join(thread_, nullptr);
  started_ = false;
}

void HeartbeatThread::wake() {
  const uint64_t one = 1;
  // This cannot block: the counter of an eventfd only overflows after 2^64 - 2 unread wake-ups.
  [[maybe_unused]] const ssize_t written = write(waker_.get(), &one, sizeof one);
}

void HeartbeatThread::publish_config() {
  configs_.publish();
  wake();
}

bool HeartbeatThread::announced() {
  wake();
  Announcement said;
  // If the read fails, the agent is writing a newer announcement, whose own command will follow.
  return !shared_.announcement.read(said) || makes_sense(said);
}

void HeartbeatThread::request_resync() {
  resync_.store(true, std::memory_order_release);
  wake();
}

int HeartbeatThread::send(uint32_t lan, uint32_t node, const uint8_t* data, size_t size) {
  const LanConfig& network = config_.lans[lan];
  const SocketAddress& to = network.address[node];
  const ssize_t sent =
      sendto(network.socket, data, size, MSG_DONTWAIT | MSG_NOSIGNAL, &to.plain, address_size(to));
  return sent < 0 ? errno : 0;
}

void HeartbeatThread::event(const Event& event) {
  shared_.events.push(event);
  emitted_ = true;
}

void* HeartbeatThread::run(void* self) {
  static_cast<HeartbeatThread*>(self)->loop();
  return nullptr;
}

void HeartbeatThread::loop() {
  bool paused = false;
  while (!stopping_.load(std::memory_order_acquire)) {
    wait(paused);
    engine_.woke(boot_ns());
    const bool drained = drain();
    paused = !drained;
    // Only in this case was every socket read until it was empty.
    const bool may_judge = drained && deadline_;
    take_commands();
    const int64_t now = boot_ns();
    engine_.tick(now, static_cast<int64_t>(shared_.agent_alive_ns.load(std::memory_order_relaxed)),
                 may_judge);
    finish_turn(now);
  }
  engine_.release_leases();
}

/**
 * Sleeps until the engine's next deadline, a datagram or a command. Notes which networks to read.
 */
void HeartbeatThread::wait(bool paused) {
  const int64_t now = boot_ns();
  int64_t until = config_.configured() ? engine_.next_wake() : now + idle_ns;
  if (paused) until = now + rest_ns;
  if (until != timer_at_) {
    itimerspec when{};
    when.it_value = to_timespec(std::max(until, int64_t{1}));
    timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &when, nullptr);
    timer_at_ = until;
  }
  pollfd polled[2 + max_lans];
  polled[0] = {timer_.get(), POLLIN, 0};
  polled[1] = {waker_.get(), POLLIN, 0};
  // poll ignores -1, which stands for a network without a socket, or for all of them during a rest.
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
    polled[2 + lan] = {paused ? -1 : config_.lans[lan].socket, POLLIN, 0};
  }
  ppoll(polled, 2 + config_.lan_count, nullptr, nullptr);
  uint64_t ignored;
  [[maybe_unused]] ssize_t got = 0;
  deadline_ = polled[0].revents != 0;
  if (deadline_) {
    got = read(timer_.get(), &ignored, sizeof ignored);
    timer_at_ = 0;
  }
  if (polled[1].revents != 0) got = read(waker_.get(), &ignored, sizeof ignored);
  // Peers may be judged at a deadline, so every socket must be read until it is empty.
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
    waiting_[lan] = deadline_ || polled[2 + lan].revents != 0;
  }
}

bool HeartbeatThread::drain() {
  bool drained = true;
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
    if (config_.lans[lan].socket >= 0 && waiting_[lan] && !drain_lan(lan)) drained = false;
  }
  return drained;
}

/**
 * Reads the datagrams waiting on one network. Returns false if it reached the limit. The kernel's
 * receive timestamps are in wall time, so they only serve to calculate each datagram's age. The
 * arrival time is then limited to the possible range: after emptied_at_, when the socket was empty,
 * and not in the future. If the wall clock jumps, the arrival time therefore still stays within
 * that range.
 */
bool HeartbeatThread::drain_lan(uint32_t lan) {
  uint8_t data[wire_max_size + 1];  // one extra byte reveals datagrams that are too long
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(timespec))];
  for (int i = 0; i < drain_limit; i++) {
    iovec part{data, sizeof data};
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;
    const ssize_t size = recvmsg(config_.lans[lan].socket, &message, MSG_DONTWAIT);
    const int64_t now = boot_ns();
    if (size < 0) {
      // EAGAIN means that the socket is empty. Any other error was queued on the socket, and
      // reading has cleared it.
      if (errno == EAGAIN || errno == EWOULDBLOCK) {
        emptied_at_[lan] = now;
        return true;
      }
      continue;
    }
    int64_t arrival = now;
    for (cmsghdr* c = CMSG_FIRSTHDR(&message); c != nullptr; c = CMSG_NXTHDR(&message, c)) {
      if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_TIMESTAMPNS) continue;
      timespec stamp;
      std::memcpy(&stamp, CMSG_DATA(c), sizeof stamp);
      const int64_t age = wall_ns() - (stamp.tv_sec * ns_per_s + stamp.tv_nsec);
      arrival = std::clamp(now - age, std::min(emptied_at_[lan], now), now);
    }
    engine_.receive(lan, data, static_cast<size_t>(size), arrival, now);
  }
  return false;
}

void HeartbeatThread::take_commands() {
  // Announcements must be read first: any configuration sent before the announcement is then seen
  // too.
  take_announcement(boot_ns());
  const Config* config = configs_.take();
  const bool resync = resync_.exchange(false, std::memory_order_acq_rel);
  const int64_t now = boot_ns();
  if (config != nullptr) {
    for (uint32_t lan = 0; lan < config->lan_count; lan++) {
      const bool same =
          lan < config_.lan_count && config_.lans[lan].socket == config->lans[lan].socket;
      if (!same) emptied_at_[lan] = now;
    }
    engine_.configure(*config, now);
    config_ = *config;
    generation_.store(config->generation, std::memory_order_release);
    if (shared_.configured.exchange(config->ticket) != config->ticket) emitted_ = true;
  }
  if (resync) engine_.resync(now);
}

/**
 * Applies the newest announcement. This happens in every turn, whatever woke the thread, so
 * heartbeats always reflect the newest announcement that was complete once the turn's datagrams had
 * been read. An announcement that is still being written is read in a later turn.
 */
void HeartbeatThread::take_announcement(int64_t now) {
  const uint64_t at = shared_.announcement.sequence.load(std::memory_order_acquire);
  if (at == announcement_seen_ || !shared_.announcement.read(announcement_)) return;
  announcement_seen_ = at;
  if (!makes_sense(announcement_)) return;
  engine_.announce(announcement_, now);
  acted_by_ = announcement_.number;
}

void HeartbeatThread::finish_turn(int64_t now) {
  last_turn_.store(now, std::memory_order_relaxed);
  if (now - stats_at_ >= stats_interval_ns) {
    stats_at_ = now;
    engine_.fill(stats_);
    stats_.events_lost = shared_.events.lost.load(std::memory_order_relaxed);
    stats_.agent_restarts = agent_restarts_.load(std::memory_order_relaxed);
    stats_.realtime = realtime_ ? 1 : 0;
    stats_.locked = locked_ ? 1 : 0;
    shared_.stats.write(stats_, stats_bytes(stats_.row_count));
  }
  // Report this only at the end of the turn, when the leases that the announcement allows have been
  // renewed.
  if (shared_.announced.load(std::memory_order_relaxed) != acted_by_) {
    shared_.announced.store(acted_by_, std::memory_order_release);
    emitted_ = true;
  }
  if (!emitted_) return;
  emitted_ = false;
  if (shared_.rung.exchange(1, std::memory_order_acq_rel) == 0) {
    const char ring = 1;
    // It does not matter if the socket is full or closed: the agent finds the events when it next
    // looks.
    ::send(doorbell_, &ring, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  }
}

}  // namespace holdfast::beat
