#include "replica/worker/pausing.h"

#include <poll.h>
#include <sys/syscall.h>

#include <cerrno>
#include <charconv>
#include <csignal>

#include "common/clock.h"
#include "replica/worker/holder.h"

namespace holdfast::replica {
namespace {

template <typename Number>
bool read_positive(std::string_view text, Number& out) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
  return error == std::errc() && end == text.data() + text.size() && out > 0;
}

struct Processes {
  Result<Fd> user, owner;
};

}  // namespace

Failure parse_pause(const Request& request, Pause& out) {
  pid_t pid = 0, owner = 0;
  uint32_t ms = 0;
  if (!read_positive(request.get("pid"), pid) || !read_positive(request.get("owner"), owner) ||
      !read_positive(request.get("ms"), ms) || !read_positive(request.get("backlog"), out.backlog))
    return Failure::of(EINVAL, "pid=, owner=, backlog= and ms= must be positive numbers");
  const auto both = std::make_shared<Processes>(Processes{open_pidfd(pid), open_pidfd(owner)});
  if (!both->user.ok()) return Failure::of(both->user.error, "pid=");
  if (!both->owner.ok()) return Failure::of(both->owner.error, "owner=");
  out.look = [both, until_ns = boot_ns() + ms * ns_per_ms] {
    pollfd ends[] = {{both->user.value.get(), POLLIN, 0}, {both->owner.value.get(), POLLIN, 0}};
    if (poll(ends, 2, 0) > 0) return PauseState::exit;
    return boot_ns() < until_ns ? PauseState::held : PauseState::timeout;
  };
  out.ended = [both] {
    syscall(SYS_pidfd_send_signal, both->user.value.get(), SIGKILL, nullptr, 0);
  };
  return {};
}

}  // namespace holdfast::replica
