#include "process/spawn.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

namespace holdfast::process {

namespace {

constexpr const char* shell = "/bin/sh";

/** Everything that posix_spawn needs to know about a program, apart from its words. */
class Setup {
 public:
  explicit Setup(const Program& program) {
    posix_spawnattr_init(&attributes_);
    posix_spawn_file_actions_init(&actions_);
    sigset_t none, all;
    sigemptyset(&none);
    // sigfillset leaves out the signals of the C library, which the program would then ignore.
    std::memset(&all, 0xff, sizeof all);
    const int output = program.output;
    const int errors[] = {
        posix_spawnattr_setflags(
            &attributes_, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF),
        posix_spawnattr_setsigmask(&attributes_, &none),
        posix_spawnattr_setsigdefault(&attributes_, &all),
        output < 0 ? posix_spawn_file_actions_addopen(&actions_, 1, "/dev/null", O_WRONLY, 0)
                   : posix_spawn_file_actions_adddup2(&actions_, output, 1),
        posix_spawn_file_actions_adddup2(&actions_, 1, 2),
        posix_spawn_file_actions_addopen(&actions_, 0, "/dev/null", O_RDONLY, 0),
        posix_spawn_file_actions_addclosefrom_np(&actions_, 3),
        posix_spawn_file_actions_addchdir_np(&actions_, program.cwd.c_str()),
    };
    for (const int error : errors) {
      if (error != 0) error_ = error;
    }
  }
  ~Setup() {
    posix_spawn_file_actions_destroy(&actions_);
    posix_spawnattr_destroy(&attributes_);
  }
  Setup(const Setup&) = delete;
  Setup& operator=(const Setup&) = delete;

  /** Returns 0 or an error number. */
  int start(pid_t& pid, char* const* argv, char* const* env) const {
    return error_ != 0 ? error_ : posix_spawn(&pid, argv[0], &actions_, &attributes_, argv, env);
  }

 private:
  posix_spawnattr_t attributes_;
  posix_spawn_file_actions_t actions_;
  int error_ = 0;
};

/** Appends the words and the final null. Returns false if the kernel would cut a word short. */
bool append(std::vector<char*>& list, const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    if (word.find('\0') != std::string::npos) return false;
    list.push_back(const_cast<char*>(word.c_str()));
  }
  list.push_back(nullptr);
  return true;
}

}  // namespace

Result<Child> spawn(const Program& program) {
  using Outcome = Result<Child>;
  std::vector<char*> argv = {const_cast<char*>(shell), const_cast<char*>(program.file.c_str())};
  std::vector<char*> env;
  if (!append(argv, program.args) || !append(env, program.env))
    return Outcome::failure(EINVAL, "posix_spawn");
  // Holds a place for the pidfd, so that no program starts whose end cannot be awaited.
  Fd reserve(open("/dev/null", O_RDONLY | O_CLOEXEC));
  if (!reserve.valid()) return Outcome::failure(errno, "open");

  const Setup setup(program);
  Child child;
  int error = setup.start(child.pid, argv.data() + 1, env.data());
  if (error == ENOEXEC) error = setup.start(child.pid, argv.data(), env.data());
  if (error != 0) return Outcome::failure(error, "posix_spawn");

  reserve.reset();
  child.ended = Fd(static_cast<int>(syscall(SYS_pidfd_open, child.pid, 0)));
  if (child.ended.valid()) return Outcome::success(std::move(child));
  error = errno;
  kill(-child.pid, SIGKILL);
  reap(child.pid);
  return Outcome::failure(error, "pidfd_open");
}

End reap(pid_t pid) {
  int status = 0;
  while (waitpid(pid, &status, 0) < 0) {
    if (errno != EINTR) return {};
  }
  if (WIFSIGNALED(status)) return {.signal = WTERMSIG(status)};
  return {.exit = WEXITSTATUS(status)};
}

}  // namespace holdfast::process
