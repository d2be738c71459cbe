#include <algorithm>

#include "beat/engine.h"

/** Sends questions and answers. ask.h decides when a question is due. */
namespace holdfast::beat {

bool Engine::asks(uint32_t node) const {
  return config_.ask_ns > 0 && (peers_[node].asks || !config_.guards.mutual);
}

int64_t Engine::suspect_of(uint32_t node) const {
  return asks(node) ? ask_timing().suspect() : config_.suspect_ns;
}

bool Engine::is_watched(uint32_t node) const {
  return asks(node) && peers_[node].reach != Reach::silent;
}

int64_t Engine::question_at(uint32_t node) const {
  if (!is_watched(node)) return Questions::never;
  const LeasePeer& said = lease_peers_[node];
  const int64_t echoed = config_.guards.fresh_echo ? said.echoed_ns : 0;
  return peers_[node].questions.due(ask_timing(), said.last_heard_ns, echoed);
}

int64_t Engine::verdict_at(uint32_t node) const {
  if (!is_watched(node)) return Questions::never;
  if (!config_.guards.whole_burst) return lease_peers_[node].last_heard_ns + suspect_of(node);
  return peers_[node].questions.verdict_at(ask_timing());
}

/**
 * Returns from when a network of a peer is silent. Once the peer is being asked, only the verdict
 * ends its networks, so that it is never suspect without having had all its questions.
 */
int64_t Engine::silent_at(uint32_t node, const Link& link) const {
  const int64_t fresh = link.detector.freshness();
  int64_t at = fresh > 0 ? fresh : link.deadline_first;
  if (link.arrival > link.detector.last_arrival()) {
    at = std::max(at, link.arrival + config_.suspect_ns);
  }
  if (!is_watched(node)) return at;
  return at < lease_peers_[node].last_heard_ns + ask_timing().patience() ? at : verdict_at(node);
}

/** Sends the peer a question if one is due, or else the answer that it is waiting for. */
void Engine::converse(uint32_t node, int64_t now) {
  Peer& peer = peers_[node];
  LeasePeer& said = lease_peers_[node];
  const int64_t due = question_at(node);
  if (now >= due) {
    peer.questions.sent(ask_timing(), said.last_heard_ns, due, now);
    send_to(node, wire_flag_extra | wire_flag_question, now, nullptr);
  } else if (peer.awaits_answer) {
    send_to(node, wire_flag_extra, now, nullptr);
  }
  said.asks = asks(node);
  said.silent = peer.reach == Reach::silent;
  said.unanswered = peer.questions.unanswered();
}

}  // namespace holdfast::beat
