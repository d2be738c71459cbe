#pragma once
#include <string>
#include <vector>

#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/worker/guard.h"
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
   * over, uses the kept descriptor. Otherwise removes a served mount that an earlier process left,
   * and opens the directory, beneath its guard if it has one. Fails with VOLUME if it is not the
   * directory that this copy was in (copy_mark.h).
   */
  Failure open(Tree& tree);
  /**
   * Fails with FILESYSTEM if the file system of an open directory cannot hold a copy. This changes
   * the directory's ctime (abilities.h).
   */
  Failure probe(size_t volume, int root);
  /** Returns the context for the mount. It is empty if there is none, or if SELinux is disabled. */
  std::string selinux_context(size_t volume) const;

  /** Returns true if this mirror's file system is mounted over the directory. */
  bool served(size_t volume) const { return guard(volume).look().served; }
  bool all_guarded() const;
  /** Returns true if the previous role of this process has handed the directories over. */
  bool handed_over() const;
  /**
   * Gives a guard to each open directory that has none. Fails with VOLUME if its path leads
   * elsewhere by now.
   */
  Failure protect();
  /** Removes the served mount. Reports an event if it was busy and had to be detached. */
  Failure end_serving(size_t volume);
  /** Keeps or removes the guards at the end of the role. */
  Failure leave(Leaving how);
  /** Drops the descriptors at the end of the role. */
  void forget();
  /** Leaves the descriptors and the read-only mounts to the next role of this process. */
  void hand_over() { lock_.reset(); }

  size_t count() const { return line_.dirs.size(); }
  const std::string& dir(size_t volume) const { return line_.dirs[volume]; }

 private:
  Failure open_one(size_t volume, Fd& out);
  Failure check_mark(size_t volume, int root);
  Guard guard(size_t volume) const { return {line_.state, volume, dir(volume)}; }
  void report_detached(size_t volume);

  RoleContext& context_;
  const OpenLine& line_;
  Fd lock_;
  std::vector<size_t> found_plain_;  // directories that had no guard when they were opened
};

}  // namespace holdfast::replica
