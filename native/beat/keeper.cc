#include "beat/keeper.h"

#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <new>
#include <utility>

#include "beat/notify.h"
#include "beat/process.h"
#include "beat/wire.h"
#include "common/clock.h"

namespace holdfast::beat {
namespace {

// The agent exits with this code if it refuses to run here, for example because another agent is
// using the state directory. Do not restart it.
constexpr int exit_refused = 64;
// The agent exits with this code to be replaced with that of the current release.
constexpr int exit_replace = 75;
constexpr int exit_failed = 1;
// How long a planned replacement may take: enough for two starts on an overloaded machine.
constexpr int64_t replacement_ns = 30 * ns_per_s;
// Short in comparison with the shortest lease.
constexpr int64_t watch_interval_ns = 25 * ns_per_ms;
// After this many quick deaths, a release that has been installed meanwhile is tried unasked.
constexpr uint32_t crash_loop = 3;
// If an agent has run for this long, its end has nothing to do with earlier ones: restart it at
// once.
constexpr int64_t settled_ns = 10 * ns_per_s;
constexpr int64_t backoff_first_ns = 100 * ns_per_ms;
constexpr int64_t backoff_max_ns = 5 * ns_per_s;
constexpr int64_t retry_interval_ns = ns_per_s;

/**
 * Returns the delay before a restart: none after the first quick death, then 100 ms, 200 ms, and so
 * on up to 5 s.
 */
int64_t backoff_ns(uint32_t quick_deaths) {
  if (quick_deaths <= 1) return 0;
  const uint32_t doublings = std::min(quick_deaths - 2, 10U);
  return std::min(backoff_first_ns << doublings, backoff_max_ns);
}

}  // namespace

Keeper::~Keeper() {
  delete control_;
  delete thread_;
  delete offers_;
}

void Keeper::log(const char* level, const char* what, const char* format, ...) const {
  char fields[256];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(fields, sizeof fields, format, arguments);
  va_end(arguments);
  char line[512];
  const int size =
      snprintf(line, sizeof line,
               "{\"time\":%lld,\"level\":\"%s\",\"name\":\"holdfastd\",\"msg\":\"%s\"%s%s}\n",
               static_cast<long long>(wall_ns() / ns_per_ms), level, what,
               fields[0] == 0 ? "" : ",", fields);
  // A single write keeps the lines of several processes apart. A full log is no reason to stop.
  [[maybe_unused]] const ssize_t written =
      write(STDERR_FILENO, line, static_cast<size_t>(std::min(size, int{sizeof line - 1})));
}

int Keeper::prepare() {
  sigset_t handled;
  sigemptyset(&handled);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGCHLD}) sigaddset(&handled, signal);
  sigprocmask(SIG_BLOCK, &handled, nullptr);
  signals_.reset(signalfd(-1, &handled, SFD_NONBLOCK | SFD_CLOEXEC));
  shm_.reset(memfd_create("holdfastd", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (!signals_.valid() || !shm_.valid() || ftruncate(shm_.get(), sizeof(Shared)) != 0) {
    return errno;
  }
  // Without these seals, an agent that shrinks the file could kill this process by SIGBUS.
  fcntl(shm_.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL);
  void* memory = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED, shm_.get(), 0);
  if (memory == MAP_FAILED) return errno;
  shared_ = static_cast<Shared*>(memory);  // all-zero memory is its initial state
  shared_->magic = shm_magic;
  shared_->size = sizeof(Shared);
  shared_->serves = keeper_versions;
  shared_->heartbeats = wire_versions;
  uint64_t boot = 0;
  while (boot == 0) {
    if (getrandom(&boot, sizeof boot, 0) != sizeof boot) return errno;
  }
  // Reserves the fd number of the doorbell. Each agent's socket later replaces the one behind it.
  int pair[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) return errno;
  doorbell_.reset(pair[0]);
  close(pair[1]);
  // A second arena would count 64 MiB against the limit of locked memory.
  mallopt(M_ARENA_MAX, 1);
  locked_ = mlockall(MCL_CURRENT | MCL_FUTURE) == 0;
  thread_ = new (std::nothrow) HeartbeatThread(boot, *shared_, doorbell_.get(), locked_);
  if (thread_ == nullptr) return ENOMEM;
  offers_ = new (std::nothrow) Offers(shared_->agent_alive_ns, doorbell_.get());
  if (offers_ == nullptr) return ENOMEM;
  if (const int error = offers_->start(); error != 0) return error;
  control_ = new (std::nothrow) Control(*thread_, *offers_);
  if (control_ == nullptr) return ENOMEM;
  return thread_->start();
}

int Keeper::run() {
  const int error = prepare();
  if (error != 0) {
    log("fatal", "holdfastd cannot start", "\"error\":\"%s\"", strerror(error));
    return exit_failed;
  }
  watchdog_ns_ = watchdog_interval_ns();
  log("info", "heartbeat thread runs", "\"pid\":%d,\"realtime\":%s,\"locked\":%s", getpid(),
      thread_->realtime() ? "true" : "false", locked_ ? "true" : "false");
  releases_.want_current();
  start();
  while (!done_) turn();
  thread_->stop();
  log("info", "holdfastd ends", "\"code\":%d", exit_code_);
  return exit_code_;
}

