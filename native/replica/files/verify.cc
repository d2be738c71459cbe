#include "replica/files/verify.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "replica/files/locks.h"
#include "replica/wire/log.h"

namespace holdfast::replica {
namespace {

using Clock = std::chrono::steady_clock;

/** How often a waiting comparison checks whether it must end. A swap or a stop waits this long. */
constexpr std::chrono::milliseconds look_every{2};
/** The application counts as idle once it has made no request for this long. */
constexpr std::chrono::milliseconds idle_after{100};

/**
 * Used to wait until the log may have room again. It can outlive the wait, because the log may call
 * late.
 */
struct Wake {
  std::mutex mutex;
  std::condition_variable changed;
  bool ready = false;
  int error = 0;
};

void woken(void* context, uint64_t, int error) {
  const std::unique_ptr<std::shared_ptr<Wake>> wake(static_cast<std::shared_ptr<Wake>*>(context));
  const std::lock_guard lock((*wake)->mutex);
  (*wake)->ready = true;
  (*wake)->error = error;
  (*wake)->changed.notify_all();
}

class Driver {
 public:
  Driver(const Tree& tree, const Ids& ids, Locks& locks, Log& log, const VerifyOptions& options,
         VerifyProgress& progress, int patience_ms)
      : tree_(tree),
        ids_(ids),
        locks_(locks),
        log_(log),
        options_(options),
        progress_(progress),
        patience_(patience_ms),
        requests_(options.requests ? options.requests() : 0) {}

  int run() {
    ids_.for_each(
        [](void* self, const IdEntry& entry) { return static_cast<Driver*>(self)->one(entry); },
        this);
    if (error_ != 0) return error_;
    CheckBody body = body_of(Check::end, 0);
    body.size = progress_.files;
    if (const int error = room(); error != 0) return error;
    append(1, body, {});
    log_.push();
    return 0;
  }

 private:
  CheckBody body_of(Check kind, size_t count) const {
    return {static_cast<uint32_t>(kind), static_cast<uint32_t>(count), options_.run, 0, 0};
  }

  /** Returns false to end the walk. */
  bool one(const IdEntry& entry) {
    error_ = file(entry);
    return error_ == 0;
  }

  int file(const IdEntry& entry) {
    if ((entry.flags & (id_local | id_unlinked)) != 0) return 0;
    // Each server's administrator created its roots, so their attributes were never in a record.
    if (entry.id > max_root) {
      if (const int error = whole(entry.id, Check::attributes); error != 0) return gone(error);
    }
    if (entry.type == S_IFDIR) {
      if (const int error = whole(entry.id, Check::entries); error != 0) return gone(error);
    }
    uint64_t offset = 0;
    while (entry.type == S_IFREG && offset != ~uint64_t{0}) {
      if (const int error = piece(entry.id, offset); error != 0) return gone(error);
    }
    progress_.files++;
    return 0;
  }

  /** A file that was removed in the meantime is not compared. */
  static int gone(int error) { return error == ESTALE ? 0 : error; }

  /**
   * Opens the file if it is still to be compared. The caller holds its lock. Uses a separate
   * descriptor, because the cache belongs to the application.
   */
  int open(FileId id, FileRef& out) const {
    IdEntry entry;
    if (!ids_.get(id, entry) || (entry.flags & (id_local | id_unlinked)) != 0) return ESTALE;
    return open_quietly(tree_, entry, out);
  }

  int whole(FileId id, Check kind) {
    if (const int error = room(); error != 0) return error;
    const Locks::Hold hold(locks_, id);
    FileRef file;
    if (const int error = open(id, file); error != 0) return unused(error);
    std::vector<Hash> hash(1);
    CheckBody body = body_of(kind, 1);
    const int error = kind == Check::attributes
                          ? hash_attributes(*file, hash[0])
                          : hash_entries(tree_, ids_, *file, hash[0], body.size, &progress_.stop);
    if (error != 0) return unused(error);
    append(id, body, hash);
    return 0;
  }

