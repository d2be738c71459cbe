#include <algorithm>
#include <bit>
#include <cstring>

#include "beat/engine.h"

namespace holdfast::beat {
namespace {

// An echo of a heartbeat older than the last 256 does not prove that the peer is alive now.
constexpr uint64_t proof_window = 256;
// Later send times (after 146 years of uptime) would overflow the detector's arithmetic.
constexpr uint64_t time_max = uint64_t{1} << 62;

}  // namespace

void Engine::receive(uint32_t lan, const uint8_t* data, size_t size, int64_t arrival, int64_t now) {
  if (!config_.configured() || lan >= config_.lan_count) return;
  Heartbeat beat;
  WireFault fault = decode(data, size, config_.cluster, key_, beat);
  if (fault == WireFault::bad_mac && config_.has_other_key) {
    fault = decode(data, size, config_.cluster, other_key_, beat);
  }
  switch (fault) {
    case WireFault::malformed:
      malformed_++;
      return;
    case WireFault::foreign:
      foreign_++;
      return;
    case WireFault::bad_mac:
      bad_mac_++;
      return;
    case WireFault::none:
      break;
  }
  const WireHeader& header = beat.header;
  const bool addressed = header.to == config_.me && header.from < max_nodes &&
                         has_link(lan, header.from) && is_of(beat, lan);
  if (!addressed) {
    foreign_++;
    return;
  }
  if (header.sent_ns >= time_max || header.next_ns >= time_max || header.boot == 0) {
    malformed_++;
    return;
  }
  Peer& peer = peers_[header.from];
  if (header.boot != peer.boot && !prove_boot(peer, beat, now)) {
    unproven_++;
    return;
  }
  const Link& link = peer.links[lan];
  const bool is_extra = (header.flags & wire_flag_extra) != 0;
  if (is_extra ? header.sent_ns <= link.sent_ns : header.sequence <= link.sequence) {
    replayed_++;
    return;
  }
  received_++;
  heard(header.from, lan, beat, std::min(arrival, now));
}

uint64_t Engine::proof_of(const Heartbeat& beat) const {
  uint64_t proof = 0;
  if (beat.header.echo_boot == boot_) {
    for (uint32_t i = 0; i < beat.header.lan_count; i++) {
      if (beat.echoes[i].sequence <= sequence_) proof = std::max(proof, beat.echoes[i].sequence);
    }
  }
  if (beat.header.challenge_boot == boot_ && beat.header.challenge_sequence <= sequence_) {
    proof = std::max(proof, beat.header.challenge_sequence);
  }
  return proof;
}

/**
 * Handles a heartbeat from a boot other than the accepted one. Accepts the boot if it proves that
 * it has heard this node recently. The proof must be newer than all previous ones, so that a
 * recorded datagram cannot bring back an old boot. Without a proof, the boot is remembered, and the
 * next heartbeat to the peer contains a challenge for it.
 */
bool Engine::prove_boot(Peer& peer, const Heartbeat& beat, int64_t now) {
  const WireHeader& header = beat.header;
  if (header.boot == boot_) return false;
  const uint64_t proof = proof_of(beat);
  if (proof <= peer.proven_sequence || proof + proof_window < sequence_) {
    const bool same = header.boot == peer.candidate;
    peer.candidate = header.boot;
    peer.candidate_sequence =
        same ? std::max(peer.candidate_sequence, header.sequence) : header.sequence;
    return false;
  }
  peer.boot = header.boot;
  peer.candidate = peer.candidate_sequence = 0;
  peer.sequence = peer.question_ns = 0;
  peer.changed = true;
  for (Link& link : peer.links) {
    // The new boot may have a different clock. Each network keeps its state until a heartbeat
    // arrives on it.
    link.detector.reset();
    link.deadline_first = now + config_.suspect_ns + config_.heartbeat_ns;
    link.sequence = link.echo_sequence = link.sent_ns = 0;
    link.arrival = 0;
  }
  return true;
}

void Engine::heard(uint32_t node, uint32_t lan, const Heartbeat& beat, int64_t arrival) {
  const WireHeader& header = beat.header;
  Peer& peer = peers_[node];
  Link& link = peer.links[lan];
  count_suspicion(node, lan, arrival);
  if ((header.flags & wire_flag_extra) == 0) measure(node, lan, header, arrival);
  if (header.sent_ns >= link.sent_ns) {
    link.echo_sequence = header.sequence;
    link.sent_ns = header.sent_ns;
  }
  link.arrival = arrival;
  peer.questions.heard();
  // The copies of a question on the other networks need no further answer.
  if ((header.flags & wire_flag_question) != 0 && header.sent_ns > peer.question_ns) {
    peer.question_ns = header.sent_ns;
    peer.awaits_answer = true;
  }
  LeasePeer& lease_peer = lease_peers_[node];
  if (arrival - lease_peer.last_heard_ns > suspect_of(node)) lease_peer.back_ns = arrival;
  lease_peer.last_heard_ns = std::max(lease_peer.last_heard_ns, arrival);
  if (peer.reach == Reach::silent) end_takeovers(uint64_t{1} << node);
  take_votes(node, beat, take_echoes(node, lan, beat, arrival));
  if (!link.up || !link.known) {
    link.up = link.known = true;
    emit_lan(node, lan, arrival);
  }
  // The copies of this heartbeat on the other networks have the same content.
  if (header.sequence <= peer.sequence) return;
  peer.sequence = header.sequence;
  peer.lateness_us = header.lateness_us;
  const bool hung = (header.flags & wire_flag_hung) != 0;
  const bool asked = asks(node);
  peer.asks = (header.flags & wire_flag_asks) != 0;
  peer.changed = peer.changed || hung != peer.hung || asked != asks(node);
  peer.hung = hung;
  take_modules(node, beat, arrival);
}

/**
 * Counts the losses and the silence that a heartbeat ends, for its network and for all networks
 * combined, and gives it to the detector. Questions and answers are left out, so that the counts
 * still show what each slost_count would do without them.
 */
void Engine::measure(uint32_t node, uint32_t lan, const WireHeader& header, int64_t arrival) {
  Peer& peer = peers_[node];
  Link& link = peer.links[lan];
  if (link.sequence > 0) {
    const uint64_t missing = header.sequence - link.sequence - 1;
    link.lost += missing;
    link.longest_burst = static_cast<uint32_t>(
        std::max(uint64_t{link.longest_burst}, std::min(missing, uint64_t{UINT32_MAX})));
    if (missing > 0) {
      count(tally_.links[node][lan].bursts[std::min(missing, uint64_t{Tally::burst_bins}) - 1]);
    }
  }
  int64_t last = 0, expected = 0;
  for (const Link& each : peer.links) {
    last = std::max(last, each.detector.last_arrival());
    expected = std::max(expected, each.detector.expected());
  }
  tally_.peers[node].heard(arrival, last, expected, config_.heartbeat_ns);
  tally_.links[node][lan].silences.heard(arrival, link.detector.last_arrival(),
                                         link.detector.expected(), config_.heartbeat_ns);
  link.sequence = header.sequence;
  link.received++;
  link.detector.heard(arrival, static_cast<int64_t>(header.sent_ns),
                      static_cast<int64_t>(header.next_ns), config_.heartbeat_ns,
                      config_.suspect_ns);
}

/**
 * Counts a false suspicion if this datagram shows one. Must run before the datagram is recorded.
 */
void Engine::count_suspicion(uint32_t node, uint32_t lan, int64_t arrival) {
  const Peer& peer = peers_[node];
  int64_t fresh = 0;
  bool any_up = false;
  for (const Link& link : peer.links) {
    fresh = std::max(fresh, link.detector.freshness());
    any_up = any_up || link.up;
  }
  const bool is_first = asks(node) ? !any_up : arrival >= fresh;
  if (peer.reach == Reach::silent && fresh > 0 && is_first) count(tally_.peers[node].suspected);
  const Link& link = peer.links[lan];
  if (!link.up && link.detector.freshness() > 0) count(tally_.links[node][lan].silences.suspected);
}

/** Returns the send time of the newest datagram of this node that the heartbeat echoes, or 0. */
int64_t Engine::take_echoes(uint32_t node, uint32_t lan, const Heartbeat& beat, int64_t arrival) {
  Peer& peer = peers_[node];
  peer.proven_sequence = std::max(peer.proven_sequence, proof_of(beat));
  if (beat.header.echo_boot != boot_) return 0;
  int64_t newest = 0;
  for (uint32_t i = 0; i < beat.header.lan_count; i++) {
    const WireEcho& echo = beat.echoes[i];
    const bool plausible = echo.sequence > 0 && echo.sequence <= sequence_ &&
                           echo.sent_ns <= static_cast<uint64_t>(last_datagram_);
    if (!plausible) continue;
    const int64_t sent = static_cast<int64_t>(echo.sent_ns);
    newest = std::max(newest, sent);
    if (i != beat.header.lan) continue;
    Link& link = peer.links[lan];
    const int64_t rtt = std::max(arrival - sent - int64_t{echo.held_us} * ns_per_us, int64_t{0});
    link.rtt_ns = link.rtt_ns == 0 ? rtt : link.rtt_ns + (rtt - link.rtt_ns) / 8;
  }
  if (newest == 0) return 0;
  lease_peers_[node].echoed_ns = std::max(lease_peers_[node].echoed_ns, newest);
  take_consents(node, beat, newest);
  return newest;
}

void Engine::take_modules(uint32_t node, const Heartbeat& beat, int64_t arrival) {
  Peer& peer = peers_[node];
  const uint32_t count = beat.header.module_count;
  const auto find = [](const WireModule* list, uint32_t n, uint32_t key) -> const WireModule* {
    for (uint32_t i = 0; i < n; i++) {
      if (list[i].key == key) return list + i;
    }
    return nullptr;
  };
  for (uint32_t i = 0; i < peer.module_count; i++) {
    const uint32_t key = peer.modules[i].key;
    if (find(beat.modules, count, key) == nullptr) emit_module(node, {key, 0, 0, 0}, arrival);
  }
  WireModule said[max_modules];
  for (uint32_t i = 0; i < count; i++) {
    WireModule& now = said[i] = beat.modules[i];
    // Votes do not concern the agent.
    now.flags &= agent_flags;
    const WireModule* before = find(peer.modules, peer.module_count, now.key);
    if (before == nullptr || std::memcmp(before, &now, sizeof now) != 0) {
      emit_module(node, now, arrival);
    }
    check_excluded(now);
  }
  std::copy(said, said + count, peer.modules);
  peer.module_count = count;
}

/**
 * Handles a summary that a reachable node sent, in case it announces a later view, without this
 * node, of a module that runs here.
 */
void Engine::check_excluded(const WireModule& theirs) {
  for (uint32_t i = 0; i < module_count_; i++) {
    Module& module = modules_[i];
    const ModuleConfig& ours = module.config;
    if (ours.key != theirs.key || (ours.flags & module_running) == 0) continue;
    const bool without_us =
        theirs.view_members != 0 && (theirs.view_members >> config_.me & 1) == 0;
    if (!without_us) continue;
    // Of two views with the same epoch, the one with the lower leader counts. The leader is the
    // lowest member.
    const bool tie = theirs.view_epoch == ours.view_epoch &&
                     std::countr_zero(theirs.view_members) < std::countr_zero(ours.view_members);
    if (theirs.view_epoch > ours.view_epoch || tie) {
      module.excluded_epoch = std::max(module.excluded_epoch, theirs.view_epoch + (tie ? 1 : 0));
    }
  }
}

}  // namespace holdfast::beat
