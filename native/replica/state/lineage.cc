#include "replica/state/lineage.h"

#include <sys/random.h>

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

constexpr Lsn no_end = UINT64_MAX;

/** A stretch of a copy's history: the records after `first`, up to and including `end`. */
struct Stretch {
  uint64_t epoch = 0;
  std::optional<EpochStart> start;  // where its epoch began, if the copy knows
  Lsn first = 0, end = 0;
  bool alone = false;
};

/** Returns where the copy is or, during a resync, where it was before that. */
const Tail& place_of(const Lineage& copy) {
  return copy.state == DiskState::inconsistent ? copy.base : copy.at;
}

/**
 * Returns the copy's history as stretches. Leaves out epochs that it was told of but has no records
 * of.
 */
std::vector<Stretch> stretches_of(const Lineage& copy) {
  const Tail& at = place_of(copy);
  std::vector<Stretch> out;
  for (const EpochStart& entry : copy.history) {
    if (entry.first > at.lsn) break;
    const bool again = !out.empty() && out.back().epoch == entry.epoch;
    Stretch next;
    next.epoch = entry.epoch;
    next.start = again ? out.back().start : entry;
    next.first = entry.first;
    next.alone = entry.alone != 0;
    if (!out.empty()) out.back().end = entry.first;
    out.push_back(next);
  }
  // The copy has records of a later epoch than it was told of. So it is not known where that epoch
  // began, nor where the one before ended.
  if (at.epoch > (out.empty() ? 0 : out.back().epoch)) {
    Stretch only;
    only.epoch = at.epoch;
    out.assign(1, only);
  }
  if (!out.empty()) out.back().end = copy.was_primary ? no_end : at.lsn;
  return out;
}

/** Returns true if both stretches belong to the same epoch of the same primary. */
bool same_epoch(const Stretch& a, const Stretch& b) {
  if (a.epoch != b.epoch) return false;
  if (!a.start || !b.start) return true;
  return a.start->first == b.start->first && a.start->primary == b.start->primary;
}

/** Returns the LSN at which an epoch ends in a history. */
Lsn end_of(const std::vector<Stretch>& history, uint64_t epoch) {
  Lsn end = 0;
  for (const Stretch& one : history) {
    if (one.epoch == epoch) end = one.end;
  }
  return end;
}

/**
 * Returns how many records a copy has after `lsn`, as far as known. LSNs that were skipped after a
 * crash (unclean_jump) do not count.
 */
Lsn more_after(const Lineage& copy, Lsn lsn) {
  const Lsn end = copy.at.lsn;
  if (end <= lsn) return 0;
  for (const EpochStart& entry : copy.history) {
    const bool jumped = entry.first > lsn && entry.first - lsn > unclean_jump / 2;
    if (jumped && entry.first <= end) return end - entry.first;
  }
  return end - lsn;
}

/**
 * Returns true if the copy has an epoch that began at or after `lsn` and that the other one does
 * not know.
 */
bool began_after(const Lineage& copy, const Lineage& other, Lsn lsn) {
  const std::vector<Stretch> theirs = stretches_of(other);
  for (const Stretch& mine : stretches_of(copy)) {
    const auto same = [&](const Stretch& one) { return same_epoch(mine, one); };
    if (mine.first >= lsn && mine.start && std::none_of(theirs.begin(), theirs.end(), same))
      return true;
  }
  return false;
}

bool nothing_known(const Lineage& copy) {
  return copy.history.empty() && place_of(copy).lsn == 0 && !copy.was_primary;
}

uint64_t random_number() {
  uint64_t value = 0;
  if (getrandom(&value, sizeof value, 0) != sizeof value) abort();
  return value;
}

/** Returns true if the copy was a primary and has not given up what it wrote then. */
bool went_on(const Lineage& copy) {
  const auto own = [&](const EpochStart& entry) { return entry.primary == copy.node; };
  const auto alone = [&](const EpochStart& entry) { return own(entry) && entry.alone != 0; };
  // In these states it has given that up or is already being brought back, unless it acknowledged
  // something alone.
  if (copy.state == DiskState::outdated || copy.state == DiskState::inconsistent)
    return std::ranges::any_of(copy.history, alone);
  return copy.was_primary || std::ranges::any_of(copy.history, own);
}

