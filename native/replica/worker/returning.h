#pragma once
#include <functional>
#include <string>

#include "replica/files/foreign_changes.h"
#include "replica/worker/attendance.h"
#include "replica/worker/role.h"
#include "replica/worker/volumes.h"

/** How a role takes over directories that nobody looked after, and how it leaves them. */
namespace holdfast::replica {

class Returning {
 public:
  Returning(RoleContext& context, const OpenLine& line, Volumes& volumes)
      : context_(context), line_(line), volumes_(volumes) {}

  /**
   * Checks whether the directories have been protected all the time. Call it before they are
   * opened.
   */
  void look_at_mounts() { protected_ = context_.resume || volumes_.all_mounted(); }
  /**
   * Protects the directories, finds what others have changed since an engine left them, and probes
   * their file systems.
   */
  Failure find_changes(Tree& tree, Ids& ids);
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

  /** Call `leave` before the directories are unmounted, and `left` once everything is durable. */
  void leave(const Tree& tree);
  void left();
  /** Leaves the directories to another role of this process, which takes them over at once. */
  void hand_over() { attendance_.pause(); }

 private:
  void search(Tree& tree, Ids& ids);

  RoleContext& context_;
  const OpenLine& line_;
  Volumes& volumes_;
  bool protected_ = false;
  ForeignChanges changes_;
  Attendance attendance_;
};

}  // namespace holdfast::replica
