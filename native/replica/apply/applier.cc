#include "replica/apply/applier.h"

#include <pthread.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "common/attention.h"
#include "common/stopwatch.h"
#include "replica/apply/changes.h"
#include "replica/apply/reserve.h"
#include "replica/apply/undo.h"
#include "replica/view/views.h"
#include "replica/wire/upheld.h"

namespace holdfast::replica {
namespace {

// If a change is left out for lack of disk space, the source keeps sending it again. These pauses
// limit the rate. The pause is short while more batches are queued, because one of them may free
// space.
constexpr std::chrono::microseconds short_pause{500}, long_pause{50'000};
constexpr uint64_t left_out_bytes_per_us = 32;
// How long a full disk waits for the space of views.
constexpr std::chrono::seconds views_limit{20};
// While less than this is queued, the applier lets the receiving thread go first.
constexpr uint64_t small_queue = 512u << 10;

struct Item {
  Batch batch;
  bool end_of_replay = false;
};

}  // namespace

struct Applier::Impl {
  Impl(Tree& t, Ids& i, ApplierOptions o, ApplierSink& s)
      : tree(t), ids(i), options(o), sink(s), changes(t, i, o.faults) {
    if (options.keep_orphans) changes.keep_orphans();
  }

  bool push(Item item);
  void loop();
  int run(const Item& item);
  int run_batch(const Batch& batch);
  int run_record(const Record& record);
  int change(const Record& record);
  bool make_room();
  bool has_views() const { return options.views != nullptr && options.views->any(); }
  void pin_views();
  int save_for_views(const Record& record);
  int save_undo(std::span<const uint8_t> records);
  int write_undo(std::span<const uint8_t> records);
  int end_resync(const JournalPoint& end);
  int check(const Record& record);
  void report(const Record& record, int error, const char* call);
  void count();

  Tree& tree;
  Ids& ids;
  const ApplierOptions options;
  ApplierSink& sink;
  Changes changes;  // used by the apply thread

