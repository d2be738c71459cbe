#pragma once
#include <atomic>
#include <cstdint>

#include "common/clock.h"

namespace holdfast {

/** Adds up periods of time. One thread starts and stops it in turn, and any thread may read it. */
class Stopwatch {
 public:
  void start() { value_ -= boot_ns(); }
  void stop() { value_ += boot_ns(); }
  /** Includes the period that is under way. */
  int64_t total_ns() const {
    const int64_t value = value_;
    return value < 0 ? value + boot_ns() : value;
  }

 private:
  std::atomic<int64_t> value_{0};  // the total, less the starting time while it runs
};

}  // namespace holdfast
