#pragma once
#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <thread>

#include "replica/files/locks.h"
#include "replica/serve/sync_call.h"

namespace holdfast::replica {

/**
 * Lets one flush serve the syncs of several threads (docs/decisions/syncs-share-a-flush.md).
 *
 * A sync must cover what was written before the application called it. But the kernel holds the
 * inode's lock for the whole of a write or a sync, so the request arrives only after the writes of
 * the threads that were ahead in the queue, and does not say how long it has waited.
 *
 * At each flush, the engine therefore looks at the other writers of the file. If one of them is in
 * a sync of this file, nothing that is written from then on concerns that sync. Whenever anything
 * is unknown, a sync covers all writes before its request.
 */
class GroupCommit {
 public:
  explicit GroupCommit(Locks& locks);
  ~GroupCommit() { stop(); }
  GroupCommit(const GroupCommit&) = delete;
  GroupCommit& operator=(const GroupCommit&) = delete;

  void start();
  void stop();

  /** Notes that a thread asks for any change, and so is in no sync that was seen earlier. */
  void changes(uint32_t thread, FileId id);
  /**
   * Notes that the kernel writes back a mapping of the file, which excludes it for good. A sync
   * does that only once it has the lock, and if it fails, the call ends without a request.
   */
  void written_back(FileId id);
  /** Looks at the threads that have changed the file and not synced it, in the background. */
  void look_at_writers(FileId id, int fd, dev_t mount, bool is_exported);
  /** Notes a thread's sync. If it was seen in this call, returns the file's point at that time. */
  std::optional<SyncPoint> syncs(uint32_t thread, FileId id);

 private:
  struct Writer;
  struct Writers;

  static void run(Writers& writers, Locks& locks);
  std::atomic<bool>& is_mapped(FileId id) { return mapped_[id % mapped_.size()]; }

  Locks& locks_;
  std::shared_ptr<Writers> writers_;  // shared with the thread, which may outlive this object
  std::array<std::atomic<bool>, 4093> mapped_{};
  std::thread thread_;
};

}  // namespace holdfast::replica
