#include <algorithm>
#include <bit>

#include "beat/engine.h"
#include "common/standby_map.h"

/** Casts and counts the votes of standby.h, and writes the standby map for the filter. */
namespace holdfast::beat {
namespace {

static_assert(FARM_STANDBY_WORDS == 2 * max_slots);

uint64_t word_of(int64_t end, uint32_t lost, const ModuleConfig& ours) {
  const auto end_ns = static_cast<uint64_t>(end);
  return FARM_STANDBY_WORD(end_ns, uint64_t{lost}, view_tag(ours.view_epoch, ours.view_members));
}

bool lasts(uint64_t word, int64_t now) {
  return static_cast<uint64_t>(now) < FARM_STANDBY_END_NS(word);
}

uint64_t load(const uint64_t& word) {
  return __atomic_load_n(&word, __ATOMIC_RELAXED);
}

/** The filter sees the word before any datagram that is sent afterwards can leave. */
void store(uint64_t& word, uint64_t value) {
  if (load(word) != value) __atomic_store_n(&word, value, __ATOMIC_SEQ_CST);
}

/** Returns the lease slot of a farm that serves, or -1. A farm has only one. */
int slot_of(const ModuleConfig& ours) {
  const bool is_farm = ours.rule == LeaseRule::view && std::has_single_bit(ours.slots);
  return is_farm ? std::countr_zero(ours.slots) : -1;
}

}  // namespace

/** Returns the vote that this node's own observations justify. */
Vote Engine::vote_for(const ModuleConfig& ours, int64_t now) const {
  const bool stands_by = (ours.flags & module_standby) != 0 && ours.spoken == 0 && !hung_;
  const uint64_t others = ours.view_members & ~(uint64_t{1} << config_.me);
  if (!stands_by || (others & ~nodes_) != 0) return {};
  uint64_t silent = 0;
  bool is_plain = true;
  each_node(nodes_, [&](uint32_t node) {
    const Peer& peer = peers_[node];
    const bool is_member = (others >> node & 1) != 0;
    if (!peer.known) is_plain = false;
    if (peer.reach == Reach::silent) {
      if (is_member) silent |= uint64_t{1} << node;
    } else if (!is_member && config_.standby_guards.no_outsiders) {
      const auto runs_it = [&](const WireModule& theirs) { return theirs.key == ours.key; };
      if (std::any_of(peer.modules, peer.modules + peer.module_count, runs_it)) is_plain = false;
    }
  });
  if (!is_plain || !std::has_single_bit(silent)) return {};
  const auto lost = static_cast<uint32_t>(std::countr_zero(silent));
  // Its lease may last this long, and it may have been heard since the peers were last judged.
  if (now - lease_peers_[lost].last_heard_ns < suspect_of(lost)) return {};
  return Vote::against(lost, config_.heartbeat_ns);
}

/**
 * Decides on the votes of all farms and writes their promises. Must run before anything is sent at
 * the time `now`. Returns true if a vote has changed.
 */
bool Engine::cast_votes(int64_t now) {
  bool changed = false;
  for (uint32_t i = 0; i < module_count_; i++) {
    Module& module = modules_[i];
    const ModuleConfig& ours = module.config;
    const int slot = config_.standby_map == nullptr ? -1 : slot_of(ours);
    Vote vote = slot < 0 ? Vote() : vote_for(ours, now);
    if (slot >= 0) {
      // The map is the memory, because a promise must also outlast a restart of holdfastd.
      uint64_t& promise = config_.standby_map[FARM_PROMISE_AT(slot)];
      uint64_t word = lasts(load(promise), now) ? load(promise) : 0;
      const int64_t rounded_up = now + vote.promise_ns() + (int64_t{1} << FARM_STANDBY_STEP_SHIFT);
      const uint64_t next = word_of(rounded_up, vote.lost(), ours);
      const bool differs = FARM_STANDBY_TAG(word) != FARM_STANDBY_TAG(next) ||
                           FARM_STANDBY_LOST(word) != FARM_STANDBY_LOST(next);
      if (word != 0 && differs && config_.standby_guards.one_promise) vote = {};
      if (vote.is_cast()) word = differs ? next : std::max(word, next);
      store(promise, word);
    }
    changed = changed || vote.bits != module.vote.bits;
    module.vote = vote;
  }
  return changed;
}

/** Notes the votes in a datagram that echoes one which this node sent at `echoed`, or else 0. */
void Engine::take_votes(uint32_t node, const Heartbeat& beat, int64_t echoed) {
  if (beat.header.sequence < peers_[node].sequence) return;
  for (uint32_t i = 0; i < module_count_; i++) {
    Module& module = modules_[i];
    const ModuleConfig& ours = module.config;
    for (uint32_t j = 0; ours.rule == LeaseRule::view && j < beat.header.module_count; j++) {
      const WireModule& theirs = beat.modules[j];
      // A member that has gone on to the next view keeps its promise, so its last vote stays valid.
      if (theirs.key != ours.key || theirs.view_epoch != ours.view_epoch ||
          theirs.view_members != ours.view_members) {
        continue;
      }
      const Vote vote = Vote::in(theirs.flags);
      const int64_t since = config_.standby_guards.by_echo ? echoed : woke_at_;
      const bool counts = vote.is_cast() && since > 0;
      module.backing[node] = {vote.lost(), counts ? since + vote.trust_ns() : 0};
    }
  }
}

/** Lets the filter answer the buckets that it inherits for as long as all votes are valid. */
void Engine::count_votes(int64_t now) {
  for (uint32_t i = 0; config_.standby_map != nullptr && i < module_count_; i++) {
    const Module& module = modules_[i];
    const ModuleConfig& ours = module.config;
    const int slot = slot_of(ours);
    if (slot < 0) continue;
    uint64_t& takeover = config_.standby_map[FARM_TAKEOVER_AT(slot)];
    if (!module.vote.is_cast()) {
      // The next view is announced before the filter has it. The clients are served in between.
      const uint64_t word = load(takeover);
      const bool is_former = FARM_STANDBY_TAG(word) != view_tag(ours.view_epoch, ours.view_members);
      const bool goes_on = is_former || !config_.standby_guards.revokes;
      if (!goes_on || !lasts(word, now)) store(takeover, 0);
      continue;
    }
    const uint32_t lost = module.vote.lost();
    const uint64_t voters = ours.view_members & ~(uint64_t{1} << config_.me | uint64_t{1} << lost);
    int64_t end = now + module.vote.trust_ns();
    each_node(config_.standby_guards.unanimous ? voters : 0, [&](uint32_t node) {
      const Backing& backing = module.backing[node];
      end = std::min(end, backing.lost == lost ? backing.until : 0);
    });
    store(takeover, end > now ? word_of(end, lost, ours) : 0);
  }
}

/** Ends the takeovers from these nodes, whichever view they belong to. */
void Engine::end_takeovers(uint64_t nodes) {
  if (config_.standby_map == nullptr || !config_.standby_guards.revokes) return;
  for (uint32_t slot = 0; slot < max_slots; slot++) {
    uint64_t& takeover = config_.standby_map[FARM_TAKEOVER_AT(slot)];
    if ((nodes >> FARM_STANDBY_LOST(load(takeover)) % max_nodes & 1) != 0) store(takeover, 0);
  }
}

}  // namespace holdfast::beat
