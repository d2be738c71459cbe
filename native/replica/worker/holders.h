#pragma once
#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

/**
 * Finds processes that reach a directory of the mirror without going through the engine, because
 * they had it before the engine mounted over it: through an open file or a mapping, a working
 * directory, or a mount of their own, as in a container. What they write is on this server's disk
 * only, and no record says so.
 *
 * The search uses only /proc (proc(5)) and calls no other file system, so one that hangs cannot
 * block it.
 */
namespace holdfast::replica {

enum class Hold {
  writes,  // has a file open for writing, or mapped for writing
  inside,  // has a working or root directory or an open folder there, so files may follow
  mount,   // has a mount that is not the mirror's
};

struct Holder {
  pid_t pid = 0;  // 0 = a mount in this server's own namespace
  std::string name;
  Hold how = Hold::writes;
  std::string dir;   // directory of the mirror
  std::string path;  // as the process sees it
};

/**
 * Returns who holds any of the directories at the moment, even if no engine has them. There is at
 * most one entry for each process, the most serious one. Stops after `limit_ms` with what was found
 * by then.
 */
std::vector<Holder> find_holders(const std::vector<std::string>& dirs, int64_t limit_ms);

enum class Exposure {
  none,      // nothing can write past the engine
  possible,  // something could open a file past it
  open,      // something has a file open or mapped for writing, or the search was incomplete
};

/**
 * Sums up the holders of guarded directories. It also counts mount namespaces which see a folder
 * above a directory, but have not received its guard.
 */
Exposure find_exposure(const std::vector<std::string>& dirs, int64_t limit_ms);

const char* name_of(Hold how);

}  // namespace holdfast::replica
