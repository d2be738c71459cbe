#include "replica/view/descendants.h"

#include <fcntl.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <set>

#include "replica/files/orphanage.h"

namespace holdfast::replica {
namespace {

struct Process {
  pid_t pid = 0, parent = 0;
};

Process read_process(const std::string& name) {
  const Fd file(open(("/proc/" + name + "/stat").c_str(), O_RDONLY | O_CLOEXEC));
  char text[256] = {};
  if (read(file.get(), text, sizeof text - 1) <= 0) return {};
  // The line begins with "PID (NAME) STATE PARENT", and the name may contain anything.
  const char* rest = strrchr(text, ')');
  Process process{atoi(text)};
  return rest != nullptr && sscanf(rest, ") %*c %d", &process.parent) == 1 ? process : Process{};
}

}  // namespace

void signal_descendants(pid_t child, int signal) {
  std::set<pid_t> all;
  const auto stop = [&](pid_t pid) {
    return pid > 0 && all.insert(pid).second && (kill(pid, SIGSTOP), true);
  };
  stop(child);
  const pid_t self = getpid();
  const Fd proc(open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  std::vector<std::string> names;
  // The numbers in the /proc of another PID namespace would mean other processes.
  bool searches = read_process("self").pid == self;
  while (std::exchange(searches, false) && list_names(proc.get(), names) == 0) {
    for (const std::string& name : names) {
      if (name[0] < '1' || name[0] > '9') continue;
      const auto [pid, parent] = read_process(name);
      if ((parent == self || all.contains(parent)) && stop(pid)) searches = true;
    }
  }
  for (const pid_t pid : all) kill(pid, signal);
  if (signal == SIGKILL) return;
  for (const pid_t pid : all) kill(pid, SIGCONT);
}

}  // namespace holdfast::replica
