#pragma once
#include <linux/aio_abi.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "common/fd.h"
#include "common/result.h"

/** Small files in the mirror's state folder. Their writes are durable when they return. */
namespace holdfast::replica {

inline constexpr size_t disk_block = 4096;

/** Memory for O_DIRECT, aligned to disk_block. */
class AlignedBuffer {
 public:
  AlignedBuffer() = default;
  /**
   * Rounds `size` up to a multiple of disk_block. Aborts the process if there is no memory. If
   * `zero` is false, the initial contents are undefined, and no page is touched before it is used.
   */
  explicit AlignedBuffer(size_t size, bool zero = true);
  uint8_t* data() const {
    return memory_.get() + -reinterpret_cast<uintptr_t>(memory_.get()) % disk_block;
  }
  size_t size() const { return size_; }

 private:
  struct Free {
    void operator()(uint8_t* bytes) const;
  };
  std::unique_ptr<uint8_t, Free> memory_;  // begins less than a block before the data
  size_t size_ = 0;
};

struct DurableFile {
  Fd fd;
  bool direct = false;  // false if the file system has no O_DIRECT (older tmpfs): O_DSYNC only
  bool made = false;
  uint64_t size = 0;
};

/**
 * Opens `path` for reading and writing with O_DSYNC and, if the file system has it, O_DIRECT. A
 * missing file is created completely or not at all: it gets `size` bytes, which are zeros except
 * for the first block, `first` (disk_block bytes, aligned; null means zeros too). All of them are
 * written and synced under another name, then the file is renamed and the folder synced. Later
 * writes inside the file therefore change no metadata.
 */
Result<DurableFile> open_durable(const std::string& path, uint64_t size, const uint8_t* first);

/**
 * Write or read all bytes with pwrite or pread. For a `direct` file, everything must be aligned.
 * Return 0 or errno; EIO also means that the file is too short.
 */
int write_at(int fd, const uint8_t* data, size_t size, uint64_t offset);
int read_at(int fd, uint8_t* data, size_t size, uint64_t offset);

/**
 * Lets the kernel do one write at a time while the caller continues, using io_submit(2), which is
 * asynchronous with O_DIRECT. Without O_DIRECT, or if the kernel accepts no more such writes
 * (fs.aio-max-nr), the write is complete when `begin` returns.
 */
class WriteAside {
 public:
  WriteAside() = default;
  /** Waits for a write that is under way. */
  ~WriteAside();
  WriteAside(const WriteAside&) = delete;
  WriteAside& operator=(const WriteAside&) = delete;

  /**
   * Starts what write_at does. The bytes must not change until `end` returns. `bell` is an eventfd
   * that is signalled when the write completes, unless it completed at once; -1 makes the write
   * synchronous.
   */
  void begin(int fd, const uint8_t* data, size_t size, uint64_t offset, int bell);
  /** Returns true if `end` would not wait. */
  bool over() { return !under_way_ || collect(0); }
  /** Waits until the write is complete. Returns 0 or errno, like write_at. */
  int end();

 private:
  bool submit(int bell);
  bool collect(long wanted);

  aio_context_t context_ = 0;
  bool under_way_ = false;
  int error_ = 0;
  int fd_ = -1;
  const uint8_t* data_ = nullptr;
  size_t size_ = 0;
  uint64_t offset_ = 0;
};

}  // namespace holdfast::replica
