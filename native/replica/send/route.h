#pragma once
#include <atomic>
#include <mutex>
#include <string>

namespace holdfast::replica {

/** The two ends of a link's connection, which another thread may change at any time. */
class Route {
 public:
  struct Ends {
    std::string to;    // "ADDR:PORT"
    std::string from;  // "ADDR:0", or empty if the kernel chooses
    bool operator==(const Ends&) const = default;
  };

  /** Returns false if these are the ends already. */
  bool set(const Ends& ends) {
    const std::lock_guard lock(mutex_);
    if (ends == ends_) return false;
    ends_ = ends;
    changed_.store(true);
    return true;
  }
  /** Returns the ends for a new connection. */
  Ends take() {
    const std::lock_guard lock(mutex_);
    changed_.store(false);
    return ends_;
  }
  /** True if the connection that was made after the last `take` has the wrong ends. */
  bool changed() const { return changed_.load(std::memory_order_relaxed); }

 private:
  std::mutex mutex_;  // guards ends_ and the writes to changed_
  Ends ends_;
  std::atomic<bool> changed_{false};
};

}  // namespace holdfast::replica
