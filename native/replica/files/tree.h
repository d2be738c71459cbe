#pragma once
#include <sys/stat.h>

#include <memory>
#include <string>
#include <vector>

#include "common/fd.h"
#include "common/result.h"
#include "replica/files/protection.h"
#include "replica/state/ids.h"

/**
 * The real directories below the mounts, accessed by FileId. Used by the primary and the applier.
 */
namespace holdfast::replica {

/**
 * An open file in the cache. Regular files are opened with O_RDWR or, if that is refused, also with
 * O_APPEND, or with O_RDONLY; directories with O_RDONLY | O_DIRECTORY, and all others with O_PATH.
 * The file stays open while anything holds the pointer.
 */
struct OpenFile {
  Fd fd;
  uint32_t type = 0;
  uint8_t volume = 0;
  bool writable = false;
  bool appends = false;  // an append-only file: every write goes to its end; `writable` is false
};
using FileRef = std::shared_ptr<OpenFile>;

class Tree {
 public:
  Tree(Ids& ids, size_t max_open);
  ~Tree();
  Tree(const Tree&) = delete;
  Tree& operator=(const Tree&) = delete;

  /**
   * Adds the next replicated directory. Its descriptor was opened before anything was mounted over
   * it. The root gets the id volume + 1. Returns the errors of name_to_handle_at, such as
   * EOPNOTSUPP if the file system has no file handles.
   */
  Result<uint8_t> add_volume(Fd directory);
  size_t volumes() const;
  /** Returns the descriptor of the directory itself. */
  int root_fd(uint8_t volume) const;

  /**
   * Returns the file, and opens it if it is not in the cache. Returns ESTALE if the id is unknown
   * or the file is gone.
   */
  Result<FileRef> open(FileId id);
  /** Opens the file of an entry with a separate descriptor, without using the cache. */
  Result<FileRef> open_entry(const IdEntry& entry) const;
  /** Puts an open file into the cache, and replaces an existing one with this id. */
  void add(FileId id, FileRef file);
  /** Removes the descriptor from the cache. An open that is under way does not put it back. */
  void drop(FileId id);

  /**
   * Gets the handle and attributes of a name in an open directory (of a link itself, not of its
   * target).
   */
  static int identify(int directory, const char* name, Handle& handle, struct stat& attributes);
  /** Gets the handle and attributes of an open descriptor. */
  static int identify(int fd, Handle& handle, struct stat& attributes);

  Protection& protection() { return protection_; }

  /** Syncs the file systems of all volumes. Returns 0 or the first errno. */
  int sync_all();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
  Protection protection_;
};

/** The path "/proc/self/fd/N" of a descriptor, which may be O_PATH, for calls that need a path. */
struct ProcPath {
  char text[32];
  explicit ProcPath(int fd);
};

/** Returns whether a descriptor's file has exactly this path, so that no link has led elsewhere. */
bool lies_at(int fd, const std::string& path);

/**
 * Opens a directory as the target of a mount. The owner of a parent may exchange it for a link at
 * any time, so a mount by name could cover any directory. Sets errno if the result is not valid.
 */
Fd open_mount_point(const std::string& path);

/**
 * Opens another descriptor of a regular file or a directory, whose reads do not change the access
 * time. It is not valid if that is impossible.
 */
Fd quiet_reader(const OpenFile& file);

/**
 * Does what lseek does with SEEK_DATA, for a caller that reads the data. Blocks that were allocated
 * but never written count as data while they are cached, so readahead would lead through them all.
 */
off_t seek_data(int fd, uint64_t from);

}  // namespace holdfast::replica
