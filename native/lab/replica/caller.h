// The system calls of one thread of a generated program (test/support/durability/program.ts).
#pragma once

#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "async_io.h"

namespace holdfast::replica_tool {

/** The extended attribute that the call `setxattr` sets, and that `survey` shows. */
inline constexpr const char* stamp_attribute = "user.stamp";

/** One call. Whatever it writes consists of its `id`, repeated as a 32-bit word. */
struct Step {
  uint32_t id = 0;
  std::string call;
  std::string path;
  std::string other;  // the second name of a link or a rename, or the source of a copy
  std::string flags;  // such as "O_DIRECT|RWF_DSYNC"
  off_t offset = 0;
  size_t length = 0;
  size_t parts = 1;  // an asynchronous write is split into this many requests
};

class Caller {
 public:
  /** Receives the id of a step that is over, and 0 or errno. */
  using Ended = std::function<void(uint32_t id, int error)>;

  explicit Caller(Ended ended) : ended_(std::move(ended)) {}
  /** Makes the call. One that goes through AIO or io_uring ends at the next step `reap`. */
  void perform(const Step& step);

 private:
  using Buffer = std::unique_ptr<uint8_t[], void (*)(void*)>;
  struct Submitted {
    AsyncIo* queue;
    Buffer data;
    size_t parts_left;
    size_t part_size;
    int error;
  };

  static Buffer data_of(const Step& step);
  int descriptor(const std::string& path, int flags = 0);
  std::span<uint8_t> mapping(const std::string& path);
  // These return false, and set errno, if the call fails.
  bool call(const Step& step);
  bool call_on_file(const Step& step, int fd);
  bool transfer(const Step& step, int fd);
  bool submit(const Step& step);
  static bool link_tmpfile(const Step& step);
  void reap();
  void close_all();

  Ended ended_;
  // Descriptors and mappings stay until the step `close`, because closing writes mapped pages back.
  std::map<std::pair<std::string, int>, Fd> descriptors_;
  std::map<std::string, std::span<uint8_t>> mappings_;
  std::map<uint64_t, Submitted> submitted_;
  std::optional<Aio> aio_;
  std::optional<Uring> uring_;
};

}  // namespace holdfast::replica_tool