/** Returns false if the copy has records of an epoch whose start it was never told. */
bool told_all(const Lineage& copy) {
  return place_of(copy).epoch <= (copy.history.empty() ? 0 : copy.history.back().epoch);
}

/**
 * Decides for a copy without a history: it is new, was made new, or is in the middle of a first
 * copy.
 */
Rejoin of_new(const SourceMeans& means, const Lineage& target) {
  if (target.state == DiskState::inconsistent) return Rejoin::compare;
  // If its marks are lost or others changed its files, the copy may have content that is part of no
  // history.
  const bool both_empty = !target.marks_lost && !target.changed && means.ring_first.lsn == 0 &&
                          means.ring_first.chain == target.at.chain;
  return both_empty ? Rejoin::catch_up : Rejoin::first_copy;
}

/** Returns true if `other` knows that `copy`, which is or was primary, once had more than now. */
bool went_back(const Lineage& copy, const Lineage& other) {
  if (!copy.watermarks || !other.watermarks) return false;
  const Watermarks& own = *copy.watermarks;
  const Watermarks& known = *other.watermarks;
  if (known.shared > std::max(own.promoted, own.shared)) return true;
  return known.received.node == copy.node &&
         known.received.at > std::max(own.promoted, own.sent_to(other.node));
}

/** Returns true if the source has its data from a primary that was too old for the target. */
bool inherits_conflict(const Lineage& source, const Lineage& target) {
  return source.watermarks && target.watermarks && target.watermarks->conflict != 0 &&
         source.watermarks->promoted.epoch >= target.watermarks->conflict;
}

}  // namespace

bool common_end(const Lineage& source, const Lineage& target, uint64_t& epoch, Lsn& lsn) {
  const std::vector<Stretch> ours = stretches_of(source);
  const std::vector<Stretch> theirs = stretches_of(target);
  for (auto mine = ours.rbegin(); mine != ours.rend(); ++mine) {
    for (const Stretch& other : theirs) {
      if (!same_epoch(*mine, other)) continue;
      epoch = mine->epoch;
      lsn = std::min(end_of(ours, epoch), end_of(theirs, epoch));
      // Both may have more of this epoch than they know.
      if (lsn == no_end) lsn = std::max(source.at.lsn, target.at.lsn);
      return true;
    }
  }
  return false;
}

bool went_alone_after(const Lineage& copy, Lsn lsn) {
  for (const Stretch& one : stretches_of(copy)) {
    if (one.alone && one.end > lsn) return true;
  }
  return false;
}

Decision decide(const Lineage& source, const SourceMeans& means, const Lineage& target,
                const Faults* faults) {
  Decision out;
  const bool resumes = means.resync != 0 && target.resync == means.resync;
  const bool in_ring = means.ring_first.lsn <= target.at.lsn && target.at.lsn <= source.at.lsn;
  const bool known = common_end(source, target, out.epoch, out.common);
  out.source_more = more_after(source, out.common);
  out.target_more = more_after(target, out.common);
  if (resumes) {
    // The target lacks only what is still dirty and what has left the ring since.
    out.what = in_ring ? Rejoin::resume : Rejoin::dirty;
    // If it was restored within this run, it has also lost statements that it had acknowledged.
    if (!in_ring && source.watermarks &&
        source.watermarks->sent_to(target.node) > Position::of(target.at))
      out.what = Rejoin::compare;
    return out;
  }
  if (nothing_known(target)) {
    out.what = of_new(means, target);
    return out;
  }
  if (!known) {
    out.what = Rejoin::unrelated;
    return out;
  }
  if (faults != nullptr && faults->source_by_mtime) {
    // A planted bug: the primary wrote last, so its copy is trusted, whatever the other one has.
    out.what = Rejoin::dirty;
    return out;
  }
  if (went_back(source, target)) {
    out.what = Rejoin::older;
    return out;
  }
  if (went_alone_after(target, out.common)) {
    out.what = went_alone_after(source, out.common) ? Rejoin::fork : Rejoin::behind;
    return out;
  }
  const bool more = target.was_primary || place_of(target).lsn > out.common;
  const bool covered =
      (means.dirty_whole && means.dirty_since <= out.common) || means.ring_first.lsn <= out.common;
  // The marks of a restored primary do not cover what it wrote after the snapshot.
  const bool restored = target.was_primary && went_back(target, source);
  const bool unknown =
      target.state == DiskState::failed || target.marks_lost || !covered || restored;
  if (more) {
    const bool newer = began_after(source, target, out.common) || source.at.lsn > out.common;
    out.what = !newer ? Rejoin::behind : unknown ? Rejoin::compare : Rejoin::roll_back;
    return out;
  }
  const bool whole = target.state == DiskState::in_sync || target.state == DiskState::outdated;
  const bool lacks_end = whole && in_ring && !target.changed;
  out.what = unknown ? Rejoin::compare : lacks_end ? Rejoin::catch_up : Rejoin::dirty;
  return out;
}

