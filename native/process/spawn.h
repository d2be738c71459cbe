#pragma once
#include <sys/types.h>

#include <string>
#include <vector>

#include "common/fd.h"
#include "common/result.h"

/**
 * Starts programs with posix_spawn(3). Node uses fork(2), which copies the page tables of the agent
 * and makes each of its pages fault once more. That takes several milliseconds for each script, and
 * clients wait for the scripts of a takeover.
 */
namespace holdfast::process {

struct Program {
  std::string file;  // a path; PATH is not searched
  std::vector<std::string> args;
  std::vector<std::string> env;  // NAME=value
  std::string cwd;
  int output = -1;  // for stdout and stderr, or -1 to discard them
};

struct Child {
  pid_t pid = 0;
  Fd ended;  // a pidfd, which becomes readable when the process has ended
};

/**
 * Starts a program as the leader of a new session, with the default handling of all signals and
 * without input. Like a shell, it passes a file of no known format to /bin/sh.
 */
Result<Child> spawn(const Program& program);

/** How a process has ended. A value that does not apply is -1. */
struct End {
  int exit = -1;
  int signal = -1;
};

/** Waits for the end of a child, and releases its process id. */
End reap(pid_t pid);

}  // namespace holdfast::process
