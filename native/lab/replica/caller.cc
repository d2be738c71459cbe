#include "caller.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "tool.h"

namespace holdfast::replica_tool {
namespace {

constexpr size_t page = 4096;
constexpr size_t largest_file = 16 << 20;

/** Returns those of a step's flags whose names begin with `prefix`. */
int flags_of(const Step& step, std::string_view prefix) {
  constexpr std::pair<std::string_view, int> known[] = {
      {"O_SYNC", O_SYNC},
      {"O_DSYNC", O_DSYNC},
      {"O_DIRECT", O_DIRECT},
      {"O_APPEND", O_APPEND},
      {"RWF_SYNC", RWF_SYNC},
      {"RWF_DSYNC", RWF_DSYNC},
      {"FALLOC_FL_PUNCH_HOLE", FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE},
      {"FALLOC_FL_ZERO_RANGE", FALLOC_FL_ZERO_RANGE},
      {"RENAME_EXCHANGE", RENAME_EXCHANGE},
  };
  int flags = 0;
  for (const auto& [name, value] : known) {
    if (name.starts_with(prefix) && step.flags.find(name) != std::string::npos) flags |= value;
  }
  return flags;
}

/** The permissions tell apart the files that different steps have made. */
mode_t mode_of(const Step& step) {
  return step.id % 01000;
}

/** Repeats a call that may do only a part of its work. It is told how much is done. */
bool repeat(size_t length, const std::function<ssize_t(size_t done)>& call) {
  for (size_t done = 0; done < length;) {
    errno = EIO;
    const ssize_t more = call(done);
    if (more <= 0 && errno != EINTR) return false;
    if (more > 0) done += static_cast<size_t>(more);
  }
  return true;
}

bool write_at(int fd, uint8_t* data, size_t length, off_t offset, int flags = 0) {
  return repeat(length, [&](size_t done) {
    const iovec rest{data + done, length - done};
    return pwritev2(fd, &rest, 1, offset + static_cast<off_t>(done), flags);
  });
}

bool splice_at(int fd, const uint8_t* data, size_t length, off_t offset) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return false;
  const Fd from(ends[0]), to(ends[1]);
  return repeat(length, [&](size_t done) {
    const ssize_t filled = write(to.get(), data + done, length - done);
    const auto drain = [&](size_t) { return splice(from.get(), nullptr, fd, &offset, length, 0); };
    return filled > 0 && repeat(static_cast<size_t>(filled), drain) ? filled : -1;
  });
}

}  // namespace

Caller::Buffer Caller::data_of(const Step& step) {
  void* memory = std::aligned_alloc(page, (step.length / page + 1) * page);
  std::fill_n(static_cast<uint32_t*>(memory), step.length / sizeof step.id, step.id);
  return {static_cast<uint8_t*>(memory), std::free};
}

int Caller::descriptor(const std::string& path, int flags) {
  Fd& fd = descriptors_[{path, flags}];
  if (!fd.valid()) fd.reset(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | flags, 0644));
  if (!fd.valid() && errno == EISDIR) fd.reset(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  return fd.get();
}

std::span<uint8_t> Caller::mapping(const std::string& path) {
  if (const auto found = mappings_.find(path); found != mappings_.end()) return found->second;
  void* at = mmap(nullptr, largest_file, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor(path), 0);
  // Reading ahead would race with the direct writes of other threads, which open(2) warns against.
  require(at != MAP_FAILED && madvise(at, largest_file, MADV_RANDOM) == 0, "mmap of " + path);
  return mappings_[path] = {static_cast<uint8_t*>(at), largest_file};
}

void Caller::perform(const Step& step) {
  if (step.call.starts_with("aio_") || step.call.starts_with("uring_")) {
    if (!submit(step)) ended_(step.id, errno);
  } else {
    ended_(step.id, call(step) ? 0 : errno);
  }
}

bool Caller::call(const Step& step) {
  const char* path = step.path.c_str();
  const char* other = step.other.c_str();
  if (step.call == "reap") return reap(), true;
  if (step.call == "close") return close_all(), true;
  if (step.call == "creat") return Fd(creat(path, mode_of(step))).valid();
  if (step.call == "mkdir") return mkdir(path, mode_of(step)) == 0;
  if (step.call == "mkfifo") return mkfifo(path, mode_of(step)) == 0;
  if (step.call == "symlink") return symlink("nowhere", path) == 0;
  if (step.call == "tmpfile") return link_tmpfile(step);
  if (step.call == "link") return link(path, other) == 0;
  if (step.call == "remove") return std::remove(path) == 0;
  if (step.call == "rename") {
    const auto flags = static_cast<unsigned>(flags_of(step, "RENAME_"));
    return renameat2(AT_FDCWD, path, AT_FDCWD, other, flags) == 0;
  }
  const int fd = descriptor(step.path, flags_of(step, "O_"));
  return fd >= 0 && call_on_file(step, fd);
}

