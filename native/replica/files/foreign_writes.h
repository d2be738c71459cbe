#pragma once
#include <map>
#include <vector>

#include "common/fd.h"
#include "replica/files/tree.h"

namespace holdfast::replica {

/**
 * Learns from the kernel which replicated files other processes change, through whatever mount
 * (fanotify(7)). A store to a mapping is reported only when the mapping ends. Each change on the
 * whole file system costs an event meanwhile.
 */
class ForeignWrites {
 public:
  /** Returns 0 or errno. Some file systems do not support this, such as subvolumes of btrfs. */
  int start(const Tree& tree);
  void stop() { groups_.clear(); }
  bool running() const { return !groups_.empty(); }
  /** Adds the files that were changed since the last call. Returns false if some may be missing. */
  bool collect(const Ids& ids, std::map<FileId, IdEntry>& out) const;

 private:
  std::vector<Fd> groups_;  // one for each volume
};

}  // namespace holdfast::replica
