#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <thread>
#include <vector>

#include "replica/files/locks.h"
#include "replica/files/tree.h"
#include "replica/resync/dirty.h"
#include "replica/state/ids.h"
#include "replica/wire/events.h"
#include "replica/wire/frames.h"
#include "replica/wire/log.h"

/**
 * The source's side of a resync. It takes pieces from the dirty set and appends statements about
 * their current state to the stream, between the application's changes. A piece is read under the
 * lock of its file, so its place in the stream says when it was true, and old data never overwrites
 * new data. The application's changes are sent as usual meanwhile. If the target cannot apply one
 * of them, because the file or the directory has not arrived yet, it reports this (`missing`), and
 * the source adds it to the dirty set.
 *
 * A report or an answer of the target can be lost with the connection, or with the target. During a
 * resync, the ring therefore keeps every record until the target has applied it, not only until it
 * is durable there. When the connection returns, or if the resync ends early, Dirty::touch gets all
 * records in the ring that the target had not applied: statements, changes and comparisons.
 */
namespace holdfast::replica {

/** How a resync shares the disks and the link with a busy application. */
enum class Speed : uint8_t {
  normal,  // it leaves a part of the time to the application
  hurry,   // it never waits, not even for `bytes_per_second`
  yield,   // it waits as long as the application is slower than without it
};

inline constexpr const char* speed_names[] = {"normal", "hurry", "yield"};

/** Returns how many bytes of a ring statements may fill. */
constexpr uint64_t resync_window(uint64_t ring_size) {
  return ring_size / 4;
}

struct ResyncOptions {
  uint64_t run = 1;               // number of this resync
  uint64_t bytes_per_second = 0;  // `reiallowedbw`; 0 = no limit
  double latency_factor = 1.5;    // `yield`: p99 latency of changes may grow by this factor …
  double floor = 0.05;            // … but this share of the bandwidth is always used
  size_t piece = 256u << 10;      // bytes of a file read at once
  uint64_t ring_share = 0;        // bytes of the ring that statements may fill; 0 = a quarter of it
  /** All names below these directories are stated before anything else. */
  std::vector<FileId> names_first;
};

struct ResyncProgress {
  std::atomic<uint64_t> run{0};
  std::atomic<uint64_t> sent_bytes{0};  // bytes of statements
  std::atomic<uint64_t> read_bytes{0};  // bytes read from files
  std::atomic<uint64_t> left_bytes{0};  // dirty bytes, including the range that is being stated
  std::atomic<uint64_t> statements{0};
  std::atomic<uint64_t> missing{0};         // reported by the target
  std::atomic<uint64_t> rate{0};            // bytes per second, averaged over the last few seconds
  std::atomic<bool> rate_forecasts{false};  // see Pace::rate_forecasts
  std::atomic<Lsn> last_statement{0};
};

/** What the resync needs to know about the link to the target. */
class ResyncStream {
 public:
  virtual ~ResyncStream() = default;
  /**
   * Returns the LSN up to which the target has applied everything. All reports that the target sent
   * before that have already been passed to `missing` and `differs`.
   */
  virtual Lsn applied() const = 0;
  virtual uint64_t ring_used() const = 0;
  virtual uint64_t ring_size() const = 0;
  /**
   * Returns the p99 latency of the application's changes over the last second, in ns, or 0 if there
   * were no changes.
   */
  virtual int64_t change_p99_ns() const = 0;
  /** Returns the speed that the operator wants at present. */
  virtual Speed speed() const { return Speed::normal; }
};

class Resync {
 public:
  Resync(Tree& tree, const Ids& ids, Locks& locks, Log& log, ResyncStream& stream, Dirty& dirty,
         Events& events);
  ~Resync();
  Resync(const Resync&) = delete;
  Resync& operator=(const Resync&) = delete;

  /**
   * Starts the thread. It calls `whole` once nothing is dirty and the target has applied every
   * statement. After an error of a local read, it calls `failed` instead, and what could not be
   * stated is dirty again. The thread ends after either call.
   */
  void start(const ResyncOptions& options, std::function<void()> whole,
             std::function<void(int error, const char* call)> failed);
  /**
   * Ends the thread. What was not stated stays dirty. Must not be called from `whole` or `failed`.
   */
  void stop();
  bool running() const;

  /**
   * Handles the body of a `missing` frame, which says what the target cannot apply. Returns false
   * if it is invalid. May be called from any thread.
   */
  bool missing(std::span<const uint8_t> body);
  /** Handles the body of a `differs` frame. Ignores it if it does not belong to this resync. */
  void differs(std::span<const uint8_t> body);
  const ResyncProgress& progress() const { return progress_; }

 private:
  struct Impl;
  Impl* impl_;
  ResyncProgress progress_;
};

}  // namespace holdfast::replica
