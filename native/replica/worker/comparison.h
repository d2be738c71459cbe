#pragma once
#include <atomic>
#include <functional>
#include <span>
#include <thread>
#include <utility>

#include "replica/files/verify.h"
#include "replica/wire/events.h"
#include "replica/worker/role.h"

namespace holdfast::replica {

/**
 * Runs `verify` on the primary: a thread that compares, and the events that report the result.
 *
 * A comparison is valid only on the connection on which it began. A secondary that was stopped or
 * restarted in between has skipped check records, and has forgotten the differences that it found.
 */
class Comparison {
 public:
  /** Both functions may be called from any thread. */
  struct Sources {
    std::function<uint64_t()> connection;  // see Link::connection
    std::function<uint64_t()> requests;    // see VerifyOptions::requests
  };

  Comparison(Tree& tree, const Ids& ids, Log& log, Events& events,
             const std::vector<std::string>& dirs, Sources sources)
      : tree_(tree),
        ids_(ids),
        log_(log),
        events_(events),
        dirs_(dirs),
        sources_(std::move(sources)) {}
  ~Comparison() { stop(); }
  Comparison(const Comparison&) = delete;
  Comparison& operator=(const Comparison&) = delete;

  /** Starts a comparison. `locks` must exist until `stop`. Fails with EBUSY if one is under way on
   * the present connection. */
  Failure start(Locks& locks);
  /** Ends a comparison early, if one is under way. */
  void stop();
  /** Takes the body of a `differs` frame: a difference that the secondary found, or the end. */
  void found(std::span<const uint8_t> body);
  /** May be called from any thread. */
  void status(Line& line) const;

 private:
  void run(Locks& locks);
  bool connected() const;

  Tree& tree_;
  const Ids& ids_;
  Log& log_;
  Events& events_;
  const std::vector<std::string>& dirs_;
  const Sources sources_;
  std::thread thread_;
  VerifyProgress progress_;
  std::atomic<bool> running_{false};
  std::atomic<uint64_t> runs_{0};
  std::atomic<uint64_t> connection_{0};  // the one on which the latest comparison began
};

}  // namespace holdfast::replica
