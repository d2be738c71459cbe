#include "beat/process.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <ctime>

#include "common/clock.h"
#include "common/fd.h"

namespace holdfast::beat {
namespace {

constexpr int agent_socket_fd = 3;
constexpr int agent_shm_fd = 4;
/** With this value, the agent counts as much as nine busy threads of an application. */
constexpr int agent_niceness = -10;

/**
 * Lets the agent decide quickly while applications keep every processor busy. This applies only to
 * the thread that runs its JavaScript: other threads, scripts and applications do not inherit it.
 * A priority that the operator has chosen stays, and so does the usual one without CAP_SYS_NICE.
 */
void raise_priority() {
  if (sched_getscheduler(0) != SCHED_OTHER || getpriority(PRIO_PROCESS, 0) != 0) return;
  const sched_param none = {};
  if (sched_setscheduler(0, SCHED_OTHER | SCHED_RESET_ON_FORK, &none) != 0) return;
  setpriority(PRIO_PROCESS, 0, agent_niceness);
}

/** Runs in the child between fork and exec, so it may only make async-signal-safe calls. */
[[noreturn]] void become_agent(char* const* command, int socket, int shm, pid_t parent) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  // The parent may have died before the line above took effect.
  if (getppid() != parent) _exit(exit_not_executable);
  // Move both descriptors above 3 and 4 first, then to their places, without close-on-exec.
  const int high = std::max({socket, shm, agent_shm_fd}) + 1;
  const int high_socket = fcntl(socket, F_DUPFD_CLOEXEC, high);
  const int high_shm = fcntl(shm, F_DUPFD_CLOEXEC, high);
  if (high_socket < 0 || high_shm < 0 || dup2(high_socket, agent_socket_fd) < 0 ||
      dup2(high_shm, agent_shm_fd) < 0) {
    _exit(exit_not_executable);
  }
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  raise_priority();
  execvp(command[0], command);
  _exit(exit_not_executable);
}

}  // namespace

pid_t start_agent(char* const* command, int socket, int shm) {
  const pid_t parent = getpid();
  const pid_t child = fork();
  if (child == 0) become_agent(command, socket, shm, parent);
  return child;
}

int64_t processor_ns(pid_t pid) {
  clockid_t clock;
  timespec used;
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0) return 0;
  return used.tv_sec * ns_per_s + used.tv_nsec;
}

bool is_working(pid_t pid) {
  char path[32];
  snprintf(path, sizeof path, "/proc/%d/stat", pid);
  const Fd file(open(path, O_RDONLY | O_CLOEXEC));
  char text[64] = {};
  if (!file.valid() || read(file.get(), text, sizeof text - 1) <= 0) return false;
  // The state follows the name, which may itself contain parentheses.
  const char* const name_end = std::strrchr(text, ')');
  return name_end != nullptr && (name_end[2] == 'R' || name_end[2] == 'D');
}

}  // namespace holdfast::beat