  /**
   * Appends the hashes of the leaves at `offset`, and advances it. Sets it to ~0 after the last
   * leaf.
   */
  int piece(FileId id, uint64_t& offset) {
    if (const int error = room(); error != 0) return error;
    const Locks::Hold hold(locks_, id);
    FileRef file;
    if (const int error = open(id, file); error != 0) return unused(error);
    std::vector<Hash> hashes;
    CheckBody body = body_of(Check::data, 0);
    const int error =
        hash_leaves(file->fd.get(), offset, leaves_per_check, hashes, body.size, &read_);
    if (error != 0) return unused(error);
    body.offset = offset;
    body.count = static_cast<uint32_t>(hashes.size());
    append(id, body, hashes);
    const uint64_t done = hashes.size() * leaf_size;
    progress_.bytes += std::min(done, body.size - std::min(body.size, offset));
    offset += done;
    if (offset >= body.size) offset = ~uint64_t{0};
    return 0;
  }

  static constexpr size_t most_payload = sizeof(CheckBody) + leaves_per_check * sizeof(Hash);

  /**
   * Waits until the rate allows another check record and the log has room for it. No lock may be
   * held.
   */
  int room() {
    pace();
    const auto until = Clock::now() + patience_;
    for (;;) {
      if (const int error = ended(); error != 0) return error;
      auto wake = std::make_shared<Wake>();
      const Waiter waiter{woken, new std::shared_ptr<Wake>(wake), 0};
      if (log_.reserve(record_size(most_payload), waiter)) {
        delete static_cast<std::shared_ptr<Wake>*>(waiter.context);
        return 0;
      }
      std::unique_lock lock(wake->mutex);
      // Tries again once a second, even if the log does not call.
      const auto next = std::min(until, Clock::now() + std::chrono::seconds(1));
      while (!wake->ready && ended() == 0 && Clock::now() < next) {
        wake->changed.wait_for(lock, look_every);
      }
      if (const int error = ended(); error != 0) return error;
      if (wake->error != 0 || Clock::now() >= until) return ENOSPC;
    }
  }

  int unused(int error) {
    log_.release(record_size(most_payload));
    return error;
  }

  void append(FileId id, const CheckBody& body, const std::vector<Hash>& hashes) {
    const iovec parts[2] = {{const_cast<CheckBody*>(&body), sizeof body},
                            {const_cast<Hash*>(hashes.data()), hashes.size() * sizeof(Hash)}};
    const size_t size = sizeof body + hashes.size() * sizeof(Hash);
    log_.append(Kind::check, 0, id, parts);
    if (const size_t rest = record_size(most_payload) - record_size(size); rest > 0) {
      log_.release(rest);
    }
  }

  /** Returns 0, or the reason why the comparison must end now. */
  int ended() const {
    if (progress_.stop) return ECANCELED;
    return options_.connected && !options_.connected() ? ECONNRESET : 0;
  }

  bool application_is_active(Clock::time_point now) {
    if (!options_.requests) return true;
    if (const uint64_t requests = options_.requests(); requests != requests_) {
      requests_ = requests;
      active_until_ = now + idle_after;
    }
    return now < active_until_;
  }

  /**
   * Keeps the rate of reading below the limit while the application is active. Sends what is
   * waiting before it sleeps.
   */
  void pace() {
    if (read_ == 0) return;
    const std::chrono::duration<double> cost(
        static_cast<double>(std::exchange(read_, 0)) /
        static_cast<double>(std::max<uint64_t>(1, options_.bytes_per_second)));
    auto now = Clock::now();
    // Time that was not used is not saved up for long, or a burst would follow a slow stretch.
    due_ = std::max(due_ + std::chrono::duration_cast<Clock::duration>(cost), now - idle_after);
    for (; now < due_ && ended() == 0; now = Clock::now()) {
      if (!application_is_active(now)) {
        due_ = now;
        return;
      }
      log_.push();
      std::this_thread::sleep_until(std::min(due_, now + look_every));
    }
  }

  const Tree& tree_;
  const Ids& ids_;
  Locks& locks_;
  Log& log_;
  const VerifyOptions& options_;
  VerifyProgress& progress_;
  const std::chrono::milliseconds patience_;
  uint64_t requests_;  // the application's requests when they were last counted
  Clock::time_point active_until_;
  Clock::time_point due_ = Clock::now();  // when the limit allows the next read
  uint64_t read_ = 0;                     // bytes read that `due_` does not include yet
  int error_ = 0;
};

}  // namespace

int run_verify(const Tree& tree, const Ids& ids, Locks& locks, Log& log,
               const VerifyOptions& options, VerifyProgress& progress, int patience_ms) {
  return Driver(tree, ids, locks, log, options, progress, patience_ms).run();
}

}  // namespace holdfast::replica
