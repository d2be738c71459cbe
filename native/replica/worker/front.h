#pragma once
#include <atomic>
#include <memory>

#include "replica/files/tree.h"
#include "replica/serve/server.h"
#include "replica/state/ids.h"
#include "replica/wire/log.h"
#include "replica/worker/role.h"
#include "replica/worker/volumes.h"

namespace holdfast::replica {

/** What the roles mount and prim have in common: directories that the file system server serves. */
class Front {
 public:
  Front(RoleContext& context, const OpenLine& line)
      : context_(context), line_(line), volumes_(context, line), tree_(ids_, max_open_files) {}

  /** Locks the state folder, then opens the table of ids and the directories. */
  Failure open_files();
  /**
   * Mounts the directories, or takes over the mounts of the previous worker, and serves them. If it
   * is not known what that worker had read but not answered, the mounts are ended and replaced.
   * Applications then get errors, and an event says so.
   */
  Failure serve(Log& log, Marks* marks = nullptr);
  /**
   * Unmounts the directories, ends the server and drops the kept descriptors. The guards stay,
   * and the tree stays usable.
   */
  Failure stop();
  /** May be called from any thread. */
  void status(Line& line) const;

  Ids& ids() { return ids_; }
  /** The epoch for new ids. */
  uint64_t id_epoch() const { return line_.epoch == 0 ? 1 : line_.epoch; }
  Tree& tree() { return tree_; }
  LinkCounts& link_counts() { return *link_counts_; }
  Volumes& volumes() { return volumes_; }
  /** See Server. Returns 0 while nothing is served. May be called from any thread. */
  int64_t change_p99_ns() const;
  /** Returns how many requests the kernel has made. May be called from any thread. */
  uint64_t requests() const;
  /**
   * Returns true if somebody unmounted a directory. If its guard was removed too, writes may have
   * bypassed this server.
   */
  bool bypassed() const { return server_ && server_->status().mounts_gone != 0; }
  // The following are valid only while the directories are served.
  /** Reports a mount that was detached while it was busy, which the kernel does not do. */
  void check_mounts();
  Server& server() { return *server_; }
  Locks& locks() { return server_->locks(); }

 private:
  static constexpr size_t max_open_files = 4096;

  bool all_kept() const;
  Failure adopt_all();
  Failure mount_all();
  Failure end_old_mounts(const char* why);
  Failure make_server(Log& log, Marks* marks, bool anew);

  RoleContext& context_;
  const OpenLine& line_;
  Volumes volumes_;
  const std::shared_ptr<Ids> own_ids_ = context_.take_ids();
  Ids& ids_ = *own_ids_;
  Tree tree_;
  const std::shared_ptr<LinkCounts> link_counts_ = std::make_shared<LinkCounts>();
  Fd requests_;  // memory for requests (requests.h), mapped by the server
  std::unique_ptr<Server> server_;
  std::atomic<Server*> serving_{nullptr};
  std::atomic<uint64_t> not_kept_{0};
};

}  // namespace holdfast::replica
