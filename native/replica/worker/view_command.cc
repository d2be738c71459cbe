#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <cerrno>
#include <climits>
#include <csignal>
#include <cstring>

#include "replica/files/tree.h"
#include "replica/view/descendants.h"
#include "replica/worker/viewing.h"

/*
 * This process keeps a copy of each /dev/fuse descriptor. When the engine lets go of a view, its
 * readers therefore wait instead of failing, until they have been signalled here. For the same
 * reason, this process must never touch the view itself.
 */
namespace holdfast::replica {
namespace {

constexpr int view_failed = 125;
constexpr int forwarded[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
/** A root has this file while the mirror is half restored (src/backup/restore-note.ts). */
constexpr const char* restore_note = "/.unfinished-restore";

/** Returns an empty text if the input ends first. Leaves the next line unread. */
std::string read_line(const Fd& from) {
  std::string line;
  for (char byte; read(from.get(), &byte, 1) == 1; line += byte)
    if (byte == '\n') return line;
  return "";
}

Request message(const char* verb, std::string_view reason, std::string_view text) {
  Request out;
  parse_request(Line(verb).add("reason", reason).add("text", text).text(), out);
  return out;
}

std::string with_errno(const std::string& what) {
  return what + ": " + strerror(errno);
}

class ViewCommand {
 public:
  explicit ViewCommand(const Request& request) : request_(request) {}
  int run(char** command);

 private:
  int number(const char* key, int otherwise) const;
  void report(const Request& line) const;
  [[noreturn]] void refuse(std::string_view reason, std::string_view text) const;
  Request next_answer() const;
  void ask();
  void mount_view(size_t volume);
  void start(char** command);
  Request become(char** command);
  void await_start(const Fd& child);
  void take_signal();
  bool supervise();

  const Request& request_;
  int report_ = -1, signal_ = 0;
  Fd engine_, signals_;
  Request moment_;
  std::vector<Fd> sessions_;
  pid_t child_ = 0;  // 0 once it has exited, with code_
  int code_ = 0;
  bool was_signalled_ = false;
};

int ViewCommand::number(const char* key, int otherwise) const {
  if (!request_.has(key)) return otherwise;
  const std::string text(request_.get(key));
  if (text.empty() || text.size() > 6 || text.find_first_not_of("0123456789") != text.npos)
    refuse("request", std::string(key) + "= must be a number");
  return atoi(text.c_str());
}

void ViewCommand::report(const Request& line) const {
  if (report_ >= 0) {
    dprintf(report_, "%s\n", line.line.c_str());
  } else if (line.get("reason") != "released") {
    fprintf(stderr, "holdfast-replica: the view was %s: %s\n", line.verb.c_str(),
            std::string(line.get("text")).c_str());
  }
}

void ViewCommand::refuse(std::string_view reason, std::string_view text) const {
  if (child_ != 0) signal_descendants(child_, SIGKILL);
  report(message("refused", reason, text));
  _exit(view_failed);
}

/** Turns an error, or the death of the engine, into a line with a reason. */
Request ViewCommand::next_answer() const {
  std::string line = read_line(engine_);
  if (line.starts_with("error ")) line.insert(strlen("error "), "code=");
  Request answer;
  if (!parse_request(line, answer).empty())
    return message("ended", "engine", "the replication engine has ended");
  if (answer.verb != "error") return answer;
  std::string code(answer.get("code"));
  // That is the answer to an unknown verb.
  if (code == "EINVAL") return message("ended", "version", "the replication engine is too old");
  for (char& letter : code) letter = char(tolower(letter));
  return message("ended", code, answer.get("text"));
}

void ViewCommand::ask() {
  const std::string path(request_.get("control"));
  sockaddr_un address{AF_UNIX, {}};
  if (path.empty() || path.size() >= sizeof address.sun_path)
    refuse("request", "control= must be the path of a socket");
  path.copy(address.sun_path, path.size());
  engine_.reset(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (connect(engine_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
    refuse("engine", with_errno(path));
  send_line(engine_, request_.line);
  pollfd waits[] = {{engine_.get(), POLLIN, 0}, {report_, 0, 0}};
  while (poll(waits, 2, -1) < 0) continue;
  if (waits[1].revents != 0) _exit(view_failed);
  moment_ = next_answer();
  if (moment_.verb != "ok") refuse(moment_.get("reason"), moment_.get("text"));
}

void ViewCommand::mount_view(size_t volume) {
  const auto value = [&](const char* key) {
    const std::vector<std::string> all = moment_.all(key);
    return volume < all.size() ? all[volume] : "";
  };
  const std::string dir = value("dir"), context = value("context");
  Fd fuse(open("/dev/fuse", O_RDWR | O_CLOEXEC));
  if (!fuse.valid()) refuse("mount", with_errno("/dev/fuse"));
  std::string options = "rootmode=40000,user_id=0,group_id=0,default_permissions,allow_other,fd=" +
                        std::to_string(fuse.get());
  if (!context.empty()) options += ",context=\"" + context + '"';
  const unsigned long flags = MS_RDONLY | MS_NODEV | strtoul(value("flags").c_str(), nullptr, 10);
  const Fd point = open_mount_point(dir);
  if (!point.valid() ||
      mount("view", ProcPath(point.get()).text, "fuse.holdfast-view", flags, options.c_str()) != 0)
    refuse("mount", with_errno("mounting " + dir));
  errno = store_send(engine_.get(), StoreVerb::keep, StoreKind::fuse, volume, fuse.get());
  // If the view has ended already, the engine's last line says why.
  if (errno != 0 && errno != EPIPE) refuse("mount", with_errno("passing on " + dir));
  sessions_.push_back(std::move(fuse));
}

/** Runs in the child. Returns only if the program cannot be started. */
Request ViewCommand::become(char** command) {
  sessions_.clear();
  engine_.reset();
  for (const std::string& dir : moment_.all("dir")) {
    if (access((dir + restore_note).c_str(), F_OK) == 0)
      return message("refused", "restoring", "a restore of the mirror has not been finished");
  }
  // The working directory may be one of the live ones, which the view has covered.
  char folder[PATH_MAX];
  if (chdir(getcwd(folder, sizeof folder) != nullptr ? folder : "/") != 0)
    return message("refused", "program", with_errno("the working directory"));
  execvp(command[0], command);
  return message("refused", "program", with_errno(command[0]));
}

void ViewCommand::start(char** command) {
  sigset_t taken, former;
  sigemptyset(&taken);
  for (const int each : forwarded) sigaddset(&taken, each);
  for (const int each : {SIGCHLD, SIGPIPE}) sigaddset(&taken, each);
  signal(SIGCHLD, SIG_DFL);
  sigprocmask(SIG_BLOCK, &taken, &former);
  signals_.reset(signalfd(-1, &taken, SFD_CLOEXEC));
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  auto ends = store_pair();
  const pid_t parent = getpid(), child = ends.ok() && signals_.valid() ? fork() : -1;
  if (child < 0) refuse("program", with_errno(command[0]));
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    sigprocmask(SIG_SETMASK, &former, nullptr);
    if (getppid() == parent) send_line(ends.value.second, become(command).line);
    _exit(view_failed);
  }
  child_ = child;
  ends.value.second.reset();
  // Otherwise, this process could keep the mount of a live directory busy.
  (void)!chdir("/");
  await_start(ends.value.first);
}

/** The child sends a refusal, or closes its end by starting the program. */
void ViewCommand::await_start(const Fd& child) {
  pollfd waits[] = {{child.get(), POLLIN, 0}, {engine_.get(), POLLIN, 0}};
  while (poll(waits, 2, -1) < 0) continue;
  Request refusal;
  if (waits[0].revents == 0) {
    refusal = next_answer();
  } else {
    std::string line(max_line, '\0');
    const ssize_t size = read(child.get(), line.data(), line.size());
    if (size <= 0) return;
    parse_request(line.substr(0, size_t(size - 1)), refusal);
  }
  refuse(refusal.get("reason"), refusal.get("text"));
}

void ViewCommand::take_signal() {
  signalfd_siginfo info;
  if (read(signals_.get(), &info, sizeof info) != sizeof info || info.ssi_signo == SIGPIPE) return;
  if (info.ssi_signo != SIGCHLD) was_signalled_ = true;
  // The terminal sends its signals to the program as well.
  if (info.ssi_signo != SIGCHLD && info.ssi_code != SI_KERNEL) kill(child_, int(info.ssi_signo));
  int status = 0;
  for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
    if (pid != child_) continue;
    child_ = 0;
    code_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
}

/** Waits for the end of the program or of the view. Returns false if the caller has gone. */
bool ViewCommand::supervise() {
  pollfd waits[] = {{signals_.get(), POLLIN, 0}, {engine_.get(), POLLIN, 0}, {report_, 0, 0}};
  while (child_ != 0 && waits[1].revents == 0 && waits[2].revents == 0)
    if (poll(waits, 3, -1) > 0 && waits[0].revents != 0) take_signal();
  return waits[2].revents == 0;
}

int ViewCommand::run(char** command) {
  const int descriptor = number("report", -1);
  if (descriptor > STDERR_FILENO && fcntl(descriptor, F_SETFD, FD_CLOEXEC) != 0)
    refuse("request", with_errno("report="));
  report_ = descriptor;
  signal_ = number("signal", 0);
  if (signal_ >= NSIG) refuse("request", "signal= must be the number of a signal");
  // As a slave, the namespace lets go of whatever the server unmounts during a long backup.
  if (unshare(CLONE_NEWNS) != 0 || mount("", "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
    refuse("mount", with_errno("creating a mount namespace"));
  ask();
  for (size_t i = 0; i < moment_.all("dir").size(); i++) mount_view(i);
  start(command);
  if (report_ >= 0) dprintf(report_, "began%s pid=%d\n", &moment_.line[strlen("ok")], child_);

  const bool has_caller = supervise();
  if (!has_caller) signal_descendants(child_, SIGKILL);
  shutdown(engine_.get(), SHUT_WR);
  const Request end = next_answer();
  const bool was_whole = has_caller && end.get("reason") == "released";
  // An interrupted script may leave a reader behind. What a successful one leaves, such as a filter
  // of its output, may finish.
  const bool has_succeeded = was_whole && code_ == 0 && !was_signalled_;
  if (!has_succeeded && signal_ != 0) signal_descendants(child_, signal_);
  sessions_.clear();
  engine_.reset();
  report(end);
  if (!supervise()) signal_descendants(child_, SIGKILL);
  return was_whole ? code_ : view_failed;
}

}  // namespace

int run_in_view(const char* line, char** command) {
  Request request;
  std::string wrong = parse_request(line, request);
  if (wrong.empty() && request.verb != "view") wrong = "the request must begin with view";
  if (wrong.empty()) return ViewCommand(request).run(command);
  fprintf(stderr, "holdfast-replica: %s\n", wrong.c_str());
  return view_failed;
}

}  // namespace holdfast::replica
