#pragma once
#include <string>
#include <vector>

#include "replica/worker/role.h"

namespace holdfast::replica {

/**
 * The guard of a replicated directory is a read-only mount of it over itself. The served mount lies
 * on top of the guard, so whatever happens to that one, the path never leads to the plain
 * directory. A guard needs no process. The file `mountedN` in the state folder tells it from other
 * mounts.
 */
class Guard {
 public:
  Guard(const std::string& state, size_t volume, std::string dir)
      : note_(state + "/mounted" + std::to_string(volume)), dir_(std::move(dir)) {}

  struct Mounts {
    bool guarded = false;
    bool served = false;  // an older version leaves this mount without a guard
  };
  /** Returns what this mirror has mounted. Calls no file system at the directory. */
  Mounts look() const;
  /** Mounts the guard, unless this mirror has a mount there already. */
  Failure raise() const;
  /** Unmounts the served mount, if there is one. `lazy` is as for `unmount`. */
  Failure end_serving(bool& lazy) const;
  /** Unmounts the guard, if it is the topmost mount. */
  Failure lower(int wait_ms, bool& lazy) const;

 private:
  std::string note_, dir_;
};

/**
 * Guards the directories while no engine has them. A directory that this copy has not been in is
 * left alone, because its disk may still have to be mounted, or its first files put there.
 */
Failure guard_directories(const std::string& state, const std::vector<std::string>& dirs);

}  // namespace holdfast::replica
