#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "replica/apply/quarantine.h"
#include "replica/apply/undo.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/state/marks.h"
#include "replica/state/super.h"

/**
 * The files that the target of a resync keeps in its state directory until the resync is over, and
 * how they take its copy back to what it was before.
 *
 *   undo      how everything was before (undo.h)
 *   origin    the history of the source, which becomes this copy's at the end
 *   reports   what the source has to be told (reports.h)
 *   marks-N   if this server was primary and was not stopped in order (marks.h)
 *
 * While the superblock says `inconsistent`, its `resync` is the number of the current resync. 0
 * means that the copy is being taken back to `base`; if that is interrupted, it starts again. Once
 * the `synced` record of the resync is in the journal, the copy cannot be taken back, because
 * changes after that record have been acknowledged.
 */
namespace holdfast::replica {

class Changes;
class Events;
struct Missing;

/**
 * What the receiver needs from the files in a resync. Called by the receiving thread, except for
 * `finished`.
 */
class ResyncSide {
 public:
  virtual ~ResyncSide() = default;
  /**
   * Prepares the undo log while nothing is being applied. If `anew` is set, removes the leftovers
   * of an earlier resync and begins a new log; otherwise continues the existing one. Everything is
   * durable when it returns 0.
   */
  virtual int prepare(bool anew) = 0;
  /** Returns, as marks, what may have been changed on this copy alone. */
  virtual Marked touched() = 0;
  /**
   * Stops the applier if it is running, takes the whole copy back to what it was, and updates the
   * superblock.
   */
  virtual int take_back() = 0;
  /**
   * Removes the files kept for the resync, and the marks, after the superblock says `in_sync`.
   * Called by the applier's thread.
   */
  virtual void finished() = 0;
};

/** Implements ResyncSide for the files on disk. */
class TargetFiles final : public ResyncSide {
 public:
  /**
   * All references must outlive this object. `journal_bytes` is the size of the journal in
   * `folder`.
   */
  TargetFiles(Tree& tree, Ids& ids, Super& super, std::string folder, uint64_t journal_bytes,
              Events& events)
      : tree_(tree),
        ids_(ids),
        super_(super),
        folder_(std::move(folder)),
        journal_bytes_(journal_bytes),
        events_(events),
        undo_(tree, ids) {}

  /**
   * Call this at the start, before anything is applied. Continues the undo log of a resync that is
   * under way; if there is none, removes the leftovers of an earlier one. If the undo log is
   * damaged, begins a new one. The copy can then not return to what it was, so that state counts as
   * `failed`. Returns 0 or errno.
   */
  int start();
  Undo& undo() { return undo_; }
  /** Number of files that the last resync moved to the quarantine. */
  uint64_t quarantined() const { return quarantined_; }
  /**
   * Frees disk space for the resync: durably gives up the undo log, and removes the files that only
   * the log needed. Files that only this server had stay. Sets `any` if there is more space than
   * before. Returns 0 if the log has been given up, even if not all of its files could be removed;
   * after an error, it still leads back. Called by the applier's thread.
   */
  int make_room(Changes& changes, bool& any);
  /**
   * Sets the function that notes in the superblock that the copy cannot return to a whole state. It
   * returns 0 or errno. Without it, the undo log is never given up.
   */
  void on_no_way_back(std::function<int()> say) { no_way_back_ = std::move(say); }
  /** Sets the function that stops the applier, for `take_back`. */
  void on_stop(std::function<void()> stop) { stop_ = std::move(stop); }

  /**
   * Ends a resync when `synced` is applied: removes what is left in the orphanage or moves it to
   * the quarantine (events `quarantined` and `rolled_back`), durably. Returns 0 or errno. If this
   * is interrupted, it starts again; a file may then be listed in the manifests of two quarantine
   * directories. Called by the applier's thread.
   */
  int end(Changes& changes, const Record& synced);

  int prepare(bool anew) override;
  Marked touched() override;
  int take_back() override;
  void finished() override;

 private:
  std::string undo_path() const { return folder_ + "/undo"; }
  void note_base(DiskState state);
  std::vector<Overwritten> overwritten(const Marked& marked) const;

  Tree& tree_;
  Ids& ids_;
  Super& super_;
  const std::string folder_;
  const uint64_t journal_bytes_;
  Events& events_;
  Undo undo_;
  std::function<void()> stop_;
  std::function<int()> no_way_back_;
  std::atomic<uint64_t> quarantined_{0};
  bool complete_ = false;     // the undo log reaches back to the beginning of the resync
  bool foreign_ = false;      // this was not a copy of the mirror before the resync
  bool was_primary_ = false;  // it was primary and was not stopped in order
};

/** Returns the body of a `missing` frame. */
std::vector<uint8_t> missing_frame(const Missing& what);
/** Saves a history in the state directory, durably. Returns 0 or errno. */
int save_origin(const std::string& folder, const std::vector<EpochStart>& history);
/** Loads the saved history. Returns EBADMSG if it is damaged and ENOENT if there is none. */
int load_origin(const std::string& folder, std::vector<EpochStart>& out);
/** Removes `undo`, `origin` and `reports` after a resync. Returns 0 or errno. */
int remove_rest(const std::string& folder);

/**
 * Returns what this server may have changed as a primary: its marks, and everything about each file
 * that it created. The data of such a file is marked as a whole (`mark_whole`), because the file
 * may be shorter here than on the peer.
 */
Marked touched_by_primary(const std::string& folder, const Ids& ids);

/**
 * Updates the superblock after `synced` was applied: the copy has the history of the source, is in
 * sync, and a replay starts at `end`. Then calls `files.finished()`. Sets `counts` to false if the
 * record says nothing about this copy, because it belongs to another resync or is applied again.
 * Returns 0 or errno.
 */
int save_synced(Super& super, const std::string& folder, const Record& record,
                const JournalPoint& end, ResyncSide* files, bool& counts);

/** Returns true if the journal contains the end of the resync that the superblock names. */
Result<bool> resync_ended(const Super& super, const std::string& journal, uint64_t bytes);

/**
 * Takes an inconsistent copy back to `base`: applies the undo log, resets the journal, sets the
 * superblock to the state before the resync (`outdated` if the copy was in sync) and reports the
 * event `took_back`. Nothing else may use the files meanwhile. If this is interrupted, it can be
 * started again; it succeeds only when everything is durable. If the log does not lead back to a
 * whole copy, the copy counts as `failed`, but no file is lost: the next resync compares
 * everything, and finds files without a place in the orphanage. Returns where the copy is then, or
 * an error of the undo log or of a write. EINVAL: the copy is not inconsistent.
 */
Result<Tail> take_back(Tree& tree, Ids& ids, Super& super, const std::string& folder,
                       uint64_t journal_bytes, Events& events);
/** Does the same with an undo log that is already open. */
Result<Tail> take_back(Tree& tree, Ids& ids, Super& super, Undo& undo, const std::string& folder,
                       uint64_t journal_bytes, Events& events);
/**
 * Call this when this server becomes primary. If the copy is not whole, moves the files that a
 * resync had taken out of its directories to the quarantine (event `quarantined`), because nothing
 * will put them back.
 */
void set_orphans_aside(Tree& tree, Ids& ids, const Super& super, Events& events);

}  // namespace holdfast::replica
