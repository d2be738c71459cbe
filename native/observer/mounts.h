#pragma once
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "common/fd.h"

namespace holdfast::observer {

/**
 * The local file systems of this server. The kernel raises events only on a file system that
 * somebody has marked, so each of them gets a fanotify mark that ignores opens. Such a mark queues
 * nothing, and keeps no mount busy. Replicated directories get none.
 */
class Mounts {
 public:
  Mounts();

  /** Reads the table again. Returns an errno if a file system cannot be marked. */
  int refresh();
  /** Has `refresh` mark all again: a file system may have been replaced between two looks. */
  void forget_marks() { marked_.clear(); }
  /** Returns the path on this server for one within a file system, or nothing if it has none. */
  std::string path_of(uint32_t device, const std::string& inner) const;
  /** It signals POLLPRI when the table has changed. */
  int fd() const { return table_.get(); }

 private:
  struct Mount {
    uint32_t device;
    /** Neither of these ends with a slash, so the root is empty. */
    std::string root, point;
    std::string line;
  };

  int mark_new(const std::vector<std::string>& lines);

  Fd table_, fanotify_;
  int open_error_;
  std::vector<Mount> mounts_;
  /** The lines of the table whose file system has been marked. */
  std::set<std::string> marked_;
};

}  // namespace holdfast::observer
