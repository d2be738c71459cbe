#pragma once
#include <algorithm>
#include <bit>
#include <compare>
#include <cstdint>

#include "beat/ask.h"
#include "beat/limits.h"
#include "common/clock.h"

/**
 * The lease rules of docs/internals/heartbeat.md as pure functions: how long a virtual IP may
 * answer.
 */
namespace holdfast::beat {

/** Why a lease is renewed or not. The lease event contains these values. */
enum class LeaseWhy : uint8_t {
  ok = 0,
  agent_hung = 1,
  not_echoed = 2,
  excluded_by_view = 3,  // for a mirror: the peer holds a later epoch
  no_consent = 4,        // for a mirror: no heartbeat of the peer consents to the lease
};

/** What the rules need to know about one other node. */
struct LeasePeer {
  int64_t last_heard_ns;  // arrival of its newest heartbeat on any network; 0 = none
  int64_t echoed_ns;      // send time of our newest heartbeat that it has echoed; 0 = none
  int64_t back_ns;        // arrival of the first heartbeat after its last silence; 0 = none
  bool asks = false;      // it and this node judge each other by questions
  bool silent = false;
  uint32_t unanswered = 0;  // questions sent to it since it was last heard
};

struct LeaseInput {
  int64_t now_ns;
  int64_t last_send_ns;
  int64_t heartbeat_ns;
  int64_t suspect_ns;
  int64_t lease_ns;
  bool agent_hung;
  uint32_t me;
  uint64_t view_members;  // members of this module's view
  uint64_t view_epoch;    // epoch of the view that this node's agent announced
  // Epoch of the newest later view without this node that a reachable node announced; 0 = none.
  uint64_t excluded_epoch;
  // Nodes that announce a view with this node in it. They need not be members of our view: a node
  // that was left out and does not know it may still decide that this node is dead.
  uint64_t counted_by;
  // Silent nodes whose agents can still talk to ours over their own channel. The lease does not
  // wait for their echoes.
  uint64_t spoken = 0;
  // Reachable nodes that serve, or are about to, by a view that does not include this node.
  uint64_t rivals = 0;
  int64_t ask_ns = 0;         // length of a burst of questions
  int64_t read_until_ns = 0;  // everything that arrived before this time has been read
  AskGuards guards = {};
};

struct LeaseVerdict {
  /**
   * The boot time from which the virtual IP must be silent. Write it only if `why` is ok or
   * not_echoed.
   */
  int64_t end_ns;
  LeaseWhy why;
};

/**
 * Other nodes may take over `suspect` after a heartbeat arrived. The address must be silent this
 * much earlier.
 */
inline int64_t lease_margin_ns(int64_t suspect_ns) {
  return std::min(20 * ns_per_ms, suspect_ns / 10);
}

/**
 * Returns whether that node could decide that this one is dead, and serve its clients. It could if
 * we still hear it. It also could if its newest heartbeat already lacked new echoes, since it then
 * lives but does not hear us. A node that simply died kept echoing until the end, so it does not
 * limit the lease.
 */
inline bool lease_at_stake(const LeaseInput& in, const LeasePeer& peer, bool member, bool spoken) {
  if (peer.last_heard_ns == 0) return false;
  const int64_t silent = in.now_ns - peer.last_heard_ns;
  if (silent <= 2 * in.heartbeat_ns) return true;
  if (spoken) return false;
  const bool deaf = peer.echoed_ns < peer.last_heard_ns - 2 * in.heartbeat_ns;
  return deaf && (member || silent <= in.suspect_ns);
}

/** Returns the shortest silence after which that node may suspect this one. */
inline int64_t lease_suspect_ns(const LeaseInput& in, const LeasePeer& peer) {
  const bool is_short = peer.asks && in.guards.short_echo;
  return is_short ? AskTiming{in.heartbeat_ns, in.ask_ns}.suspect() : in.suspect_ns;
}

/**
 * Returns the latest end of the lease that another node allows, or INT64_MAX for any.
 *
 * A node that asks may suspect this one so soon that lease_at_stake would notice its death only
 * after the lease has ended. But it sends a whole burst of questions before it does. So if it
 * echoed until the end, answers nothing, and has not begun to ask, then it cannot take over for
 * the length of a burst. Its first question shows that it is deaf, and its echo counts again.
 */
inline int64_t lease_limit(const LeaseInput& in, const LeasePeer& peer, bool member, bool spoken) {
  const int64_t suspect = lease_suspect_ns(in, peer);
  const int64_t margin = lease_margin_ns(suspect);
  const int64_t by_echo = peer.echoed_ns + suspect - margin;
  if (!peer.asks) return lease_at_stake(in, peer, member, spoken) ? by_echo : INT64_MAX;
  const int64_t silent = in.now_ns - peer.last_heard_ns;
  if (spoken && silent > 2 * in.heartbeat_ns) return INT64_MAX;
  // The questions of a burst arrive 1.5 intervals after the echoed datagram at the earliest. An
  // eighth less allows for clocks that run at different speeds.
  const bool deaf = peer.last_heard_ns - peer.echoed_ns >= in.heartbeat_ns * 11 / 8;
  if (deaf && in.guards.deaf) return member || silent <= suspect ? by_echo : INT64_MAX;
  if (peer.silent) return INT64_MAX;
  // Three questions have had their time to be answered when the fourth is sent.
  if (peer.unanswered < 4) return by_echo;
  if (!in.guards.short_steps) return INT64_MAX;
  return std::max(by_echo, in.read_until_ns + in.ask_ns - margin);
}

/**
 * Returns whether a rival cannot be made to notice this node: we have heard it for long enough that
 * it should have echoed a heartbeat, and it has not. Normally, the agent gives way to the rival a
 * moment earlier. This rule is for an agent that hangs.
 */
inline bool lease_outdone(const LeaseInput& in, const LeasePeer& rival) {
  const int64_t since = std::max(rival.back_ns, rival.echoed_ns);
  return in.now_ns - since >= lease_suspect_ns(in, rival) + 2 * in.heartbeat_ns;
}

/**
 * Returns lease_end = min(last send + lease, the lease_limit of each node that counts this one).
 * `peers` has max_nodes entries, indexed by node id.
 */
inline LeaseVerdict lease_verdict(const LeaseInput& in, const LeasePeer* peers) {
  if (in.agent_hung) return {0, LeaseWhy::agent_hung};
  if (in.excluded_epoch > in.view_epoch) return {0, LeaseWhy::excluded_by_view};
  for (uint64_t rest = in.rivals; rest != 0; rest &= rest - 1) {
    if (lease_outdone(in, peers[std::countr_zero(rest)])) return {0, LeaseWhy::excluded_by_view};
  }
  int64_t end = in.last_send_ns + in.lease_ns;
  const uint64_t others = (in.view_members | in.counted_by) & ~(uint64_t{1} << in.me);
  for (uint64_t rest = others; rest != 0; rest &= rest - 1) {
    const LeasePeer& peer = peers[std::countr_zero(rest)];
    const uint64_t bit = rest & -rest;
    const bool member = (in.view_members & bit) != 0;
    end = std::min(end, lease_limit(in, peer, member, (in.spoken & bit) != 0));
  }
  return {end, end > in.now_ns ? LeaseWhy::ok : LeaseWhy::not_echoed};
}

/**
 * The epoch that a server of a mirror holds, ordered like the records of the arbiter. A register
 * that was created anew has a higher incarnation, but may have lower epochs than the old one.
 */
struct HeldEpoch {
  uint64_t incarnation;  // 0 = the server holds no epoch, or its agent is too old to say so
  uint64_t epoch;

