#pragma once
#include <fcntl.h>
#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <cstring>
#include <string>

#include "common/fd.h"

namespace holdfast::replica {

/**
 * Returns the contents of /proc/PID/status (proc_pid_status(5)) for a thread. They are empty if the
 * thread is gone, or in a pid namespace that is not visible from here.
 */
inline std::string status_of(uint32_t thread) {
  char path[32];
  std::snprintf(path, sizeof path, "/proc/%u/status", thread);
  const Fd fd(open(path, O_RDONLY | O_CLOEXEC));
  std::string text;
  char piece[4096];
  for (ssize_t got = 0; (got = read(fd.get(), piece, sizeof piece)) > 0;) {
    text.append(piece, static_cast<size_t>(got));
  }
  return text;
}

/** Returns where the value of a field begins, or nullptr if there is no such field. */
inline const char* status_field(const std::string& status, const char* name) {
  const size_t at = status.find(std::string("\n") + name + ":\t");
  return at == std::string::npos ? nullptr : status.c_str() + at + std::strlen(name) + 3;
}

}  // namespace holdfast::replica
