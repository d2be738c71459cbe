#pragma once
#include <bit>
#include <cstddef>
#include <cstdint>

#include "beat/ask.h"
#include "beat/detector.h"
#include "beat/lease.h"
#include "beat/limits.h"
#include "beat/model.h"
#include "beat/shm.h"
#include "beat/tally.h"
#include "beat/wire.h"
#include "common/sha256.h"

namespace holdfast::beat {

/** Calls `f` for each node (or slot) in a mask, in ascending order. */
template <typename F>
void each_node(uint64_t mask, F f) {
  for (; mask != 0; mask &= mask - 1) f(static_cast<uint32_t>(std::countr_zero(mask)));
}

/** The operations that the engine needs from the thread that drives it. */
class Port {
 public:
  virtual ~Port() = default;
  /** Sends one datagram. Returns 0 or an errno. Must not block. */
  virtual int send(uint32_t lan, uint32_t node, const uint8_t* data, size_t size) = 0;
  virtual void event(const Event& event) = 0;
};

/**
 * Heartbeats, failure detection and leases as a state machine. Time and datagrams are passed in as
 * arguments, so tests can drive it without sockets or waiting. It never allocates, locks or logs,
 * and is used by one thread only.
 *
 * Each run of holdfastd has a random number, its boot. Only heartbeats from a peer's accepted boot
 * count. To be accepted, a boot must prove that it is alive now: it must echo a heartbeat that the
 * current boot of this node sent, and that is newer than any that the peer has echoed before. A
 * replayed datagram from an old boot cannot do that.
 */
class Engine {
 public:
  /** The engine adds its counts to `tally`, which must outlive it. */
  Engine(uint64_t boot, Port& port, Tally& tally) : boot_(boot), port_(port), tally_(tally) {}

  /** Applies a configuration. What is unchanged in it keeps its state, also under new keys. */
  void configure(const Config& config, int64_t now);
  /**
   * Applies an announcement, which must be valid, and sends heartbeats at once if anything changed.
   * The slots of the leases that it withdraws are 0 when this returns.
   */
  void announce(const Announcement& announcement, int64_t now);
  /**
   * Notes how late the thread woke up. Must be the first call after each wake-up, before the
   * sockets are drained.
   */
  void woke(int64_t now);
  /**
   * Handles a datagram from network `lan`. `arrival` is the time at which it reached this machine.
   */
  void receive(uint32_t lan, const uint8_t* data, size_t size, int64_t arrival, int64_t now);
  /**
   * Detects silent peers, sends heartbeats when they are due, and renews leases. Must be the last
   * call of each wake-up. `may_judge` means that every socket was read until it was empty during
   * this wake-up. Otherwise, the detection of silent peers is postponed, by two heartbeat intervals
   * at most.
   */
  void tick(int64_t now, int64_t agent_alive, bool may_judge);
  /** Returns the latest time at which tick() must be called. */
  int64_t next_wake() const;
  /**
   * Emits everything that is known as events, for an agent that has just started or has lost
   * events.
   */
  void resync(int64_t now);
  /** Writes 0 to every lease slot in use, which silences the virtual IPs at once. */
  void release_leases();
  /** Fills in the counters and rows that the engine maintains. */
  void fill(Stats& stats) const;

 private:
  struct Link {
    Detector detector;
    bool up = false;
    bool known = false;          // an event has reported the state
    int64_t deadline_first = 0;  // if no heartbeat ever arrives: when it counts as silent
    uint64_t sequence = 0;       // newest sequence number from the accepted boot
    // The newest datagram, which is echoed. It may also be a question or an answer.
    uint64_t echo_sequence = 0;
    uint64_t sent_ns = 0;  // on the peer's clock
    int64_t arrival = 0;
    uint64_t received = 0;
    uint64_t lost = 0;
    uint32_t longest_burst = 0;
    int64_t rtt_ns = 0;
  };
  struct Peer {
    uint64_t boot = 0;       // accepted boot; 0 = none yet
    uint64_t candidate = 0;  // boot that was heard but is not proven
    uint64_t candidate_sequence = 0;
    // Newest heartbeat of ours that it echoed; a new boot must exceed it.
    uint64_t proven_sequence = 0;
    uint64_t sequence = 0;  // newest sequence number heard on any network
    uint32_t lateness_us = 0;
    bool known = false;    // an event has reported the state
    bool changed = false;  // an event is due even if `reach` stays the same
    Reach reach = Reach::silent;
    int64_t mute_until = 0;  // after a silence: send no echoes to the peer before this time
    bool hung = false;
    bool asks = false;  // its newest heartbeat has wire_flag_asks
    bool awaits_answer = false;
    uint64_t question_ns = 0;  // send time of its newest question, on its clock
    Questions questions;
    uint32_t module_count = 0;
    WireModule modules[max_modules] = {};
    Link links[max_lans];
  };
  struct Module {
    ModuleConfig config{};
    uint64_t excluded_epoch = 0;
    int64_t lease_end = 0;  // as written to the slots; 0 = no lease
    // Lease lapsed because this thread was late: first listen to the others.
    int64_t listen_until = 0;
    int64_t rule_since = 0;
    // For rule `peer`: the send time of our newest heartbeat that a consenting heartbeat has
    // echoed; 0 = none.
    int64_t consented_ns = 0;
    LeaseWhy why = LeaseWhy::ok;
    bool reported = false;
    // The agent hung while the module's filter was open, so other nodes may have taken over its
    // clients.
    bool must_shut = false;
    Vote vote;
    Backing backing[max_nodes];
  };

