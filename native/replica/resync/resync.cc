#include "replica/resync/resync.h"

#include <pthread.h>
#include <time.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "replica/resync/resync_pace.h"
#include "replica/resync/stater.h"

namespace holdfast::replica {
namespace {

// If more pieces of work than this are left, no new directory is started, so that the work from its
// names does not pile up.
constexpr uint64_t most_items = 4096;
// Each statement of a name may come back as more work. If the source ran further ahead of the
// target than this, that work would grow with the tree, and so would the target's orphanage.
constexpr uint64_t most_statements = 8192;
// The p99 covers a whole second and takes time to compute, so it is not read for every piece.
constexpr int64_t p99_every_ns = 100'000'000;
constexpr auto poll = std::chrono::milliseconds(1);
constexpr auto poll_most = std::chrono::milliseconds(50);

int64_t now_ns() {
  timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

/** Wakes the thread. Shared with the log, which may call after the waiting side is gone. */
struct Bell {
  std::mutex mutex;
  std::condition_variable changed;
  uint64_t rings = 0;
  uint64_t answers = 0;  // how often the log said to try again

  void ring(uint64_t answer = 0) {
    const std::lock_guard lock(mutex);
    rings++;
    answers += answer;
    changed.notify_all();
  }
  uint64_t heard() {
    const std::lock_guard lock(mutex);
    return answers;
  }
};

void room_again(void* context, uint64_t, int) {
  const std::unique_ptr<std::shared_ptr<Bell>> bell(static_cast<std::shared_ptr<Bell>*>(context));
  (*bell)->ring(1);
}

}  // namespace

struct Resync::Impl {
  Impl(Tree& tree, const Ids& all_ids, Locks& locks, Log& to, ResyncStream& from, Dirty& set,
       Events& to_say, ResyncProgress& shown)
      : ids(all_ids),
        log(to),
        stream(from),
        dirty(set),
        events(to_say),
        progress(shown),
        stater(tree, all_ids, locks, to, [this](size_t bytes) { return room(bytes); }) {}

  void run();
  bool step();
  bool work(const WorkItem& item);
  bool piece(const WorkItem& item);
  bool walk_on();
  bool state_names(std::vector<FileId> folders);
  bool compare_everything(uint64_t from);
  bool compare_one(const IdEntry& entry);
  bool one_was_wrong(int error);
  bool nothing_left();
  int room(size_t bytes);
  bool await_turn();
  bool sleep(std::chrono::nanoseconds time);
  void account();
  bool is_ahead(uint64_t most_bytes);
  void touch_all_of(FileId file);

  const Ids& ids;
  Log& log;
  ResyncStream& stream;
  Dirty& dirty;
  Events& events;
  ResyncProgress& progress;
  Stater stater;

  ResyncOptions options;
  std::function<void()> whole;
  std::function<void(int, const char*)> failed;
  std::mutex thread_mutex;  // held by start and stop
  std::thread thread;
  std::atomic<bool> running{false};
  std::atomic<bool> stopping{false};
  const std::shared_ptr<Bell> bell = std::make_shared<Bell>();

