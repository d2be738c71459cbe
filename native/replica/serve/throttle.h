#pragma once
#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <unordered_map>

#include "replica/wire/log.h"

namespace holdfast::replica {

/**
 * Keeps the application to the rate that the log allows, by delaying the answers to its changes.
 * The files that wait share that rate equally, so a delay depends on the size of the change itself,
 * and not on how much was written to other files. The change has been made and logged by then, so a
 * mistake here only costs time.
 */
class Throttle {
 public:
  explicit Throttle(Log& log) : log_(log) {}
  ~Throttle() { stop(); }
  Throttle(const Throttle&) = delete;
  Throttle& operator=(const Throttle&) = delete;

  void start();
  /** Ends all delays. */
  void stop();

  /** Returns true if a change of this size may be answered at once. Otherwise, call `delay`. */
  bool admits(size_t bytes);
  /** Calls `waiter` when the file's share of the rate has paid for the change. */
  void delay(FileId file, size_t bytes, const Waiter& waiter);
  /** Does both and blocks meanwhile, for one step of a change that has many. */
  void wait(size_t bytes);
  /** The number of delays so far. */
  uint64_t delays() const { return delays_; }

 private:
  struct Delayed {
    double unpaid;  // bytes
    Waiter waiter;
  };

  void run();
  void pay(double share, std::unique_lock<std::mutex>& lock);

  Log& log_;
  std::thread thread_;
  std::atomic<uint64_t> delays_{0};
  std::mutex mutex_;  // guards the rest
  std::condition_variable changed_;
  std::unordered_map<FileId, std::deque<Delayed>> files_;
  int64_t paid_ns_ = 0;  // the changes admitted so far have used the rate up to this time
  bool running_ = false;
};

}  // namespace holdfast::replica
