#pragma once
#include <sys/signalfd.h>
#include <sys/types.h>

#include <cstdint>

#include "beat/control.h"
#include "beat/releases.h"
#include "beat/shm.h"
#include "beat/thread.h"
#include "beat/trial.h"
#include "common/fd.h"

namespace holdfast::beat {

struct KeeperOptions {
  char* const* command = nullptr;  // command line of the agent, null-terminated
  int64_t stop_timeout_ns = 0;     // how long the agent may take to stop
};

/**
 * The main thread of holdfastd: keeps one agent running, forwards signals to it, and talks to the
 * service manager. The heartbeat thread keeps running whatever happens here.
 */
class Keeper {
 public:
  explicit Keeper(const KeeperOptions& options) : options_(options), releases_(options.command) {}
  ~Keeper();
  Keeper(const Keeper&) = delete;
  Keeper& operator=(const Keeper&) = delete;
  /**
   * Runs until the agent has ended and is not to be restarted. Returns the exit code of the
   * process.
   */
  int run();

 private:
  int prepare();
  void start();
  void turn();
  void take_signal(const signalfd_siginfo& signal);
  void stop_agent();
  void ask_to_stop();
  bool start_last_agent();
  void reap();
  void agent_ended(int status);
  void agent_ready();
  void begin_replacement(int64_t now);
  bool goes_on(int code);
  bool stands_in(int64_t now) const;
  bool needs_own_sign() const;
  void watch_agent(int64_t now);
  void feed_watchdog(int64_t now);
  int64_t next_due(int64_t now) const;
  void log(const char* level, const char* what, const char* format, ...) const
      __attribute__((format(printf, 4, 5)));

  const KeeperOptions options_;
  Releases releases_;
  Trial trial_;
  Fd signals_;
  Fd shm_;
  Fd doorbell_;  // our end of the agent's socket; the fd number stays the same for every agent
  bool connected_ = false;
  Shared* shared_ = nullptr;
  HeartbeatThread* thread_ = nullptr;
  Offers* offers_ = nullptr;
  Control* control_ = nullptr;
  bool locked_ = false;
  pid_t agent_ = 0;  // 0 = not running
  int64_t started_at_ = 0;
  int64_t restart_at_ = 0;
  int64_t kill_at_ = 0;  // when to kill an agent that is still stopping; 0 = not stopping
  int64_t ask_at_ = 0;   // when to ask the last agent to stop even if it is not ready
  int64_t retry_at_ = 0;
  int64_t watchdog_at_ = 0;
  int64_t watchdog_ns_ = 0;
  int64_t stand_in_until_ = 0;  // end of the time that a planned replacement may take
  int64_t watched_at_ = 0;
  int64_t used_ns_ = 0;     // the agent's processor time at watched_at_
  uint64_t confirmed_ = 0;  // its sign of life at watched_at_
  bool hung_ = false;       // it has been killed because it hangs
  bool has_started_ = false;
  uint32_t restarts_ = 0;
  uint32_t quick_deaths_ = 0;
  bool was_ready_ = false;  // some agent has been ready, so applications may be running
  bool is_last_ = false;    // the agent was started only to stop them
  bool stopping_ = false;
  bool done_ = false;
  int exit_code_ = 0;
};

}  // namespace holdfast::beat
