#include "replica/state/disk.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif

namespace holdfast::replica {
namespace {

constexpr size_t fill_bytes = 1u << 20;
constexpr mode_t file_mode = 0600;

int open_retrying(const std::string& path, int flags) {
  int fd;
  do {
    fd = ::open(path.c_str(), flags | O_CLOEXEC, file_mode);
  } while (fd < 0 && errno == EINTR);
  return fd;
}

/**
 * Opens with O_DIRECT, or without it if the file system returns EINVAL. Returns -1 and sets errno
 * if that fails too.
 */
int open_direct(const std::string& path, int flags, bool& direct) {
  direct = true;
  const int fd = open_retrying(path, flags | O_DIRECT);
  if (fd >= 0 || errno != EINVAL) return fd;
  direct = false;
  return open_retrying(path, flags);
}

/**
 * Syncs the folder that holds `path`, so that its entry survives a loss of power. Returns 0 or
 * errno.
 */
int sync_folder(const std::string& path) {
  const size_t slash = path.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  const Fd fd(open_retrying(folder, O_RDONLY | O_DIRECTORY));
  return fd.valid() && fsync(fd.get()) == 0 ? 0 : errno;
}

/**
 * Writes every byte once. If the space were only preallocated, each first write would still change
 * metadata.
 */
Result<bool> fill(int fd, uint64_t size, const uint8_t* first) {
  // Makes the file contiguous if possible. If the file system cannot preallocate, the writes below
  // allocate the space.
  if (fallocate(fd, 0, 0, static_cast<off_t>(size)) != 0 && errno != EOPNOTSUPP) {
    return Result<bool>::failure(errno, "fallocate");
  }
  const AlignedBuffer zeros(fill_bytes);
  for (uint64_t at = 0; at < size; at += fill_bytes) {
    const size_t part = static_cast<size_t>(std::min<uint64_t>(fill_bytes, size - at));
    const int error = write_at(fd, zeros.data(), part, at);
    if (error != 0) return Result<bool>::failure(error, "pwrite");
  }
  if (first != nullptr) {
    const int error = write_at(fd, first, disk_block, 0);
    if (error != 0) return Result<bool>::failure(error, "pwrite");
  }
  if (fsync(fd) != 0) return Result<bool>::failure(errno, "fsync");
  return Result<bool>::success(true);
}

Result<bool> make(const std::string& path, uint64_t size, const uint8_t* first) {
  const std::string draft = path + ".new";
  bool direct = false;
  const Fd fd(open_direct(draft, O_RDWR | O_CREAT | O_TRUNC, direct));
  if (!fd.valid()) return Result<bool>::failure(errno, "open");
  Result<bool> made = fill(fd.get(), size, first);
  if (made.ok() && rename(draft.c_str(), path.c_str()) != 0) {
    made = Result<bool>::failure(errno, "rename");
  }
  if (!made.ok()) {
    unlink(draft.c_str());
    return made;
  }
  const int error = sync_folder(path);
  return error == 0 ? made : Result<bool>::failure(error, "fsync");
}

}  // namespace

AlignedBuffer::AlignedBuffer(size_t size, bool zero)
    : size_((size + disk_block - 1) & ~(disk_block - 1)) {
  // glibc's aligned_alloc does not reuse a freed buffer for another of the same size, so the heap
  // would grow with each generation of marks.
  const size_t whole = size_ + disk_block;
  memory_.reset(static_cast<uint8_t*>(std::malloc(whole)));
  if (!memory_) std::abort();
#ifdef __SANITIZE_ADDRESS__
  ASAN_POISON_MEMORY_REGION(memory_.get(), whole);
  ASAN_UNPOISON_MEMORY_REGION(data(), size_);
#endif
  if (zero) std::memset(data(), 0, size_);
}

void AlignedBuffer::Free::operator()(uint8_t* bytes) const {
  std::free(bytes);
}

Result<DurableFile> open_durable(const std::string& path, uint64_t size, const uint8_t* first) {
  using Outcome = Result<DurableFile>;
  DurableFile file;
  file.fd.reset(open_direct(path, O_RDWR | O_DSYNC, file.direct));
  if (!file.fd.valid() && errno == ENOENT) {
    const Result<bool> made = make(path, size, first);
    if (!made.ok()) return Outcome::failure(made.error, made.call);
    file.made = true;
    file.fd.reset(open_direct(path, O_RDWR | O_DSYNC, file.direct));
  }
  if (!file.fd.valid()) return Outcome::failure(errno, "open");
  struct stat attributes;
  if (fstat(file.fd.get(), &attributes) != 0) return Outcome::failure(errno, "fstat");
  if (!S_ISREG(attributes.st_mode)) return Outcome::failure(EINVAL, "open");
  file.size = static_cast<uint64_t>(attributes.st_size);
  return Outcome::success(std::move(file));
}

int write_at(int fd, const uint8_t* data, size_t size, uint64_t offset) {
  while (size > 0) {
    const ssize_t wrote = pwrite(fd, data, size, static_cast<off_t>(offset));
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote < 0) return errno;
    if (wrote == 0) return EIO;
    data += wrote;
    size -= static_cast<size_t>(wrote);
    offset += static_cast<uint64_t>(wrote);
  }
  return 0;
}

