#include "replica/receive/gaps.h"

#include <algorithm>

#include "common/clock.h"

namespace holdfast::replica {
namespace {

// With a smaller window, the checkpoints cost more than the journal.
constexpr uint64_t least_window = 4u << 20;
// A checkpoint that takes this long probably syncs the data of other programs too.
constexpr int64_t slow_checkpoint_ns = ns_per_s;
constexpr uint64_t most_bytes = 32u << 20;
// The source also limits the number of its statements, so it may wait before its window is full.
constexpr int64_t longest_ns = 100 * ns_per_ms;

}  // namespace

bool Gaps::pay_off(int64_t checkpoint_ns) const {
  return window_ >= least_window && checkpoint_ns < slow_checkpoint_ns;
}

void Gaps::add(const JournalPoint& at, const JournalPoint& end, int64_t now_ns) {
  open_.push_back({at, end, now_ns});
}

void Gaps::close_to(uint64_t cursor) {
  while (any() && open_.front().end.cursor <= cursor) open_.pop_front();
}

bool Gaps::full() const {
  return any() && open_.back().end.cursor - open_.front().at.cursor >= most_bytes;
}

uint64_t Gaps::take_due(Lsn applied, uint64_t end, bool awaited, int64_t now_ns) {
  const auto first = std::ranges::find(open_, false, &Gap::asked);
  const auto unapplied = std::find_if(
      first, open_.end(), [applied](const Gap& gap) { return gap.end.tail.lsn > applied; });
  if (first == unapplied) return 0;
  const bool all = unapplied == open_.end();
  // One half of the window arrives and is applied while the other half is synced.
  const uint64_t bytes = (all ? end : unapplied->at.cursor) - first->at.cursor;
  const bool enough = bytes >= std::min(window_, most_bytes) / 2;
  if (!enough && !(all && (awaited || now_ns - first->since_ns >= longest_ns))) return 0;
  std::for_each(first, unapplied, [](Gap& gap) { gap.asked = true; });
  return std::prev(unapplied)->end.cursor;
}

}  // namespace holdfast::replica
