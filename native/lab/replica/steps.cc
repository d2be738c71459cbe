// replica_tool steps DIR
// Performs the steps of concurrent programs in DIR, as they arrive on the standard input:
//
//   THREAD AFTER ID CALL PATH OTHER FLAGS OFFSET LENGTH PARTS
//
// Each thread takes its steps in order, and begins one only once the call of the step AFTER has
// returned, unless that is 0. A step that is over is reported as "ID BEGAN ENDED ok", or with the
// name of its error. Both times come from one counter, so they order the steps of all threads.
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <deque>
#include <future>
#include <iostream>
#include <mutex>
#include <thread>

#include "caller.h"
#include "tool.h"

namespace holdfast::replica_tool {
namespace {

std::atomic<uint64_t> ticks{1};

struct Task {
  Step step;
  std::shared_future<void> after;
  std::promise<void> returned;
};

/** A thread of a program. It runs until the process ends. */
class Thread {
 public:
  void add(Task task) {
    const std::lock_guard lock(mutex_);
    tasks_.push_back(std::move(task));
    added_.notify_one();
  }

 private:
  Task next() {
    std::unique_lock lock(mutex_);
    // `wait` would require the C++ library of GCC 12.
    while (tasks_.empty()) added_.wait_for(lock, std::chrono::hours(1));
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    return task;
  }

  void run() {
    std::map<uint32_t, uint64_t> began;
    Caller caller([&began](uint32_t id, int error) {
      write_all(STDOUT_FILENO, std::to_string(id) + ' ' + std::to_string(began.at(id)) + ' ' +
                                   std::to_string(ticks++) + ' ' + error_name(error) + '\n');
      began.erase(id);
    });
    for (;;) {
      Task task = next();
      if (task.after.valid()) task.after.wait();
      began[task.step.id] = ticks++;
      caller.perform(task.step);
      task.returned.set_value();
    }
  }

  std::mutex mutex_;
  std::condition_variable added_;
  std::deque<Task> tasks_;
  std::thread thread_{[this] { run(); }};
};

}  // namespace

int run_steps(const Args& args) {
  const std::string dir = parse_options(args, {}, 1).words[0];
  require(chdir(dir.c_str()) == 0, dir);
  umask(0);
  std::ios::sync_with_stdio(false);
  std::map<unsigned, Thread> threads;
  std::map<uint32_t, std::shared_future<void>> returned{{0, {}}};
  Step step;
  for (uint32_t thread, after; std::cin >> thread >> after >> step.id >> step.call >> step.path >>
                               step.other >> step.flags >> step.offset >> step.length >>
                               step.parts;) {
    Task task{step, returned.at(after), {}};
    returned[step.id] = task.returned.get_future();
    threads[thread].add(std::move(task));
  }
  // The threads may be in calls that never return.
  _exit(std::cin.eof() ? 0 : 2);
}

}  // namespace holdfast::replica_tool
