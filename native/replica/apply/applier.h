#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <span>

#include "common/result.h"
#include "replica/apply/changes.h"
#include "replica/files/tree.h"
#include "replica/files/verify.h"
#include "replica/state/ids.h"
#include "replica/state/journal.h"
#include "replica/wire/record.h"

/**
 * Applies records to the files of the secondary, in the order of their LSNs, on a thread of its
 * own.
 *
 *   applier.start(checkpoint, ApplyMode::replay);  // from the superblock's checkpoint
 *   applier.submit(…) for everything in the journal
 *   applier.end_replay();                    // from here on, anything unexpected is an error
 *   applier.submit(…) for what the receiver has made durable
 *   applier.checkpoint() now and then; applier.stop()
 *
 * In a resync (ApplyMode::resync), the undo log is written before each batch, up to the record
 * `synced`, which is the last one of its batch.
 *
 * If a change does not fit on the disk, the applier ends all views, and then releases the reserve
 * (reserve.h). If that is not enough, it fails, except in a resync: there it gives up the undo log
 * and removes the files that only the log needed. Changes that still do not fit are left out and
 * reported until there is space.
 */
namespace holdfast::replica {

struct Faults;
class Undo;
class Views;

/** Complete, validated records (parse_record, follows), in order and without gaps. */
struct Batch {
  std::shared_ptr<const void> memory;  // keeps `records` alive
  std::span<const uint8_t> records;    // pads are skipped
  JournalPoint end;                    // where the journal continues after them
};

struct ApplierOptions {
  uint64_t max_queued = 32u << 20;  // bytes of records; `submit` waits while more are queued
  const Faults* faults = nullptr;   // tests only
  Undo* undo = nullptr;             // undo log of a resync; null = none is written
  Views* views = nullptr;           // null = there are none
  bool keep_orphans = false;        // the copy is not whole (Changes::keep_orphans)
  /**
   * Ends a resync (Changes::end_resync) and durably keeps those files of the orphanage that must
   * not be lost. If null, none is kept. Returns 0 or errno.
   */
  std::function<int(Changes& changes, const Record& synced)> end_resync;
  /**
   * Gives up the undo log of a resync to free disk space (TargetFiles::make_room), and sets `any`
   * if that freed some. If null, the log is kept. Returns 0 or errno.
   */
  std::function<int(Changes& changes, bool& any)> make_room;
};

/** Why applying stopped. */
struct ApplyFailure {
  Lsn lsn = 0;
  FileId file = 0;
  Kind kind = Kind::pad;
  int error = 0;
  const char* call = "";  // the call or the step that failed
};

/**
 * Receives the applier's reports. The methods run on the applier's thread, so they must not wait
 * for the applier.
 */
class ApplierSink {
 public:
  virtual ~ApplierSink() = default;
  /** Everything up to this LSN is in the file system, including mtimes. Called once per batch. */
  virtual void applied(Lsn lsn) = 0;
  /** The replay has ended. The orphanage is gone, unless its files are kept for a resync. */
  virtual void replayed(Lsn lsn) = 0;
  /** Nothing more will be applied: this copy counts as `failed`. */
  virtual void failed(const ApplyFailure& failure) = 0;
  /**
   * Called for each difference that a check record finds, and at the end of a comparison (kind
   * `end`).
   */
  virtual void checked(const CheckResult& result) = 0;
  /** In a resync: the record with this LSN refers to a file or a name that does not exist here. */
  virtual void missing(const Missing& what, Lsn lsn) = 0;
  /**
   * The `synced` record was applied. After a resync, the orphanage has been emptied and everything
   * is durable: a replay may start at `end`, and the records that follow are applied normally.
   * Returns 0, or errno if this cannot be saved.
   */
  virtual int synced(const Record& record, const JournalPoint& end) = 0;
};

struct ApplierCounters {
  uint64_t records = 0;
  uint64_t bytes = 0;  // bytes of file data written
  uint64_t batches = 0;
  uint64_t displaced = 0;  // files and directories moved out of the way
  uint64_t skipped = 0;    // in a replay or resync: changes skipped because a file does not exist
  uint64_t differences = 0;
  uint64_t left_out = 0;  // in a resync: changes left out so far for lack of disk space
};

class Applier {
 public:
  /** `tree`, `ids` and `sink` must outlive the applier. */
  Applier(Tree& tree, Ids& ids, ApplierOptions options, ApplierSink& sink);
  ~Applier();
  Applier(const Applier&) = delete;
  Applier& operator=(const Applier&) = delete;

  /**
   * Starts applying after `from`. In a replay or a resync, the file system may be in any state
   * between `from` and the end of the records submitted before `end_replay`. Returns 0, or errno if
   * it cannot look for the leftovers of an interrupted replay.
   */
  int start(const JournalPoint& from, ApplyMode mode);
  /** Continues after `from`, in resync mode. Call `drain` first. Returns 0 or errno. */
  int begin_resync(const JournalPoint& from);

  /**
   * Queues a batch. Waits while `max_queued` bytes or more are queued, so one batch is always
   * accepted. Returns false if applying failed or was stopped. Only one thread may call it at a
   * time.
   */
  bool submit(Batch batch);
  /**
   * Marks the end of the replay after the batches submitted so far. Waits and fails like `submit`.
   */
  bool end_replay();

  /**
   * Skips the check records of `verify` from now on, including those that are queued and the record
   * that ends a comparison, so that no result is reported for it. The check records of a resync are
   * still compared, because they decide what the source sends. Any thread may call this.
   */
  void stop_comparing();

  /** Call this after adding a view, because an idle applier would not pin it. Any thread may. */
  void pin_views();

  /** Returns the number of bytes queued. */
  uint64_t queued() const;
  /**
   * Waits until everything submitted is applied. Returns false if applying failed or was stopped.
   */
  bool drain();

  /** The point up to which everything is in the file system (perhaps only in the page cache). */
  JournalPoint applied() const;
  /**
   * Makes what has been applied durable: first the file systems (syncfs), then the ids. Returns the
   * point from which a replay has to start. Save it before the next call, then free the journal up
   * to it. While a directory waits for the end of a replay (changes.h), that point does not
   * advance. Applying continues meanwhile. Any thread may call this, but only one at a time.
   */
  Result<JournalPoint> checkpoint();

  ApplierCounters counters() const;
  /** The time spent on applying so far, without comparisons, which a takeover skips. */
  int64_t busy_ns() const;
  /** Ends the thread after its current batch. Drops the queue: its records are in the journal. */
  void stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::replica
