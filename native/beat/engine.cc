#include "beat/engine.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace holdfast::beat {
namespace {

bool same_address(const SocketAddress& a, const SocketAddress& b) {
  return std::memcmp(&a, &b, sizeof a) == 0;
}

}  // namespace

bool Engine::same_identity(const Config& config) const {
  return config_.configured() && config_.me == config.me && config_.cluster == config.cluster;
}

void Engine::configure_link(const Config& config, const Former& former, uint32_t lan, uint32_t node,
                            int64_t now) {
  const int from = former.lan[lan];
  const LanConfig& was = config_.lans[from < 0 ? lan : static_cast<uint32_t>(from)];
  const LanConfig& is = config.lans[lan];
  const bool exists = lan < config.lan_count && (is.peers >> node & 1) != 0;
  const bool existed = from >= 0 && (was.peers >> node & 1) != 0;
  if (exists && existed && same_address(was.local, is.local) &&
      same_address(was.address[node], is.address[node])) {
    return;
  }
  Link& link = peers_[node].links[lan];
  Link fresh;
  // Keep refusing heartbeats that were already received: a changed address must not allow replays.
  fresh.sequence = link.sequence;
  fresh.echo_sequence = link.echo_sequence;
  fresh.sent_ns = link.sent_ns;
  if (exists) fresh.deadline_first = now + config.suspect_ns + config.heartbeat_ns;
  link = fresh;
}

/**
 * Forgets a peer that is new or was removed. From now on, only new echoes can prove one of its
 * boots.
 */
void Engine::forget(uint32_t node) {
  peers_[node] = Peer();
  peers_[node].proven_sequence = sequence_;
  lease_peers_[node] = LeasePeer();
  tally_.forget(node);
}

void Engine::configure(const Config& config, int64_t now) {
  if (config.lease_map != config_.lease_map) release_leases();
  if (!same_identity(config)) {
    for (uint32_t node = 0; node < max_nodes; node++) forget(node);
    config_.lan_count = 0;
    nodes_ = 0;
  }
  uint64_t nodes = 0;
  for (uint32_t lan = 0; lan < config.lan_count; lan++) nodes |= config.lans[lan].peers;
  each_node(nodes_ & ~nodes, [&](uint32_t node) { forget(node); });
  const Former former = former_of(config);
  const bool moved = follow_lans(former, nodes);
  each_node(nodes, [&](uint32_t node) {
    for (uint32_t lan = 0; lan < max_lans; lan++) configure_link(config, former, lan, node, now);
  });
  if (config.heartbeat_ns != config_.heartbeat_ns) {
    next_send_ = now;
    tally_.restart(now, config.heartbeat_ns);
    // The share of lost heartbeats is shown beside the tally, so it must cover the same time.
    for (Peer& peer : peers_) {
      for (Link& link : peer.links) link.received = link.lost = link.longest_burst = 0;
    }
  }
  if (config.ask_ns != config_.ask_ns) {
    // A new heartbeat tells the peers before any question does.
    next_send_ = now;
    each_node(nodes, [&](uint32_t node) {
      peers_[node].questions = Questions();
      peers_[node].changed = true;
    });
  }
  for (uint32_t lan = 0; lan < max_lans; lan++) {
    const int was = lan < config_.lan_count ? config_.lans[lan].bind_error : 0;
    const int is = lan < config.lan_count ? config.lans[lan].bind_error : 0;
    if (was != is) emit_fault(FaultWhat::bind, lan, is, now);
    if (lan >= config.lan_count) note_send_error(lan, 0, now);
  }
  if (config.lease_map_error != config_.lease_map_error) {
    emit_fault(FaultWhat::lease_map, 0, config.lease_map_error, now);
  }
  const bool is_new_map = config.standby_map != config_.standby_map;
  if (is_new_map) end_takeovers(UINT64_MAX);
  config_ = config;
  nodes_ = nodes;
  // An earlier holdfastd may have left a takeover there.
  if (is_new_map) end_takeovers(UINT64_MAX);
  key_ = HmacSha256(config.key, sizeof config.key);
  other_key_ = HmacSha256(config.other_key, sizeof config.other_key);
  // The agent identifies networks by their numbers, which have changed.
  if (moved) emit_lans(now);
}

