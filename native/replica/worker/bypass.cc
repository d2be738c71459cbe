#include "replica/worker/bypass.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "common/clock.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

constexpr int calm_ms = 1000, exposed_ms = 100;  // how often the thread wakes up
constexpr int64_t search_limit_ms = 5000;
constexpr int64_t search_each_ns = 10 * ns_per_s;
// An `open` waits this long for the search, and then assumes that there are holders.
constexpr std::chrono::milliseconds patience{500};
// The pause between comparisons grows, or a steady writer would keep the peer in a resync for good.
constexpr int64_t first_pause_ns = ns_per_s, longest_pause_ns = 60 * ns_per_s;

/** Returns a time that is not later than the ctime of a file which is changed from now on. */
int64_t file_time_ns() {
  return clock_ns(CLOCK_REALTIME_COARSE) / ns_per_s * ns_per_s;
}

}  // namespace

std::optional<int64_t> BypassWatch::noted() const {
  struct stat note;
  if (stat(path().c_str(), &note) != 0) return std::nullopt;
  return note.st_mtim.tv_sec * ns_per_s;
}

void BypassWatch::note() const {
  if (!exposed_) return void(unlink(path().c_str()));
  const Fd fd(open(path().c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  const timespec times[2] = {{0, UTIME_OMIT}, to_timespec(since_ns_)};
  if (!fd.valid() || futimens(fd.get(), times) != 0 || fsync(fd.get()) != 0)
    events_.warning("it cannot be noted that processes may bypass the mirror", errno);
}

/** Begins a search for holders. Nothing joins its thread, which a process that hangs can block. */
void BypassWatch::search() {
  std::packaged_task task([dirs = line_.dirs] { return find_exposure(dirs, search_limit_ms); });
  search_ = task.get_future();
  std::thread(std::move(task)).detach();
  next_search_ns_ = boot_ns() + search_each_ns;
}

void BypassWatch::expose(int64_t since_ns) {
  if (exposed_.exchange(true)) {
    since_ns_ = std::min(since_ns_, since_ns);
    return;
  }
  since_ns_ = since_ns;
  if (const int error = writes_.start(tree_); error != 0)
    events_.warning("what bypasses the mirror is compared only after its writers have ended",
                    error);
}

void BypassWatch::look() {
  const Faults* planted = planted_faults();
  if (!line_.watch || (planted != nullptr && planted->changes_unseen)) return;
  search();
  const bool known = search_.wait_for(patience) == std::future_status::ready;
  exposure_ = known ? search_.get() : Exposure::open;
  if (exposure_ != Exposure::none) expose(file_time_ns());
}

void BypassWatch::missed(int64_t since_ns) {
  if (!line_.watch) return;
  expose(since_ns);
  missed_ = true;
  // There may be new holders, which a search that is under way would overlook.
  exposure_ = Exposure::open;
  search_ = {};
  next_search_ns_ = 0;
  note();
}

void BypassWatch::start(BypassHooks hooks) {
  note();
  if (!line_.watch) return;
  hooks_ = std::move(hooks);
  wake_.reset(eventfd(0, EFD_CLOEXEC));
  thread_ = std::thread([this] { run(); });
}

void BypassWatch::stop() {
  if (!thread_.joinable()) return;
  stopping_ = true;
  eventfd_write(wake_.get(), 1);
  thread_.join();
}

void BypassWatch::finish() {
  if (!stopping_ || !exposed_) return;
  collect();
  if (is_clear()) unlink(path().c_str());
}

/** Puts back a guard that somebody has removed. All of them were there at `intact_ns`. */
void BypassWatch::check_guards(int64_t intact_ns) {
  hooks_.mounts_changed();
  if (volumes_.all_guarded()) return;
  // If this fails, the path leads elsewhere, and so do the writes.
  if (volumes_.protect().failed() || !volumes_.all_guarded()) return;
  events_.warning("a directory was unmounted by another program, and is read-only again");
  missed(intact_ns);
}

void BypassWatch::follow_holders() {
  if (!search_.valid() && exposure_ != Exposure::none && boot_ns() >= next_search_ns_) search();
  if (!search_.valid() || search_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    return;
  exposure_ = search_.get();
  if (exposure_ != Exposure::none) return;
  missed_ = missed_ || !writes_.running();
  next_pass_ns_ = 0;
}

void BypassWatch::collect() {
  if (!writes_.collect(ids_, written_)) missed_ = true;
}

void BypassWatch::pass_on() {
  if ((written_.empty() && !missed_) || boot_ns() < next_pass_ns_) return;
  unsettled_ = true;
  if (boot_ns() - next_pass_ns_ > longest_pause_ns) pause_ns_ = 0;
  ForeignChanges changes;
  if (missed_) {
    changes = find_foreign_changes(tree_, ids_, [this](size_t) { return since_ns_; });
  } else {
    for (const auto& [id, entry] : written_) changes.add(entry);
  }
  if (!changes.any() || hooks_.compare(changes, stopping_)) {
    written_.clear();
    missed_ = false;
    if (changes.any())
      events_.event("bypassed", {{"files", changes.files},
                                 {"folders", changes.folders},
                                 {"everything", uint64_t(changes.marked.everything)},
                                 {"role", line_.role == RoleKind::prim ? "prim" : "second"}});
  }
  pause_ns_ = std::clamp(2 * pause_ns_, first_pause_ns, longest_pause_ns);
  next_pass_ns_ = boot_ns() + pause_ns_;
}

/** Returns true if everything that was written before the last `collect` has been dealt with. */
bool BypassWatch::is_clear() {
  const bool sees_all =
      exposure_ == Exposure::none || (exposure_ == Exposure::possible && writes_.running());
  return sees_all && written_.empty() && !missed_ && !unsettled_;
}

void BypassWatch::run() {
  pthread_setname_np(pthread_self(), "hf-bypass");
  const Fd mounts(open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC));
  int64_t intact_ns = file_time_ns();
  check_guards(intact_ns);
  while (!stopping_) {
    const int64_t now_ns = file_time_ns();
    pollfd waits[] = {{mounts.get(), POLLPRI, 0}, {wake_.get(), POLLIN, 0}};
    poll(waits, 2, exposed_ ? exposed_ms : calm_ms);
    if (waits[0].revents != 0) check_guards(intact_ns);
    intact_ns = now_ns;
    if (!exposed_ || stopping_) continue;
    follow_holders();
    collect();
    pass_on();
    unsettled_ = !hooks_.settle() || missed_ || !written_.empty();
    if (!is_clear()) continue;
    if (exposure_ == Exposure::none) {
      writes_.stop();
      exposed_ = false;
    } else if (std::abs(now_ns - since_ns_) < search_each_ns) {
      continue;
    }
    since_ns_ = now_ns;
    note();
  }
}

void BypassWatch::status(Line& line) const {
  line.add("exposed", uint64_t(exposed_.load())).add("bypassed", uint64_t(unsettled_.load()));
}

}  // namespace holdfast::replica
