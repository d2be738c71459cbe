#include <algorithm>
#include <bit>

#include "beat/engine.h"

namespace holdfast::beat {

/** Returns the lease slots of a module, or 0 if its rule is `off`. */
static uint64_t running_slots(const ModuleConfig& config) {
  return config.rule == LeaseRule::off ? 0 : config.slots;
}

/**
 * Ends the leases of modules that are no longer announced, or are announced with rule `off`. Their
 * addresses are silent when this returns.
 */
void Engine::withdraw_leases(const Announcement& next) {
  uint64_t before = 0, after = 0, off = 0;
  for (uint32_t i = 0; i < module_count_; i++) before |= modules_[i].config.slots;
  for (uint32_t i = 0; i < next.count; i++) {
    after |= running_slots(next.modules[i]);
    off |= next.modules[i].slots;
  }
  write_slots((before | off) & ~after, 0);
}

/** Decides what remains of a module's lease when its announced rule changes. */
void Engine::change_rule(Module& module, const ModuleConfig& next, int64_t now) {
  const ModuleConfig& was = module.config;
  if (running_slots(next) == 0) module.lease_end = module.listen_until = 0;
  if (next.rule != LeaseRule::view || (next.flags & module_open) == 0) module.must_shut = false;
  if (next.rule == was.rule && next.peer == was.peer) {
    // The lease has become shorter, and the other server already relies on the new length. Drop the
    // longer promise. The lease is renewed in this same turn.
    if (next.rule != LeaseRule::view && next.lease_ns < was.lease_ns) module.lease_end = 0;
    return;
  }
  module.rule_since = now;
  module.consented_ns = 0;
  // For a mirror that keeps running, a change between `own` and `peer` continues the same lease.
  const auto runs = [](LeaseRule rule) {
    return rule == LeaseRule::own || rule == LeaseRule::peer;
  };
  if (!runs(was.rule) || !runs(next.rule)) module.reported = false;
}

void Engine::renew_leases(int64_t now) {
  for (uint32_t i = 0; i < module_count_; i++) {
    Module& module = modules_[i];
    if (module.config.slots == 0) continue;
    switch (module.config.rule) {
      case LeaseRule::view:
        if (config_.lease_map != nullptr) renew_by_view(module, now);
        break;
      case LeaseRule::off:
        write_slots(module.config.slots, 0);
        break;
      case LeaseRule::own:
      case LeaseRule::peer:
        renew_of_mirror(module, now);
        break;
    }
  }
}

/**
 * Returns whether the other server of a mirror says that it holds a later epoch. The last words of
 * a silent server do not count, because an operator may have overruled them since.
 */
bool Engine::is_overtaken(const ModuleConfig& ours) const {
  const Peer& peer = peers_[ours.peer];
  if (peer.reach == Reach::silent) return false;
  return std::any_of(peer.modules, peer.modules + peer.module_count, [&](const WireModule& theirs) {
    return theirs.key == ours.key && lease_overtaken({ours.view_members, ours.view_epoch},
                                                     {theirs.view_members, theirs.view_epoch});
  });
}

void Engine::report_lease(Module& module, LeaseWhy why, int64_t now) {
  if (module.reported && module.why == why) return;
  module.reported = true;
  module.why = why;
  emit_lease(module, now);
}

void Engine::renew_of_mirror(Module& module, int64_t now) {
  const ModuleConfig& ours = module.config;
  // The clock of a paused virtual machine stops, so its lease can outlive a takeover.
  if (is_overtaken(ours)) {
    write_slots(ours.slots, 0);
    module.lease_end = module.consented_ns = 0;
    return report_lease(module, LeaseWhy::excluded_by_view, now);
  }
  // A server without virtual IPs or offers has no leases. Its agent only learns whether it is
  // overtaken.
  if (config_.lease_map == nullptr) {
    if (module.why == LeaseWhy::excluded_by_view) report_lease(module, LeaseWhy::ok, now);
    return;
  }
  const MirrorLeaseInput in = {now,
                               last_send_,
                               static_cast<int64_t>(ours.lease_ns),
                               agent_alive_,
                               config_.agent_deadline_ns,
                               module.consented_ns,
                               module.lease_end};
  const LeaseVerdict verdict =
      ours.rule == LeaseRule::own ? lease_by_own_life(in) : lease_by_consent(in);
  write_slots(ours.slots, verdict.end_ns);
  if (verdict.end_ns > module.lease_end) renewed(module, verdict.end_ns, now);
  module.lease_end = verdict.end_ns;
  const bool ok = verdict.why == LeaseWhy::ok;
  // The first consent is still on its way, so its absence is not worth reporting yet.
  const bool early = now < module.rule_since + 2 * config_.heartbeat_ns;
  if (!ok && !module.reported && early) return;
  // The reason for an expired lease is reported only once: the one that applied when it expired.
  if (module.reported && ok == (module.why == LeaseWhy::ok)) return;
  report_lease(module, verdict.why, now);
}

/** Counts a renewal, and also counts it as a lapse if the address was silent before it. */
void Engine::renewed(const Module& module, int64_t end, int64_t now) {
  leases_renewed_++;
  if (module.lease_end > 0 && module.lease_end <= now && end > now) leases_lapsed_++;
}

void Engine::renew_by_view(Module& module, int64_t now) {
  const ModuleConfig& ours = module.config;
  const Claims claims = claims_on(ours, now);
  const LeaseVerdict verdict =
      lease_verdict({now, last_send_, config_.heartbeat_ns, config_.suspect_ns, config_.lease_ns,
                     hung_ || module.must_shut, config_.me, ours.view_members, ours.view_epoch,
                     module.excluded_epoch, claims.counted_by, ours.spoken, claims.rivals,
                     config_.ask_ns, read_until_, config_.guards},
                    lease_peers_);
  if (verdict.why == LeaseWhy::excluded_by_view) {
    write_slots(ours.slots, 0);
    module.lease_end = 0;
  } else if (verdict.why != LeaseWhy::agent_hung) {
    if (now < module.listen_until) return;
    // The lease has lapsed. Other nodes may have its clients, by a view that this node's filter
    // does not have yet.
    if (module.lease_end <= now && claims.ahead) return;
    write_slots(ours.slots, verdict.end_ns);
    renewed(module, verdict.end_ns, now);
    module.lease_end = verdict.end_ns;
  }
  report_lease(module, verdict.why, now);
}

/**
 * Handles a heartbeat of a peer that echoes one sent by this node at `echoed`. Consent is judged by
 * this heartbeat alone, not by the newest one: heartbeats may arrive out of order, and each is
 * consistent in itself.
 */
void Engine::take_consents(uint32_t node, const Heartbeat& beat, int64_t echoed) {
  for (uint32_t i = 0; i < module_count_; i++) {
    Module& module = modules_[i];
    const ModuleConfig& ours = module.config;
    if (ours.rule != LeaseRule::peer || ours.peer != node) continue;
    for (uint32_t j = 0; j < beat.header.module_count; j++) {
      const WireModule& theirs = beat.modules[j];
      const bool consents = theirs.key == ours.key && (theirs.flags & module_consent) != 0 &&
                            theirs.view_epoch <= ours.view_epoch;
      if (consents) module.consented_ns = std::max(module.consented_ns, echoed);
    }
  }
}

Engine::Claims Engine::claims_on(const ModuleConfig& ours, int64_t now) const {
  Claims claims;
  each_node(nodes_, [&](uint32_t node) {
    const Peer& peer = peers_[node];
    const int64_t heard = lease_peers_[node].last_heard_ns;
    if (heard == 0 || now - heard > suspect_of(node) || peer.hung) return;
    for (uint32_t i = 0; i < peer.module_count; i++) {
      const WireModule& theirs = peer.modules[i];
      if (theirs.key != ours.key) continue;
      const bool with_us = (theirs.view_members >> config_.me & 1) != 0;
      const bool open = (theirs.flags & module_open) != 0;
      const uint64_t bit = uint64_t{1} << node;
      if (with_us) claims.counted_by |= bit;
      if (!with_us && (open || theirs.view_members != 0)) claims.rivals |= bit;
      if (theirs.view_members == 0) continue;
      if (theirs.view_epoch > ours.view_epoch || (open && !with_us)) claims.ahead = true;
    }
  });
  return claims;
}

void Engine::write_slots(uint64_t slots, int64_t end) {
  if (config_.lease_map == nullptr) return;
  const auto word = static_cast<uint64_t>(std::max(end, int64_t{0}));
  each_node(slots, [&](uint32_t slot) {
    for (uint64_t* words : {config_.lease_map, config_.lease_copy}) {
      if (words != nullptr) __atomic_store_n(words + slot, word, __ATOMIC_RELEASE);
    }
  });
}

void Engine::release_leases() {
  for (uint32_t i = 0; i < module_count_; i++) {
    write_slots(modules_[i].config.slots, 0);
    modules_[i].lease_end = modules_[i].listen_until = 0;
  }
}

}  // namespace holdfast::beat