  auto operator<=>(const HeldEpoch&) const = default;
};

/** Returns whether the holder of `theirs` has replaced the holder of `ours`. */
inline bool lease_overtaken(const HeldEpoch& ours, const HeldEpoch& theirs) {
  return ours.incarnation != 0 && theirs > ours;
}

/** What the two lease rules of a mirror need to know. */
struct MirrorLeaseInput {
  int64_t now_ns;
  int64_t last_send_ns;
  int64_t lease_ns;
  int64_t agent_alive_ns;     // the agent's last sign of life
  int64_t agent_deadline_ns;  // agent_deadline of the cluster
  // Send time of our newest heartbeat that a consenting heartbeat has echoed; 0 = none.
  int64_t consented_ns;
  int64_t held_until_ns;  // end of the lease as already promised
};

/**
 * The lease rule of a primary that runs alone. It renews the lease only if the agent's last sign of
 * life is no older than the lease is long.
 */
inline LeaseVerdict lease_by_own_life(const MirrorLeaseInput& in) {
  const int64_t deadline = std::min(in.agent_deadline_ns, in.lease_ns);
  const bool lives = in.now_ns - std::min(in.agent_alive_ns, in.now_ns) <= deadline;
  const int64_t end =
      lives ? std::max(in.held_until_ns, in.last_send_ns + in.lease_ns) : in.held_until_ns;
  return {end, end > in.now_ns ? LeaseWhy::ok
               : lives         ? LeaseWhy::not_echoed
                               : LeaseWhy::agent_hung};
}

/**
 * The lease rule of a primary that needs its peer's consent. The peer waits for longer than a lease
 * after its last consenting heartbeat, and that heartbeat echoed one that we had sent before. An
 * earlier promise remains valid, because it ends no later than the peer's wait.
 */
inline LeaseVerdict lease_by_consent(const MirrorLeaseInput& in) {
  const bool lives = in.now_ns - std::min(in.agent_alive_ns, in.now_ns) <= in.agent_deadline_ns;
  const bool counts = lives && in.consented_ns > 0;
  const int64_t end =
      counts ? std::max(in.held_until_ns, in.consented_ns + in.lease_ns) : in.held_until_ns;
  return {end, end > in.now_ns ? LeaseWhy::ok
               : lives         ? LeaseWhy::no_consent
                               : LeaseWhy::agent_hung};
}

}  // namespace holdfast::beat
