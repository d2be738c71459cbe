#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "replica/files/orphanage.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/wire/record.h"

/**
 * Applies records to the files, one after another, on one thread (applier.h). Every record is a
 * statement: it says what a file contains afterwards, or which file a name refers to.
 *
 * A replay finds the file system in any state between the checkpoint and the end of the journal,
 * and different parts of it may be in different states. It converges anyway, because of a rule
 * that holds before and after each record: if a name, a byte or an attribute is not what it was at
 * that point of the history, a later record touches it, and every record leaves what it touches as
 * it says. Therefore:
 *
 * - If a file cannot be found, a later record removes it. Names that a record gives to this file
 *   are left empty: that later record touches them too, or their directory is removed.
 * - If a name refers to a different file, that file is moved to the orphanage, never removed: it
 *   is a newer file, or later records give it its other names.
 * - If a directory would have to be moved below itself, it waits in the orphanage. It gets its
 *   name at the end of the replay, unless a later record mentions it. There may be no such record:
 *   perhaps another directory, between it and its new parent, is in the wrong place. Then a later
 *   record touches that one, or that one waits too. At the end, all other directories are in their
 *   places and the waiting ones are directly in the orphanage, so each can be given its name. Only
 *   this process knows which directories wait, so another replay may start before the record, but
 *   not after it.
 *
 * In a resync, the directories may contain anything. The records are changes, and statements about
 * everything that may differ, in any order. If a record cannot be applied because a file or
 * directory does not exist yet, or because a directory would have to be moved below itself, it is
 * skipped and reported, and the source sends another statement. The resync is complete when
 * everything that was reported has been stated since. Files are identified by their ids
 * throughout: a file that loses its last name moves to the orphanage and keeps its id until the
 * resync ends, because a later statement or the undo log may give it a name.
 */
namespace holdfast::replica {

struct Faults;

/**
 * In a resync, the disk begins to write this much data at once. Smaller pieces wait for the
 * checkpoint, which can write neighbouring ones together.
 */
inline constexpr size_t large_write = 128 * 1024;

/** Finds the parent directory of `folder` and its name there. Returns ESTALE if it has no name. */
int where_is(const OpenFile& folder, Fd& parent, std::string& name);

/** How far the files may differ from what a record expects. */
enum class ApplyMode {
  normal,  // not at all: they are exactly as the previous records left them
  replay,  // they may be in any state between the checkpoint and the journal's end
  resync,  // in any way: missing files are reported, and removed ones are kept for now
};

/**
 * A file or a name that a record refers to, but that does not exist here. Without a name, the file
 * itself is missing (and everything in it, if it is a directory). With a name, that name is
 * missing, and `file` is the file it should refer to, or 0 if the record does not say. If `adopted`
 * is set, a foreign file of the right type was found at the name and is `file` from now on: the
 * source has to state its attributes and compare its data (for a directory, its names). It is also
 * set, without a name, for a file that was adopted or created earlier (Changes::tell_again).
 */
struct Missing {
  FileId file = 0;
  FileId parent = 0;  // 0 if there is no name
  std::string name;
  bool adopted = false;
  uint64_t from = 0, to = 0;  // unless both are 0: only these bytes are missing, for lack of space
};

class Changes {
 public:
  Changes(Tree& tree, Ids& ids, const Faults* faults);
  ~Changes();

  /** Looks for the leftovers of an interrupted replay or resync. Returns 0 or errno. */
  int begin(ApplyMode mode);
  /**
   * Sets the callback for what is missing in a resync. `apply` calls it. Changes to a missing file
   * are reported once until the file exists; missing names, and files that a statement refers to,
   * are reported every time.
   */
  void on_missing(std::function<void(const Missing&)> missing) { missing_ = std::move(missing); }
  /**
   * Call this if the copy is not whole and a resync will follow: files without a place at the end
   * of a replay then stay in the orphanage, where the resync finds them. Applies until the next
   * resync begins.
   */
  void keep_orphans() { keeps_orphans_ = true; }
  bool keeps_orphans() const { return keeps_orphans_; }
  /**
   * Applies one record of any kind except pad and check. Returns 0 or errno; after an error, `call`
   * names the call that failed.
   */
  int apply(const Record& record);
  /**
   * Applies the record again after `apply` ran out of disk space and some was freed. Half of the
   * change may have been made already.
   */
  int apply_again(const Record& record);
  /**
   * In a resync: reports what this record would have changed, so that the source states it again.
   */
  void leave_out(const Record& record);
  /**
   * Frees disk space in a resync: permanently removes the files that have lost their last name so
   * far, and from now on every file that does, except those that only this server had. If a removed
   * file gets another name later, it is reported as missing and the source sends it again.
   * `own_from` is the first id of the files that this server created, or 0 if there are none. Sets
   * `any` if something was removed.
   */
  int drop_orphans(FileId own_from, bool& any);
  /** Sets the pending mtimes and access times. Returns 0 or errno. */
  int flush_times();
  /** Does the same for one file. */
  int flush_times(FileId id);
  /**
   * Empties the orphanages, unless they are to be kept. From here on, missing files are errors.
   * Returns 0 or errno.
   */
  int end_replay();
  /**
   * Does the same after a resync. `keep` selects the files to keep; if it is null, none is kept.
   * Files that still wait for their first name stay.
   */
  int end_resync(const KeepOrphan& keep);
  /**
   * Removes the ids of files that lost their last name up to `saved`, and notes that the reports up
   * to there are durable. Call this when every future replay will start after `saved`.
   */
  void checkpointed(Lsn saved);

