/**
 * holdfast-observer records which files the units of modules use. It reads commands, whose words
 * tabs separate, and answers each with "ok PROGRAM" or with what has failed:
 *
 *   watch [LOG PATTERNS]…   Observe the units that match these patterns, and save all logs.
 *   start LOG               The application is about to start.
 *
 * When its input ends, it continues until LOCK is removed or names another observer. So nothing is
 * missed while the agent is replaced.
 */
#include <fcntl.h>
#include <fnmatch.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>

#include "observer/access_log.h"
#include "observer/hook.h"
#include "observer/mounts.h"
#include "observer/text.h"

namespace holdfast::observer {
namespace {

constexpr int save_every_ms = 1000;

std::string failure(const std::string& what, int error) {
  return what + ": " + strerror(error);
}

class Observer {
 public:
  explicit Observer(const char* lock_file) : lock_file_(lock_file) {}

  /** Attaches the first of the programs that the kernel accepts. Returns why it accepts none. */
  std::string attach(const char* object, const char* cgroup, char** programs) {
    struct stat root;
    if (stat(cgroup, &root) != 0) return failure(cgroup, errno);
    int error = EINVAL;
    for (; *programs != nullptr && error != 0; programs++) {
      error = hook_.attach(object, program_ = *programs, root.st_ino);
    }
    return error == 0 ? "" : failure("the kernel refuses the BPF program", error);
  }

  void run() {
    pollfd waits[] = {{0, POLLIN, 0}, {mounts_.fd(), POLLPRI, 0}, {hook_.fd(), POLLIN, 0}};
    while (waits[0].fd == 0 || is_in_charge()) {
      poll(waits, std::size(waits), save_every_ms);
      if (waits[1].revents != 0 && mounts_.refresh() != 0) mark_gap();
      if (waits[0].revents != 0 && !read_commands()) waits[0].fd = -1;
      save();
    }
    save();
  }

 private:
  struct Module {
    explicit Module(const std::string& file) : log(file) {}
    AccessLog log;
    std::vector<std::string> patterns;
  };

  void record(const Access& access) {
    const std::string path = mounts_.path_of(access.device, access.path);
    if (path.empty()) return;
    const auto matches = [&](const std::string& pattern) {
      return fnmatch(pattern.c_str(), access.unit.c_str(), FNM_NOESCAPE) == 0;
    };
    for (auto& [file, module] : modules_) {
      if (std::ranges::any_of(module.patterns, matches)) {
        module.log.add(access.is_write, path, access.given);
      }
    }
  }

  void mark_gap() {
    for (auto& [file, module] : modules_) module.log.set_complete(false);
  }

  std::string save() {
    if (!hook_.drain()) mark_gap();
    std::string problem;
    for (auto& [file, module] : modules_) {
      if (const int error = module.log.save()) problem = failure(file, error);
    }
    return problem;
  }

  bool read_commands() {
    char block[4096];
    const ssize_t count = read(0, block, sizeof block);
    if (count <= 0) return false;
    input_.append(block, static_cast<size_t>(count));
    for (size_t end; (end = input_.find('\n')) != std::string::npos; input_.erase(0, end + 1)) {
      const std::string problem = obey(split(input_.substr(0, end), '\t'));
      puts(problem.empty() ? (std::string("ok ") + program_).c_str() : problem.c_str());
      fflush(stdout);
    }
    return true;
  }

  std::string obey(const std::vector<std::string>& words) {
    if (words.size() % 2 == 1 && words[0] == "watch") return watch(words);
    if (words.size() != 2 || words[0] != "start" || !modules_.contains(words[1])) {
      return "unknown command";
    }
    modules_.at(words[1]).log.set_complete(true);
    return save();
  }

  std::string watch(const std::vector<std::string>& words) {
    save();
    auto former = std::exchange(modules_, {});
    std::vector<AccessLog*> added;
    std::set<__u64> stems;
    for (size_t at = 1; at < words.size(); at += 2) {
      modules_.insert(former.extract(words[at]));
      const auto [entry, is_new] = modules_.try_emplace(words[at], words[at]);
      Module& module = entry->second;
      if (is_new) added.push_back(&module.log);
      module.patterns = split(words[at + 1], ' ');
      for (const std::string& one : module.patterns) stems.insert(observer_stem(one.c_str()));
    }
    std::string problem;
    mounts_.forget_marks();
    if (const int error = mounts_.refresh()) problem = failure("fanotify", error);
    if (const int error = hook_.observe(stems)) problem = failure("the map of units", error);
    const bool is_seamless = !lock_.valid() && take_charge();
    if (!is_seamless)
      std::ranges::for_each(added, [](AccessLog* log) { log->set_complete(false); });
    if (!problem.empty()) mark_gap();
    return problem.empty() ? save() : problem;
  }

  /** Returns true if another observer has been at work until now. */
  bool take_charge() {
    lock_.reset(open(lock_file_, O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    const bool is_held = flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    flock(lock_.get(), LOCK_SH);
    if (ftruncate(lock_.get(), 0) == 0) dprintf(lock_.get(), "%d", getpid());
    return is_held;
  }

  bool is_in_charge() const {
    return content_of(Fd(open(lock_file_, O_RDONLY | O_CLOEXEC)).get()) == std::to_string(getpid());
  }

  const char* lock_file_;
  const char* program_ = "";
  Fd lock_;
  Mounts mounts_;
  Hook hook_{[this](const Access& access) { record(access); }};
  std::map<std::string, Module> modules_;
  std::string input_;
};

}  // namespace
}  // namespace holdfast::observer

int main(int argc, char** argv) {
  if (argc < 5) {
    fprintf(stderr, "usage: holdfast-observer LOCK CGROUP OBJECT PROGRAM...\n");
    return 2;
  }
  signal(SIGPIPE, SIG_IGN);
  holdfast::observer::Observer observer(argv[1]);
  const std::string problem = observer.attach(argv[3], argv[2], argv + 4);
  if (!problem.empty()) {
    puts(problem.c_str());
    return 1;
  }
  observer.run();
  return 0;
}
