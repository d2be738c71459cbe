#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <utility>

#include "replica/apply/changes.h"
#include "replica/apply/reserve.h"
#include "replica/apply/target.h"
#include "replica/state/journal.h"
#include "replica/wire/events.h"
#include "replica/wire/faults.h"

/** Finds what the target of a resync may have changed, and takes its copy back to what it was. */
namespace holdfast::replica {
namespace {

// If there are more marks than this, everything counts as changed.
constexpr size_t max_touched = 1u << 20;

struct Made {
  Marked* out;
  FileId first;
};

/** Marks everything about a file that this server created as a primary. */
bool add_made(void* context, const IdEntry& entry) {
  auto& made = *static_cast<Made*>(context);
  if (entry.id < made.first || (entry.flags & id_local) != 0) return true;
  std::vector<Mark>& marks = made.out->marks;
  marks.push_back({entry.id, 0, static_cast<uint32_t>(MarkWhat::inode)});
  if (S_ISREG(entry.type)) {
    marks.push_back({entry.id, mark_whole, static_cast<uint32_t>(MarkWhat::data)});
  }
  if (S_ISDIR(entry.type)) {
    marks.push_back({entry.id, 0, static_cast<uint32_t>(MarkWhat::names)});
  }
  return marks.size() <= max_touched;
}

}  // namespace

Marked touched_by_primary(const std::string& folder, const Ids& ids) {
  Result<Marked> read = Marks::read(folder);
  Marked marked = std::move(read.value);
  // A primary that was not stopped in order leaves a generation of marks. If there is none, its
  // changes are unknown: the state directory was tampered with, or belongs to a version without
  // marks.
  if (!read.ok() || marked.generations == 0) marked.everything = true;
  if (!marked.everything && marked.first_new != 0) {
    Made made{&marked, marked.first_new};
    ids.for_each(add_made, &made);
  }
  if (marked.marks.size() > max_touched) marked.everything = true;
  if (marked.everything) marked.marks.clear();
  return marked;
}

void TargetFiles::note_base(DiskState state) {
  foreign_ = state == DiskState::none;
  was_primary_ = super_.state().role == 1 && super_.state().clean == 0;
}

int TargetFiles::start() {
  SuperState state = super_.state();
  if (state.state != DiskState::inconsistent) return remove_rest(folder_);
  note_base(static_cast<DiskState>(state.base_state));
  // The undo log exists from before the superblock mentions a resync until the log is given up. If
  // it is missing in between, it was lost.
  const bool existed = access(undo_path().c_str(), F_OK) == 0 || errno != ENOENT;
  const bool lost = is_whole(static_cast<DiskState>(state.base_state)) && !existed;
  const Result<bool> opened = undo_.open(undo_path());
  complete_ = opened.ok() && existed;
  if (opened.ok() && !lost) return 0;
  if (!opened.ok() && opened.error != EBADMSG) return opened.error;
  events_.warning("the undo log is damaged: this copy cannot be taken back to what it was");
  state.base_state = static_cast<uint32_t>(DiskState::failed);
  if (const int error = super_.save(state); error != 0) return error;
  if (unlink(undo_path().c_str()) != 0 && errno != ENOENT) return errno;
  return undo_.open(undo_path()).error;
}

int TargetFiles::prepare(bool anew) {
  if (!anew && undo_.is_open()) return 0;
  complete_ = anew;
  if (anew) {
    note_base(super_.state().state);
    // An old log that was not removed in time would lead back to a different state.
    if (const int error = undo_.discard(); error != 0) return error;
    if (unlink(undo_path().c_str()) != 0 && errno != ENOENT) return errno;
  }
  return undo_.open(undo_path()).error;
}

Marked TargetFiles::touched() {
  return touched_by_primary(folder_, ids_);
}

/**
 * Returns the parts of files that this server may have written as primary after the common point.
 */
std::vector<Overwritten> TargetFiles::overwritten(const Marked& marked) const {
  std::vector<Overwritten> files;
  for (const Mark& mark : marked.marks) {
    if (mark.what != static_cast<uint32_t>(MarkWhat::data)) continue;
    if (files.empty() || files.back().file != mark.file) files.push_back({mark.file, {}});
    const bool whole = mark.region == mark_whole;
    const uint64_t from = whole ? 0 : mark.region * mark_region;
    const uint64_t to = whole ? uint64_t{INT64_MAX} : from + mark_region;
    auto& ranges = files.back().ranges;
    if (whole) ranges.clear();
    if (!ranges.empty() && ranges.back().second >= from) {
      ranges.back().second = std::max(ranges.back().second, to);
    } else {
      ranges.emplace_back(from, to);
    }
  }
  return files;
}

int TargetFiles::end(Changes& changes, const Record& synced) {
  UndoPaths paths(tree_, ids_);
  // If the undo log was given up, the former paths of the quarantined files are unknown.
  if (undo_.is_open()) {
    if (const int error = undo_.paths(paths); error != 0) return error;
  }
  // There are marks if this server was a primary that was not stopped in order, or if files were
  // changed while no engine was running.
  const Marked marked = Marks::read(folder_).value;
  QuarantineOptions options;
  options.epoch = synced.synced.epoch;
  options.now_s = time(nullptr);
  options.own_from = marked.first_new;
  // If it is unknown what this server created, none of the remaining files is assumed to come from
  // the source.
  const bool lost = was_primary_ && (marked.everything || marked.generations == 0);
  options.everything = foreign_ || lost;
  Marked own = marked.generations > 0 ? touched() : marked;
  std::ranges::sort(own.marks);
  std::vector<Overwritten> files = overwritten(own);
  for (const Overwritten& file : files) options.written.push_back(file.file);
  Quarantine quarantine(tree_, ids_, paths, options);
  const auto keep = [&](const Orphan& orphan, bool& kept) { return quarantine.keep(orphan, kept); };
  if (const int error = changes.end_resync(keep); error != 0) return error;
  const bool anywhere = options.everything || own.everything;
  if (!complete_ || !undo_.is_open()) {
    // Without the whole log, only the marks tell where something may have been overwritten.
    files = overwritten(marked);
  } else if (anywhere || !files.empty()) {
    const std::vector<Overwritten> suspects = std::exchange(files, {});
    FormerFiles former(tree_, ids_, undo_.file(),
                       [&](uint8_t volume) { return quarantine.folder_of(volume); });
    if (const int error = former.rebuild(anywhere ? nullptr : &suspects, files); error != 0)
      return error;
  }
  uint64_t ranges = 0;
  for (const Overwritten& file : files) ranges += file.ranges.size();
  const size_t count = files.size();
  int error = count == 0 ? 0 : quarantine.overwritten(std::move(files));
  if (error == 0) error = quarantine.finish();
  if (error != 0) return error;
  if (was_primary_ || marked.generations > 0)
    events_.event("rolled_back", {{"files", count}, {"ranges", ranges}});
  if (!quarantine.folder().empty()) {
    events_.event("quarantined", {{"files", quarantine.files()}, {"folder", quarantine.folder()}});
  }
  quarantined_ = quarantine.files();
  return 0;
}

int TargetFiles::make_room(Changes& changes, bool& any) {
  any = false;
  if (!no_way_back_) return ENOSPC;
  // This comes first, because from here on the log does not lead back to what the copy was.
  if (const int error = no_way_back_(); error != 0) return error;
  const Marked marked = Marks::read(folder_).value;
  const bool lost = was_primary_ && (marked.everything || marked.generations == 0);
  int error = 0;
  // If it is unknown which files only this server had, all of them are kept.
  if (!foreign_ && !lost) error = changes.drop_orphans(marked.first_new, any);
  const bool had_log = undo_.status().bytes > 0;
  if (const int failed = undo_.discard(); failed != 0) error = failed;
  any = any || (had_log && !undo_.is_open());
  // The copy already counts as failed, so the resync gains nothing by ending here.
  if (error != 0) events_.warning("files that only the undo log needs stay", error);
  return 0;
}

int TargetFiles::take_back() {
  if (stop_) stop_();
  // If the log was given up, this opens an empty one. The superblock then already says that the
  // copy counts as failed.
  if (!undo_.is_open()) {
    if (const int error = undo_.open(undo_path()).error; error != 0) return error;
  }
  const Result<Tail> back =
      replica::take_back(tree_, ids_, super_, undo_, folder_, journal_bytes_, events_);
  return back.error;
}

void TargetFiles::finished() {
  // Files that cannot be removed here are removed at the next start, or by the next resync.
  int error = undo_.discard();
  if (error == 0) error = remove_rest(folder_);
  if (error == 0) error = Marks::remove(folder_);
  if (error != 0) events_.warning("files of a resync that is over stay", error);
}

namespace {

/**
 * Restores everything that the undo log contains. If the copy is not whole afterwards, files that
 * the log does not mention stay in the orphanage, where the next resync finds them.
 */
int go_back(Tree& tree, Ids& ids, Undo& undo, bool whole) {
  Changes changes(tree, ids, planted_faults());
  if (!whole) {
    forget_nameless(ids);
    changes.keep_orphans();
  }
  const int error = undo.take_back(changes);
  return lacks_room(error) && release_reserve(tree) ? undo.take_back(changes) : error;
}

}  // namespace

Result<Tail> take_back(Tree& tree, Ids& ids, Super& super, Undo& undo, const std::string& folder,
                       uint64_t journal_bytes, Events& events) {
  using Outcome = Result<Tail>;
  SuperState state = super.state();
  if (state.state != DiskState::inconsistent) return Outcome::failure(EINVAL, "take_back");
  // From here on, no source may continue this resync, because what it applied is about to be
  // undone.
  state.resync = 0;
  if (const int error = super.save(state); error != 0) return Outcome::failure(error, "super");
  const bool whole = is_whole(static_cast<DiskState>(state.base_state));
  int back = go_back(tree, ids, undo, whole);
  if (back == EUCLEAN && whole) {
    events.warning("the undo log does not lead back to what this copy was: it counts as failed");
    state.base_state = static_cast<uint32_t>(DiskState::failed);
    if (const int error = super.save(state); error != 0) return Outcome::failure(error, "super");
    back = go_back(tree, ids, undo, false);
  }
  if (back != 0) return Outcome::failure(back, "undo");
  if (const int error = tree.sync_all(); error != 0) return Outcome::failure(error, "syncfs");
  if (const int error = ids.sync(); error != 0) return Outcome::failure(error, "fdatasync(ids)");
  // The journal is reset before the superblock is updated. If this is interrupted in between, the
  // superblock still says `inconsistent` with resync 0, and the copy is taken back again whatever
  // the journal contains.
  Journal journal(planted_faults());
  const Result<bool> made = journal.open(folder + "/journal", journal_bytes);
  if (!made.ok()) return Outcome::failure(made.error, made.call);
  if (const int error = journal.reset(state.base); error != 0) {
    return Outcome::failure(error, "journal");
  }
  const auto before = static_cast<DiskState>(state.base_state);
  state.state = before == DiskState::in_sync ? DiskState::outdated : before;
  state.base_state = 0;
  state.checkpoint = {0, state.base};
  if (const int error = super.save(state); error != 0) return Outcome::failure(error, "super");
  events.event("took_back", {{"epoch", state.base.epoch}, {"lsn", state.base.lsn}});
  // Files that cannot be removed here are removed at the next start.
  int error = undo.discard();
  if (error == 0) error = remove_rest(folder);
  if (error != 0) events.warning("files of a resync that is over stay", error);
  return Outcome::success(state.base);
}

void set_orphans_aside(Tree& tree, Ids& ids, const Super& super, Events& events) {
  if (is_whole(super.state().state)) return;
  const UndoPaths paths(tree, ids);
  // Treats all files as this server's own, except for those that a record has removed.
  Quarantine quarantine(tree, ids, paths, {super.state().epoch, time(nullptr), 1, false});
  Changes changes(tree, ids, planted_faults());
  int error = changes.begin(ApplyMode::resync);
  if (error == 0) {
    error = changes.end_resync(
        [&](const Orphan& orphan, bool& kept) { return quarantine.keep(orphan, kept); });
  }
  if (error == 0) error = quarantine.finish();
  if (error != 0) events.warning("files without a place cannot be moved to the quarantine", error);
  if (quarantine.folder().empty()) return;
  events.event("quarantined", {{"files", quarantine.files()}, {"folder", quarantine.folder()}});
}

Result<Tail> take_back(Tree& tree, Ids& ids, Super& super, const std::string& folder,
                       uint64_t journal_bytes, Events& events) {
  TargetFiles files(tree, ids, super, folder, journal_bytes, events);
  if (super.state().state != DiskState::inconsistent) {
    return Result<Tail>::failure(EINVAL, "take_back");
  }
  if (const int error = files.start(); error != 0) return Result<Tail>::failure(error, "undo");
  return take_back(tree, ids, super, files.undo(), folder, journal_bytes, events);
}

}  // namespace holdfast::replica
