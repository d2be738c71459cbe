#pragma once
#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "common/result.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/wire/record.h"

/**
 * Remembers what the copy was before a resync, in the file `undo` in the state directory of the
 * target. Before a batch of records is applied, the current state of everything that it changes is
 * written there as statements (record.h) and made durable. What has been saved once is not saved
 * again. If the source fails during the resync, the statements are applied, starting with the last
 * batch, and the copy is again what it was.
 *
 * While an undo log is open, a file that loses its last name is moved to the orphanage.
 */
namespace holdfast::replica {

class Changes;
class UndoFile;
class UndoPaths;

struct UndoStatus {
  uint64_t bytes = 0;  // size of the file
  uint64_t batches = 0;
};

class Undo {
 public:
  /**
   * `memory` is the number of bytes for remembering what was saved (0 means 64 MiB). When it is
   * used up, things are saved again.
   */
  Undo(Tree& tree, Ids& ids, uint64_t memory = 0);
  ~Undo();
  Undo(const Undo&) = delete;
  Undo& operator=(const Undo&) = delete;

  /**
   * Begins a log, or continues the existing one. Returns EBADMSG if that is damaged before its end.
   */
  Result<bool> open(const std::string& path);
  bool is_open() const;
  /**
   * Saves the current state of everything that these records change, durably. After an error such
   * as ENOSPC, the records must not be applied.
   */
  int before(std::span<const Record> records);
  /**
   * Restores everything durably, through `changes` in replay mode. May be interrupted and started
   * again until the log is discarded. Returns 0 or errno. EUCLEAN: a file has no place to return to
   * and stays in the orphanage.
   */
  int take_back(Changes& changes);
  /** Finds out where files were before the resync, for the quarantine. Returns 0 or errno. */
  int paths(UndoPaths& out);
  /** Returns the open log, from which the quarantine rebuilds overwritten files. */
  UndoFile& file();
  /** Removes the file when the resync is over. Returns 0 or errno. */
  int discard();
  UndoStatus status() const;

 private:
  struct Impl;
  Impl* impl_;
};

}  // namespace holdfast::replica
