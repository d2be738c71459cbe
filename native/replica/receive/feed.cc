#include "replica/receive/feed.h"

#include <sched.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "common/clock.h"
#include "replica/wire/upheld.h"

namespace holdfast::replica {
namespace {

// How many chunks may wait in memory. Small ones share a buffer, because each fsync makes one.
constexpr size_t max_chunks = 4096;
// Records read from the journal are submitted in pieces of about this size.
constexpr size_t piece_bytes = 1u << 20;
// Time between two checkpoints while the journal is full, because each of them may free only a
// little.
constexpr int64_t urgent_ns = 50 * ns_per_ms;
// When records arrive one fsync at a time, a few of them are applied together. Nobody waits for
// that, and two thread switches for each record would cost processor time that the next fsync
// needs.
constexpr std::chrono::milliseconds gather_time{5};
constexpr size_t gather_bytes = 256 * 1024;
// The receiver has one buffer and will soon need another, so the applier may not have those two.
constexpr unsigned most_lent = Feed::buffers - 2;

/** While this exists, the calling thread does not preempt another one when it wakes up. */
class Unhurried {
 public:
  Unhurried() : changed_(sched_getscheduler(0) == SCHED_OTHER && set_policy(SCHED_BATCH)) {}
  ~Unhurried() {
    if (changed_) set_policy(SCHED_OTHER);
  }

 private:
  static bool set_policy(int policy) {
    const sched_param none{};
    return sched_setscheduler(0, policy, &none) == 0;
  }

