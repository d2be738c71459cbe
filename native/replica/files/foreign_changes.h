#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "replica/files/link_counts.h"
#include "replica/files/tree.h"
#include "replica/state/marks.h"

/**
 * Finds what was changed in the directories while no engine was running (attendance.h), by the
 * ctime of each file and directory. Renaming or removing a file changes the ctime of its directory.
 * Only attributes are read, so this takes as long as `find`, whatever the files contain.
 */
namespace holdfast::replica {

struct ForeignChanges {
  /**
   * Marks of whole files, because it is unknown which part of a file was changed. `everything`
   * means that it is unknown which files were changed.
   */
  Marked marked;
  uint64_t files = 0;          // including links, devices and so on
  uint64_t folders = 0;        // directories whose names or attributes were changed
  bool met_protected = false;  // some file is or may be append-only or immutable
  bool met_linked = false;     // some file has or may have several names

  bool any() const { return marked.everything || files + folders > 0; }
  /** Adds a file that is not among the changes yet. */
  void add(const IdEntry& entry);
};

/**
 * Searches all volumes with several threads.
 * `since(volume)` is a wall-clock time in ns: files with this ctime or a later one count as
 * changed. If something cannot be read, sets `everything`.
 */
ForeignChanges find_foreign_changes(const Tree& tree, const Ids& ids,
                                    const std::function<int64_t(size_t volume)>& since);

/** Searches only for append-only and immutable files. */
bool may_have_protected(const Tree& tree, const Ids& ids);

/** A file with several names. */
struct LinkedFile {
  LinkCount count;
  nlink_t links = 0;  // st_nlink
  std::string name;   // one of them, without its folder
};

/** Where the files that have an id are. */
struct FileSurvey {
  std::vector<IdEntry> absent;  // these have no name in the directories
  std::unordered_map<FileId, LinkedFile> linked;
};

/** Returns nothing if something cannot be read. */
std::optional<FileSurvey> survey_files(const Tree& tree, const Ids& ids);

/**
 * Takes the id from each file that the changes have moved out of the directories: it now belongs to
 * whoever moved it, and no record may change it there. No record may be applied meanwhile.
 */
void forget_moved_files(Tree& tree, Ids& ids, ForeignChanges& changes);

/**
 * Saves the changes durably with the marks in the state directory, as a generation of their own.
 * `lsn` is the last record that both servers had when the engine stopped. Returns 0 or errno.
 */
int save_foreign_changes(const std::string& folder, const ForeignChanges& changes, Lsn lsn);

}  // namespace holdfast::replica
