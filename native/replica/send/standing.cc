#include "replica/send/standing.h"

#include <algorithm>

#include "common/invariant.h"
#include "replica/state/lineage.h"

namespace holdfast::replica {

void Standing::restore(const LinkOptions& options) {
  const SuperState& state = super_.state();
  node_ = options.node;
  rejoins_ = options.rejoining != nullptr;
  epoch_.store(std::max({options.epoch, state.epoch, ring_.last().epoch}));
  alone_.store(state.required_peer == 0);
  if (!rejoins_) return;
  left_.store(state.base_state != 0 || (alone() && !options.distant));
  dirty_since_.store(state.base.lsn);
  held_.store(left() && !alone());
}

/** Only the newest epochs are listed, because an answer is a single line. */
std::string Standing::history() const {
  constexpr uint32_t most = 16;
  std::string out;
  const std::lock_guard lock(super_mutex_);
  const SuperState& state = super_.state();
  for (uint32_t i = state.history_size - std::min(state.history_size, most); i < state.history_size;
       i++) {
    const EpochStart& start = state.history[i];
    if (!out.empty()) out += ',';
    out += std::to_string(start.epoch) + ":" + std::to_string(start.first) + ":" +
           std::to_string(start.primary) + ":" + std::to_string(start.alone);
  }
  return out;
}

int Standing::save_failed(const SuperLock&) {
  SuperState state = super_.state();
  state.state = DiskState::failed;
  state.last = ring_.last();
  return super_.save(state);
}

int Standing::save_copy_has(const SuperLock&, Lsn has) {
  SuperState state = super_.state();
  state.last = ring_.last();
  state.base = {has, 0, 0};
  state.base_state = 0;
  state.checkpoint = {};
  return super_.save(state);
}

int Standing::save_epoch(const SuperLock&, const AppendLock&, uint64_t epoch, bool alone) {
  INVARIANT(epoch > epoch_.load());
  SuperState state = super_.state();
  state.epoch = epoch;
  state.last = ring_.last();
  add_epoch(state, {epoch, state.last.lsn, node_, alone ? 1u : 0u});
  return super_.save(state);
}

void Standing::enter_epoch(const SuperLock&, const AppendLock&, uint64_t epoch) {
  INVARIANT(super_.state().epoch == epoch);
  epoch_.store(epoch);
}

int Standing::save_alone(const SuperLock&, const AppendLock&, uint64_t epoch, Lsn since) {
  INVARIANT(epoch >= epoch_.load());
  SuperState state = super_.state();
  state.epoch = epoch;
  state.required_peer = 0;
  state.clean = 0;
  state.last = ring_.last();
  state.base = {since, 0, 0};
  state.base_state = 1;
  state.resync = 0;
  add_epoch(state, {epoch, state.last.lsn, node_, 1});
  return super_.save(state);
}

void Standing::go_alone(const SuperLock& super_lock, const AppendLock& append_lock, uint64_t epoch,
                        Lsn since) {
  INVARIANT(super_.state().required_peer == 0);
  enter_epoch(super_lock, append_lock, epoch);
  dirty_since_.store(since);
  left_.store(rejoins_);
  alone_.store(true);
  held_.store(false);
}

int Standing::save_left(const SuperLock&, Lsn since) {
  SuperState state = super_.state();
  state.base = {since, 0, 0};
  state.base_state = 1;
  state.resync = 0;
  return super_.save(state);
}

void Standing::leave(const SuperLock&, Lsn since, Lsn durable) {
  INVARIANT(super_.state().base_state != 0);
  dirty_since_.store(since);
  held_from_.store(durable);
  left_.store(true);
  held_.store(!alone());
}

int Standing::require_peer(const SuperLock&, const AppendLock&, uint64_t run) {
  SuperState state = super_.state();
  state.required_peer = 1;
  state.last = ring_.last();
  state.base = {};
  state.base_state = 0;
  state.resync = run;
  if (alone()) add_epoch(state, {epoch(), state.last.lsn, node_, 0});
  if (const int error = super_.save(state); error != 0) return error;
  // Acknowledgements are held before the permission ends, so that none slips through in between.
  if (alone()) held_from_.store(0);
  held_.store(true);
  alone_.store(false);
  return 0;
}

}  // namespace holdfast::replica
