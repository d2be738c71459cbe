#include "replica/serve/throttle.h"

#include <algorithm>
#include <future>
#include <limits>
#include <utility>
#include <vector>

#include "common/clock.h"

namespace holdfast::replica {
namespace {

// The rate is read again this often while answers wait. Shorter delays are saved up.
constexpr int64_t step_ns = ns_per_ms;
constexpr double everything = std::numeric_limits<double>::infinity();

}  // namespace

void Throttle::start() {
  const std::lock_guard lock(mutex_);
  running_ = true;
  thread_ = std::thread([this] { run(); });
}

void Throttle::stop() {
  {
    const std::lock_guard lock(mutex_);
    running_ = false;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
}

bool Throttle::admits(size_t bytes) {
  const uint64_t rate = log_.allowed_rate();
  if (rate == 0) return true;
  const std::lock_guard lock(mutex_);
  const int64_t now = boot_ns();
  const int64_t paid = std::max(paid_ns_, now) + int64_t(bytes * ns_per_s / rate);
  if (paid - now > step_ns) return false;
  paid_ns_ = paid;
  return true;
}

void Throttle::delay(FileId file, size_t bytes, const Waiter& waiter) {
  std::unique_lock lock(mutex_);
  files_[file].push_back({double(bytes), waiter});
  if (!running_) return pay(everything, lock);
  delays_++;
  changed_.notify_one();
}

void Throttle::wait(size_t bytes) {
  if (admits(bytes)) return;
  log_.push();
  using Promise = std::promise<void>;
  Promise over;
  const std::future<void> future = over.get_future();
  // The promise is moved out first, because this function may return as soon as it is fulfilled.
  const auto done = [](void* context, uint64_t, int) {
    Promise(std::move(*static_cast<Promise*>(context))).set_value();
  };
  delay(0, bytes, Waiter{done, &over, 0});
  future.wait();
}

void Throttle::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return !running_ || !files_.empty(); });
    if (!running_) return pay(everything, lock);
    lock.unlock();
    const int64_t began = boot_ns();
    std::this_thread::sleep_for(std::chrono::nanoseconds(step_ns));
    const uint64_t rate = log_.allowed_rate();
    const double bytes = double(rate) * double(boot_ns() - began) / ns_per_s;
    lock.lock();
    pay(rate == 0 || !running_ ? everything : bytes / double(files_.size()), lock);
  }
}

/** Credits each file with `share` bytes, and calls the waiters that are paid for, without the lock.
 */
void Throttle::pay(double share, std::unique_lock<std::mutex>& lock) {
  std::vector<Waiter> paid;
  for (auto& [file, queue] : files_) {
    double left = share;
    for (; !queue.empty() && queue.front().unpaid <= left; queue.pop_front()) {
      left -= queue.front().unpaid;
      paid.push_back(queue.front().waiter);
    }
    if (!queue.empty()) queue.front().unpaid -= left;
  }
  std::erase_if(files_, [](const auto& each) { return each.second.empty(); });
  lock.unlock();
  for (const Waiter& waiter : paid) waiter.done(waiter.context, waiter.argument, 0);
  lock.lock();
}

}  // namespace holdfast::replica
