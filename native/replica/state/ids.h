#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "common/result.h"
#include "replica/wire/record.h"

/**
 * The table of file ids: it says which local file a FileId stands for. It is kept in the file
 * `ids` in the mirror's state folder, so it survives the process; `sync`, called at each
 * checkpoint, makes it survive a stop of the machine. The primary also uses the ids as FUSE node
 * ids.
 *
 * A FileId is (epoch & 0xffffff) << 40 | counter and is never used twice. 1 to 16 are the roots
 * of the replicated directories, in the order of the configuration.
 */
namespace holdfast::replica {

inline constexpr size_t max_handle = 40;

/**
 * A kernel file handle (name_to_handle_at(2)). It stands for an inode and its generation, whatever
 * names the file has.
 */
struct Handle {
  int32_t type = 0;
  uint32_t size = 0;
  uint8_t bytes[max_handle] = {};
};

enum IdFlags : uint8_t {
  id_local = 1,           // not replicated: never appears in a record
  id_unlinked = 2,        // has no name left; kept while it is open
  id_nameless = 4,        // with id_unlinked, on a secondary: a later record will give it a name
  id_linked_outside = 8,  // may have hard links that only this server has (outside_links.h)
  id_unreported = 16,     // in a resync: the report that it lacks its content may not be saved yet
};

struct IdEntry {
  FileId id = 0;
  Handle handle;
  uint32_t type = 0;   // S_IFMT bits
  uint8_t volume = 0;  // index of the replicated directory, from 0
  uint8_t flags = 0;
  uint32_t opens = 0;  // how many open files the kernel has for it (primary)
};

class Ids {
 public:
  Ids();
  ~Ids();
  Ids(const Ids&) = delete;
  Ids& operator=(const Ids&) = delete;

  /**
   * Opens the table at `path`, or creates it if it is missing. Fails with EBADMSG if the file is
   * not such a table or is damaged. If that table is open already, it is not read again, so no
   * other object may have changed its entries.
   */
  Result<bool> open(const std::string& path);
  /**
   * Returns a new id, or 0 if none could be reserved. This and all methods below may be called from
   * any thread.
   */
  FileId allocate(uint64_t epoch);
  /** Adds or replaces an entry. Returns ENOSPC if the table cannot grow. */
  int put(const IdEntry& entry);
  bool get(FileId id, IdEntry& out) const;
  bool has_flags(FileId id, uint8_t flags) const {
    IdEntry entry;
    return get(id, entry) && (entry.flags & flags) == flags;
  }
  /** Returns 0 if the file is not known. */
  FileId find(uint8_t volume, const Handle& handle) const;
  void erase(FileId id);
  void set_flags(FileId id, uint8_t set, uint8_t clear);
  /** Adds `delta` (+1 or -1) to the number of opens and returns the result. */
  uint32_t add_opens(FileId id, int delta);
  uint64_t count() const;
  /**
   * Calls `each(context, entry)` for all entries from position `from` on, until it returns false.
   * Entries may be added or erased meanwhile. Returns the position to continue from. An entry keeps
   * its position unless `put` gives its id another handle, which would make a simultaneous call
   * miss it or get it twice. Only the applier and a start do that, and nothing else reads the table
   * then.
   */
  uint64_t for_each(bool (*each)(void* context, const IdEntry& entry), void* context,
                    uint64_t from = 0) const;
  /** Returns the entries with id_unlinked or id_nameless, without reading the whole table. */
  std::vector<IdEntry> without_name() const;
  /**
   * Forgets all opens and all unlinked files. Call it when the kernel has none of these files open,
   * as after a new mount.
   */
  void forget_opens();
  /** Makes the table durable with fdatasync. Returns 0 or errno. */
  int sync();

 private:
  struct Impl;
  Impl* impl_;
};

}  // namespace holdfast::replica