void Engine::announce(const Announcement& announcement, int64_t now) {
  bool changed = announcement.count != module_count_;
  withdraw_leases(announcement);
  Module next[max_modules];
  for (uint32_t i = 0; i < announcement.count; i++) {
    const ModuleConfig& config = announcement.modules[i];
    for (uint32_t j = 0; j < module_count_; j++) {
      if (modules_[j].config.key == config.key) next[i] = modules_[j];
    }
    // The agent now has a view at least as new as the one that excluded this node.
    if (config.view_epoch >= next[i].excluded_epoch) next[i].excluded_epoch = 0;
    change_rule(next[i], config, now);
    const ModuleConfig& was = next[i].config;
    if (config.view_epoch != was.view_epoch || config.view_members != was.view_members) {
      std::fill_n(next[i].backing, max_nodes, Backing());
    }
    next[i].config = config;
    changed = changed || i >= module_count_ ||
              std::memcmp(&modules_[i].config, &config, sizeof config) != 0;
  }
  std::copy(next, next + announcement.count, modules_);
  module_count_ = announcement.count;
  each_node(nodes_, [&](uint32_t node) {
    const Peer& peer = peers_[node];
    if (peer.reach == Reach::silent) return;
    for (uint32_t i = 0; i < peer.module_count; i++) check_excluded(peer.modules[i]);
  });
  if (!config_.configured()) return;
  if (cast_votes(now) || changed) send_all(now);
}

void Engine::woke(int64_t now) {
  woke_at_ = now;
  if (!config_.configured()) return;
  if (now - recent_since_ > 30 * ns_per_s) {
    recent_lateness_[1] = recent_lateness_[0];
    recent_lateness_[0] = 0;
    recent_since_ = now;
  }
  if (planned_ > 0 && now > planned_) count_lateness(now - planned_);
}

void Engine::count_lateness(int64_t late) {
  tally_.lateness_us.add(static_cast<uint64_t>(late / ns_per_us));
  worst_lateness_ = std::max(worst_lateness_, late);
  recent_lateness_[0] = std::max(recent_lateness_[0], late);
}

/**
 * Makes a late thread cautious. A machine can also stall after the thread has woken up and read its
 * sockets, so `now` must be the time by which peers are judged and leases are renewed.
 */
void Engine::doubt_if_late(int64_t now) {
  if (now - woke_at_ > config_.heartbeat_ns) count_lateness(now - woke_at_);
  const int64_t due = planned_ > 0 ? std::min(planned_, woke_at_) : woke_at_;
  if (now - due <= config_.heartbeat_ns) return;
  // This thread is late, so heartbeats that seem to be missing may still be waiting to be read.
  doubt_until_ = now + config_.heartbeat_ns;
  for (uint32_t i = 0; i < module_count_; i++) {
    Module& module = modules_[i];
    // The virtual IP was silent, and other nodes may have taken it over. Listen to them before
    // renewing the lease.
    if (module.lease_end > 0 && module.lease_end <= now) {
      module.listen_until = now + 2 * config_.heartbeat_ns;
    }
  }
}

void Engine::tick(int64_t now, int64_t agent_alive, bool may_judge) {
  if (!config_.configured()) return;
  doubt_if_late(now);
  agent_alive_ = agent_alive;
  hung_ = now - std::min(agent_alive, now) > config_.agent_deadline_ns;
  for (uint32_t i = 0; hung_ && i < module_count_; i++) {
    const ModuleConfig& ours = modules_[i].config;
    if (ours.rule == LeaseRule::view && (ours.flags & module_open) != 0)
      modules_[i].must_shut = true;
  }
  if (may_judge) {
    judged_at_ = now;
    read_until_ = woke_at_;
  }
  // Detection is postponed only briefly, because a flood of datagrams must not hide that a peer is
  // gone.
  const bool put_off = !may_judge && now - judged_at_ <= 2 * config_.heartbeat_ns;
  const bool may_suspect = !put_off && now >= doubt_until_;
  each_node(nodes_, [&](uint32_t node) { judge(node, now, may_suspect); });
  const bool votes_changed = cast_votes(now);
  count_votes(now);
  if (now >= next_send_) {
    next_send_ += config_.heartbeat_ns;
    if (next_send_ <= now) next_send_ = now + config_.heartbeat_ns;
    send_all(now);
  } else if (votes_changed) {
    send_all(now);
  }
  each_node(nodes_, [&](uint32_t node) { converse(node, now); });
  renew_leases(now);
  // A postponed deadline is in the past. Waking up after it does not count as being late.
  planned_ = std::max(next_wake(), now);
}

int64_t Engine::next_wake() const {
  int64_t wake = next_send_;
  each_node(nodes_, [&](uint32_t node) {
    const Peer& peer = peers_[node];
    wake = std::min(wake, question_at(node));
    for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
      const Link& link = peer.links[lan];
      if (has_link(lan, node) && (link.up || !link.known)) {
        wake = std::min(wake, std::max(silent_at(node, link), doubt_until_));
      }
    }
  });
  return wake;
}

