#pragma once
#include <string>
#include <vector>

#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/worker/role.h"

/**
 * The replicated directories of a role: their descriptors, the mounts over them, and what the state
 * folder says about those.
 */
namespace holdfast::replica {

class Volumes {
 public:
  Volumes(RoleContext& context, const OpenLine& line) : context_(context), line_(line) {}

  /**
   * Locks the state folder for this mirror, and creates it with mode 0700 if it is missing. Fails
   * with EBUSY if another process is using it.
   */
  Failure lock_state();
  std::string state_path(const char* name) const { return line_.state + "/" + name; }

  /**
   * Adds every directory to `tree`. If a worker resumes, or the previous role handed the directory
   * over, uses the kept descriptor. Otherwise removes a mount that an earlier process left there,
   * and opens the directory. Fails with VOLUME if it is not the directory that this copy was in
   * (copy_mark.h).
   */
  Failure open(Tree& tree);
  /**
   * Fails with FILESYSTEM if the file system of an open directory cannot hold a copy. This changes
   * the directory's ctime (abilities.h).
   */
  Failure probe(size_t volume, int root);
  /** Returns the context for the mount. It is empty if there is none, or if SELinux is disabled. */
  std::string selinux_context(size_t volume) const;

  /** Returns true if what this mirror mounted over the directory is still there. */
  bool mounted(size_t volume) const;
  /** Returns true if that is so for all directories. Then nobody has changed anything meanwhile. */
  bool all_mounted() const;
  /** Mounts each directory over itself, read-only, unless this mirror has a mount there already. */
  Failure protect();
  /** Returns true if the mount over the directory is such a read-only one. */
  bool only_protected(size_t volume) const;
  /** Notes in the state folder that the topmost mount at the directory is this mirror's. */
  Failure remember_mount(size_t volume);
  /** Unmounts it. Reports an event if it was busy and had to be detached. */
  Failure take_away(size_t volume, int wait_ms);
  /** Drops the descriptors at the end of the role. */
  void forget();
  /** Leaves the descriptors and the read-only mounts to the next role of this process. */
  void hand_over() { lock_.reset(); }

  size_t count() const { return line_.dirs.size(); }
  const std::string& dir(size_t volume) const { return line_.dirs[volume]; }

 private:
  Failure open_one(size_t volume, Fd& out);
  Failure check_mark(size_t volume, int root);
  int remembered(size_t volume) const;

  RoleContext& context_;
  const OpenLine& line_;
  Fd lock_;
};

}  // namespace holdfast::replica
