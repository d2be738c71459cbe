#pragma once
#include <sys/stat.h>

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/fd.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"

/**
 * The directory `.holdfast` in a volume's root. It takes files whose names have to be given to
 * other files, because a later record may need them, and files that do not have a name yet (inode
 * records). It is created when first needed, and removed when it is empty. Neither changes the
 * root's mtime, even if the machine stops in between: the mtime is kept in an attribute of the root
 * meanwhile.
 *
 * A file with an id has a name in it that is derived from the id, as long as it has only one there.
 */
namespace holdfast::replica {

/** A file that is left in the orphanage when a resync ends: it has no name on the source. */
struct Orphan {
  uint8_t volume = 0;
  int directory = -1;          // the orphanage, or a directory in it that is not kept
  const char* name = nullptr;  // its name there
  FileId file = 0;             // 0 if foreign: no record ever referred to it
  bool removed = false;        // by a record of this resync or an earlier one: the source had it
  struct stat attributes {};
};

/**
 * Called for each orphan. To keep it, the function moves it away and sets `kept`; otherwise, it is
 * removed. Returns 0 or errno.
 */
using KeepOrphan = std::function<int(const Orphan& orphan, bool& kept)>;

class Orphanage {
 public:
  Orphanage(const Tree& tree, const Ids& ids, uint8_t volume)
      : tree_(tree), ids_(ids), volume_(volume) {}

  /** Returns the name of a file in the orphanage. */
  static std::string name_of(FileId id) { return "f" + std::to_string(id); }

  /** Finds what an interrupted replay left behind. Returns 0 or errno. */
  int look();
  /** Gets the descriptor of the orphanage, and creates it if necessary. Returns 0 or errno. */
  int get(int& fd);
  /** Returns an unused name in the orphanage. */
  std::string free_name();
  /** Frees the name that belongs to this id, in case another file has it. Returns 0 or errno. */
  int free_name_of(FileId id);
  /** Moves the file at `name` into the orphanage. `id` is 0 if it has none. Returns 0 or errno. */
  int take(int directory, const char* name, FileId id);
  /**
   * Moves a file out of the orphanage to another name, like renameat2(2). Returns ENOENT if it is
   * not in there.
   */
  int give(FileId id, const OpenFile& file, int directory, const char* name, unsigned flags);
  /**
   * If the file also has a name elsewhere, removes the one in the orphanage. Returns 0 or errno.
   */
  int leave(FileId id, const OpenFile& file);
  /** Removes the orphanage if it is empty. Returns 0 or errno. */
  int tidy();
  /**
   * Removes everything in the orphanage except for files that still wait for their first name, and
   * then the orphanage itself if it is empty. Returns EUCLEAN if it contains the last name of a
   * file that no record has removed: the replay did not converge, and that file stays.
   */
  int empty();
  /**
   * Removes, at any depth, only what a record has removed. This is for a copy that is not whole,
   * whose other files may exist nowhere else. A directory that is not empty afterwards stays too,
   * and keeps its id. `ids` is the table that the constructor got. Adds the ids of what was removed
   * to `gone`. Returns 0 or errno.
   */
  int keep_rest(Ids& ids, std::vector<FileId>& gone);
  /**
   * Removes, at any depth, the files that the source had and that have no name elsewhere: those
   * with an id below `own_from`, or all if that is 0. Adds their ids to `gone`. Returns 0 or errno.
   */
  int drop_files(FileId own_from, std::vector<FileId>& gone);
  /**
   * Does the same at the end of a resync, when everything that is left is unwanted. `keep` may be
   * null. Adds the ids of all these files to `gone`.
   */
  int empty(const KeepOrphan& keep, std::vector<FileId>& gone);
  /** Returns true if the file is here under the name of its id. */
  bool has(FileId id, const OpenFile& file) const;

 private:
  int make();
  int restore();
  int save();
  int keep_rest_in(int directory, Ids& ids, std::vector<FileId>& gone);
  int drop_files_in(int directory, FileId own_from, std::vector<FileId>& gone);
  int offer(const KeepOrphan& keep, int directory, const std::string& name, bool& kept);
  bool has_no_name_yet(const char* name) const;

  const Tree& tree_;
  const Ids& ids_;
  uint8_t volume_;
  Fd fd_;
  uint64_t next_ = 0;
  timespec saved_{0, UTIME_OMIT};
};

/**
 * Lists all names in a directory except for . and .., in no particular order. Returns 0 or errno.
 */
int list_names(int directory, std::vector<std::string>& out);

/**
 * Remembers the names in a directory while its listing arrives in ranges. A million names need
 * thousands of ranges, each of which would otherwise read and sort all names.
 */
class Listed {
 public:
  /**
   * Gets the names after `after` ("" = from the first one) up to `upto` ("" = to the last one),
   * sorted. They are valid until the next call. Returns 0 or errno.
   */
  int range(FileId id, int directory, std::string_view after, std::string_view upto,
            std::span<const std::string>& out);

 private:
  FileId id_ = 0;
  std::string upto_;  // where the next range begins; "" = there is none
  std::vector<std::string> names_;
};

/**
 * Removes everything in a directory, at any depth, that is unknown to the records: files that have
 * no id, are local, or have lost their last name. Returns EUCLEAN if there is anything else, which
 * stays.
 */
int purge(const Tree& tree, const Ids& ids, uint8_t volume, int directory);

/**
 * Makes files that still wait for their first name count as removed, because they will never get
 * it.
 */
void forget_nameless(Ids& ids);
/**
 * Removes files that still wait for their first name, because the journal ends here, and empties
 * the orphanages. With `keep_rest`, removes only what a record has removed (Orphanage::keep_rest).
 * Returns 0 or errno.
 */
int drop_nameless(const Tree& tree, Ids& ids, bool keep_rest = false);

}  // namespace holdfast::replica
