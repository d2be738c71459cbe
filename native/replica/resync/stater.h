#pragma once
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "replica/files/locks.h"
#include "replica/files/tree.h"
#include "replica/files/verify.h"
#include "replica/resync/dirty.h"
#include "replica/state/ids.h"
#include "replica/wire/faults.h"
#include "replica/wire/log.h"

/**
 * States how files and directories are at present: reads a piece under the lock of its file, and
 * appends the record before it releases the lock, so that the record is true at its place in the
 * stream. Skips files that have no name or are not replicated. A file that is gone is skipped too,
 * and is not an error.
 */
namespace holdfast::replica {

/** A directory that is being stated, one range of names at a time. */
struct ListingWalk {
  FileId directory = 0;
  std::string after;               // the last name stated so far
  std::vector<std::string> names;  // all names in the directory, sorted
  uint64_t changes = 0;            // Locks::changes when the names were read; 0 = not read yet
  bool busy = false;               // the names had to be read under the directory's lock
  bool done = false;
  std::vector<FileId> folders;  // the directories among the names stated so far
};

struct Stated {
  uint64_t bytes = 0;       // bytes of records
  uint64_t read_bytes = 0;  // bytes read from files
  uint64_t records = 0;
  Lsn last = 0;
};

class Stater {
 public:
  /**
   * `room` waits until the log has room for this many bytes, and reserves them. If it returns an
   * errno, nothing is stated. It is called without a lock.
   */
  Stater(Tree& tree, const Ids& ids, Locks& locks, Log& log, std::function<int(size_t)> room)
      : tree_(tree), ids_(ids), locks_(locks), log_(log), room_(std::move(room)) {}

  // These functions return 0, or the errno of `room` or of a local call, which `call` then names.

  /** `dirty` contains what else will be stated. */
  int inode(FileId id, const Dirty& dirty);
  int entry(FileId parent, const std::string& name);
  /** States at least the next range of names. */
  int listing(ListingWalk& walk);
  /**
   * States the data in [from, to), at most `piece` bytes of it, and holes of any length. Sets
   * `done` to the offset that it reached, which is `to` if nothing is left.
   */
  int data(FileId id, uint64_t from, uint64_t to, size_t piece, uint64_t& done);
  /**
   * Does the same with hashes. Each leaf has a record of its own, so that an answer refers to that
   * leaf alone.
   */
  int compare(FileId id, uint64_t from, uint64_t to, size_t piece, uint64_t run, uint64_t& done);
  int compare_inode(FileId id, uint64_t run);

  /** Returns true if the file has capabilities (setcap). */
  bool has_capability(FileId id) const;

  /** Returns the size of the file, or 0 if it is gone. */
  uint64_t size_of(FileId id) const;

  const Stated& stated() const { return stated_; }
  const char* call() const { return call_; }

 private:
  class Reserved;
  struct Found;
  struct Blank;

  int fail(int error, const char* call);
  int open(FileId id, FileRef& out) const;
  int inode_within(FileId id, const FileRef& file, const Dirty& dirty, Reserved& room,
                   size_t& needs);
  int values(FileId id);
  int look(const OpenFile& directory, FileId parent, const std::string& name, Found& out) const;
  int entry_within(const OpenFile& directory, FileId parent, const std::string& name, Time mtime,
                   Reserved& room, Found& found);
  int read_names(ListingWalk& walk, const OpenFile& directory);
  int read_names_unlocked(ListingWalk& walk);
  int range_within(ListingWalk& walk, const OpenFile& directory, Reserved& room);
  int write_within(FileId id, int fd, uint64_t from, uint64_t to, Time mtime, Reserved& room);
  void blank_within(FileId id, uint64_t from, const Blank& blank, Time mtime, Reserved& room);

  Tree& tree_;
  const Ids& ids_;
  Locks& locks_;
  Log& log_;
  std::function<int(size_t)> room_;
  Stated stated_;
  std::vector<uint8_t> buffer_;
  const Faults* faults_ = planted_faults();
  const char* call_ = "";
};

}  // namespace holdfast::replica
