#pragma once
#include <cstdint>
#include <string>

#include "common/fd.h"
#include "replica/state/ids.h"

/**
 * Handles append-only and immutable files and directories (`chattr +a`, `chattr +i`) in a copy. The
 * kernel enforces these flags for everyone, even for the engine, which could then not update the
 * copy. So the engine clears them on whatever a record changes, and restores them before it serves
 * or leaves the directories. Until then, the directories are read-only for everyone else.
 */
namespace holdfast::replica {

class Tree;

class Protection {
 public:
  /**
   * `folder` is the state directory. The file `protected` there lists the flags that were cleared,
   * so that a later process can restore them. Without this call, no flag is cleared.
   */
  void note_in(const std::string& folder) {
    path_ = folder + "/protected";
    none_path_ = folder + "/unprotected";
  }
  /** Records whether a search of all directories has met a file with these flags. */
  void searched(bool met_any);
  /** Returns true if it is known that no file has them. That is saved as the empty file
   * `unprotected`. */
  bool has_none() const;

  /**
   * Clears the flags of an open file or directory. Returns true if there were any and they are
   * cleared.
   */
  bool lift(int fd, uint8_t volume);
  /** Restores all flags durably. Returns 0 or the first errno; after an error, the list is kept. */
  int restore(Tree& tree, const Ids& ids);

 private:
  std::string path_;
  std::string none_path_;
  Fd notes_;
};

}  // namespace holdfast::replica
