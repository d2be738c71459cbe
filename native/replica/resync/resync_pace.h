#pragma once
#include <array>
#include <cstdint>

#include "replica/resync/resync.h"

/** Controls the speed of a resync. Nothing here reads a clock: the caller passes the time. */
namespace holdfast::replica {

struct PaceInput {
  int64_t pause_ns = 0;     // current pause between two pieces
  int64_t p99_ns = 0;       // p99 latency of application changes in the last second; 0 = none
  int64_t baseline_ns = 0;  // the same without the resync; 0 = unknown
  double factor = 1.5;      // the p99 latency may grow by this factor
  double floor = 0.05;      // this share of the link's capacity is always used
  uint64_t carries = 0;     // capacity of the link in bytes per second; 0 = unknown
  uint64_t piece = 0;       // bytes of one piece
};

/**
 * Returns the next pause between two pieces: twice the current one if the application's changes
 * take too long, half of it if they do not, and none if there are no changes.
 */
int64_t next_pause_ns(const PaceInput& in);

/** Measures the rate over the last three seconds, in bytes per second. */
class RateMeter {
 public:
  void add(int64_t now_ns, uint64_t bytes);
  uint64_t rate(int64_t now_ns);

 private:
  static constexpr int64_t slot_ns = 250'000'000;
  static constexpr size_t slots = 12;
  void move_to(int64_t now_ns);

  std::array<uint64_t, slots> bytes_{};
  int64_t slot_ = 0;  // the current slot
  int64_t first_ns_ = -1;
};

class Pace {
 public:
  /** `p99_ns` is measured before anything is sent, so without the influence of the resync. */
  Pace(const ResyncOptions& options, int64_t now_ns, int64_t p99_ns);

  /** Changes the rule. `yield` begins at the lowest speed, and speeds up if the application bears
   * it. */
  void set_speed(Speed speed);
  /** Returns how many bytes of a file the next piece may contain. */
  size_t piece() const;
  /** Notes that a piece was appended. */
  void sent(int64_t now_ns, uint64_t bytes);
  /**
   * Returns when the next piece may be sent. Call this often, because it also adjusts the pause.
   */
  int64_t due_ns(int64_t now_ns, int64_t p99_ns);
  uint64_t rate(int64_t now_ns) { return meter_.rate(now_ns); }
  /**
   * Returns whether `rate` says how fast the remaining `bytes` in `items` pieces of work will be
   * sent. It does not while the resync is busy with much smaller pieces, such as names.
   */
  bool rate_forecasts(int64_t now_ns, uint64_t bytes, uint64_t items);

 private:
  void tick(int64_t now_ns, int64_t p99_ns);

  const ResyncOptions options_;
  Speed speed_ = Speed::normal;
  RateMeter meter_;
  RateMeter pieces_;  // counts pieces instead of bytes
  int64_t baseline_ns_;
  int64_t measured_ns_;         // when the baseline was measured
  int64_t quiet_until_ns_ = 0;  // nothing is sent until then, to measure the baseline; 0 = not now
  int64_t tick_ns_ = 0;
  int64_t pause_ns_ = 0;   // after a piece of the full size
  int64_t changed_ns_;     // when the pause was last changed
  int64_t due_ns_ = 0;     // when the next piece may be sent, according to the pause
  int64_t budget_ns_ = 0;  // the same, according to bytes_per_second
  uint64_t carries_ = 0;
};

}  // namespace holdfast::replica
