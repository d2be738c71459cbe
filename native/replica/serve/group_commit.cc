#include "replica/serve/group_commit.h"

#include <pthread.h>
#include <sched.h>
#include <sys/stat.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>
#include <vector>

#include "replica/wire/faults.h"

namespace holdfast::replica {

/** What a thread of an application has last done. */
struct GroupCommit::Writer {
  enum class State {
    idle,     // nothing that is of interest
    changed,  // it has changed the file, and may sync it next
    asked,    // it is to be looked at
    waiting,  // it was seen in `call` when the file was at `point`
    served    // the request of that call has arrived
  };

  State state = State::idle;
  uint32_t thread = 0;
  FileId file = 0;
  int looks = 0;
  SeenFile seen_as;
  std::optional<SyncCall> call;
  SyncPoint point;
  uint64_t change = 0;  // identifies the change, and tells which writer is the oldest
};

struct GroupCommit::Writers {
  /** Returns the writer that matches, or nullptr. */
  template <typename Matches>
  Writer* find(Matches matches) {
    const auto found = std::ranges::find_if(all, matches);
    return found == all.end() ? nullptr : &*found;
  }
  Writer* of(uint32_t thread) {
    return find([&](const Writer& one) { return one.thread == thread; });
  }

  std::mutex mutex;
  std::condition_variable asked;
  std::vector<Writer> all;
  uint64_t changes = 0;
  bool is_running = false;
  bool is_in_proc = false;  // the thread is in SyncCall::find
};

namespace {

/** Beyond this number of threads, the one that has written least recently is forgotten. */
constexpr size_t writers_max = 128;
/** A thread may still be on its way to the sync at the first look. */
constexpr int looks_max = 2;

}  // namespace

GroupCommit::GroupCommit(Locks& locks) : locks_(locks), writers_(std::make_shared<Writers>()) {}

void GroupCommit::start() {
  if (!proc_has_own_numbers()) return;
  writers_->is_running = true;
  thread_ = std::thread([writers = writers_, &locks = locks_] { run(*writers, locks); });
  pthread_setname_np(thread_.native_handle(), "hf-group");
}

void GroupCommit::stop() {
  if (!thread_.joinable()) return;
  std::unique_lock lock(writers_->mutex);
  writers_->is_running = false;
  // In /proc, the thread may be waiting for a request that only the next process will answer.
  if (writers_->is_in_proc) return thread_.detach();
  lock.unlock();
  writers_->asked.notify_one();
  thread_.join();
}

void GroupCommit::changes(uint32_t thread, FileId id) {
  Writers& writers = *writers_;
  std::unique_lock lock(writers.mutex);
  if (!writers.is_running || thread == 0) return;
  Writer* writer = writers.of(thread);
  const bool was_served = writer != nullptr && writer->state == Writer::State::served;
  if (writer == nullptr && writers.all.size() < writers_max) writer = &writers.all.emplace_back();
  if (writer == nullptr) writer = &*std::ranges::min_element(writers.all, {}, &Writer::change);
  *writer = Writer();
  writer->state = Writer::State::changed;
  writer->thread = thread;
  writer->file = id;
  writer->change = ++writers.changes;
  lock.unlock();
  // The next thread in the queue reserves the lock only once it has run. Otherwise, this one would
  // also get it for its next sync, which then needs a flush for a single write.
  if (was_served) sched_yield();
}

void GroupCommit::written_back(FileId id) {
  const Faults* faults = planted_faults();
  if (faults == nullptr || !faults->sync_ignores_mapping) is_mapped(id) = true;
}

void GroupCommit::look_at_writers(FileId id, int fd, dev_t mount, bool is_exported) {
  if (is_mapped(id)) return;
  Writers& writers = *writers_;
  const auto is_due = [&](const Writer& one) {
    return one.file == id && one.state == Writer::State::changed;
  };
  std::unique_lock lock(writers.mutex);
  struct stat real {};
  if (writers.find(is_due) == nullptr || fstat(fd, &real) != 0) return;
  for (Writer& one : writers.all) {
    if (!is_due(one)) continue;
    one.state = Writer::State::asked;
    one.seen_as = {mount, is_exported ? id : real.st_ino};
  }
  lock.unlock();
  writers.asked.notify_one();
}

std::optional<SyncPoint> GroupCommit::syncs(uint32_t thread, FileId id) {
  std::unique_lock lock(writers_->mutex);
  Writer* writer = writers_->of(thread);
  if (writer == nullptr) return std::nullopt;
  const bool was_seen = writer->state == Writer::State::waiting && writer->file == id;
  writer->state = was_seen ? Writer::State::served : Writer::State::idle;
  const std::optional<SyncCall> call = std::exchange(writer->call, std::nullopt);
  const SyncPoint point = writer->point;
  lock.unlock();
  if (!was_seen || is_mapped(id) || !call->thread_lives()) return std::nullopt;
  return point;
}

void GroupCommit::run(Writers& writers, Locks& locks) {
  const auto is_asked = [](const Writer& one) { return one.state == Writer::State::asked; };
  std::unique_lock lock(writers.mutex);
  while (writers.is_running) {
    const Writer* next = writers.find(is_asked);
    if (next == nullptr) {
      writers.asked.wait(lock);
      continue;
    }
    const uint32_t thread = next->thread;
    const FileId id = next->file;
    const uint64_t change = next->change;
    const SeenFile seen_as = next->seen_as;
    writers.is_in_proc = true;
    lock.unlock();
    std::optional<SyncCall> call = SyncCall::find(thread, seen_as);
    lock.lock();
    writers.is_in_proc = false;
    if (!writers.is_running) return;
    lock.unlock();
    // The point is taken after the call was seen, so it includes all that came before the call.
    const SyncPoint point = call ? locks.sync_point(id) : SyncPoint();
    lock.lock();
    Writer* writer = writers.of(thread);
    // The thread may have made another request meanwhile.
    if (writer == nullptr || writer->change != change || !is_asked(*writer)) continue;
    if (call) {
      writer->state = Writer::State::waiting;
      writer->call = std::move(call);
      writer->point = point;
    } else {
      writer->state = ++writer->looks < looks_max ? Writer::State::changed : Writer::State::idle;
    }
  }
}

}  // namespace holdfast::replica