  mutable std::mutex mutex;
  std::condition_variable wanted;  // signalled when something is queued, and by stop()
  std::condition_variable done;    // signalled when an item was applied, on failure, and by stop()
  std::deque<Item> queue;
  uint64_t queued = 0;  // bytes, including the batch that is being applied
  bool busy = false;
  bool stopping = false;
  bool failed = false;
  JournalPoint applied;
  JournalPoint settled;  // the latest point from which a replay may start (Changes::waits)
  ApplierCounters counters;
  Lsn last_point = 0;                     // LSN of the last checkpoint
  std::atomic<Lsn> saved{0};              // LSN of the one before it, already in the superblock
  uint64_t records = 0, differences = 0;  // apply thread only
  uint64_t left_out = 0;                  // apply thread only
  bool no_way_back = false;               // apply thread only; this resync gave up its undo log
  uint64_t compared_run = 0, compared_differing = 0;  // apply thread only; for one comparison
  bool had_views = false;                             // apply thread only; since the last make_room
  bool replaying = false;                             // apply thread only
  Lsn at_lsn = 0;                                     // LSN of the record being applied
  Record synced;                                      // this batch's `synced` record; pad = none
  std::atomic<bool> skips_checks{false};              // set by stop_comparing, and never cleared
  bool keeps_up = false;                              // apply thread only; little is queued
  Stopwatch busy_time;
  std::thread thread;
};

Applier::Applier(Tree& tree, Ids& ids, ApplierOptions options, ApplierSink& sink)
    : impl_(new Impl(tree, ids, options, sink)) {}

Applier::~Applier() {
  stop();
}

int Applier::start(const JournalPoint& from, ApplyMode mode) {
  Impl& in = *impl_;
  in.applied = in.settled = from;
  in.at_lsn = from.tail.lsn;
  in.replaying = mode != ApplyMode::normal;
  in.changes.on_missing([&in](const Missing& what) { in.sink.missing(what, in.at_lsn); });
  if (const int error = in.changes.begin(mode); error != 0) return error;
  in.thread = std::thread([&in] { in.loop(); });
  pthread_setname_np(in.thread.native_handle(), "apply");
  return 0;
}

int Applier::begin_resync(const JournalPoint& from) {
  Impl& in = *impl_;
  // This is safe because the thread is idle, and takes the mutex before it does anything.
  const std::lock_guard lock(in.mutex);
  if (in.busy || !in.queue.empty() || in.failed || in.stopping) return EBUSY;
  if (in.has_views()) in.options.views->end(ViewEnd::resync);
  if (const int error = in.changes.begin(ApplyMode::resync); error != 0) return error;
  in.applied = in.settled = from;
  in.at_lsn = from.tail.lsn;
  in.last_point = 0;
  in.saved = 0;
  in.no_way_back = false;
  return 0;
}

bool Applier::submit(Batch batch) {
  return impl_->push({std::move(batch), false});
}

bool Applier::end_replay() {
  return impl_->push({{}, true});
}

bool Applier::Impl::push(Item item) {
  std::unique_lock lock(mutex);
  const auto fits = [&] { return queued < options.max_queued || failed || stopping; };
  done.wait(lock, fits);
  if (failed || stopping) return false;
  queued += item.batch.records.size();
  queue.push_back(std::move(item));
  lock.unlock();
  wanted.notify_one();
  return true;
}

void Applier::stop_comparing() {
  impl_->skips_checks = true;
}

void Applier::pin_views() {
  const std::lock_guard lock(impl_->mutex);
  impl_->pin_views();
}

/** Pins views between two batches. The caller holds the mutex. */
void Applier::Impl::pin_views() {
  if (has_views() && !busy && !failed && changes.mode() == ApplyMode::normal)
    options.views->pin(applied.tail.lsn);
}

/** Pins the views whose moment lies before this record, and lets all save what it will change. */
int Applier::Impl::save_for_views(const Record& record) {
  if (!has_views() || changes.mode() != ApplyMode::normal) return 0;
  if (const Lsn last = record.head.lsn - 1; options.views->is_due(last)) {
    if (const int error = changes.flush_times(); error != 0) return error;
    options.views->pin(last);
  }
  had_views = true;
  // A takeover would not spend this time.
  busy_time.stop();
  options.views->before(record);
  busy_time.start();
  return 0;
}

uint64_t Applier::queued() const {
  std::lock_guard lock(impl_->mutex);
  return impl_->queued;
}

bool Applier::drain() {
  Impl& in = *impl_;
  std::unique_lock lock(in.mutex);
  in.done.wait(lock, [&] { return (in.queue.empty() && !in.busy) || in.failed || in.stopping; });
  return !in.failed && !in.stopping;
}

JournalPoint Applier::applied() const {
  std::lock_guard lock(impl_->mutex);
  return impl_->applied;
}

Result<JournalPoint> Applier::checkpoint() {
  JournalPoint point;
  {
    std::lock_guard lock(impl_->mutex);
    point = impl_->settled;
  }
  const Faults* faults = impl_->options.faults;
  if (faults != nullptr && faults->checkpoint_ahead) point.cursor += journal_block;
  impl_->saved = impl_->last_point;
  // Changes applied from here on may or may not be included in the sync. A replay can handle both.
  if (const int error = impl_->tree.sync_all(); error != 0) {
    return Result<JournalPoint>::failure(error, "syncfs");
  }
  if (const int error = impl_->ids.sync(); error != 0) {
    return Result<JournalPoint>::failure(error, "fdatasync(ids)");
  }
  impl_->last_point = point.tail.lsn;
  return Result<JournalPoint>::success(point);
}

ApplierCounters Applier::counters() const {
  std::lock_guard lock(impl_->mutex);
  return impl_->counters;
}

int64_t Applier::busy_ns() const {
  return impl_->busy_time.total_ns();
}

void Applier::stop() {
  {
    std::lock_guard lock(impl_->mutex);
    impl_->stopping = true;
  }
  impl_->wanted.notify_all();
  impl_->done.notify_all();
  if (impl_->thread.joinable()) impl_->thread.join();
}

void Applier::Impl::loop() {
  for (;;) {
    Item item;
    {
      std::unique_lock lock(mutex);
      wanted.wait(lock, [&] { return !queue.empty() || stopping; });
      if (stopping) return;
      item = std::move(queue.front());
      queue.pop_front();
      busy = true;
      keeps_up = queued < small_queue;
    }
    busy_time.start();
    const int error = run(item);
    busy_time.stop();
    {
      std::lock_guard lock(mutex);
      busy = false;
      failed = error != 0;
      queued -= item.batch.records.size();
      if (error == 0 && !item.end_of_replay) {
        applied = item.batch.end;
        counters.batches++;
      }
      if (error == 0 && !changes.waits()) settled = applied;
      if (failed) queue.clear();
      count();
      pin_views();
    }
    if (error == 0) {
      const Lsn lsn = applied.tail.lsn;
      if (item.end_of_replay) {
        sink.replayed(lsn);
      } else {
        sink.applied(lsn);
      }
    }
    done.notify_all();
    if (error != 0) return;
  }
}

/** Publishes the thread's own counters to other threads. The caller holds the mutex. */
void Applier::Impl::count() {
  counters.records = records;
  counters.differences = differences;
  counters.left_out = left_out;
  counters.bytes = changes.written();
  counters.displaced = changes.displaced();
  counters.skipped = changes.skipped();
}

int Applier::Impl::run(const Item& item) {
  changes.checkpointed(saved.load());
  int error = 0;
  if (item.end_of_replay) {
    replaying = false;
    // In a resync, missing files are still tolerated after the replay.
    if (changes.mode() == ApplyMode::replay) error = changes.end_replay();
  } else {
    error = run_batch(item.batch);
    if (error < 0) return -error;  // already reported
    if (error == 0) error = changes.flush_times();
    if (error == 0 && synced.kind == Kind::synced) {
      error = end_resync(item.batch.end);
      if (error < 0) return -error;
    }
  }
  if (error != 0) report(Record(), error, changes.call());
  return error;
}

/**
 * Returns 0, or -errno after reporting the error. If this is interrupted at any point, the record
 * is applied again, still in resync mode. That is harmless: the files already removed or
 * quarantined have no name on the source.
 */
int Applier::Impl::end_resync(const JournalPoint& end) {
  const auto fails = [this](int error, const char* call) {
    report(synced, error, call);
    return -error;
  };
  if (changes.mode() == ApplyMode::resync) {
    const auto run_end = [this] {
      return options.end_resync ? options.end_resync(changes, synced) : changes.end_resync(nullptr);
    };
    int ended = run_end();
    if (lacks_room(ended) && make_room()) ended = run_end();
    if (ended != 0) return fails(ended, "end of the resync");
    if (const int error = tree.sync_all(); error != 0) return fails(error, "syncfs");
    if (const int error = ids.sync(); error != 0) return fails(error, "fdatasync(ids)");
    if (replaying) {
      // It is unknown which of the records after this one a previous process has already applied.
      if (const int error = changes.begin(ApplyMode::replay); error != 0) {
        return fails(error, changes.call());
      }
    }
  }
  const int error = sink.synced(synced, end);
  return error == 0 ? 0 : fails(error, "super");
}

/**
 * Tries to free disk space after a change failed for lack of it. Returns false if that gained
 * nothing.
 */
bool Applier::Impl::make_room() {
  // A view may have gone by itself just now. Its blocks can be used again only after the file
  // system has committed that they are free.
  if ((std::exchange(had_views, false) || has_views()) &&
      options.views->free(ViewEnd::space, views_limit))
    return tree.sync_all() == 0;
  if (release_reserve(tree)) return true;
  if (changes.mode() != ApplyMode::resync || !options.make_room) return false;
  bool any = false;
  const int error = options.make_room(changes, any);
  no_way_back = no_way_back || error == 0;
  return error == 0 && any;
}

/**
 * Saves the current state of everything that these records change, before any of them is applied.
 */
int Applier::Impl::save_undo(std::span<const uint8_t> left) {
  int error = write_undo(left);
  while (lacks_room(error) && make_room()) error = write_undo(left);
  // Once the undo log has been given up, a failure to write to it does not matter.
  return no_way_back && (lacks_room(error) || error == EBADF) ? 0 : error;
}

int Applier::Impl::write_undo(std::span<const uint8_t> left) {
  if (changes.mode() != ApplyMode::resync || options.undo == nullptr) return 0;
  if (options.faults != nullptr && options.faults->undo_skipped) return 0;
  std::vector<Record> changing;
  Record record;
  while (!left.empty()) {
    if (parse_record(left, record, true) != ParseStatus::ok) return EBADMSG;
    left = left.subspan(std::min<size_t>(record.head.size, left.size()));
    if (record.kind == Kind::pad || record.kind == Kind::check) continue;
    changing.push_back(record);
  }
  // Pending times must be set first, or the undo log would save outdated ones.
  if (const int error = changes.flush_times(); error != 0) return error;
  return changing.empty() ? 0 : options.undo->before(changing);
}

void Applier::Impl::report(const Record& record, int error, const char* call) {
  sink.failed({record.head.lsn, record.head.file, record.kind, error, call});
}

/** Returns 0, or -errno after reporting the error. */
int Applier::Impl::run_batch(const Batch& batch) {
  std::span<const uint8_t> left = batch.records;
  Record record, held;
  synced = Record();
  if (const int error = save_undo(left); error != 0) {
    report(record, error, "undo");
    return -error;
  }
  bool holding = false;  // for a planted bug: `held` is applied after the next record
  while (!left.empty()) {
    if (parse_record(left, record, true) != ParseStatus::ok) {
      report(record, EBADMSG, "record");
      return -EBADMSG;
    }
    left = left.subspan(std::min<size_t>(record.head.size, left.size()));
    if (record.kind == Kind::pad) continue;
    if (options.faults != nullptr && options.faults->reorder_apply && !holding && !left.empty()) {
      held = record;
      holding = true;
      continue;
    }
    const Record* order[2] = {&record, holding ? &held : nullptr};
    if (holding && held.head.file != record.head.file) std::swap(order[0], order[1]);
    holding = false;
    for (const Record* each : order) {
      if (each == nullptr) continue;
      if (!UPHELD(options.faults, each->head.lsn == at_lsn + 1)) {
        report(*each, invariant_error, "order of records");
        return -invariant_error;
      }
      if (const int error = run_record(*each); error != 0) {
        report(*each, error, changes.call());
        return -error;
      }
    }
  }
  // The end of the batch counts as applied from now on, and a checkpoint frees the journal up to
  // it.
  if (UPHELD(options.faults, at_lsn == batch.end.tail.lsn)) return 0;
  report(record, invariant_error, "end of a batch");
  return -invariant_error;
}

int Applier::Impl::run_record(const Record& record) {
  if (keeps_up) {
    // A takeover would not spend this time.
    busy_time.stop();
    Attention::make_way();
    busy_time.start();
  }
  records++;
  at_lsn = record.head.lsn;
  if (record.kind == Kind::synced) {
    synced = record;
    return 0;
  }
  if (record.kind != Kind::check) return change(record);
  busy_time.stop();
  const int error = check(record);
  busy_time.start();
  return error;
}

int Applier::Impl::change(const Record& record) {
  if (const int error = save_for_views(record); error != 0) return error;
  int error = changes.apply(record);
  while (lacks_room(error) && make_room()) error = changes.apply_again(record);
  if (!lacks_room(error) || changes.mode() != ApplyMode::resync || !no_way_back) return error;
  changes.leave_out(record);
  left_out++;
  std::unique_lock lock(mutex);
  const std::chrono::microseconds pause =
      (queue.empty() ? long_pause : short_pause) +
      std::chrono::microseconds(record.head.size / left_out_bytes_per_us);
  wanted.wait_for(lock, pause, [this] { return stopping; });
  return 0;
}

/**
 * Compares part of a file with the hashes in a check record. A replay skips this, because its files
 * may be newer than the record. A resync always compares: the source sends statements for every
 * difference, and a part that is equal at any moment becomes correct with the records that follow.
 */
int Applier::Impl::check(const Record& record) {
  CheckBody body;
  std::span<const uint8_t> hashes;
  if (!parse_check(record.data, body, hashes)) return EBADMSG;
  if (changes.mode() == ApplyMode::replay) return 0;
  const std::atomic<bool>* skips = changes.mode() == ApplyMode::resync ? nullptr : &skips_checks;
  const auto skipped = [skips] { return skips != nullptr && skips->load(); };
  if (skipped()) return 0;
  CheckResult result{};
  result.run = body.run;
  result.lsn = record.head.lsn;
  if (body.run != compared_run) {
    // The previous comparison had no end record: it belonged to a resync or was interrupted.
    compared_run = body.run;
    compared_differing = 0;
  }
  if (body.kind == static_cast<uint32_t>(Check::end)) {
    result.kind = body.kind;
    result.file = record.head.file;
    result.differences = std::exchange(compared_differing, 0);
    sink.checked(result);
    return 0;
  }
  if (const int error = changes.flush_times(record.head.file); error != 0) return error;
  if (compare(tree, ids, record.head.file, body, hashes, result, skips) || skipped()) return 0;
  differences++;
  compared_differing++;
  sink.checked(result);
  return 0;
}

}  // namespace holdfast::replica