void Keeper::start() {
  int pair[2];
  restart_at_ = 0;
  started_at_ = boot_ns();
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
    log("error", "no socket for the agent", "\"error\":\"%s\"", strerror(errno));
    restart_at_ = started_at_ + backoff_max_ns;
    return;
  }
  const Fd own(pair[0]);
  const Fd theirs(pair[1]);
  // Replaces the old socket atomically, because the heartbeat thread may be ringing at this moment.
  dup3(own.get(), doorbell_.get(), O_CLOEXEC);
  control_->forget_input();
  connected_ = true;
  // The first agent has the full deadline to start. A later one has only what remains of it: only
  // the agent itself may confirm that it is alive, or else a crash loop would look like a living
  // agent.
  if (!std::exchange(has_started_, true)) {
    shared_->agent_alive_ns.store(static_cast<uint64_t>(started_at_), std::memory_order_relaxed);
  }
  if (trial_.start(releases_.find_former())) {
    log("error", "the former agent is started instead", "\"release\":\"%s\",\"why\":\"%s\"",
        releases_.wanted_id(), name_of(trial_.verdict()));
  }
  watched_at_ = started_at_;
  used_ns_ = 0;
  hung_ = false;
  agent_ = start_agent(releases_.command(trial_.verdict()), theirs.get(), shm_.get());
  if (agent_ < 0) {
    agent_ = 0;
    log("error", "agent cannot be forked", "\"error\":\"%s\"", strerror(errno));
    restart_at_ = started_at_ + backoff_max_ns;
    return;
  }
  log("info", "agent started", "\"pid\":%d,\"restarts\":%u", agent_, restarts_);
}

int64_t Keeper::next_due(int64_t now) const {
  int64_t due = now + 60 * ns_per_s;
  for (const int64_t at : {restart_at_, ask_at_, kill_at_, watchdog_ns_ > 0 ? watchdog_at_ : 0}) {
    if (at > 0) due = std::min(due, at);
  }
  if (control_->wants_retry()) due = std::min(due, retry_at_);
  if (stands_in(now) || (agent_ > 0 && trial_.watches())) {
    due = std::min(due, now + watch_interval_ns);
  }
  return due;
}

void Keeper::turn() {
  pollfd polled[2] = {{signals_.get(), POLLIN, 0}, {connected_ ? doorbell_.get() : -1, POLLIN, 0}};
  int64_t now = boot_ns();
  const timespec timeout = to_timespec(std::max(next_due(now) - now, int64_t{0}));
  ppoll(polled, 2, &timeout, nullptr);
  signalfd_siginfo signal;
  while (read(signals_.get(), &signal, sizeof signal) == sizeof signal) take_signal(signal);
  if (connected_ && polled[1].revents != 0) {
    const Control::Outcome outcome = control_->read(doorbell_.get());
    if (outcome == Control::Outcome::broken) {
      // The agent notices that its socket is closed, exits, and is restarted.
      log("error", "agent sent a command that makes no sense", "\"pid\":%d", agent_);
      shutdown(doorbell_.get(), SHUT_RDWR);
    }
    if (outcome != Control::Outcome::more) connected_ = false;
  }
  if (control_->take_ready()) agent_ready();
  control_->sweep();
  now = boot_ns();
  if (now >= retry_at_) {
    control_->retry();
    retry_at_ = now + retry_interval_ns;
  }
  if (restart_at_ > 0 && now >= restart_at_ && !stopping_) start();
  if (ask_at_ > 0 && now >= ask_at_ && agent_ > 0) ask_to_stop();
  if (kill_at_ > 0 && now >= kill_at_) {
    log("error", "agent did not end in time", "\"pid\":%d", agent_);
    kill_at_ = 0;
    if (agent_ > 0) kill(agent_, SIGKILL);
  }
  if (stands_in(now) && !needs_own_sign()) {
    shared_->agent_alive_ns.store(static_cast<uint64_t>(now), std::memory_order_relaxed);
  }
  watch_agent(now);
  feed_watchdog(now);
}

void Keeper::agent_ready() {
  was_ready_ = true;
  if (is_last_) {
    if (ask_at_ > 0 && agent_ > 0) ask_to_stop();
    return;
  }
  notify_service_manager("READY=1");
  // The signal asks the agent to have itself replaced at a good moment.
  if (trial_.ready(agent_ > 0 ? processor_ns(agent_) : 0) && agent_ > 0) kill(agent_, SIGUSR2);
}

/** Whether this process gives the sign of life, because a planned replacement is under way. */
bool Keeper::stands_in(int64_t now) const {
  return now < stand_in_until_ && !stopping_ && (agent_ == 0 || !trial_.is_ready());
}

/**
 * Whether another server hears only the agent of this one, and so relies on the leases ending with
 * agent_deadline. Each agent that runs during a replacement may change the answer.
 */
