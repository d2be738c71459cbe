#pragma once
#include <functional>
#include <string>

#include "replica/apply/applier.h"
#include "replica/apply/target.h"
#include "replica/receive/feed.h"
#include "replica/state/super.h"
#include "replica/wire/faults.h"

/** Connects the applier to the code that feeds it. */
namespace holdfast::replica {

/** What the applier reports. Called on the applier's thread. */
struct ApplyingHooks {
  std::function<void(Lsn)> applied;
  std::function<void(Lsn)> replayed;
  std::function<void(const ApplyFailure&)> failed;
  std::function<void(const CheckResult&)> checked;
  std::function<void(const Missing&, Lsn)> missing;
  std::function<int(const Record&, const JournalPoint&)> synced;
};

/** What a resync needs in addition. */
struct ApplyingOptions {
  ApplyMode mode = ApplyMode::replay;  // resync if the superblock says `inconsistent`
  TargetFiles* files = nullptr;        // undo log and quarantine
  bool keep_orphans = false;           // the copy is not whole (changes.h)
  const Faults* faults = planted_faults();
  Views* views = nullptr;
};

class Applying final : public ApplyTarget, public ApplierSink {
 public:
  Applying(Tree& tree, Ids& ids, ApplyingHooks hooks, ApplyingOptions options = {})
      : hooks_(std::move(hooks)),
        mode_(options.mode),
        applier_(tree, ids, applier_options(options), *this) {}

  /** Starts with a replay from the checkpoint. Returns 0 or errno. */
  int start(const JournalPoint& checkpoint) { return applier_.start(checkpoint, mode_); }
  void stop() { applier_.stop(); }
  void pin_views() { applier_.pin_views(); }
  ApplierCounters counters() const { return applier_.counters(); }

  bool submit(Batch batch) override { return applier_.submit(std::move(batch)); }
  bool end_replay() override { return applier_.end_replay(); }
  bool drain() override { return applier_.drain(); }
  void stop_comparing() override { applier_.stop_comparing(); }
  Result<JournalPoint> checkpoint() override { return applier_.checkpoint(); }
  int64_t busy_ns() const override { return applier_.busy_ns(); }
  int begin_resync(const JournalPoint& at) override { return applier_.begin_resync(at); }

  void applied(Lsn lsn) override { call(hooks_.applied, lsn); }
  void replayed(Lsn lsn) override { call(hooks_.replayed, lsn); }
  void failed(const ApplyFailure& failure) override { call(hooks_.failed, failure); }
  void checked(const CheckResult& result) override { call(hooks_.checked, result); }
  void missing(const Missing& what, Lsn lsn) override {
    if (hooks_.missing) hooks_.missing(what, lsn);
  }
  int synced(const Record& record, const JournalPoint& end) override {
    return hooks_.synced ? hooks_.synced(record, end) : 0;
  }

 private:
  template <typename Hook, typename Value>
  static void call(const Hook& hook, const Value& value) {
    if (hook) hook(value);
  }

  static ApplierOptions applier_options(const ApplyingOptions& options) {
    ApplierOptions out;
    out.faults = options.faults;
    out.views = options.views;
    out.keep_orphans = options.keep_orphans;
    if (TargetFiles* files = options.files; files != nullptr) {
      out.undo = &files->undo();
      out.end_resync = [files](Changes& changes, const Record& synced) {
        return files->end(changes, synced);
      };
      out.make_room = [files](Changes& changes, bool& any) {
        return files->make_room(changes, any);
      };
    }
    return out;
  }

  ApplyingHooks hooks_;
  ApplyMode mode_;
  Applier applier_;
};

/**
 * Applies the rest of the journal, for a secondary that becomes primary. It starts at the
 * superblock's checkpoint, saves a new one at the end, and returns the position in the history
 * that the directories have then. Fails with the errors of the journal, or if a change cannot be
 * made; the superblock is then unchanged.
 *
 * If the copy is in the middle of a resync and the journal has the end of it, everything after
 * that was acknowledged. So the resync is completed here, and the copy is in sync. Without that
 * end, this fails with EUCLEAN and changes nothing: only `take_back` (target.h) can make the copy
 * whole again.
 */
Result<Tail> apply_journal(Tree& tree, Ids& ids, Super& super, const std::string& folder,
                           uint64_t journal_bytes, Events& events);

}  // namespace holdfast::replica
