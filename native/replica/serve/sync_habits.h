#pragma once
#include <array>
#include <atomic>
#include <cstdint>

#include "replica/wire/record.h"

namespace holdfast::replica {

/**
 * Predicts which writes will be followed by an fsync, as those to the log of a database are. If the
 * last two syncs of a file each followed a single write, so will the next one.
 *
 * Files may share a slot, and threads may overwrite each other's updates. A wrong prediction only
 * costs time: at most one needless write on each server for each fsync.
 */
class SyncHabits {
 public:
  /** Notes a write. Returns true if a sync is expected next. */
  bool wrote(FileId id) {
    Habit& habit = habit_of(id);
    const uint8_t before = habit.writes.load(relaxed);
    if (before < 2) habit.writes.store(static_cast<uint8_t>(before + 1), relaxed);
    return before == 0 && habit.streak.load(relaxed) == enough;
  }

  /** Notes a sync. One that follows no write says nothing about the habit. */
  void synced(FileId id) {
    Habit& habit = habit_of(id);
    const uint8_t writes = habit.writes.exchange(0, relaxed);
    const uint8_t streak = habit.streak.load(relaxed);
    if (writes > 1) habit.streak.store(0, relaxed);
    if (writes == 1 && streak < enough)
      habit.streak.store(static_cast<uint8_t>(streak + 1), relaxed);
  }

 private:
  static constexpr uint8_t enough = 2;
  static constexpr auto relaxed = std::memory_order_relaxed;

  struct Habit {
    std::atomic<uint8_t> writes{0};  // since the last sync; 2 stands for several
    std::atomic<uint8_t> streak{0};  // syncs in a row that followed a single write
  };

  Habit& habit_of(FileId id) { return habits_[id % habits_.size()]; }

  std::array<Habit, 4093> habits_;
};

}  // namespace holdfast::replica
