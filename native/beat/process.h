#pragma once
#include <sys/types.h>

#include <cstdint>

namespace holdfast::beat {

/**
 * Starts the agent with `socket` as its fd 3, `shm` as its fd 4, and all signals unblocked. The
 * kernel kills the agent when this process dies. Call this from the main thread only, because the
 * kernel sends that signal when the thread that forked ends (prctl(2), PR_SET_PDEATHSIG). Returns
 * the pid, or -1 with errno set.
 */
pid_t start_agent(char* const* command, int socket, int shm);

/** Returns the processor time that a process has used, or 0 if it is gone. */
int64_t processor_ns(pid_t pid);

/** Whether a process is running, or is waiting for a processor or a disk. */
bool is_working(pid_t pid);

/** Exit code of a child whose command could not be executed, as in shells. */
inline constexpr int exit_not_executable = 127;

}  // namespace holdfast::beat
