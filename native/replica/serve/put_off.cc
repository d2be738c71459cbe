#include "replica/serve/put_off.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>

#include "common/clock.h"

namespace holdfast::replica {
namespace {

// A program that waits longer than this for an error would seem to hang.
constexpr int64_t most_ns = 2 * ns_per_s;
// The holder closes its descriptor of a removed file a moment later, and only that frees the inode.
constexpr int64_t least_ns = 20 * ns_per_ms;
constexpr auto first_pause = std::chrono::milliseconds(1);
constexpr auto longest_pause = std::chrono::milliseconds(16);

/** Returns true if a thread of this process waits in a system call (proc_pid_stat(5)). */
bool sleeps(pid_t thread) {
  char text[512];
  std::snprintf(text, sizeof text, "/proc/self/task/%d/stat", thread);
  const Fd file(open(text, O_RDONLY | O_CLOEXEC));
  const ssize_t size = file.valid() ? read(file.get(), text, sizeof text - 1) : 0;
  if (size <= 0) return true;
  text[size] = 0;
  const char* name_end = std::strrchr(text, ')');
  return name_end != nullptr && name_end[1] == ' ' && name_end[2] == 'S';
}

}  // namespace

bool Reader::may_free() const {
  switch (opcode.load()) {
    case 0:
      // A thread that is running has just received a request, and has not set `opcode` yet.
      return thread != 0 && !sleeps(thread);
    case FUSE_RELEASE:
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
      return true;
    default:
      return false;
  }
}

bool none_frees(const std::vector<std::unique_ptr<Session>>& sessions,
                const std::list<Reader>& readers) {
  const auto has_more = [](const std::unique_ptr<Session>& session) {
    pollfd fuse{session->fd(), POLLIN, 0};
    return !session->gone && poll(&fuse, 1, 0) == 1 && (fuse.revents & POLLIN) != 0;
  };
  // This is checked twice, because the answer to a RELEASE may lead to a FORGET.
  for (int i = 0; i < 2; i++) {
    if (std::ranges::any_of(sessions, has_more)) return false;
    if (std::ranges::any_of(readers, &Reader::may_free)) return false;
  }
  return true;
}

void PutOff::add(const Call& call, const Requests::Kept& kept) {
  Request request{kept, call, boot_ns()};
  request.call.body = kept.bytes + sizeof call.head;
  const std::lock_guard lock(mutex_);
  waiting_.push_back(std::move(request));
  changed_.notify_one();
}

void PutOff::run(const std::function<void(Call&)>& handle) {
  std::unique_lock lock(mutex_);
  auto pause = first_pause;
  while (!stopping_) {
    if (waiting_.empty()) {
      changed_.wait(lock);
      pause = first_pause;
      continue;
    }
    for (auto at = waiting_.begin(); at != waiting_.end() && !stopping_;) {
      // Only this thread removes requests, so `at` stays valid.
      lock.unlock();
      at->call.put_off = false;
      const int64_t waited = boot_ns() - at->since_ns;
      at->call.last_try = waited > most_ns || (waited > least_ns && none_frees_());
      handle(at->call);
      lock.lock();
      if (!at->call.put_off) requests_.over(at->kept);
      at = at->call.put_off ? std::next(at) : waiting_.erase(at);
    }
    if (waiting_.empty()) continue;
    changed_.wait_for(lock, pause);
    pause = std::min(2 * pause, longest_pause);
  }
}

void PutOff::stop() {
  const std::lock_guard lock(mutex_);
  stopping_ = true;
  changed_.notify_all();
}

}  // namespace holdfast::replica
