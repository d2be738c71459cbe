#include "replica/serve/sync_call.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <string>

#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

using Line = std::array<char, 256>;

std::string_view read_line(const Fd& folder, const char* name, Line& line) {
  const Fd fd(openat(folder.get(), name, O_RDONLY | O_CLOEXEC));
  const ssize_t got = fd.valid() ? read(fd.get(), line.data(), line.size()) : 0;
  return {line.data(), got > 0 ? static_cast<size_t>(got) : 0};
}

/** Parses a line of exactly N numbers, each of which is decimal or begins with `0x`. */
template <size_t N>
std::optional<std::array<uint64_t, N>> numbers_in(std::string_view line) {
  std::array<uint64_t, N> numbers{};
  for (size_t i = 0; i < N; i++) {
    const bool is_hex = line.starts_with("0x");
    const auto [end, error] =
        std::from_chars(line.begin() + (is_hex ? 2 : 0), line.end(), numbers[i], is_hex ? 16 : 10);
    if (error != std::errc() || end == line.end()) return std::nullopt;
    if (*end != (i + 1 < N ? ' ' : '\n')) return std::nullopt;
    line = {end + 1, line.end()};
  }
  return line.empty() ? std::optional(numbers) : std::nullopt;
}

/** Returns how long and how often a thread has run, unless the kernel does not count that. */
std::optional<std::array<uint64_t, 3>> runs_of(const Fd& thread) {
  Line line;
  const auto counters = numbers_in<3>(read_line(thread, "schedstat", line));
  return counters && counters->back() > 0 ? counters : std::nullopt;
}

/**
 * Returns true for the main thread of a process that has others. If one of those calls execve, it
 * kills the main thread, and inherits its number and its folder in /proc.
 */
bool can_be_replaced(uint32_t thread, const Fd& folder) {
  constexpr nlink_t links_of_one_thread = 3;
  struct stat threads {};
  if (fstatat(folder.get(), "task", &threads, 0) != 0) return true;
  if (threads.st_nlink == links_of_one_thread) return false;
  // The signal 0 is not sent. The call finds the thread only if the process has the same number.
  return syscall(SYS_tgkill, thread, thread, 0) == 0 || errno != ESRCH;
}

/** Uses only what the kernel has cached. A file that does not exist has the device 0. */
SeenFile identify(int folder, const char* path) {
  struct statx is {};
  if (statx(folder, path, AT_STATX_DONT_SYNC, STATX_INO, &is) != 0) return {};
  return {makedev(is.stx_dev_major, is.stx_dev_minor), is.stx_ino};
}

}  // namespace

dev_t device_of_mount(const char* path) {
  return identify(AT_FDCWD, path).device;
}

bool proc_has_own_numbers() {
  Line own{};
  return readlink("/proc/self", own.data(), own.size() - 1) > 0 &&
         std::to_string(getpid()) == own.data();
}

std::optional<int> descriptor_being_synced(std::string_view line) {
  // The line has the number of the call, six arguments, the stack pointer and the program counter.
  const auto fields = numbers_in<9>(line);
  if (!fields) return std::nullopt;
  const uint64_t call = (*fields)[0], descriptor = (*fields)[1], stack = (*fields)[7];
  // 32-bit programs number their calls differently.
  if (stack <= UINT32_MAX || descriptor > INT32_MAX) return std::nullopt;
  if (call != SYS_fsync && call != SYS_fdatasync) return std::nullopt;
  return static_cast<int>(descriptor);
}

std::optional<SyncCall> SyncCall::find(uint32_t thread, const SeenFile& file) {
  SyncCall call;
  call.thread_.reset(open(("/proc/" + std::to_string(thread)).c_str(), O_PATH | O_CLOEXEC));
  const auto runs = runs_of(call.thread_);
  if (!runs || file.device == 0) return std::nullopt;
  const Faults* faults = planted_faults();
  if (faults != nullptr && faults->sync_assumed) return call;
  Line line;
  const std::optional<int> fd = descriptor_being_synced(read_line(call.thread_, "syscall", line));
  if (!fd) return std::nullopt;
  if (faults != nullptr && faults->sync_of_any_file) return call;
  const SeenFile synced = identify(call.thread_.get(), ("fd/" + std::to_string(*fd)).c_str());
  if (synced.device != file.device || synced.inode != file.inode) return std::nullopt;
  const bool trusts_number = faults != nullptr && faults->sync_ignores_exec;
  if (!trusts_number && can_be_replaced(thread, call.thread_)) return std::nullopt;
  // If the thread has run meanwhile, it may have opened this file after the sync of another.
  if (runs_of(call.thread_) != runs) return std::nullopt;
  return call;
}

bool SyncCall::thread_lives() const {
  return faccessat(thread_.get(), "schedstat", F_OK, 0) == 0;
}

}  // namespace holdfast::replica
