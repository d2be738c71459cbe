#pragma once
#include <sys/stat.h>
#include <sys/uio.h>

#include <atomic>
#include <cstdint>
#include <span>
#include <string>

#include "common/fd.h"
#include "common/result.h"
#include "replica/serve/proto.h"
#include "replica/serve/turns.h"
#include "replica/state/ids.h"
#include "replica/state/shared.h"

namespace holdfast::replica {

inline constexpr uint32_t fuse_max_write = max_data;  // bytes per request; 256 pages
/** Size of a buffer for one request: its headers, and the largest WRITE, SETXATTR or name. */
inline constexpr size_t call_bytes = fuse_max_write + 8192;

/** One mounted directory: its /dev/fuse descriptor, and the answers that are sent there. */
class Session {
 public:
  /** What to ask the kernel for at INIT; see ServerOptions. */
  struct Wishes {
    bool exported = false;
    bool silent_opens = false;
  };

  Session(uint8_t volume, Fd fuse, std::string path, Wishes wishes, Turns& turns)
      : volume_(volume),
        fuse_(std::move(fuse)),
        path_(std::move(path)),
        wishes_(wishes),
        turns_(turns) {}

  /**
   * Opens /dev/fuse and mounts it over `path`, with the mount flags (nosuid, nodev …) of the real
   * directory `root`. `mount` shows `name` as the source. The kernel then sends INIT and waits for
   * the answer. Unless `context` is empty, SELinux gives it to all files of the mount.
   */
  static Result<Fd> mount(const char* path, int root, const char* name, const std::string& context);
  /** Reads and answers INIT, and stores what was agreed in `shared`. Returns 0 or errno. */
  int negotiate(Shared* shared);
  /** Answers an INIT request of `size` bytes, including its header. Returns 0 or errno. */
  int answer_init(const uint8_t* request, size_t size, Shared* shared);
  /**
   * Returns true while the kernel waits for the answer to a request that was read. This changes
   * nothing, so a process can ask about requests that an earlier one has read.
   */
  bool awaits(uint64_t unique) const;
  /** Returns true if the kernel supports this question. */
  bool tells_what_it_awaits() const;
  /**
   * Returns true if the kernel has dropped its inode of a file, so that nothing has the file open.
   * This may wait for other requests of the file, so the caller must not hold its stripe.
   */
  bool has_dropped(FileId id) const;

  /** Answers with an errno, or with an empty answer if `error` is 0. */
  void answer(uint64_t unique, int error);
  void answer(uint64_t unique, std::span<const iovec> parts);
  void answer(uint64_t unique, const void* payload, size_t size);

  int fd() const { return fuse_.get(); }
  uint8_t volume() const { return volume_; }
  const std::string& path() const { return path_; }
  /** Returns the id of the directory itself. */
  FileId root() const { return volume_ + FileId{1}; }
  FileId file_of(uint64_t node) const { return node == FUSE_ROOT_ID ? root() : node; }
  uint64_t node_of(FileId id) const { return id == root() ? FUSE_ROOT_ID : id; }

  std::atomic<bool> gone{false};  // unmounted
  std::atomic<bool> ending{
      false};        // the server is unmounting it, or has reported that somebody did
  dev_t device = 0;  // of the real directory; others below it are not served

 private:
  uint8_t volume_;
  Fd fuse_;
  std::string path_;
  Wishes wishes_;
  Turns& turns_;
};

/** Converts the result of stat(2) for the real file to the kernel's attributes. */
void fill_attributes(const struct stat& from, fuse_attr& to);

}  // namespace holdfast::replica