  // Only the resync thread uses the members below.
  std::optional<Pace> pace;
  int64_t p99_ns = 0, p99_at_ns = 0;
  uint64_t left_items = 0;
  std::optional<ListingWalk> walk;
  std::deque<Stated> sent;  // the totals after each piece that is not applied yet
  Stated applied;           // the totals after the last piece that is
  Stated counted;
};

/** Sleeps for this time, or until the bell rings. Returns false if the resync is being stopped. */
bool Resync::Impl::sleep(std::chrono::nanoseconds time) {
  std::unique_lock lock(bell->mutex);
  const uint64_t heard = bell->rings;
  bell->changed.wait_for(lock, time, [&] { return stopping.load() || bell->rings != heard; });
  return !stopping;
}

int Resync::Impl::room(size_t bytes) {
  while (!stopping) {
    auto context = std::make_unique<std::shared_ptr<Bell>>(bell);
    const uint64_t heard = bell->heard();
    if (log.reserve(bytes, Waiter{room_again, context.get(), 0})) return 0;
    context.release();  // room_again deletes it
    log.push();
    std::unique_lock lock(bell->mutex);
    bell->changed.wait(lock, [&] { return stopping.load() || bell->answers != heard; });
    lock.unlock();
    // A log that is being stopped never has room again, and says so at once.
    if (!sleep(poll)) break;
  }
  return ECANCELED;
}

/** Returns true if too many bytes or statements have not been applied yet. */
bool Resync::Impl::is_ahead(uint64_t most_bytes) {
  for (const Lsn lsn = stream.applied(); !sent.empty() && sent.front().last <= lsn;) {
    applied = sent.front();
    sent.pop_front();
  }
  return counted.bytes - applied.bytes >= most_bytes ||
         counted.records - applied.records >= most_statements;
}

/** Waits until the next piece may be sent. Returns false if the resync is being stopped. */
bool Resync::Impl::await_turn() {
  for (;;) {
    if (stopping) return false;
    const int64_t now = now_ns();
    if (now - p99_at_ns >= p99_every_ns) {
      p99_ns = stream.change_p99_ns();
      p99_at_ns = now;
    }
    pace->set_speed(stream.speed());
    const int64_t due = pace->due_ns(now, p99_ns);
    progress.rate = pace->rate(now);
    progress.rate_forecasts = pace->rate_forecasts(now, progress.left_bytes, left_items);
    const uint64_t size = stream.ring_size();
    const uint64_t share = options.ring_share != 0 ? options.ring_share : resync_window(size);
    // A quarter of the ring is left to the application's changes, whatever fills the rest.
    const bool full =
        is_ahead(std::max<uint64_t>(share, 1)) || stream.ring_used() > size - size / 4;
    if (due <= now && !full) return true;
    log.push();
    const auto pause = std::chrono::nanoseconds(std::max<int64_t>(due - now, 0));
    sleep(full ? std::max<std::chrono::nanoseconds>(pause, poll)
               : std::min<std::chrono::nanoseconds>(pause, std::chrono::milliseconds(250)));
  }
}

/**
 * Updates the progress figures and the bytes in flight with what was appended since the last call.
 */
void Resync::Impl::account() {
  const Stated& now = stater.stated();
  const uint64_t bytes = now.bytes - counted.bytes;
  if (bytes == 0) return;
  sent.push_back(now);
  progress.sent_bytes += bytes;
  progress.read_bytes += now.read_bytes - counted.read_bytes;
  progress.statements += now.records - counted.records;
  progress.last_statement = now.last;
  counted = now;
  pace->sent(now_ns(), bytes);
  log.push();
}

/** Ends the resync because of an error. Returns false. */
bool Resync::Impl::one_was_wrong(int error) {
  if (error != ECANCELED || !stopping) {
    stopping = true;
    failed(error, stater.call());
  }
  return false;
}

bool Resync::Impl::walk_on() {
  const int error = stater.listing(*walk);
  account();
  if (error != 0) return one_was_wrong(error);
  if (walk->done) walk.reset();
  return true;
}

/**
 * States all names below the folders, from the top. A target adopts a file of its own only if it
 * hears of the name before the inode; otherwise, it needs room for a second copy. Nothing else
 * depends on this, so it is not continued after an interruption.
 */
bool Resync::Impl::state_names(std::vector<FileId> folders) {
  while (!folders.empty()) {
    ListingWalk names;
    names.directory = folders.back();
    folders.pop_back();
    while (!names.done) {
      if (!await_turn()) return false;
      const int error = stater.listing(names);
      account();
      if (error != 0) return one_was_wrong(error);
    }
    folders.insert(folders.end(), names.folders.begin(), names.folders.end());
  }
  return true;
}

/** Sends or compares one piece of a range, and puts the rest back. */
bool Resync::Impl::piece(const WorkItem& item) {
  uint64_t done = item.to;
  const int error =
      item.what == Work::data
          ? stater.data(item.file, item.from, item.to, pace->piece(), done)
          : stater.compare(item.file, item.from, item.to, options.piece, options.run, done);
  account();
  if (error != 0) {
    dirty.give_back(item);
    return one_was_wrong(error);
  }
  WorkItem rest = item;
  rest.from = done;
  if (done < item.to) {
    dirty.give_back(rest);
    if (rest.to == to_the_end) dirty.note_size(item.file, stater.size_of(item.file));
  } else if (item.what == Work::data && stater.has_capability(item.file)) {
    // Writing to the file on the target removed its capabilities, as writing always does
    // (capabilities(7)), so they are stated again.
    dirty.touch_inode(item.file);
  }
  return true;
}

bool Resync::Impl::work(const WorkItem& item) {
  int error = 0;
  switch (item.what) {
    case Work::inode:
      error = stater.inode(item.file, dirty);
      dirty.note_size(item.file, stater.size_of(item.file));
      break;
    case Work::entry:
      error = stater.entry(item.parent, item.name);
      break;
    case Work::compare_inode:
      error = stater.compare_inode(item.file, options.run);
      break;
    case Work::data:
    case Work::compare:
      return piece(item);
    case Work::listing:
      walk.emplace();
      walk->directory = item.file;
      return walk_on();
    case Work::compare_all:
      return compare_everything(item.from);
    case Work::none:
      break;
  }
  account();
  if (error == 0) return true;
  dirty.give_back(item);
  return one_was_wrong(error);
}

/**
 * Handles one piece of work. Returns false if nothing is left for now, or if the resync is ending.
 */
bool Resync::Impl::step() {
  if (!await_turn()) return false;
  const DirtyTotals totals = dirty.totals();
  progress.left_bytes = totals.bytes;
  left_items = totals.items;
  const bool many = totals.items > most_items;
  if (walk && !many) return walk_on();
  WorkItem item;
  if (!dirty.take(item, to_the_end, many || walk)) return walk ? walk_on() : false;
  const bool makes_more = item.what == Work::listing || item.what == Work::compare_all;
  if (walk && makes_more) {
    dirty.give_back(item);
    return walk_on();
  }
  return work(item);
}

bool Resync::Impl::compare_one(const IdEntry& entry) {
  if ((entry.flags & (id_local | id_unlinked)) != 0) return true;
  // Names are stated, not compared, because a hash of names ignores files without an id on the
  // target.
  if (entry.type == S_IFDIR) dirty.touch_listing(entry.id);
  if (entry.type == S_IFREG) {
    dirty.compare_data(entry.id, 0, to_the_end);
  } else if (entry.id > max_root) {
    dirty.compare_inode(entry.id);
  } else {
    dirty.touch_inode(entry.id);  // roots are not compared (verify.cc)
  }
  while (dirty.totals().items > most_items) {
    if (!step()) return false;
  }
  return true;
}

/**
 * If this is stopped, the next run continues from the same place. If it started over each time, it
 * might never finish over a slow link.
 */
bool Resync::Impl::compare_everything(uint64_t from) {
  const uint64_t next = ids.for_each(
      [](void* self, const IdEntry& entry) { return static_cast<Impl*>(self)->compare_one(entry); },
      this, from);
  if (stopping) dirty.compare_all(next);
  return !stopping;
}

/** Returns true if the target has everything. */
bool Resync::Impl::nothing_left() {
  // The order matters: the target sends its reports before it says that it has applied the records.
  return stream.applied() >= progress.last_statement && !walk && dirty.empty();
}

void Resync::Impl::run() {
  pthread_setname_np(pthread_self(), "hf-resync");
  p99_at_ns = now_ns();
  p99_ns = stream.change_p99_ns();
  pace.emplace(options, p99_at_ns, p99_ns);
  state_names(options.names_first);
  bool done = false;
  std::chrono::nanoseconds pause = poll;
  while (!stopping && !done) {
    if (step()) {
      pause = poll;
      continue;
    }
    if (stopping) break;
    done = nothing_left();
    if (done || !dirty.empty()) continue;
    // The target is still applying records, or is not connected.
    sleep(pause);
    pause = std::min<std::chrono::nanoseconds>(2 * pause, poll_most);
  }
  if (walk) dirty.touch_listing(walk->directory);
  walk.reset();
  progress.rate = progress.left_bytes = 0;
  log.push();
  if (done) whole();
  running = false;
}

Resync::Resync(Tree& tree, const Ids& ids, Locks& locks, Log& log, ResyncStream& stream,
               Dirty& dirty, Events& events)
    : impl_(new Impl(tree, ids, locks, log, stream, dirty, events, progress_)) {}

Resync::~Resync() {
  stop();
  delete impl_;
}

void Resync::start(const ResyncOptions& options, std::function<void()> whole,
                   std::function<void(int error, const char* call)> failed) {
  stop();
  Impl& in = *impl_;
  const std::lock_guard lock(in.thread_mutex);
  if (progress_.run != options.run) {
    progress_.sent_bytes = progress_.read_bytes = progress_.statements = progress_.missing = 0;
    progress_.last_statement = 0;
    progress_.run = options.run;
  }
  in.options = options;
  in.whole = std::move(whole);
  in.failed = std::move(failed);
  in.sent.clear();
  in.applied = in.counted;
  in.stopping = false;
  in.running = true;
  in.thread = std::thread([&in] { in.run(); });
}

void Resync::stop() {
  Impl& in = *impl_;
  const std::lock_guard lock(in.thread_mutex);
  in.stopping = true;
  in.bell->ring();
  if (in.thread.joinable()) in.thread.join();
}

bool Resync::running() const {
  return impl_->running;
}

/** Marks everything about a file as dirty, because the target does not have it. */
void Resync::Impl::touch_all_of(FileId file) {
  IdEntry entry;
  if (!ids.get(file, entry)) return;
  dirty.touch_inode(file);
  if (entry.type == S_IFREG) dirty.touch_data(file, 0, to_the_end);
  if (entry.type == S_IFDIR) dirty.touch_listing(file);
}

bool Resync::missing(std::span<const uint8_t> bytes) {
  MissingBody body;
  if (bytes.size() < sizeof body) return false;
  std::memcpy(&body, bytes.data(), sizeof body);
  const std::string_view name(reinterpret_cast<const char*>(bytes.data()) + sizeof body,
                              bytes.size() - sizeof body);
  const bool good =
      body.name_size == name.size() && name.size() <= 255 && (body.parent != 0) == !name.empty() &&
      (body.file != 0 || body.parent != 0) && (body.flags & ~missing_adopted) == 0 &&
      name.find('/') == std::string_view::npos && name.find('\0') == std::string_view::npos;
  if (!good) return false;
  progress_.missing++;
  Impl& in = *impl_;
  IdEntry entry;
  if ((body.flags & missing_adopted) != 0 && in.ids.get(body.file, entry)) {
    in.dirty.touch_inode(body.file);
    if (entry.type == S_IFREG) in.dirty.compare_data(body.file, 0, to_the_end);
    if (entry.type == S_IFDIR) in.dirty.touch_listing(body.file);
  } else if (body.file != 0) {
    in.touch_all_of(body.file);
  }
  // The name comes last, so that it is stated after the file.
  if (body.parent != 0) in.dirty.touch_entry(body.parent, name);
  in.bell->ring();
  return true;
}

void Resync::differs(std::span<const uint8_t> body) {
  CheckResult result;
  if (body.size() != sizeof result) return;
  std::memcpy(&result, body.data(), sizeof result);
  if (result.run != progress_.run) return;
  Impl& in = *impl_;
  switch (static_cast<Check>(result.kind)) {
    case Check::data:
      if (result.offset > INT64_MAX - leaf_size) return;
      in.dirty.touch_data(result.file, result.offset, result.offset + leaf_size);
      break;
    case Check::attributes:
      if (result.error == ESTALE) in.touch_all_of(result.file);
      in.dirty.touch_inode(result.file);
      break;
    case Check::entries:
      in.dirty.touch_listing(result.file);
      break;
    case Check::end:
      return;
  }
  in.bell->ring();
}

}  // namespace holdfast::replica
