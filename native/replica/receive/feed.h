#pragma once
#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "replica/apply/applier.h"
#include "replica/receive/takeover_time.h"
#include "replica/state/journal.h"

/**
 * Passes the records that are durable in the journal to the applier, in order: from memory while
 * the applier keeps up, otherwise from the journal. So only the size of the journal limits how much
 * can wait to be applied, and the receiving thread never waits for the applier. Records that
 * bypass the journal (gaps.h) stay in memory until they are applied.
 */
namespace holdfast::replica {

/** The applier as the feed's thread sees it. applier.h describes these methods. */
class ApplyTarget {
 public:
  virtual ~ApplyTarget() = default;
  virtual bool submit(Batch batch) = 0;
  virtual bool end_replay() = 0;
  virtual bool drain() = 0;
  virtual void stop_comparing() = 0;
  virtual Result<JournalPoint> checkpoint() = 0;
  virtual int64_t busy_ns() const { return 0; }
  /**
   * From `at` on, applies records by the rules of a resync. Nothing may be queued or under way.
   * Returns 0 or errno.
   */
  virtual int begin_resync(const JournalPoint& at) = 0;
};

/**
 * When to make a checkpoint, which syncs all files. Fewer checkpoints would spare the disk of a
 * secondary that receives a lot, but a takeover has to wait for the sync of everything since the
 * last one.
 */
struct FeedOptions {
  uint64_t checkpoint_bytes = 64u << 20;
  int64_t checkpoint_ms = 5000;  // after the first change since the last checkpoint
};

/** Called from the feed's thread. */
struct FeedHooks {
  std::function<int(const JournalPoint&)> save;  // saves the checkpoint, durably if it returns 0
  std::function<void()> moved;                   // journal space was freed, or the feed failed
  /** Returns the bytes written to the disks of the files. `takeover_ns` calls it too. */
  std::function<std::optional<uint64_t>()> written = nullptr;
};

class Feed {
 public:
  /** Memory for received records. One buffer holds several batches. */
  struct Buffer {
    AlignedBuffer memory;
    unsigned users = 0;  // one each for the receiver, waiting chunks and batches at the applier
    unsigned lent = 0;   // batches at the applier
  };
  static constexpr size_t buffer_bytes = 4u << 20;
  static constexpr unsigned buffers = 5;

  Feed(const Journal& journal, ApplyTarget& target, FeedHooks hooks);
  ~Feed();
  Feed(const Feed&) = delete;
  Feed& operator=(const Feed&) = delete;

  /** Starts the thread, which first replays what lies between the two points. */
  void start(const JournalPoint& checkpoint, const JournalPoint& end, const FeedOptions& options);

  /**
   * Returns an unused buffer and never waits. If necessary, it drops records that wait in memory,
   * because the journal has them too. The receiver has at most two buffers at a time and returns
   * each with `drop`.
   */
  Buffer* take();
  void drop(Buffer* buffer);
  /**
   * Adds records that are durable now: `size` bytes at `offset` in the buffer, which are between
   * `at` and `end` in the journal.
   */
  void add(Buffer* buffer, size_t offset, size_t size, const JournalPoint& at,
           const JournalPoint& end);
  /** Adds a copy of records for which the journal has only a gap between `at` and `end`. */
  void add_unwritten(std::span<const uint8_t> records, const JournalPoint& at,
                     const JournalPoint& end);
  /** Asks for a checkpoint that reaches this cursor, up to which everything has been applied. */
  void close_gaps(uint64_t cursor);
  /** Asks for a checkpoint as soon as one can free something, because the journal is full. */
  void urge();
  /** Asks for a checkpoint that covers everything added so far, ahead of a planned takeover. */
  void ask_checkpoint();
  /**
   * Reports that the applier stopped or that the journal cannot be read. Calls `moved`. May be
   * called from any thread.
   */
  void fail(int error, const char* call);

  /**
   * Has everything applied, makes a checkpoint and then pauses. `moved` is called, and `resting`
   * becomes true. From then on the journal's end is a checkpoint, and nobody reads the journal.
   */
  void rest();
  bool resting() const { return resting_.load(std::memory_order_acquire); }
  /** Ends the pause and continues where the feed was. */
  void wake_up();
  /** Ends the pause and continues at `at`. Everything that was added before is forgotten. */
  void restart(const JournalPoint& at);

