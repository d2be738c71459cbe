#pragma once
#include <array>
#include <atomic>
#include <cstdint>
#include <thread>

#include "common/fd.h"

namespace holdfast::replica {

/**
 * Helps threads of the application to take turns at one file or directory.
 *
 * The kernel holds the inode's lock for the whole of a change or a sync. Once a thread has waited
 * 4 ms for it, the lock is reserved for that thread. If the previous owner then asks for it again,
 * it spins until it is preempted, although the other thread may be waiting for the same processor.
 * That lasts until the next tick, so all the others wait 4 ms too, and it never ends.
 *
 * While several threads change one inode, a real-time thread therefore wakes up just after each
 * answer. Its waking alone ends the spin. Without the right to run in real time, there is no such
 * thread.
 */
class Turns {
 public:
  Turns() = default;
  ~Turns() { stop(); }
  Turns(const Turns&) = delete;
  Turns& operator=(const Turns&) = delete;

  void start();
  void stop();

  /** Notes a change or a sync that `thread` has asked for. */
  void asked(uint64_t node, uint32_t thread, bool is_sync, int64_t now_ns);
  /** Notes that a request is about to be answered. */
  void answering();
  /** Returns true if several threads have lately changed one inode. */
  bool is_contended(int64_t now_ns) const { return now_ns < until_ns_.load(relaxed); }

 private:
  static constexpr auto relaxed = std::memory_order_relaxed;

  /** The last request for an inode. A lost update costs only a needless or a missed waking. */
  struct Last {
    std::atomic<uint64_t> node{0};
    std::atomic<uint32_t> thread{0};
    std::atomic<uint32_t> former{0};  // the thread whose sync came just before this change
    std::atomic<bool> is_sync{false};
    std::atomic<int64_t> at_ns{0};
  };

  void run();
  void wake_in(int64_t ns);

  std::array<Last, 61> last_;
  std::atomic<int64_t> until_ns_{0};
  std::atomic<uint32_t> doubted_{0};  // a thread that may be in the queue of the lock
  std::atomic<int64_t> doubted_ns_{0};
  std::atomic<int64_t> paid_ns_{0};   // the wakings so far have used the allowance up to this time
  std::atomic<bool> awaited_{false};  // no change has been asked for since the last answer
  std::atomic<bool> armed_{false};
  std::atomic<bool> running_{false};
  Fd timer_;
  std::thread thread_;
};

}  // namespace holdfast::replica