Decision decide_distant(const Lineage& source, const SourceMeans& means, const Lineage& target,
                        const Faults* faults) {
  Decision out = decide(source, means, target, faults);
  if (out.what == Rejoin::resume || nothing_known(target)) return out;
  if (went_on(target)) {
    out.what = Rejoin::fork;
    return out;
  }
  if (went_back(source, target) || inherits_conflict(source, target)) {
    out.what = Rejoin::older;
    return out;
  }
  const bool by_numbers = out.what == Rejoin::dirty || out.what == Rejoin::roll_back;
  const bool same_run = means.resync != 0 && target.resync == means.resync;
  if (out.what == Rejoin::fork || out.what == Rejoin::behind || out.what == Rejoin::unrelated ||
      (by_numbers && !same_run && !told_all(target))) {
    out.what = Rejoin::compare;
  }
  return out;
}

uint64_t random_run() {
  // Short enough for every program that reads the status.
  return (random_number() & ((uint64_t{1} << 48) - 1)) | 1;
}

uint64_t random_chain() {
  return random_number() | 1;
}

Lsn random_beginning() {
  // Short enough for every program that reads the status, even after many more records.
  return (random_number() >> 20) | (Lsn{1} << 40);
}

const char* name_of(Rejoin what) {
  switch (what) {
    case Rejoin::catch_up:
      return "catch_up";
    case Rejoin::resume:
      return "resume";
    case Rejoin::dirty:
      return "dirty";
    case Rejoin::roll_back:
      return "roll_back";
    case Rejoin::compare:
      return "compare";
    case Rejoin::first_copy:
      return "first_copy";
    case Rejoin::fork:
      return "fork";
    case Rejoin::behind:
      return "behind";
    case Rejoin::unrelated:
      return "unrelated";
    case Rejoin::older:
      return "older";
  }
  return "unknown";
}

Lineage lineage_of(const SuperState& state, const Tail& at) {
  Lineage out;
  out.node = state.node;
  out.state = state.state;
  out.at = at;
  if (state.state == DiskState::inconsistent) out.base = state.base;
  out.history.assign(state.history, state.history + state.history_size);
  return out;
}

void add_epoch(SuperState& state, const EpochStart& start) {
  EpochStart* const begin = state.history;
  while (state.history_size > 0 && begin[state.history_size - 1].first > start.first) {
    state.history_size--;
  }
  EpochStart* end = begin + state.history_size;
  if (state.history_size == max_history) {
    EpochStart* pair = std::adjacent_find(
        begin, end, [](const EpochStart& a, const EpochStart& b) { return a.epoch == b.epoch; });
    if (pair != end) {
      pair->alone |= pair[1].alone;
      std::copy(pair + 2, end, pair + 1);
    } else {
      std::copy(begin + 1, end, begin);
    }
    state.history_size--;
  }
  state.history[state.history_size++] = start;
}

}  // namespace holdfast::replica
