#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/fd.h"
#include "replica/files/link_counts.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/state/shared.h"
#include "replica/wire/events.h"
#include "replica/wire/log.h"

namespace holdfast::replica {

class Locks;
class Marks;

struct ServerOptions {
  unsigned threads = 8;           // per mounted directory; one in fsync waits for its disk
  int requests = -1;              // memfd for Requests, which outlives the process; -1 = none
  uint64_t epoch = 1;             // epoch in the ids of new files
  std::vector<std::string> skip;  // rules for what is not replicated (skip.h)
  Marks* marks = nullptr;         // marks what may differ from the peer; null = not replicated
  bool exported = false;          // NFS may export the directories (exported.cc)
  uint32_t reserved = 0;          // a bit for each directory whose files never give blocks back
  /**
   * The kernel opens and closes regular files without a request. It then cannot be told to refuse
   * an open, so this is not for directories with append-only or immutable files.
   */
  bool silent_opens = true;
  /**
   * `keep` is called for an open file without a name, whose descriptor must outlive this process.
   * `drop` is called when that is no longer necessary.
   */
  std::function<void(FileId, int fd)> keep;
  std::function<void(FileId)> drop;
  /** Returns false if the topmost mount at the path is not this server's any more. May be empty. */
  std::function<bool(uint8_t volume)> is_mounted;
  std::shared_ptr<LinkCounts> link_counts = std::make_shared<LinkCounts>();
};

/** The disk on which a request has last failed for lack of space. Sizes are in bytes. */
struct Shortage {
  uint64_t ago_ms = 0;
  uint64_t size = 0;
  uint64_t free = 0;
  std::optional<uint64_t> peer_free;
};

struct ServerStatus {
  uint32_t minor = 0;  // protocol 7.minor
  uint64_t flags = 0;  // FUSE_* flags agreed with the kernel
  uint32_t max_write = 0;
  bool resend = false;    // no request fails if the worker is killed
  uint64_t requests = 0;  // requests read from the kernel
  uint64_t changes = 0;   // requests that changed something
  uint64_t again = 0;     // requests that an earlier process had read but not answered
  uint64_t finished = 0;  // changes that an earlier process had begun and this one finished
  uint64_t parked = 0;    // requests that have ever waited for room
  uint64_t parked_now = 0;
  uint64_t throttled = 0;       // see Throttle::delays
  uint64_t sync_failures = 0;   // failed fsync, fdatasync, O_DSYNC writes
  uint64_t mounts_gone = 0;     // mounts that somebody else has unmounted
  uint64_t disk_wait_ms = 0;    // longest wait of a request (DiskWork)
  uint64_t write_total_us = 0;  // total time until writes were answered
  uint64_t disk_total_us = 0;   // total time of local syncs
};

/**
 * The file system server. It mounts the replicated directories over themselves with FUSE. Reads and
 * attributes come from the real directory. Changes are made there, and appended to the log in the
 * order in which they took effect. The log, ids and tree must outlive the server, and the log must
 * have called all of the server's waiters before the server is destroyed.
 */
class Server {
 public:
  /** `shared` is nullptr if nothing has to outlive the process. */
  Server(Tree& tree, Ids& ids, Log& log, Shared* shared, ServerOptions options, Events& events);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /**
   * Mounts the volume (its number in the tree) over `path` and agrees with the kernel on the
   * protocol. `kept` becomes a second descriptor of the connection, for the holder. The kernel does
   * not use anything from an earlier connection, so `start` forgets all opens. Returns 0 or errno.
   * EINVAL may also mean that a rule in `skip` or the SELinux `context` is invalid.
   */
  int mount(uint8_t volume, const char* path, Fd& kept, const std::string& context = {});
  /**
   * Continues a connection of an earlier process, with the protocol that `shared` says was agreed
   * on. Returns EOPNOTSUPP if it is unknown which requests that process had read but not answered.
   * Then abort the connection and mount again.
   */
  int adopt(uint8_t volume, const char* path, Fd fuse);
  /**
   * Takes over a file without a name that an earlier process had passed to `keep`. Call this before
   * `start`.
   */
  void adopt_file(FileId id, Fd fd);
  /**
   * Finishes what an earlier process had begun, and starts the threads. They first handle the
   * requests that it had read but not answered.
   */
  int start();
  /**
   * Ends the threads, and waits for them. With `unmount`, the directories are unmounted first,
   * while they are still served. One that is busy for longer than `wait_ms` is detached, and its
   * open files return errors from then on. Without `unmount`, the kernel's requests wait for the
   * next process.
   */
  void stop(bool unmount, int wait_ms = 2000);
  /** Reports that somebody else has unmounted the volume, unless that was reported before. */
  void unmounted(uint8_t volume);
  /**
   * Gives an id to each file that was created past this server, while it is serving. Returns 0 or
   * errno, which is ECANCELED once `stop` is set.
   */
  int identify_all(const std::atomic<bool>& stop);

  ServerStatus status() const;
  /** Returns nothing if no request has failed for lack of space. */
  std::optional<Shortage> shortage() const;
  /**
   * Returns the 99th percentile of how long the application waited for a change or a sync in the
   * last second, or 0 if there was none. Changes that waited for room in the log are not included.
   * May be called from any thread.
   */
  int64_t change_p99_ns() const;
  /**
   * Returns the locks of the files, for a comparison (verify.h). They exist as long as the server.
   */
  Locks& locks();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::replica
