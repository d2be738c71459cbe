#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "replica/state/super.h"
#include "replica/wire/watermarks.h"

/**
 * Decides which of two copies is the source and what the other one needs. Only epochs and LSNs
 * count, never times or sizes. The decisions are pure functions, and every case has a name and a
 * test.
 *
 * A record is identified by its epoch and LSN, because an epoch has only one primary, and a
 * primary that was not stopped in order begins a new epoch. To find where the common history of
 * two copies ends, take the last epoch whose start both know: it ends there on the side where
 * that epoch ends first.
 */
namespace holdfast::replica {

struct Faults;

/**
 * A primary that was not stopped in order continues this many LSNs after the last one that it knows
 * of. That is more than it can have written since.
 */
inline constexpr Lsn unclean_jump = Lsn{1} << 32;

/** What a copy reports about itself. */
struct Lineage {
  uint32_t node = 0;
  DiskState state = DiskState::none;
  Tail at;                          // after the last record that the copy certainly has
  Tail base;                        // if inconsistent: where the copy was before the resync
  std::vector<EpochStart> history;  // oldest first; an epoch may have several entries
  bool was_primary = false;         // was primary, not stopped in order: may have more than `at`
  bool marks_lost = false;          // it is not known what else the copy may have
  bool changed = false;             // others changed its files, and it reports which
  uint64_t resync = 0;              // number of the resync under way on the copy, 0 = none
  /** Absent if its engine keeps none. */
  std::optional<Watermarks> watermarks;
};

/** What the source can provide without comparing. */
struct SourceMeans {
  Tail ring_first;           // tail before the first record in the ring
  Lsn dirty_since = 0;       // ring and dirty set together have all changes after this LSN
  bool dirty_whole = false;  // false: the dirty set is incomplete, so only the ring counts
  uint64_t resync = 0;       // number of the resync that this source is running, 0 = none
};

enum class Rejoin : uint32_t {
  catch_up = 1,    // the ring has everything that the target lacks
  resume = 2,      // the same, in the middle of a resync
  dirty = 3,       // the dirty set has everything that the target lacks
  roll_back = 4,   // the same, and the target undoes what only it has
  compare = 5,     // it is not known what the target lacks, so hashes are compared
  first_copy = 6,  // the target has nothing, or foreign content
  fork = 7,        // both acknowledged alone: the operator must choose
  behind = 8,      // only the target has changes that the other one lacks
  unrelated = 9,   // no common history
  older = 10,      // the source went back in time, and the target has what it lost
};

/** The decision, with details for the log and the operator. */
struct Decision {
  Rejoin what = Rejoin::unrelated;
  Lsn common = 0;       // last LSN that both copies have
  uint64_t epoch = 0;   // its epoch
  Lsn source_more = 0;  // records after it on each side, as far as known
  Lsn target_more = 0;
};

/**
 * Finds the epoch and LSN at which the common history ends. Returns false if there is none. If a
 * copy was primary and not stopped in order, everything that the other copy has of its last epoch
 * counts as common: whatever the first one lacks of it is covered by its marks.
 */
bool common_end(const Lineage& source, const Lineage& target, uint64_t& epoch, Lsn& lsn);
/**
 * Returns true if the copy acknowledged something without its peer after this point, or may have.
 */
bool went_alone_after(const Lineage& copy, Lsn lsn);

/** Decides what `target` needs from the primary, `source`. */
Decision decide(const Lineage& source, const SourceMeans& means, const Lineage& target,
                const Faults* faults = nullptr);

/**
 * Does the same for a distant copy, which has a stream of its own. If the copy has another history
 * (that of another server, after a takeover) or more records than this one, it is compared, because
 * nobody needs what only a distant copy has. A copy that was itself a primary is left alone
 * (`fork`), unless it has given up what it did then (`discard`). So is one that has what a restored
 * source has lost (`older`).
 */
Decision decide_distant(const Lineage& source, const SourceMeans& means, const Lineage& target,
                        const Faults* faults = nullptr);

/** Returns a number that no resync of this mirror has had. */
uint64_t random_run();
/** Returns a chain value that no other history has. */
uint64_t random_chain();
/**
 * Returns the LSN at which the stream of a distant copy begins. Two epochs count as the same if
 * their number, first LSN and primary are equal, so no two streams may begin at the same LSN.
 */
Lsn random_beginning();

const char* name_of(Rejoin what);

/** Returns what a superblock says about a copy whose records end at `at`. */
Lineage lineage_of(const SuperState& state, const Tail& at);

/**
 * Adds the start of an epoch, or the point in an epoch where its primary began or ceased to be
 * alone. Removes entries that begin later, because the copy was told of them but never got there.
 * If the history is full, merges two entries of one epoch, which count as alone if either did; if
 * there are none, drops the oldest epoch.
 */
void add_epoch(SuperState& state, const EpochStart& start);

}  // namespace holdfast::replica
