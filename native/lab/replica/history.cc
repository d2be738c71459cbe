// replica_tool history DIR --log FILE [--seed S] [--threads T] [--seconds N] [--ops K] [--on 1]
//                      [--replaces 1] [--xfs 1]
// Several threads perform random operations in DIR. The log records when each operation began and
// ended, and its result. With --on 1, DIR was left by an earlier history, and the new one continues
// from there. With --replaces 1, files whose names end in ".new" are not replicated, and some are
// created to be renamed over others. With --xfs 1, no directory is exchanged into another parent.
//
// Each thread has its own directory. One more directory is shared, with a lock that puts its
// operations in order. All threads also append to a common file at the same time. Prints "ready"
// when the directories exist. SIGTERM ends the program.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <mutex>
#include <thread>

#include "choose.h"
#include "common/clock.h"
#include "model.h"
#include "operation.h"
#include "tool.h"

namespace holdfast::replica_tool {
namespace {

constexpr mode_t folder_mode = 0755;

std::atomic<bool> stopping{false};

struct Domain {
  Domain(size_t which, Chooser chooses, Fd where)
      : number(which),
        model(Model::of(where.get())),
        chooser(std::move(chooses)),
        folder(std::move(where)) {}
  size_t number;
  Model model;
  Chooser chooser;
  uint64_t index = 0;
  Fd folder;
  std::mutex mutex;
};

class History {
 public:
  History(const std::string& directory, const std::string& log, uint64_t seed, size_t threads,
          uint64_t most, bool goes_on, Circumstances given);
  void run(int64_t end);
  bool failed() const { return failed_; }
  uint64_t operations() const { return operations_; }

 private:
  void set_up(uint64_t seed, size_t threads, bool goes_on, Circumstances given);
  void loop(size_t thread, uint64_t seed, int64_t end);
  bool step(Domain& domain);
  bool unexpected(const Domain& domain, const Operation& operation, int error, int expected);

  Fd root_, log_;
  uint64_t seed_;
  uint64_t most_;
  std::vector<std::unique_ptr<Domain>> domains_;  // the last one is shared
  std::atomic<bool> failed_{false};
  std::atomic<uint64_t> operations_{0};
};

History::History(const std::string& directory, const std::string& log, uint64_t seed,
                 size_t threads, uint64_t most, bool goes_on, Circumstances given)
    : root_(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)),
      log_(open(log.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, 0600)),
      seed_(seed),
      most_(most) {
  require(root_.valid(), directory);
  require(log_.valid(), log);
  write_all(log_.get(), "history " + std::to_string(threads + 1) + "\n");
  set_up(seed, threads, goes_on, given);
}

void History::set_up(uint64_t seed, size_t threads, bool goes_on, Circumstances given) {
  umask(0);
  Random seeds(seed);
  for (size_t i = 0; i <= threads; i++) {
    const std::string name = domain_name(i);
    if (!goes_on) require(mkdirat(root_.get(), name.c_str(), folder_mode) == 0, name);
    Fd folder(openat(root_.get(), name.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    require(folder.valid(), name);
    domains_.push_back(
        std::make_unique<Domain>(i, Chooser(seeds.next(), given), std::move(folder)));
  }
  if (goes_on) return;
  const Fd all(openat(root_.get(), all_name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  require(all.valid(), all_name);
  require(fsync(all.get()) == 0 && fsync(root_.get()) == 0, "fsync");
}

bool History::step(Domain& domain) {
  const bool is_shared = domain.number + 1 == domains_.size();
  const Operation operation = domain.chooser.next(domain.model, !is_shared);
  const std::string head = std::to_string(domain.number) + " " + std::to_string(++domain.index);
  const int64_t start = clock_ns(CLOCK_MONOTONIC);
  write_all(log_.get(),
            "b " + head + " " + std::to_string(start) + " " + to_text(operation) + "\n");
  int error = perform(operation, root_.get(), domain.folder.get(), domain.number);
  const int64_t end = clock_ns(CLOCK_MONOTONIC);
  const int expected = domain.model.apply(operation, domain.index);
  if (error == EEXIST && expected == ENOTEMPTY) error = expected;  // as XFS calls it
  // An operation with an unexpected result is logged as if it had not returned, because its effect
  // is unknown.
  if (error != expected) return unexpected(domain, operation, error, expected);
  std::string line = "e " + head + " " + std::to_string(end) + " " + std::to_string(error);
  if (error == 0) {
    for (const std::string& path : Model::touched(operation)) {
      struct stat attributes {};
      const char* name = path.empty() ? "." : path.c_str();
      if (fstatat(domain.folder.get(), name, &attributes, AT_SYMLINK_NOFOLLOW) != 0) break;
      line += " " + std::to_string(attributes.st_mtim.tv_sec) + "." +
              std::to_string(attributes.st_mtim.tv_nsec);
    }
  }
  write_all(log_.get(), line + "\n");
  operations_++;
  return true;
}

bool History::unexpected(const Domain& domain, const Operation& operation, int error,
                         int expected) {
  std::printf("history: seed %lu, domain %zu, operation %lu: %s: %s, not %s\n", seed_,
              domain.number, domain.index, to_text(operation).c_str(), error_name(error).c_str(),
              error_name(expected).c_str());
  std::fflush(stdout);
  failed_ = true;
  return false;
}

void History::loop(size_t thread, uint64_t seed, int64_t end) {
  Random random(seed);
  while (!stopping && !failed_ && boot_ns() < end && (most_ == 0 || operations_ < most_)) {
    Domain& domain = random.chance(15) ? *domains_.back() : *domains_[thread];
    const std::lock_guard lock(domain.mutex);
    if (!step(domain)) return;
  }
}

void History::run(int64_t end) {
  std::vector<std::thread> threads;
  Random seeds(~seed_);
  for (size_t i = 0; i + 1 < domains_.size(); i++) {
    threads.emplace_back([this, i, end, own = seeds.next()] { loop(i, own, end); });
  }
  for (std::thread& thread : threads) thread.join();
}

}  // namespace

int run_history(const Args& args) {
  const Options options = parse_options(args,
                                        {{"log", ""},
                                         {"seed", "1"},
                                         {"threads", "4"},
                                         {"seconds", "10"},
                                         {"ops", "0"},
                                         {"on", "0"},
                                         {"replaces", "0"},
                                         {"xfs", "0"}},
                                        1);
  std::signal(SIGTERM, [](int) { stopping = true; });
  History history(options.words[0], options.text("log"), options.number("seed"),
                  options.number("threads"), options.number("ops"), options.number("on") != 0,
                  {options.number("replaces") != 0, options.number("xfs") != 0});
  std::printf("ready\n");
  std::fflush(stdout);
  history.run(boot_ns() + static_cast<int64_t>(options.number("seconds")) * ns_per_s);
  std::printf("history: %lu operations\n", history.operations());
  return history.failed() ? 3 : 0;
}

}  // namespace holdfast::replica_tool
