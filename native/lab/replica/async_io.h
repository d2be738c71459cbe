// Linux AIO and io_uring, as far as one thread needs them to write and sync files.
#pragma once

#include <linux/aio_abi.h>
#include <linux/io_uring.h>

#include <cstdint>
#include <span>

#include "common/fd.h"

namespace holdfast::replica_tool {

struct AsyncRequest {
  enum Kind { write, fsync, fdatasync } kind = write;
  int fd = -1;
  const void* data = nullptr;
  uint32_t size = 0;
  uint64_t offset = 0;
  int flags = 0;  // RWF_*
  uint64_t tag = 0;
};

struct Completion {
  uint64_t tag = 0;
  int64_t result = 0;  // bytes, or -errno
};

class AsyncIo {
 public:
  static constexpr unsigned depth = 64;

  virtual ~AsyncIo() = default;
  /** Submits all requests with one system call. At most `depth` may be under way. */
  virtual void submit(std::span<const AsyncRequest> requests) = 0;
  /** Waits for the next completion. */
  virtual Completion next() = 0;
};

class Aio final : public AsyncIo {
 public:
  Aio();
  ~Aio() override;
  void submit(std::span<const AsyncRequest> requests) override;
  Completion next() override;

 private:
  aio_context_t context_ = 0;
};

class Uring final : public AsyncIo {
 public:
  Uring();
  ~Uring() override;
  void submit(std::span<const AsyncRequest> requests) override;
  Completion next() override;

 private:
  template <typename T>
  T* at(uint32_t offset) {
    return reinterpret_cast<T*>(rings_.data() + offset);
  }

  io_uring_params layout_{};
  Fd fd_;
  std::span<uint8_t> rings_;
  std::span<uint8_t> entries_;
};

}  // namespace holdfast::replica_tool
