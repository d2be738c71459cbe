#pragma once
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/fd.h"
#include "common/result.h"

/** Mounts in the worker's own namespace: lists them, adds a read-only view, and unmounts. */
namespace holdfast::replica {

struct MountInfo {
  int id = 0;
  int parent = 0;              // id of the mount underneath
  int shared = 0, master = 0;  // peer groups: its own, and the one that it follows; 0 = none
  uint32_t device_major = 0, device_minor = 0;
  std::string root;   // its root within the file system
  std::string point;  // where it is mounted
  std::string type;
  bool read_only = false;
};

/**
 * Reads the mountinfo of a process (Linux Documentation/filesystems/proc.rst, 3.5), in the order of
 * mounting.
 */
Result<std::vector<MountInfo>> read_mounts(const std::string& path = "/proc/self/mountinfo");

/**
 * Returns the topmost mount exactly at `path`. Calls no file system, so one that hangs cannot block
 * it.
 */
std::optional<MountInfo> mount_at(const std::string& path);

/**
 * Mounts the directory over itself in one step, read-only: the copy of the mount is made read-only
 * before it is attached. Descriptors that were opened earlier can still write. Returns 0 or errno,
 * as does `note`, which gets the id of the mount before it is attached. Needs kernel 5.12.
 */
int mount_read_only(const std::string& path, const std::function<int(int id)>& note);

/**
 * Opens the directory that such a mount covers, without uncovering it. If the directory is itself a
 * mount point, /proc shows the paths of this descriptor, and of those opened through it, from
 * there.
 */
Result<Fd> open_covered(const std::string& path);

/**
 * Unmounts the topmost mount. While that is busy, tries again for `wait_ms`. Then detaches it and
 * sets `lazy`: files that are open in it stay usable. Returns 0 or errno.
 */
int unmount(const std::string& path, int wait_ms, bool& lazy);

/**
 * Aborts the FUSE connection with that device number. Everything that waits in it gets
 * ECONNABORTED. Returns 0 or errno. (fusectl: Documentation/filesystems/fuse.rst)
 */
int abort_fuse(uint32_t device_minor);

}  // namespace holdfast::replica