  const bool changed_;
};

}  // namespace

Feed::Feed(const Journal& journal, ApplyTarget& target, FeedHooks hooks)
    : journal_(journal), target_(target), hooks_(std::move(hooks)) {
  for (unsigned i = 0; i < buffers; i++) {
    pool_->all.push_back(std::make_unique<Buffer>());
    pool_->all.back()->memory = AlignedBuffer(buffer_bytes, false);
  }
}

Feed::~Feed() {
  stop();
}

void Feed::start(const JournalPoint& checkpoint, const JournalPoint& end,
                 const FeedOptions& options) {
  options_ = options;
  begin_at(checkpoint, end);
  replay_end_ = end.cursor;
  thread_ = std::thread([this] { run(); });
}

void Feed::begin_at(const JournalPoint& checkpoint, const JournalPoint& end) {
  position_ = checkpoint;
  end_ = end;
  added_ = end.cursor;
  freed_ = submitted_ = asked_ = checkpoint.cursor;
  checkpointed_ = checkpoint.tail.lsn;
  gaps_end_ = 0;
  checkpoint_ns_ = 0;
}

Feed::Buffer* Feed::take() {
  const std::lock_guard lock(mutex_);
  const std::lock_guard pool_lock(pool_->mutex);
  for (int attempt = 0; attempt < 2; attempt++) {
    for (const auto& buffer : pool_->all) {
      if (buffer->users > 0) continue;
      buffer->users = 1;
      return buffer.get();
    }
    for (const Chunk& chunk : queue_) chunk.buffer->users--;
    queue_.clear();
  }
  return nullptr;  // the receiver has more than two buffers
}

void Feed::drop(Buffer* buffer) {
  const std::lock_guard lock(pool_->mutex);
  buffer->users--;
}

void Feed::add(Buffer* buffer, size_t offset, size_t size, const JournalPoint& at,
               const JournalPoint& end) {
  bool wake = false;
  {
    const std::lock_guard lock(mutex_);
    end_ = end;
    added_ = end.cursor;
    gathered_ += size;
    wake = !gathering_ || gathered_ >= gather_bytes;
    if (queue_.size() < max_chunks) {
      const std::lock_guard pool_lock(pool_->mutex);
      buffer->users++;
      queue_.push_back({buffer, offset, size, at, end});
    }
  }
  if (wake) wake_.notify_one();
}

void Feed::add_unwritten(std::span<const uint8_t> records, const JournalPoint& at,
                         const JournalPoint& end) {
  const auto copy = std::make_shared<std::vector<uint8_t>>(records.begin(), records.end());
  {
    const std::lock_guard lock(mutex_);
    end_ = end;
    added_ = end.cursor;
    gathered_ += records.size();
    unwritten_.push_back({at.cursor, {copy, *copy, end}});
  }
  wake_.notify_one();
}

void Feed::close_gaps(uint64_t cursor) {
  {
    const std::lock_guard lock(mutex_);
    gaps_end_ = cursor;
  }
  wake_.notify_one();
}

void Feed::urge() {
  {
    const std::lock_guard lock(mutex_);
    urged_ = true;
  }
  wake_.notify_one();
}

void Feed::ask_checkpoint() {
  {
    const std::lock_guard lock(mutex_);
    // An earlier request is served first, or constant writing could postpone it for ever.
    if (asked_ <= freed_) asked_ = end_.cursor;
  }
  wake_.notify_one();
}

TakeoverTime::Reading Feed::reading() const {
  return {boot_ns(), target_.busy_ns(), hooks_.written ? hooks_.written() : std::nullopt};
}

std::optional<int64_t> Feed::takeover_ns() const {
  return takeover_.estimate_ns(reading(), backlog(), unfreed(submitted_));
}

void Feed::fail(int error, const char* call) {
  int none = 0;
  {
    const std::lock_guard lock(mutex_);
    failed_call_.store(error_ == 0 ? call : failed_call(), std::memory_order_relaxed);
    error_.compare_exchange_strong(none, error);
  }
  wake_.notify_one();
  if (none == 0 && hooks_.moved) hooks_.moved();
}

void Feed::rest() {
  {
    const std::lock_guard lock(mutex_);
    rest_wanted_ = true;
  }
  wake_.notify_one();
}

void Feed::wake_up() {
  {
    const std::lock_guard lock(mutex_);
    rest_wanted_ = false;
  }
  wake_.notify_one();
}

void Feed::restart(const JournalPoint& at) {
  {
    const std::lock_guard lock(mutex_);
    for (const Chunk& chunk : queue_) drop(chunk.buffer);
    queue_.clear();
    begin_at(at, at);
    since_bytes_ = 0;
    gathered_ = 0;
    urged_ = false;
    reader_.reset();
    rest_wanted_ = false;
    resting_ = false;
  }
  wake_.notify_one();
}

Result<JournalPoint> Feed::finish() {
  {
    const std::lock_guard lock(mutex_);
    finishing_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
  if (error() != 0) return Result<JournalPoint>::failure(error(), failed_call());
  // Something else has stopped the applier.
  if (freed_ != end_.cursor) return Result<JournalPoint>::failure(ECANCELED, "apply");
  return Result<JournalPoint>::success(end_);
}

void Feed::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void Feed::run() {
  std::unique_lock lock(mutex_);
  bool finished = false;
  while (!stopping_ && error_ == 0 && !finished) {
    // The applier gets what has arrived first, so that it has work while gaps are closed.
    if (due() || (gaps_end_ > freed_ && position_.cursor == end_.cursor)) {
      lock.unlock();
      checkpoint();
      lock.lock();
    } else if (replaying_ && position_.cursor >= replay_end_) {
      replaying_ = false;
      lock.unlock();
      const bool taken = target_.end_replay();
      lock.lock();
      if (!taken) break;
    } else if (position_.cursor < end_.cursor) {
      if (from_unwritten(lock) || from_memory(lock)) continue;
      uint64_t limit = queue_.empty() ? end_.cursor : queue_.front().at.cursor;
      // The chunk could not be lent, because the applier has enough buffers. Read the same records
      // from the journal.
      if (limit == position_.cursor) limit = queue_.front().end.cursor;
      if (!unwritten_.empty()) limit = std::min(limit, unwritten_.front().cursor);
      if (replaying_) limit = std::min(limit, replay_end_);
      lock.unlock();
      from_journal(limit);
      lock.lock();
    } else if (rest_wanted_ && !finishing_) {
      stand_still(lock);
    } else {
      finished = !wait_for_work(lock);
    }
  }
  lock.unlock();
  if (finished && target_.drain()) checkpoint();
}

/**
 * Everything has been submitted. Waits until it is applied, makes a checkpoint, and then pauses.
 */
void Feed::stand_still(std::unique_lock<std::mutex>& lock) {
  lock.unlock();
  const bool there = target_.drain() && checkpoint() && freed_ == position_.cursor;
  if (there) {
    resting_.store(true, std::memory_order_release);
    if (hooks_.moved) hooks_.moved();
  }
  lock.lock();
  if (!there) {
    // The applier failed, and reports why through `fail`.
    if (error_ == 0) stopping_ = true;
    return;
  }
  wake_.wait(lock, [this] { return !rest_wanted_ || stopping_ || finishing_ || error_ != 0; });
  resting_ = false;
}

/** Waits for records or until a checkpoint is due. Returns false if nothing more will come. */
bool Feed::wait_for_work(std::unique_lock<std::mutex>& lock) {
  if (finishing_) return false;
  wait_for_records(lock);
  if (position_.cursor < end_.cursor) {
    // The applier makes way only for a receiving thread that has yielded, not for a preempted one.
    const Unhurried unhurried;
    gathering_ = true;
    wake_.wait_for(lock, gather_time, [this] {
      return stopping_ || finishing_ || urged_ || error_ != 0 || gathered_ >= gather_bytes;
    });
    gathering_ = false;
  }
  gathered_ = 0;
  return true;
}

void Feed::wait_for_records(std::unique_lock<std::mutex>& lock) {
  const auto ready = [this] {
    return stopping_ || finishing_ || rest_wanted_ || error_ != 0 ||
           position_.cursor < end_.cursor || gaps_end_ > freed_ || due();
  };
  const auto ready_or_urgent = [&] { return ready() || is_urgent(); };
  if (is_urgent()) {
    wake_.wait_for(lock, std::chrono::nanoseconds(urgent_ns), ready);
  } else if (since_bytes_ == 0) {
    wake_.wait(lock, ready_or_urgent);
  } else {
    const int64_t left = since_ns_ + options_.checkpoint_ms * ns_per_ms - boot_ns();
    wake_.wait_for(lock, std::chrono::nanoseconds(std::max<int64_t>(left, 0)), ready_or_urgent);
  }
}

/** Submits the next records if they are in memory. */
bool Feed::from_memory(std::unique_lock<std::mutex>& lock) {
  while (!queue_.empty() && queue_.front().end.cursor <= position_.cursor) {
    drop(queue_.front().buffer);  // these records were read from the journal
    queue_.pop_front();
  }
  if (queue_.empty() || queue_.front().at.cursor != position_.cursor) return false;
  const Chunk chunk = queue_.front();
  if (!lend(chunk.buffer)) return false;
  queue_.pop_front();
  lock.unlock();
  reader_.reset();
  // The batch takes over the chunk's use of the buffer.
  std::shared_ptr<const void> memory(chunk.buffer, [pool = pool_](Buffer* buffer) {
    const std::lock_guard pool_lock(pool->mutex);
    buffer->users--;
    buffer->lent--;
  });
  submit({std::move(memory), {chunk.buffer->memory.data() + chunk.offset, chunk.size}, chunk.end});
  lock.lock();
  return true;
}

/** Submits the next records if they have bypassed the journal. */
bool Feed::from_unwritten(std::unique_lock<std::mutex>& lock) {
  if (unwritten_.empty() || unwritten_.front().cursor != position_.cursor) return false;
  Batch batch = std::move(unwritten_.front().batch);
  unwritten_.pop_front();
  lock.unlock();
  reader_.reset();
  submit(std::move(batch));
  lock.lock();
  return true;
}

/** Counts the buffer as lent. Returns false if the applier already has as many others as it may. */
bool Feed::lend(Buffer* buffer) {
  const std::lock_guard lock(pool_->mutex);
  const auto lent = [](const std::unique_ptr<Buffer>& each) { return each->lent > 0; };
  if (buffer->lent == 0 && std::ranges::count_if(pool_->all, lent) >= most_lent) return false;
  buffer->lent++;
  return true;
}

/** Submits what the journal has before `limit`, which must be where a write ends. */
bool Feed::from_journal(uint64_t limit) {
  if (reader_ == nullptr) reader_ = std::make_unique<JournalReader>(journal_, position_);
  auto piece = std::make_shared<std::vector<uint8_t>>();
  const auto send = [&](const JournalPoint& end) {
    const std::span<const uint8_t> records(piece->data(), piece->size());
    read_back_ += piece->size();
    const bool taken =
        submit({std::exchange(piece, std::make_shared<std::vector<uint8_t>>()), records, end});
    if (due()) checkpoint();
    return taken && !stopping_ && error_ == 0;
  };
  for (;;) {
    Record record;
    std::span<const uint8_t> bytes;
    const Result<bool> next = reader_->next(limit, record, bytes);
    if (!next.ok()) {
      fail(next.error, next.call);
      return false;
    }
    if (!next.value) break;
    // A piece may end only where a recovery could begin.
    const bool begins = reader_->start().tail.lsn + 1 == record.head.lsn;
    if (begins && piece->size() >= piece_bytes && !send(reader_->start())) return false;
    piece->insert(piece->end(), bytes.begin(), bytes.end());
    // The end of a resync ends a batch, just as it ended a write (intake.h).
    if (record.kind == Kind::synced && !send(reader_->point())) return false;
  }
  if (reader_->point().cursor != limit) {
    fail(EBADMSG, "journal");  // something that was durable is gone
    return false;
  }
  return send(reader_->point());
}

bool Feed::submit(Batch batch) {
  const JournalPoint end = batch.end;
  const uint64_t size = end.cursor - position_.cursor;
  if (!target_.submit(std::move(batch))) {
    // The applier reports why through `fail`, before or after this.
    stopping_ = true;
    return false;
  }
  position_ = end;
  submitted_ = end.cursor;
  if (since_bytes_ == 0) since_ns_ = boot_ns();
  since_bytes_ += size;
  return true;
}

/** Returns true if somebody waits for the next checkpoint. */
bool Feed::is_urgent() const {
  const uint64_t asked = asked_;
  return urged_ || (asked > freed_ && asked <= position_.cursor);
}

/** Returns true if a checkpoint should be made now. */
bool Feed::due() const {
  const int64_t now = boot_ns();
  if (is_urgent() && now - checked_ns_ >= urgent_ns) return true;
  return since_bytes_ >= options_.checkpoint_bytes ||
         (since_bytes_ > 0 && now - since_ns_ >= options_.checkpoint_ms * ns_per_ms);
}

bool Feed::checkpoint() {
  const int64_t began_ns = boot_ns();
  takeover_.begin_checkpoint(reading());
  const Result<JournalPoint> point = target_.checkpoint();
  takeover_.end_checkpoint(reading(), point.ok() ? unfreed(point.value.cursor) : 0);
  checked_ns_ = boot_ns();
  checkpoint_ns_ = checked_ns_ - began_ns;
  since_bytes_ = 0;
  if (!point.ok()) {
    fail(point.error, point.call);
    return false;
  }
  if (!UPHELD(journal_.faults(), point.value.cursor <= position_.cursor)) {
    fail(invariant_error, "checkpoint");
    return false;
  }
  if (point.value.cursor > freed_) {
    const int error = hooks_.save(point.value);
    if (error != 0) {
      fail(error, "super");
      return false;
    }
    urged_ = false;
    freed_.store(point.value.cursor, std::memory_order_release);
    checkpointed_ = point.value.tail.lsn;
    checkpoints_++;
    if (hooks_.moved) hooks_.moved();
  }
  // What was submitted but is not applied yet needs another checkpoint.
  if (point.value.cursor < position_.cursor) {
    since_bytes_ = 1;
    since_ns_ = checked_ns_;
    // That much could keep the primary slowed down while the disk is idle.
    if (unfreed(position_.cursor) >= options_.checkpoint_bytes) asked_ = position_.cursor;
  }
  return true;
}

}  // namespace holdfast::replica