int read_at(int fd, uint8_t* data, size_t size, uint64_t offset) {
  while (size > 0) {
    const ssize_t got = pread(fd, data, size, static_cast<off_t>(offset));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return errno;
    if (got == 0) return EIO;
    data += got;
    size -= static_cast<size_t>(got);
    offset += static_cast<uint64_t>(got);
  }
  return 0;
}

WriteAside::~WriteAside() {
  if (context_ == 0) return;
  (void)end();
  // The kernel takes tens of milliseconds to destroy a context, and a takeover must not wait.
  const auto destroy = [](void* context) -> void* {
    syscall(SYS_io_destroy, context);
    return nullptr;
  };
  void* context = reinterpret_cast<void*>(context_);
  if (pthread_t thread; pthread_create(&thread, nullptr, destroy, context) == 0) {
    pthread_detach(thread);
  } else {
    destroy(context);
  }
}

void WriteAside::begin(int fd, const uint8_t* data, size_t size, uint64_t offset, int bell) {
  fd_ = fd;
  data_ = data;
  size_ = size;
  offset_ = offset;
  under_way_ = bell >= 0 && submit(bell);
  error_ = under_way_ ? 0 : write_at(fd, data, size, offset);
}

/** Returns false if the kernel does not accept the write. */
bool WriteAside::submit(int bell) {
  if (context_ == 0 && syscall(SYS_io_setup, 1, &context_) != 0) return false;
  iocb write{};
  write.aio_lio_opcode = IOCB_CMD_PWRITE;
  write.aio_fildes = static_cast<uint32_t>(fd_);
  write.aio_buf = reinterpret_cast<uint64_t>(data_);
  write.aio_nbytes = size_;
  write.aio_offset = static_cast<int64_t>(offset_);
  write.aio_flags = IOCB_FLAG_RESFD;
  write.aio_resfd = static_cast<uint32_t>(bell);
  iocb* writes[] = {&write};
  return syscall(SYS_io_submit, context_, 1, writes) == 1;
}

int WriteAside::end() {
  if (under_way_) collect(1);
  return error_;
}

/** Gets the result if the write is complete. Waits for it if `wanted` is 1. */
bool WriteAside::collect(long wanted) {
  io_event event{};
  timespec none{};
  long got;
  do {
    got = syscall(SYS_io_getevents, context_, wanted, 1, &event, wanted == 0 ? &none : nullptr);
  } while (got < 0 && errno == EINTR);
  if (got == 0) return false;
  under_way_ = false;
  if (got < 0 || event.res < 0) {
    error_ = got < 0 ? errno : static_cast<int>(-event.res);
  } else {
    const auto wrote = static_cast<size_t>(event.res);
    error_ = write_at(fd_, data_ + wrote, size_ - wrote, offset_ + wrote);
  }
  return true;
}

}  // namespace holdfast::replica
