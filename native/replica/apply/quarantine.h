#pragma once
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "common/fd.h"
#include "replica/apply/former.h"
#include "replica/apply/undo_paths.h"
#include "replica/files/orphanage.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"

/**
 * At the end of a resync, files that only its target had are moved out of the way, never removed.
 * In each volume's root:
 *
 *   .holdfast-quarantine/YYYYMMDD-HHMMSS-epochN/   UTC time, and the epoch of the source
 *     files/PATH        the former path, or files/lost/NAME if it is unknown
 *     manifest.jsonl    one line per file
 *
 * A line has `path` (relative to the replicated directory), `stored` (relative to the dated
 * directory), `type` (file, folder, link, other), `size` in bytes, `mtime` ("SECONDS.NANOSECONDS")
 * and `reason`: rolled_back, foreign or overwritten. An overwritten file stays where it is, and its
 * `ranges` ([from, to] in bytes) may have had other content. What is stored is a copy of its former
 * content (former.h), which has only those ranges if the line has `"partial":true`.
 * In paths, spaces, the
 * characters " % = \ and all bytes that are not printable ASCII are written as %XX.
 *
 * Files in the quarantine have no id: no record refers to them, and they are neither compared nor
 * visible in a mount.
 */
namespace holdfast::replica {

struct QuarantineOptions {
  uint64_t epoch = 0;  // epoch of the source
  int64_t now_s = 0;   // time of day
  /**
   * Files with this id or a later one were created by this server after the common point. 0 if
   * there are none.
   */
  FileId own_from = 0;
  /** Keep every file, because none can be assumed to come from the source. */
  bool everything = false;
  /** Older files to which this server may have written alone, in ascending order. */
  std::vector<FileId> written{};
};

class Quarantine {
 public:
  Quarantine(Tree& tree, Ids& ids, const UndoPaths& paths, const QuarantineOptions& options);

  /**
   * Moves a file that only this server had. For use as a KeepOrphan (orphanage.h). Returns 0 or
   * errno.
   */
  int keep(const Orphan& orphan, bool& kept);
  /** Returns the open folder of a volume, for FormerFiles, or -1 if it cannot be created. */
  int folder_of(uint8_t volume);
  /**
   * Lists the files that were rolled back in place, and gives their copies their paths. Searches
   * the directories for their names.
   */
  int overwritten(std::vector<Overwritten> files);
  /** Makes everything durable. Returns 0 or errno. */
  int finish();

  /** Number of files stored, including those inside directories. */
  uint64_t files() const { return files_; }
  /**
   * Name of the directory, such as "20260131-235959-epoch7". Empty if nothing was moved or listed.
   */
  const std::string& folder() const { return folder_; }

 private:
  struct Volume {
    Fd folder, stored, manifest;
  };
  struct Stored {
    std::string path, stored, reason;
  };

  int open(uint8_t volume, Volume*& out);
  int make_root(int root, Fd& out);
  int move(Volume& to, const Orphan& orphan, const std::string& path, std::string& stored);
  int move_to(Volume& to, const Orphan& orphan, const std::string& path, std::string& stored);
  int note(Volume& to, uint8_t volume, int directory, const std::string& name, const Stored& what);
  int find_names(uint8_t volume, int directory, const std::string& path,
                 std::vector<Overwritten>& files);
  int note_overwritten(uint8_t volume, const std::string& path, struct stat now,
                       const Overwritten& file);
  int write_line(Volume& to, const std::string& line);

  Tree& tree_;
  Ids& ids_;
  const UndoPaths& paths_;
  QuarantineOptions options_;
  std::vector<Volume> volumes_;
  std::string folder_;
  uint64_t files_ = 0;
};

}  // namespace holdfast::replica