  ApplyMode mode() const { return mode_; }
  /**
   * Returns true while a directory waits for a name that a record gave to it. A replay must not
   * start after that record.
   */
  bool waits() const { return !waiting_.empty(); }
  const char* call() const { return call_; }
  uint64_t displaced() const { return displaced_; }
  uint64_t skipped() const { return skipped_; }
  uint64_t written() const { return written_; }

 private:
  struct Times {
    Time atime, mtime;
    bool has_atime = false, has_mtime = false;
  };
  /** The file at a name. */
  struct Occupant {
    bool there = false;
    FileId id = 0;  // 0 if it has no id
    struct stat attributes {};
  };
  struct Name;
  struct Place {
    FileId parent = 0;
    std::string name;
  };

  bool forgiving() const { return mode_ != ApplyMode::normal; }
  int fail(int error, const char* call) {
    call_ = call;
    return error;
  }
  /** Opens a file. If it is missing and that is tolerated, returns 0 and sets `out` to null. */
  int file(FileId id, FileRef& out);
  /** Does the same without reporting a missing file. */
  int find(FileId id, FileRef& out);
  bool removed(FileId id, const OpenFile& file);
  Times& times(FileId id);
  void set_mtime(FileId id, const Time& mtime) {
    Times& at = times(id);
    at.mtime = mtime;
    at.has_mtime = true;
  }
  int set_times(FileId id, const Times& at);
  void forget(FileId id);
  void forget_unlinked();

  // changes_protected.cc
  bool lift(const Record& record);
  bool lift(FileId id);
  bool lift(FileId folder, std::string_view name);
  bool lift_inside(FileId folder);

  // changes.cc
  int change(const Record& record);
  int write(const Record& record);
  int attributes(const Record& record);
  int allocate(const Record& record);
  int allocate_otherwise(int fd, const AllocateBody& body);
  int xattr(const Record& record);
  static int set_mode(const OpenFile& file, uint32_t mode);

  // names.cc
  int create(const Record& record);
  int create_away(const Record& record, Name& at);
  int link(const Record& record);
  int unlink(const Record& record);
  int rename(const Record& record);
  int rename_again(const Record& record);
  int parent_of(FileId id, std::string_view text, Name& out);
  int look(const Name& name, Occupant& out);
  void keep_mtime(const Occupant& was);
  int vacate(const Name& name, const Occupant& occupant);
  bool goes_for_good(const Occupant& occupant) const;
  int give(const FileRef& file, FileId id, const Name& name);
  int move_folder(const FileRef& folder, FileId id, const Name& to);
  int end_waiting();
  int empty_orphanages();
  int named(FileId id, const FileRef& file);
  int make(const CreateBody& body, std::string_view target, const Name& at, FileRef& out);
  int make_at(const Record& record, const Name& at);
  int set_owner(const OpenFile& file, const Record& record, const struct stat& now);
  int remove_folder(const Name& name);

  // statements.cc
  int entry(const Record& record);
  int adopt(FileId id, uint32_t type, const Name& at, FileRef& out);
  int inode(const Record& record);
  int make_nameless(const Record& record, FileRef& out);
  int set_all(const Record& record, const OpenFile& file);
  int set_xattrs(const Record& record, const OpenFile& file, bool& acl);
  int listing(const Record& record);
  int leave_out(const Name& at, bool root);
  void tell(FileId id, const Name* name = nullptr, bool adopted = false);
  void tell_again();
  void reports_saved(Lsn saved);
  void arrived(FileId id);

  Tree& tree_;
  Ids& ids_;
  const Faults* faults_;
  ApplyMode mode_ = ApplyMode::normal;
  std::function<void(const Missing&)> missing_;
  std::unordered_set<FileId> told_;  // missing files that were reported without a name
  bool statement_ = false;           // the record being applied is a statement
  bool again_ = false;               // the record was already applied in part
  bool untidy_ = false;              // an orphanage may be empty, so remove it
  bool keeps_orphans_ = false;       // keep_orphans was called
  bool dropping_ = false;            // drop_orphans was called, with `own_from_`
  FileId own_from_ = 0;
  const char* call_ = "";
  std::vector<Orphanage> orphanages_;
  Listed listed_;
  std::unordered_map<FileId, Place> waiting_;  // directories waiting in an orphanage (replay only)
  std::unordered_map<FileId, Times> times_;
  FileId last_id_ = 0;
  Times* last_times_ = nullptr;
  std::deque<std::pair<Lsn, FileId>> nameless_;  // removed files, in the order of their removal
  Lsn lsn_ = 0;
  std::deque<std::pair<Lsn, FileId>> unreported_;  // files with id_unreported, oldest report first
  bool tells_again_ = false;                       // the next record is the first in resync mode
  uint64_t displaced_ = 0, skipped_ = 0, written_ = 0;
};

}  // namespace holdfast::replica
