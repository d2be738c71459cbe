#pragma once
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "replica/view/end.h"
#include "replica/wire/record.h"

namespace holdfast::replica {

class View;

/** All views of a copy (view.h), from when they are asked for until their space is free again. */
class Views {
 public:
  static constexpr size_t max_lasting = 4;
  struct Usage {
    uint64_t lasting = 0, memory = 0;
    uint64_t bytes = 0, files = 0;  // that their ends would free
  };

  /** Returns false if there are too many. Otherwise, its reader must call `release` in the end. */
  bool add(std::shared_ptr<View> view);
  /** Frees a view that has ended. After a takeover, it first leaves the disk to the application. */
  void release(const std::shared_ptr<View>& view);
  /** Ends all views, and does not wait for anything. */
  void end(ViewEnd reason);
  /** Does the same, and waits for their release. Returns false if that takes longer. */
  bool free(ViewEnd reason, std::chrono::milliseconds limit);
  /** Counts the space on the file system of one volume, or on all of them. */
  Usage usage(std::optional<uint8_t> volume = {}) const;
  /** Says whether the backlog is large enough to slow down the primary or a takeover. */
  void set_behind(bool behind) { behind_.store(behind, std::memory_order_relaxed); }

  // For the applier, which does nothing else for views unless there are `any`.
  bool any() const { return any_; }
  /** Returns true if a view waits for a moment that has come after this record. */
  bool is_due(Lsn applied) const;
  void pin(Lsn applied);
  void before(const Record& record);

 private:
  std::atomic<bool> any_{false}, behind_{false};
  mutable std::mutex mutex_;  // guards the next two; never held for long
  std::vector<std::shared_ptr<View>> all_;
  unsigned waiting_ = 0;  // calls of `free`
  std::condition_variable changed_;
  std::vector<std::shared_ptr<View>> saving_;  // the applier's copy of all_
};

}  // namespace holdfast::replica