void Engine::judge(uint32_t node, int64_t now, bool may_suspect) {
  Peer& peer = peers_[node];
  bool any_up = false, all_known = true;
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
    if (!has_link(lan, node)) continue;
    Link& link = peer.links[lan];
    if ((link.up || !link.known) && may_suspect && now >= silent_at(node, link)) {
      link.up = false;
      link.known = true;
      emit_lan(node, lan, now);
    }
    any_up = any_up || link.up;
    all_known = all_known && link.known;
  }
  if (!any_up && !all_known) return;
  // Measured at its last heartbeat, not now: a peer that dies could hear this node until the end.
  const LeasePeer& said = lease_peers_[node];
  const bool echoed = said.last_heard_ns < said.echoed_ns + suspect_of(node);
  const Reach reach = !any_up ? Reach::silent : echoed ? Reach::both : Reach::heard;
  if (peer.known && !peer.changed && reach == peer.reach) return;
  if (reach == Reach::silent && peer.reach != Reach::silent) {
    peer.mute_until = now + 2 * config_.heartbeat_ns;
  }
  peer.known = true;
  peer.changed = false;
  peer.reach = reach;
  emit_peer(node, now);
}

void Engine::compose(uint32_t node, int64_t now, Heartbeat& beat) const {
  const Peer& peer = peers_[node];
  WireHeader& header = beat.header;
  header = WireHeader();
  header.flags = hung_ ? wire_flag_hung : 0;
  if (config_.ask_ns > 0) header.flags |= wire_flag_asks;
  header.module_count = static_cast<uint8_t>(module_count_);
  header.cluster = config_.cluster;
  header.from = static_cast<uint8_t>(config_.me);
  header.to = static_cast<uint8_t>(node);
  const int64_t lateness_us = std::max(recent_lateness_[0], recent_lateness_[1]) / ns_per_us;
  header.lateness_us = static_cast<uint32_t>(std::min(lateness_us, int64_t{UINT32_MAX}));
  header.boot = boot_;
  header.sequence = sequence_;
  header.sent_ns = static_cast<uint64_t>(now);
  header.next_ns = static_cast<uint64_t>(next_send_);
  // An echo would renew the peer's lease while the agent is giving the peer's clients to other
  // nodes.
  header.echo_boot = now < peer.mute_until ? 0 : peer.boot;
  header.challenge_boot = peer.candidate;
  header.challenge_sequence = peer.candidate_sequence;
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
    if (!has_link(lan, node)) continue;
    const Link& link = peer.links[lan];
    const int64_t held = link.echo_sequence > 0 ? now - link.arrival : 0;
    const uint8_t number = config_.lans[lan].number[node];
    // The receiver's networks that this node is not on get an empty echo.
    while (header.lan_count <= number) beat.echoes[header.lan_count++] = WireEcho();
    beat.echoes[number] = {
        link.echo_sequence, link.sent_ns,
        static_cast<uint32_t>(std::clamp(held / ns_per_us, int64_t{0}, int64_t{UINT32_MAX})),
        config_.lans[lan].key};
  }
  for (uint32_t i = 0; i < module_count_; i++) {
    const ModuleConfig& module = modules_[i].config;
    const uint32_t flags = (module.flags & agent_flags) | modules_[i].vote.bits;
    beat.modules[i] = {module.key, flags, module.view_epoch, module.view_members};
  }
}

void Engine::send_all(int64_t now) {
  sequence_++;
  // This counts even if a network rejects the datagram: the lease only requires that this thread is
  // running, and the echoes show whether it is heard.
  last_send_ = now;
  int errors[max_lans] = {};
  each_node(nodes_, [&](uint32_t node) { send_to(node, 0, now, errors); });
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) note_send_error(lan, errors[lan], now);
}

/** Sends a datagram on each network of a peer. `errors`, if given, gets the errno of each. */
void Engine::send_to(uint32_t node, uint8_t flags, int64_t now, int* errors) {
  last_datagram_ = now;
  // Every datagram echoes the newest question, and so answers it.
  peers_[node].awaits_answer = false;
  Heartbeat beat;
  uint8_t datagram[wire_max_size];
  compose(node, now, beat);
  beat.header.flags |= flags;
  for (uint32_t lan = 0; lan < config_.lan_count; lan++) {
    if (!has_link(lan, node) || config_.lans[lan].socket < 0) continue;
    beat.header.lan = config_.lans[lan].number[node];
    const size_t size = encode(beat, key_, datagram);
    const int error = port_.send(lan, node, datagram, size);
    if (error == 0) {
      sent_++;
    } else {
      send_errors_++;
      if (errors != nullptr) errors[lan] = error;
    }
  }
}

}  // namespace holdfast::beat