bool Caller::call_on_file(const Step& step, int fd) {
  if (step.call == "fsync") return fsync(fd) == 0;
  if (step.call == "fdatasync") return fdatasync(fd) == 0;
  if (step.call == "syncfs") return syncfs(fd) == 0;
  if (step.call == "msync") return msync(mapping(step.path).data(), largest_file, MS_SYNC) == 0;
  if (step.call == "truncate") return ftruncate(fd, step.offset) == 0;
  if (step.call == "chmod") return fchmod(fd, mode_of(step)) == 0;
  if (step.call == "setxattr") {
    return fsetxattr(fd, stamp_attribute, &step.id, sizeof step.id, 0) == 0;
  }
  if (step.call == "fallocate") {
    const auto length = static_cast<off_t>(step.length);
    return fallocate(fd, flags_of(step, "FALLOC_"), step.offset, length) == 0;
  }
  return transfer(step, fd);
}

bool Caller::transfer(const Step& step, int fd) {
  const Buffer data = data_of(step);
  const size_t length = step.length;
  off_t from = 0, to = step.offset;
  if (step.call == "write") return write_at(fd, data.get(), length, to, flags_of(step, "RWF_"));
  if (step.call == "splice") return splice_at(fd, data.get(), length, to);
  if (step.call == "store") {
    std::memcpy(mapping(step.path).data() + to, data.get(), length);
    return true;
  }
  if (step.call != "sendfile" && step.call != "copy_file_range") die("no call " + step.call);
  const int source = descriptor(step.other);
  if (!write_at(source, data.get(), length, 0) || lseek(fd, to, SEEK_SET) < 0) return false;
  return repeat(length, [&](size_t done) {
    if (step.call == "sendfile") return sendfile(fd, source, &from, length - done);
    return copy_file_range(source, &from, fd, nullptr, length - done, 0);
  });
}

bool Caller::link_tmpfile(const Step& step) {
  const Fd fd(open(".", O_TMPFILE | O_RDWR | O_CLOEXEC, mode_of(step)));
  return fd.valid() && write_at(fd.get(), data_of(step).get(), step.length, 0) &&
         fsync(fd.get()) == 0 &&
         linkat(fd.get(), "", AT_FDCWD, step.path.c_str(), AT_EMPTY_PATH) == 0;
}

bool Caller::submit(const Step& step) {
  const int fd = descriptor(step.path, flags_of(step, "O_"));
  if (fd < 0) return false;
  const auto get = [](auto& queue) -> AsyncIo* { return queue ? &*queue : &queue.emplace(); };
  AsyncIo* queue = step.call.starts_with("aio_") ? get(aio_) : get(uring_);
  Submitted entry{queue, data_of(step), step.parts, step.length / step.parts, 0};
  std::vector<AsyncRequest> requests(step.parts, {.fd = fd, .tag = step.id});
  for (size_t done = 0; AsyncRequest & request : requests) {
    if (step.call.ends_with("_fsync")) request.kind = AsyncRequest::fsync;
    if (step.call.ends_with("_fdatasync")) request.kind = AsyncRequest::fdatasync;
    if (request.kind != AsyncRequest::write) continue;
    request.data = entry.data.get() + done;
    request.size = static_cast<uint32_t>(entry.part_size);
    request.offset = static_cast<uint64_t>(step.offset) + done;
    request.flags = flags_of(step, "RWF_");
    done += entry.part_size;
  }
  submitted_.emplace(step.id, std::move(entry));
  queue->submit(requests);
  return true;
}

void Caller::reap() {
  while (!submitted_.empty()) {
    const auto [id, result] = submitted_.begin()->second.queue->next();
    Submitted& entry = submitted_.at(id);
    if (result != static_cast<int64_t>(entry.part_size)) {
      entry.error = result < 0 ? static_cast<int>(-result) : EIO;
    }
    if (--entry.parts_left > 0) continue;
    ended_(static_cast<uint32_t>(id), entry.error);
    submitted_.erase(id);
  }
}

void Caller::close_all() {
  for (const auto& [path, memory] : mappings_) munmap(memory.data(), memory.size());
  mappings_.clear();
  descriptors_.clear();
}

}  // namespace holdfast::replica_tool
