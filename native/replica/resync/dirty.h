#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "replica/wire/record.h"

/**
 * What a peer may lack: ranges of files in units of 4 KiB, files whose attributes changed, names
 * and directories. It is filled from records that leave the ring before the peer has them, from the
 * marks of a server that lost power (marks.h), and from what the target of a resync reports as
 * missing. It always includes everything that differs, and may include more. The resync (resync.h)
 * empties it, and states each piece as it is at that moment.
 *
 * Memory is limited. When it runs out, changes are tracked more coarsely: neighbouring ranges are
 * merged, up to the whole file; names are replaced by their directory; and finally everything is
 * compared by hash.
 */
namespace holdfast::replica {

inline constexpr uint64_t dirty_grain = 4096;
inline constexpr uint64_t to_the_end = INT64_MAX;

/** The kind of a piece of work. dirty_file.h stores these numbers. */
enum class Work : uint32_t {
  none = 0,
  inode = 1,    // state attributes, xattrs and size; the target creates the file if needed
  entry = 2,    // state what `name` in `parent` refers to
  listing = 3,  // state all names in directory `file`
  data = 4,     // send the bytes from `from` to `to`
  compare = 5,  // compare that range by hash, and send only what differs
  compare_inode = 6,
  compare_all = 7,  // compare everything in the id table, from place `from` on
};

/** A piece of work. */
struct WorkItem {
  Work what = Work::none;
  FileId file = 0;
  FileId parent = 0;
  uint64_t from = 0, to = 0;
  std::string name;
};

struct DirtyTotals {
  uint64_t bytes = 0;  // bytes in data ranges; see Dirty::note_size
  uint64_t files = 0;  // files with anything dirty
  uint64_t names = 0;
  uint64_t items = 0;  // inodes, names, directories and ranges: at least this many pieces of work
  uint64_t memory = 0;
  uint64_t coarsened = 0;  // how often changes had to be tracked more coarsely
  bool everything = false;
};

class Dirty {
 public:
  explicit Dirty(uint64_t max_memory = 64u << 20);

  // All methods may be called from any thread.

  /** Adds what a record changes, states or compares. Forgets a file that loses its last name. */
  void touch(const Record& record);
  /**
   * Also adds the inode, because a change of data changes the size and the mtime. `to` may be
   * beyond the end of the file.
   */
  void touch_data(FileId file, uint64_t from, uint64_t to);
  /** A range up to `to_the_end` counts in the totals up to the largest size noted here or by a
   * write. */
  void note_size(FileId file, uint64_t size);
  void touch_inode(FileId file);
  void touch_entry(FileId parent, std::string_view name);
  void touch_listing(FileId directory);
  /** Also adds the inode. */
  void compare_data(FileId file, uint64_t from, uint64_t to);
  void compare_inode(FileId file);
  /**
   * `from` is a place in the id table. Everything before it has been compared, or is dirty itself.
   */
  void compare_all(uint64_t from = 0);
  /** Puts back a piece of work that was taken but not done, or the rest of it. */
  void give_back(const WorkItem& item);
  /** Adds everything that `other` contains. */
  void merge(const Dirty& other);
  /** Removes everything about a file that was deleted. */
  void forget(FileId file);
  void clear();

  /**
   * Takes out the next piece of work. Inodes come first, then names, directories, data and
   * comparisons. Files are taken in the order of their ids, and ranges from the front, at most
   * `limit` bytes at a time. With `directories_last`, directories come after everything else,
   * because each of them creates more work. Returns false if nothing is left.
   */
  bool take(WorkItem& out, uint64_t limit, bool directories_last = false);
  bool empty() const;
  /** Returns true if all names of a directory, or all data of a file of this size, are dirty. */
  bool covers(FileId file, uint64_t size) const;
  DirtyTotals totals() const;

  /** Saves the set durably, and replaces an existing file. Returns 0 or errno. */
  int save(const std::string& path) const;
  /**
   * Adds the contents of a file. Returns ENOENT if there is none. Returns EBADMSG, and adds
   * nothing, if it is damaged.
   */
  int load(const std::string& path);

 private:
  struct Impl;
  Impl* impl_;

 public:
  ~Dirty();
  Dirty(const Dirty&) = delete;
  Dirty& operator=(const Dirty&) = delete;
};

}  // namespace holdfast::replica
