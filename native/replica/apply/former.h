#pragma once
#include <functional>
#include <map>
#include <unordered_map>
#include <vector>

#include "replica/apply/undo_file.h"
#include "replica/files/tree.h"
#include "replica/resync/intervals.h"

namespace holdfast::replica {

/** Parts of a file that may have been written on this server alone. */
struct Overwritten {
  FileId file = 0;
  std::vector<std::pair<uint64_t, uint64_t>> ranges;
  enum class Copy { none, whole, partial } copy = Copy::none;  // a partial one has only `ranges`
};

/**
 * Rebuilds from the undo log what files contained before a resync overwrote or shortened them.
 *
 * A copy is whole if the file system can share its blocks, or if the file is small. Otherwise it is
 * a sparse file with only the overwritten parts, so that a failover does not duplicate a database.
 * All copies together take at most a quarter of the free space, and the smallest come first.
 */
class FormerFiles {
 public:
  /** Returns the open folder for the copies of a volume, or -1. */
  using Folder = std::function<int(uint8_t volume)>;

  FormerFiles(Tree& tree, const Ids& ids, UndoFile& log, Folder folder)
      : tree_(tree), ids_(ids), log_(log), folder_(std::move(folder)) {}

  /**
   * Copies the files that have lost data within the ranges of `suspects`, or anywhere if that is
   * null. Adds them to `out`, also if there is no room for their copy. Returns 0 or errno.
   */
  int rebuild(const std::vector<Overwritten>* suspects, std::vector<Overwritten>& out);
  /** Returns the name that a copy has in the folder. */
  static std::string name_of(FileId file) { return "former-" + std::to_string(file); }

 private:
  struct File {
    InodeBody was{};
    Intervals saved;  // what the log has
    bool lost = false;
    Overwritten::Copy copy = Overwritten::Copy::none;
  };

  int each_record(size_t batch, const std::function<void(FileId, const Record&)>& each);
  void survey(FileId id, const Record& record, const std::vector<Overwritten>* suspects);
  bool differs(FileId id, const Record& write);
  void begin_copy(FileId id, File& file, uint64_t& spent);
  void change_copy(FileId id, const std::function<bool(int fd)>& change);

  Tree& tree_;
  const Ids& ids_;
  UndoFile& log_;
  Folder folder_;
  std::unordered_map<FileId, FileId>
      present_;  // present ids by those in the log; 0 = of no interest
  std::map<FileId, File> files_;
};

}  // namespace holdfast::replica
