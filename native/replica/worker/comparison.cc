#include "replica/worker/comparison.h"

#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstring>
#include <ctime>

namespace holdfast::replica {

namespace {

/**
 * Returns a number that is higher than before a restart, so that an answer to an earlier comparison
 * is not taken for one to this.
 */
uint64_t first_run() {
  return uint64_t(time(nullptr)) << 20;
}

std::string link_of(int fd) {
  char path[PATH_MAX];
  const ssize_t size = readlink(ProcPath(fd).text, path, sizeof path);
  return size <= 0 ? std::string() : std::string(path, size_t(size));
}

/** Returns a path of the file, or an empty string if none can be found. */
std::string path_of(Tree& tree, const std::vector<std::string>& dirs, FileId id) {
  const auto file = tree.open(id);
  if (!file.ok()) return "";
  const std::string path = link_of(file.value->fd.get());
  // Paths may begin at the directory (open_covered in mounts.h).
  if (link_of(tree.root_fd(file.value->volume)) != "/") return path;
  return dirs[file.value->volume] + (path == "/" ? "" : path);
}

const char* kind_of(uint32_t kind) {
  switch (Check(kind)) {
    case Check::data:
      return "data";
    case Check::attributes:
      return "attributes";
    case Check::entries:
      return "entries";
    case Check::end:
      return "end";
  }
  return "unknown";
}

}  // namespace

Failure Comparison::start(Locks& locks) {
  if (running_ && connected()) return Failure::of(EBUSY, "a comparison is under way");
  stop();
  progress_.files = 0;
  progress_.bytes = 0;
  progress_.stop = false;
  runs_ = runs_ == 0 ? first_run() : runs_ + 1;
  // This is set after the number, so that `found` never accepts the old run on a new connection.
  connection_ = sources_.connection();
  running_ = true;
  thread_ = std::thread([this, &locks] { run(locks); });
  return {};
}

bool Comparison::connected() const {
  const uint64_t now = sources_.connection();
  return now != 0 && now == connection_;
}

void Comparison::run(Locks& locks) {
  pthread_setname_np(pthread_self(), "hf-verify");
  VerifyOptions options;
  options.run = runs_;
  options.requests = sources_.requests;
  options.connected = [this] { return connected(); };
  int error = run_verify(tree_, ids_, locks, log_, options, progress_);
  // The next comparison may have stopped this one before it noticed the end of its connection.
  if (error == ECANCELED && !connected()) error = ECONNRESET;
  running_ = false;
  if (error == 0) return;  // the secondary reports the end
  events_.event("verified", {{"run", options.run},
                             {"error", error},
                             {"reason", error == ECANCELED ? "stopped" : strerror(error)},
                             {"files", progress_.files.load()},
                             {"bytes", progress_.bytes.load()}});
}

void Comparison::stop() {
  progress_.stop = true;
  if (thread_.joinable()) thread_.join();
}

void Comparison::found(std::span<const uint8_t> body) {
  CheckResult result;
  if (body.size() != sizeof result) return;
  memcpy(&result, body.data(), sizeof result);
  if (!connected() || result.run != runs_) return;
  if (result.kind == uint32_t(Check::end)) {
    events_.event("verified", {{"run", result.run},
                               {"error", 0},
                               {"lsn", result.lsn},
                               {"differences", result.differences},
                               {"files", progress_.files.load()},
                               {"bytes", progress_.bytes.load()}});
    return;
  }
  const std::string path = path_of(tree_, dirs_, result.file);
  events_.event("differs", {{"run", result.run},
                            {"what", kind_of(result.kind)},
                            {"file", result.file},
                            {"path", path},
                            {"lsn", result.lsn},
                            {"offset", result.offset},
                            {"errno", result.error}});
}

void Comparison::status(Line& line) const {
  line.add("verifying", uint64_t(running_));
  line.add("verify_files", progress_.files.load()).add("verify_bytes", progress_.bytes.load());
}

}  // namespace holdfast::replica
