#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>

#include "replica/worker/copy_mark.h"
#include "replica/worker/guard.h"
#include "replica/worker/holder.h"
#include "replica/worker/holders.h"
#include "replica/worker/image.h"
#include "replica/worker/journal_place.h"
#include "replica/worker/sandbox.h"
#include "replica/worker/viewing.h"
#include "replica/worker/worker.h"

/**
 * holdfast-replica --control SOCKET --name NAME [--ring BYTES] [--log FILE]
 *
 * This process becomes the holder, in a session of its own, and ends after `quit` on SOCKET. As
 * soon as it has created SOCKET, it lets go of the caller's stdin, stdout and stderr. Errors before
 * that are reported on stderr, with exit code 1 or 2.
 *
 * holdfast-replica --look STATE [--force] [--probe] [--journaldir FOLDER] DIR...
 *
 * Checks whether the journal and these directories could be opened for the state folder STATE, and
 * changes nothing. Exits with 0, or with 3 if they could not; stdout then gives the reason: a code,
 * a space and a sentence. No engine may be running for that copy. With --force, checks as for a
 * primary that is opened by force and therefore accepts what is there (copy_mark.h). With --probe,
 * also probes the file systems of new directories, which changes their ctime.
 *
 * holdfast-replica --guard STATE DIR...
 *
 * Makes the directories of that copy read-only (guard.h), and answers as --look does. No engine may
 * be running for the copy.
 *
 * holdfast-replica --holders DIR...
 *
 * Prints a line `holder pid= name= how= dir= path=` for each process that reaches one of the
 * directories without going through the engine (holders.h), encoded as on the control socket.
 *
 * holdfast-replica --view LINE PROGRAM ARGUMENT...
 *
 * Runs a program that sees a secondary's directories as they are at this moment (viewing.h).
 *
 * holdfast-replica --sandbox LINE PROGRAM ARGUMENT...
 *
 * Runs a program on a disposable view of this server (sandbox.h).
 *
 * holdfast-replica --volume LINE [PROGRAM ARGUMENT...]
 *
 * Creates, mounts or flushes a volume (image.h).
 */
namespace {

using namespace holdfast;
using namespace holdfast::replica;

constexpr int64_t holders_limit_ms = 5000;

int refuse(const char* what, int error) {
  fprintf(stderr, "holdfast-replica: %s: %s\n", what, strerror(error));
  return 1;
}

/**
 * Closes the caller's terminal and pipes, because this process and its workers outlive the caller.
 */
void leave_terminal(const std::string& log) {
  Fd none(open("/dev/null", O_RDWR | O_CLOEXEC));
  Fd file;
  if (!log.empty()) file.reset(open(log.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  for (int fd = 0; fd < 3; fd++) (void)dup2(fd == 2 && file.valid() ? file.get() : none.get(), fd);
}

int start_holder(const Options& options) {
  auto shared = make_shared_memory(options.ring);
  if (!shared.ok()) return refuse(shared.call, shared.error);
  if (getsid(0) != getpid()) (void)setsid();
  signal(SIGHUP, SIG_IGN);
  // The caller takes the first connection as a sign of success and stops reading stderr, so the
  // memory must exist before the socket.
  auto listener = listen_control(options.control);
  if (!listener.ok()) return refuse(options.control.c_str(), listener.error);
  if (chdir("/") != 0) return 1;
  leave_terminal(options.log);
  return run_holder(options, std::move(listener.value), std::move(shared.value), Fd(), Fd());
}

int answer(const Failure& failure) {
  if (!failure.failed()) return 0;
  printf("%s %s\n", failure.code.c_str(), failure.text.c_str());
  return 3;
}

int guard(int count, char** arguments) {
  if (count < 4) return 2;
  return answer(guard_directories(arguments[2], {arguments + 3, arguments + count}));
}

int look(int count, char** arguments) {
  bool force = false;
  bool probe = false;
  std::string journaldir;
  std::vector<std::string> dirs;
  for (int i = 3; i < count; i++) {
    const std::string word = arguments[i];
    if (word == "--force")
      force = true;
    else if (word == "--probe")
      probe = true;
    else if (word == "--journaldir" && i + 1 < count)
      journaldir = arguments[++i];
    else
      dirs.push_back(word);
  }
  if (count < 3 || dirs.empty()) return 2;
  const Failure failure = look_at_directories(arguments[2], dirs, force, probe);
  return answer(failure.failed() ? failure
                                 : look_at_journal(arguments[2], journaldir, dirs, force));
}

int print_holders(int count, char** arguments) {
  if (count < 3) return 2;
  // The search covers the whole server, and nothing waits for it.
  (void)!nice(10);
  const std::vector<std::string> dirs(arguments + 2, arguments + count);
  for (const Holder& each : find_holders(dirs, holders_limit_ms)) {
    Line line("holder");
    line.add("pid", uint64_t(each.pid)).add("name", each.name).add("how", name_of(each.how));
    line.add("dir", each.dir).add("path", each.path);
    printf("%s\n", line.text().c_str());
  }
  return 0;
}

void close_on_exec() {
  for (int fd = listener_fd; fd <= other_fd; fd++) (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
}

}  // namespace

int main(int count, char** arguments) {
  if (count > 1 && strcmp(arguments[1], "--look") == 0) return look(count, arguments);
  if (count > 1 && strcmp(arguments[1], "--holders") == 0) return print_holders(count, arguments);
  if (count > 1 && strcmp(arguments[1], "--guard") == 0) return guard(count, arguments);
  if (count > 3 && strcmp(arguments[1], "--view") == 0)
    return run_in_view(arguments[2], arguments + 3);
  if (count > 3 && strcmp(arguments[1], "--sandbox") == 0)
    return run_sandbox(arguments[2], arguments + 3);
  if (count > 2 && strcmp(arguments[1], "--volume") == 0)
    return image::run_command(arguments[2], arguments + 3);
  Options options;
  const std::string wrong = parse_options(count, arguments, options);
  if (!wrong.empty()) {
    fprintf(stderr, "holdfast-replica: %s\n", wrong.c_str());
    return 2;
  }
  if (options.mode == Options::Mode::holder) return start_holder(options);
  close_on_exec();
  if (options.mode == Options::Mode::worker) return run_worker(options);
  return run_holder(options, Fd(listener_fd), Fd(shared_fd), Fd(other_fd), Fd(store_fd));
}