  /** The cursor before which nothing in the journal is needed any more. */
  uint64_t freed() const { return freed_.load(std::memory_order_acquire); }
  /** The LSN of the last record before that cursor. */
  Lsn checkpointed() const { return checkpointed_; }
  /** The bytes of the journal after that cursor, whether or not they are in the page cache. */
  uint64_t backlog() const { return unfreed(added_); }
  /** Estimates how long `finish` would take now. */
  std::optional<int64_t> takeover_ns() const;
  uint64_t checkpoints() const { return checkpoints_.load(std::memory_order_relaxed); }
  /** How long it took to sync the files for the last checkpoint. */
  int64_t checkpoint_ns() const { return checkpoint_ns_; }
  /** How many bytes the applier got from the journal instead of from memory. */
  uint64_t read_back() const { return read_back_.load(std::memory_order_relaxed); }
  /** 0, or the errno that stopped the feed. `failed_call` names what failed. */
  int error() const { return error_.load(std::memory_order_acquire); }
  const char* failed_call() const { return failed_call_.load(std::memory_order_relaxed); }

  /**
   * Has everything applied, makes a checkpoint and ends the thread. Returns where that checkpoint
   * is.
   */
  Result<JournalPoint> finish();
  /** Ends the thread. The applier must not be waiting for anything, or must have been stopped. */
  void stop();

 private:
  struct Chunk {
    Buffer* buffer;
    size_t offset, size;
    JournalPoint at, end;
  };
  struct Unwritten {
    uint64_t cursor;  // where its gap begins
    Batch batch;
  };
  /** All buffers. Batches at the applier keep the pool alive. */
  struct Pool {
    std::mutex mutex;
    std::vector<std::unique_ptr<Buffer>> all;
  };

  void run();
  bool wait_for_work(std::unique_lock<std::mutex>& lock);
  void stand_still(std::unique_lock<std::mutex>& lock);
  void wait_for_records(std::unique_lock<std::mutex>& lock);
  bool from_memory(std::unique_lock<std::mutex>& lock);
  bool from_unwritten(std::unique_lock<std::mutex>& lock);
  bool lend(Buffer* buffer);
  bool from_journal(uint64_t limit);
  bool submit(Batch batch);
  void begin_at(const JournalPoint& checkpoint, const JournalPoint& end);
  uint64_t unfreed(uint64_t cursor) const { return cursor - std::min(cursor, freed()); }
  TakeoverTime::Reading reading() const;
  bool is_urgent() const;
  bool due() const;
  bool checkpoint();

  const Journal& journal_;
  ApplyTarget& target_;
  const FeedHooks hooks_;
  FeedOptions options_;
  std::thread thread_;
  TakeoverTime takeover_;
  std::shared_ptr<Pool> pool_ = std::make_shared<Pool>();

  std::mutex mutex_;  // locked before the pool's mutex
  std::condition_variable wake_;
  std::deque<Chunk> queue_;
  std::deque<Unwritten> unwritten_;
  JournalPoint end_;       // of what was added
  uint64_t gaps_end_ = 0;  // see close_gaps
  bool finishing_ = false;
  bool rest_wanted_ = false;
  bool gathering_ = false;  // the thread is waiting for more records to apply together
  size_t gathered_ = 0;     // bytes added since the thread last took some

  std::atomic<bool> stopping_{false};
  std::atomic<bool> urged_{false};
  std::atomic<bool> resting_{false};
  std::atomic<uint64_t> freed_{0};
  std::atomic<uint64_t> submitted_{0}, added_{0};  // the cursors of position_ and end_
  std::atomic<uint64_t> asked_{0};                 // a checkpoint should reach this cursor soon
  std::atomic<Lsn> checkpointed_{0};
  std::atomic<uint64_t> checkpoints_{0};
  std::atomic<int64_t> checkpoint_ns_{0};
  std::atomic<uint64_t> read_back_{0};
  std::atomic<int> error_{0};
  std::atomic<const char*> failed_call_{""};

  // Belongs to the feed's thread.
  JournalPoint position_;  // everything before it has been submitted
  uint64_t replay_end_ = 0;
  bool replaying_ = true;
  uint64_t since_bytes_ = 0;  // journal bytes submitted since the last checkpoint
  int64_t since_ns_ = 0;      // when the first of them was submitted
  int64_t checked_ns_ = 0;    // when the last checkpoint was made
  std::unique_ptr<JournalReader> reader_;
};

}  // namespace holdfast::replica