bool Keeper::needs_own_sign() const {
  Announcement announced;
  if (!shared_->announcement.read(announced) || announced.count > max_modules) return true;
  return std::any_of(announced.modules, announced.modules + announced.count,
                     [](const ModuleConfig& module) {
                       return module.rule == LeaseRule::view && module.spoken != 0;
                     });
}

/** Kills an agent that is on trial and hangs. */
void Keeper::watch_agent(int64_t now) {
  if (agent_ == 0 || stopping_ || hung_ || !trial_.watches()) return;
  if (now - watched_at_ < watch_interval_ns) return;
  // If this turn is late, the whole machine has stood still.
  const int64_t elapsed = std::min(now - std::exchange(watched_at_, now), 4 * watch_interval_ns);
  const int64_t used = processor_ns(agent_);
  const int64_t newly_used = used - std::exchange(used_ns_, used);
  // Waiting for a processor or a disk counts little, but it must not go on for ever.
  const int64_t own = is_working(agent_) ? std::clamp(newly_used, elapsed / 8, elapsed) : elapsed;
  const uint64_t sign = shared_->agent_alive_ns.load(std::memory_order_relaxed);
  if (!trial_.pass(elapsed, own, std::exchange(confirmed_, sign) != sign)) return;
  log("error", "agent hangs", "\"pid\":%d", agent_);
  hung_ = true;
  kill(agent_, SIGKILL);
}

void Keeper::take_signal(const signalfd_siginfo& signal) {
  switch (signal.ssi_signo) {
    case SIGCHLD:
      reap();
      break;
    case SIGHUP:
      if (agent_ > 0) kill(agent_, SIGHUP);
      break;
    default:
      stop_agent();
  }
}

void Keeper::stop_agent() {
  if (stopping_ || done_) return;
  stopping_ = true;
  notify_service_manager("STOPPING=1");
  if (agent_ > 0) return ask_to_stop();
  done_ = !start_last_agent();
}

void Keeper::ask_to_stop() {
  log("info", "stopping", "\"pid\":%d", agent_);
  ask_at_ = 0;
  kill_at_ = boot_ns() + options_.stop_timeout_ns;
  kill(agent_, SIGTERM);
}

/**
 * Only an agent can stop the applications, so one more is started if the order to stop has reached
 * none. It gets the order once it is ready. Returns false if no agent is started.
 */
bool Keeper::start_last_agent() {
  if (!was_ready_ || std::exchange(is_last_, true)) return false;
  kill_at_ = 0;
  start();
  ask_at_ = started_at_ + replacement_ns;
  return agent_ > 0;
}

void Keeper::reap() {
  int status = 0;
  pid_t pid;
  while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
    if (pid == agent_) agent_ended(status);
  }
}

void Keeper::agent_ended(int status) {
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  const int signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  const int64_t now = boot_ns();
  const int64_t lived = now - started_at_;
  const bool planned = code == exit_replace && trial_.is_ready();
  log(stopping_ || planned ? "info" : "warn", "agent ended",
      "\"pid\":%d,\"code\":%d,\"signal\":%d,\"lived_ms\":%lld", agent_, code, signal,
      static_cast<long long>(lived / ns_per_ms));
  agent_ = 0;
  connected_ = false;
  // The agent was already leaving for its successor, or had not installed its handler yet.
  if (stopping_ && (planned || signal == SIGTERM) && start_last_agent()) return;
  if (stopping_ || (!planned && !goes_on(code))) {
    done_ = true;
    exit_code_ = planned || ask_at_ > 0 ? 0 : std::max(code, 0);
    // An agent that SIGTERM killed before it could install its handler has stopped as requested.
    if (signal != 0 && signal != SIGTERM) exit_code_ = exit_failed;
    return;
  }
  if (planned) return begin_replacement(now);
  restarts_++;
  thread_->set_agent_restarts(restarts_);
  quick_deaths_ = lived < settled_ns ? quick_deaths_ + 1 : 0;
  restart_at_ = now + backoff_ns(quick_deaths_);
  if (quick_deaths_ >= crash_loop && releases_.want_current()) {
    trial_.change_release();
    trial_.begin(false);
  }
}

/** Returns whether another agent is started after one has ended with this code. */
bool Keeper::goes_on(int code) {
  if (hung_) return trial_.ended(Ending::hung);
  if (code == exit_refused) return has_cluster() && trial_.ended(Ending::refused);
  return trial_.ended(code == exit_not_executable ? Ending::unexecutable : Ending::failed);
}

void Keeper::begin_replacement(int64_t now) {
  if (releases_.want_current()) trial_.change_release();
  trial_.begin(true);
  quick_deaths_ = 0;
  restart_at_ = now;
  stand_in_until_ = now + replacement_ns;
}

/** Notifies the service manager's watchdog, but only while the heartbeat thread is running. */
void Keeper::feed_watchdog(int64_t now) {
  if (watchdog_ns_ == 0 || now < watchdog_at_) return;
  watchdog_at_ = now + watchdog_ns_ / 4;
  if (now - thread_->last_turn() < std::max(watchdog_ns_ / 2, 2 * ns_per_s)) {
    notify_service_manager("WATCHDOG=1");
  }
}

}  // namespace holdfast::beat
