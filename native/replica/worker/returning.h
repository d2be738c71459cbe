#pragma once
#include <functional>
#include <string>

#include "replica/files/foreign_changes.h"
#include "replica/worker/attendance.h"
#include "replica/worker/bypass.h"
#include "replica/worker/role.h"
#include "replica/worker/volumes.h"

/** How a role takes over directories that nobody looked after, and how it leaves them. */
namespace holdfast::replica {

class Returning {
 public:
  Returning(RoleContext& context, const OpenLine& line, Volumes& volumes, Tree& tree, Ids& ids)
      : context_(context),
        line_(line),
        volumes_(volumes),
        tree_(tree),
        ids_(ids),
        bypass_(context.events, line, volumes, tree, ids) {}

  /**
   * Checks whether the directories have been protected all the time. Call it before they are
   * opened.
   */
  void look_at_mounts() { protected_ = context_.resume || volumes_.handed_over(); }
  /**
   * Protects the directories, finds what others have changed since an engine left them, and probes
   * their file systems.
   */
  Failure find_changes();
  /** Takes changes that were found while the role is open. No record may be applied meanwhile. */
  void take(const ForeignChanges& changes);
  /**
   * Durably saves what was found, so that the next engine need not find it again. `lsn` is the last
   * record that both servers had then.
   */
  Failure keep_changes(Lsn lsn);
  bool found() const { return changes_.any(); }
  /**
   * Begins to look after the directories. Call it once the superblock takes the saved changes into
   * account.
   */
  Failure begin();

  BypassWatch& bypass() { return bypass_; }
  /** May be called from any thread. */
  void status(Line& line) const;

  /** Ends the role's care of the directories. The engine must have made its last change. */
  Failure leave(Leaving how);
  /** Leaves the directories to another role of this process, which takes them over at once. */
  void hand_over() { attendance_.pause(); }

 private:
  void search();

  RoleContext& context_;
  const OpenLine& line_;
  Volumes& volumes_;
  Tree& tree_;
  Ids& ids_;
  BypassWatch bypass_;
  bool protected_ = false;
  std::atomic<bool> begun_{false};
  ForeignChanges changes_;
  Attendance attendance_;
};

}  // namespace holdfast::replica
