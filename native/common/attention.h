#pragma once
#include <poll.h>
#include <sched.h>

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "common/clock.h"

namespace holdfast {

/**
 * Decides whether a thread should stay awake to wait for its next event. Waking a thread takes 5 to
 * 50 us, mostly because the processor has gone to sleep (a virtual one must be started by its
 * host). If events come more often than `often`, as in a stream of fsyncs, a thread that polls
 * instead of sleeping saves that time for each event.
 *
 * While polling, it yields to every thread that wants the processor. It goes back to sleep if no
 * event has come for twice the usual time, or if other threads kept the processor for so long that
 * it is evidently busy: a busy processor does not sleep, so waking up is cheap.
 */
class Attention {
 public:
  static constexpr int64_t often = 400 * ns_per_us;
  static constexpr int64_t busy = 100 * ns_per_us;

  /** Records an event at `now`. */
  void came(int64_t now) {
    const int64_t gap = std::min(now - last_, 16 * often);
    usual_ += (gap - usual_) / 8;
    last_ = now;
  }

  /** Returns whether staying awake is worthwhile. */
  bool awake() const { return usual_ < often; }

  /**
   * Polls `count` descriptors for a moment without sleeping, like poll(2). Returns 0 if nothing
   * happened.
   */
  int watch(pollfd* descriptors, nfds_t count) const {
    if (!awake()) return 0;
    int64_t now = boot_ns();
    const int64_t end = now + 2 * usual_;
    for (;;) {
      const int ready = poll(descriptors, count, 0);
      if (ready != 0) return ready;
      yielded_on_.store(sched_getcpu(), std::memory_order_relaxed);
      sched_yield();
      yielded_on_.store(nowhere, std::memory_order_relaxed);
      const int64_t before = now;
      now = boot_ns();
      if (now >= end || now - before >= busy) return 0;
    }
  }

  /**
   * Gives the processor back if a polling thread of this process has yielded it. That thread is not
   * asleep, so its event cannot wake it. Call this between the steps of work that nobody waits for.
   */
  static void make_way() {
    if (yielded_on_.load(std::memory_order_relaxed) == sched_getcpu()) sched_yield();
  }

 private:
  static constexpr int nowhere = -2;  // sched_getcpu fails with -1
  // Threads may overwrite each other's values, which only costs time.
  static inline std::atomic<int> yielded_on_{nowhere};

  int64_t last_ = 0;
  int64_t usual_ = 16 * often;  // moving average of the time between events
};

}  // namespace holdfast
