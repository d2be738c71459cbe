#pragma once
#include <sys/types.h>
#include <sys/wait.h>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "common/fd.h"
#include "common/result.h"
#include "replica/worker/store.h"

/**
 * The process that stays. It keeps the descriptors that the worker needs, and starts the worker
 * again whenever that dies. It parses nothing, allocates almost nothing and touches no file of the
 * mirror, so there is little in it that could fail.
 */
namespace holdfast::replica {

/** P_PIDFD of waitid(2), which glibc declares only since 2.36. */
inline constexpr auto by_pidfd = static_cast<idtype_t>(3);

/** The descriptors that a worker, or a holder for a running worker, is started with. */
inline constexpr int listener_fd = 3;  // control listener
inline constexpr int shared_fd = 4;    // shared memory (shared.h)
inline constexpr int store_fd = 5;     // this process's end of the store (store.h)
inline constexpr int other_fd = 6;     // pidfd of the other process: holder or worker

/**
 * The command line, for all three ways to start: as holder, as worker, or as holder for a running
 * worker.
 */
struct Options {
  enum class Mode { holder, worker, adopt };
  Mode mode = Mode::holder;
  std::string control;        // path of the control socket
  std::string name;           // name of the mirror, for ps and mount
  std::string log;            // file that gets what goes to stderr; empty = none
  uint64_t ring = 64u << 20;  // bytes
  uint64_t restarts = 0;      // how many workers there were before this one
  uint64_t died_ns = 0;       // CLOCK_MONOTONIC when the last worker was found dead, 0 = none was
};

/** Parses the command line. Returns an empty text, or what is wrong with it. */
std::string parse_options(int count, char** arguments, Options& out);

/**
 * Starts this executable again, even if its file was replaced or deleted. The new process has a
 * session of its own, `fds` as descriptors 3, 4, … and no others above 2. Returns its pid, or the
 * error of posix_spawn.
 */
Result<pid_t> spawn_self(const Options& options, Options::Mode mode, std::span<const int> fds);

/** Calls pidfd_open(2). The descriptor is close-on-exec. */
Result<Fd> open_pidfd(pid_t pid);

/**
 * How long to wait before the next start if a process dies again and again: not at all for the
 * first 5 deaths within a second, then 100 ms, which doubles each time up to 5 s.
 */
class Backoff {
 public:
  /** Notes a death at this time. Returns how many milliseconds to wait. */
  int died(uint64_t now_ns);

 private:
  uint64_t first_ns_ = 0;
  int deaths_ = 0;
  int wait_ms_ = 0;
};

/**
 * Runs as the holder until the worker tells it to quit, and returns the exit code. `worker` is the
 * pidfd of a running worker and `store` the holder's end of its store, or both are invalid.
 */
int run_holder(const Options& options, Fd listener, Fd shared, Fd worker, Fd store);

/**
 * Creates the control socket (mode 0600) and listens on it. Fails with EADDRINUSE if another
 * process answers there.
 */
Result<Fd> listen_control(const std::string& path);

/** Creates the shared memory, which is empty and has `ring` bytes for records. */
Result<Fd> make_shared_memory(uint64_t ring);

}  // namespace holdfast::replica
