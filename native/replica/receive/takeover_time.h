#pragma once
#include <cstdint>
#include <mutex>
#include <optional>

namespace holdfast::replica {

/**
 * Estimates how long a secondary needs to apply and sync its backlog, which a takeover must wait
 * for. The rate is what recent checkpoints have freed, divided by the time spent on applying and
 * syncing it. Idle time does not count. A disk that has just become slow may not finish its next
 * checkpoint for minutes, so work that is overdue is judged by its own progress instead.
 * Any thread may use this.
 */
class TakeoverTime {
 public:
  /** Three counters that only grow, read at one moment. */
  struct Reading {
    int64_t now_ns = 0;
    int64_t applying_ns = 0;          // see Applier::busy_ns
    std::optional<uint64_t> written;  // bytes that the disks have completed
  };

  void begin_checkpoint(const Reading& reading);
  void end_checkpoint(const Reading& reading, uint64_t freed_bytes);

  /**
   * Returns the time for `backlog` bytes, of which the applier has been given `submitted`. Returns
   * nothing if the backlog is large and no rate has been measured yet.
   */
  std::optional<int64_t> estimate_ns(const Reading& reading, uint64_t backlog,
                                     uint64_t submitted) const;

 private:
  int64_t spent_ns(const Reading& reading) const;

  mutable std::mutex mutex_;
  Reading last_;  // from the latest beginning or end of a checkpoint
  bool syncing_ = false;
  int64_t spent_ns_ = 0;       // until `last_`, on what has not been freed yet
  double bytes_ = 0, ns_ = 0;  // sums in which each checkpoint counts twice as much as the last
  int64_t fixed_ns_ = 0;       // what a checkpoint costs however little it has to write
};

}  // namespace holdfast::replica
