#pragma once
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/fd.h"

namespace holdfast::replica {

/** A file as applications see it, that is, on the FUSE mount. */
struct SeenFile {
  dev_t device = 0;
  uint64_t inode = 0;
};

/** Returns the device number of the mount at `path` without sending it a request, or 0. */
dev_t device_of_mount(const char* path);

/** Returns true if /proc belongs to the pid namespace in which requests name their threads. */
bool proc_has_own_numbers();

/**
 * Parses /proc/PID/syscall (proc_pid_syscall(5)). Returns the descriptor if a 64-bit program is in
 * fsync or fdatasync.
 */
std::optional<int> descriptor_being_synced(std::string_view line);

/** A call of fsync or fdatasync in which a thread of an application was seen to sleep. */
class SyncCall {
 public:
  /**
   * Returns the call if /proc proves that `thread` is in it for `file`. This blocks while the
   * thread's process is in execve, which may in turn wait for a request. No answer may therefore
   * wait for this function.
   */
  static std::optional<SyncCall> find(uint32_t thread, const SeenFile& file);

  /** Returns false if the thread has ended, so that its number may belong to another one now. */
  bool thread_lives() const;

 private:
  Fd thread_;  // its folder in /proc
};

}  // namespace holdfast::replica