  bool same_identity(const Config& config) const;
  void forget(uint32_t node);
  /** For each network of a new configuration, its number in the current one, or -1 if it is new. */
  struct Former {
    int lan[max_lans];
  };
  Former former_of(const Config& config) const;
  bool follow_lans(const Former& former, uint64_t nodes);
  void configure_link(const Config& config, const Former& former, uint32_t lan, uint32_t node,
                      int64_t now);
  bool is_of(const Heartbeat& beat, uint32_t lan) const;
  void send_all(int64_t now);
  void send_to(uint32_t node, uint8_t flags, int64_t now, int* errors);
  AskTiming ask_timing() const { return {config_.heartbeat_ns, config_.ask_ns}; }
  /** Returns whether this node and that one judge each other by questions. */
  bool asks(uint32_t node) const;
  /** Returns whether that is so, and the node is not silent yet. */
  bool is_watched(uint32_t node) const;
  /** Returns the shortest silence after which this node and that one suspect each other. */
  int64_t suspect_of(uint32_t node) const;
  int64_t question_at(uint32_t node) const;
  int64_t verdict_at(uint32_t node) const;
  int64_t silent_at(uint32_t node, const Link& link) const;
  void converse(uint32_t node, int64_t now);
  void compose(uint32_t node, int64_t now, Heartbeat& beat) const;
  bool prove_boot(Peer& peer, const Heartbeat& beat, int64_t now);
  uint64_t proof_of(const Heartbeat& beat) const;
  void heard(uint32_t node, uint32_t lan, const Heartbeat& beat, int64_t arrival);
  void measure(uint32_t node, uint32_t lan, const WireHeader& header, int64_t arrival);
  void count_suspicion(uint32_t node, uint32_t lan, int64_t arrival);
  int64_t take_echoes(uint32_t node, uint32_t lan, const Heartbeat& beat, int64_t arrival);
  void take_modules(uint32_t node, const Heartbeat& beat, int64_t arrival);
  void check_excluded(const WireModule& theirs);
  void count_lateness(int64_t late);
  void doubt_if_late(int64_t now);
  void judge(uint32_t node, int64_t now, bool may_suspect);
  void withdraw_leases(const Announcement& next);
  static void change_rule(Module& module, const ModuleConfig& next, int64_t now);
  void renew_leases(int64_t now);
  void renew_by_view(Module& module, int64_t now);
  void renew_of_mirror(Module& module, int64_t now);
  bool is_overtaken(const ModuleConfig& ours) const;
  void report_lease(Module& module, LeaseWhy why, int64_t now);
  void renewed(const Module& module, int64_t end, int64_t now);
  void take_consents(uint32_t node, const Heartbeat& beat, int64_t echoed);
  /**
   * What the other reachable nodes announce about a module, as far as it affects the module's
   * lease.
   */
  struct Claims {
    uint64_t counted_by = 0;  // see LeaseInput
    uint64_t rivals = 0;      // see LeaseInput
    // A node announces a later view, or serves by a view without this node.
    bool ahead = false;
  };
  Claims claims_on(const ModuleConfig& ours, int64_t now) const;
  Vote vote_for(const ModuleConfig& ours, int64_t now) const;
  bool cast_votes(int64_t now);
  void take_votes(uint32_t node, const Heartbeat& beat, int64_t echoed);
  void count_votes(int64_t now);
  void end_takeovers(uint64_t nodes);
  void write_slots(uint64_t slots, int64_t end);
  void emit_peer(uint32_t node, int64_t now);
  void emit_module(uint32_t node, const WireModule& module, int64_t now);
  void emit_lan(uint32_t node, uint32_t lan, int64_t now);
  void emit_lease(const Module& module, int64_t now);
  void emit_fault(FaultWhat what, uint32_t lan, int error, int64_t now);
  void note_send_error(uint32_t lan, int error, int64_t now);
  void emit_lans(int64_t now);
  bool has_link(uint32_t lan, uint32_t node) const {
    return (config_.lans[lan].peers >> node & 1) != 0;
  }

  const uint64_t boot_;
  Port& port_;
  Tally& tally_;
  Config config_;
  HmacSha256 key_;
  HmacSha256 other_key_;
  Peer peers_[max_nodes];
  LeasePeer lease_peers_[max_nodes] = {};
  uint64_t nodes_ = 0;  // peers that have an address on any network
  Module modules_[max_modules];
  uint32_t module_count_ = 0;
  int send_error_[max_lans] = {};

  uint64_t sequence_ = 0;
  int64_t next_send_ = 0;
  int64_t last_send_ = 0;
  int64_t last_datagram_ = 0;  // like last_send_, but questions and answers count too
  int64_t woke_at_ = 0;
  int64_t read_until_ = 0;  // everything that arrived before this time has been read
  int64_t planned_ = 0;     // the wake-up time that next_wake returned
  int64_t judged_at_ = 0;
  int64_t doubt_until_ = 0;  // this thread was late: suspect no peer before this time
  int64_t agent_alive_ = 0;
  bool hung_ = false;
  int64_t worst_lateness_ = 0;
  int64_t recent_lateness_[2] = {};  // worst in the current half minute and in the previous one
  int64_t recent_since_ = 0;

  uint64_t sent_ = 0, send_errors_ = 0, received_ = 0, bad_mac_ = 0, replayed_ = 0;
  uint64_t malformed_ = 0, foreign_ = 0, unproven_ = 0, leases_renewed_ = 0;
  uint64_t leases_lapsed_ = 0;
};

}  // namespace holdfast::beat
