#include "replica/serve/turns.h"

#include <pthread.h>
#include <sched.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>

#include "common/clock.h"
#include "replica/serve/thread_status.h"

namespace holdfast::replica {
namespace {

/** Longer than a tick of any kernel, which is how long a spin can delay the next request. */
constexpr int64_t lately = 12 * ns_per_ms;
/** How long an application needs to return from one call and to make the next. */
constexpr int64_t first_delay = 20 * ns_per_us;
/** Slower ones get further chances, each after twice the time. */
constexpr int64_t last_delay = 160 * ns_per_us;
/** Wakings cost processor time, so they are this far apart on average, and come in short bursts. */
constexpr int64_t spacing = 150 * ns_per_us;
constexpr int64_t burst = 4 * spacing;

/** Returns true if a thread sleeps uninterruptibly, as it does in the queue of an inode's lock. */
bool is_queued(uint32_t thread) {
  const std::string status = status_of(thread);
  const char* state = status_field(status, "State");
  return state != nullptr && *state == 'D';
}

}  // namespace

void Turns::start() {
  timer_.reset(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
  if (!timer_.valid()) return;
  running_ = true;
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "hf-turns");
  const sched_param lowest{1};
  if (pthread_setschedparam(thread_.native_handle(), SCHED_FIFO, &lowest) != 0) stop();
}

void Turns::stop() {
  if (!thread_.joinable()) return;
  running_ = false;
  wake_in(1);
  thread_.join();
}

void Turns::asked(uint64_t node, uint32_t thread, bool is_sync, int64_t now_ns) {
  awaited_.store(false, relaxed);
  Last& last = last_[node % last_.size()];
  const bool is_same_node = last.node.exchange(node, relaxed) == node;
  const uint32_t previous = last.thread.exchange(thread, relaxed);
  const bool is_soon = now_ns - last.at_ns.exchange(now_ns, relaxed) < lately;
  const bool is_orderly = last.is_sync.exchange(is_sync, relaxed) && !is_sync;
  const bool is_new_turn = is_same_node && previous != thread && is_soon;
  if (is_new_turn && !is_orderly) until_ns_.store(now_ns + lately, relaxed);
  // If each turn ends with its sync, the threads may queue at a lock of their own, as in
  // PostgreSQL, and then wakings would only cost time. So `run` looks at the state of the previous
  // thread, which has had time to queue by the end of this turn.
  const uint32_t former = last.former.exchange(is_new_turn && is_orderly ? previous : 0, relaxed);
  if (is_sync && former != 0 && now_ns - doubted_ns_.load(relaxed) >= lately) {
    doubted_ns_.store(now_ns, relaxed);
    doubted_.store(former, relaxed);
  }
}

void Turns::answering() {
  if (!running_.load(relaxed)) return;
  const int64_t now = boot_ns();
  if (!is_contended(now) && doubted_.load(relaxed) == 0) return;
  awaited_.store(true, relaxed);
  if (armed_.exchange(true)) return;
  const int64_t allowed = std::max(paid_ns_.load(relaxed), now - burst);
  paid_ns_.store(allowed + spacing, relaxed);
  wake_in(std::max(first_delay, allowed - now));
}

void Turns::wake_in(int64_t ns) {
  itimerspec when{};
  when.it_value = to_timespec(ns);
  timerfd_settime(timer_.get(), 0, &when, nullptr);
}

void Turns::run() {
  for (uint64_t expired; running_;) {
    if (read(timer_.get(), &expired, sizeof expired) < 0) continue;
    const uint32_t doubted = doubted_.exchange(0, relaxed);
    if (doubted != 0 && is_queued(doubted)) until_ns_.store(boot_ns() + 4 * lately, relaxed);
    for (int64_t delay = 2 * first_delay; awaited_.load(relaxed) && delay <= last_delay;
         delay *= 2) {
      const timespec time = to_timespec(delay);
      nanosleep(&time, nullptr);
    }
    armed_ = false;
  }
}

}  // namespace holdfast::replica
