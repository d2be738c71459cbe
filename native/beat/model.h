#pragma once
#include <netinet/in.h>

#include <cstdint>

#include "beat/ask.h"
#include "beat/limits.h"
#include "beat/standby.h"

/**
 * What the agent tells the heartbeat thread. These are plain values, which are copied between
 * threads.
 */
namespace holdfast::beat {

union SocketAddress {
  sockaddr plain;
  sockaddr_in v4;
  sockaddr_in6 v6;
};

struct LanConfig {
  int socket = -1;     // open and bound; -1 = could not be opened yet
  int bind_error = 0;  // errno of the last attempt
  SocketAddress local{};
  uint32_t key = 0;    // key of the network's name, the same on all nodes; 0 = unknown
  uint64_t peers = 0;  // nodes that have an address on this network
  SocketAddress address[max_nodes]{};
  uint8_t number[max_nodes]{};  // the number that each of these nodes uses for this network
};

struct Config {
  uint64_t generation = 0;
  uint64_t ticket = 0;  // see CommandTrailer
  uint64_t cluster = 0;
  uint8_t key[32] = {};
  bool has_other_key = false;
  uint8_t other_key[32] = {};  // accepted as well, while the cluster's secret is being renewed
  uint32_t me = 0;
  uint32_t lan_count = 0;
  int64_t heartbeat_ns = 0;
  int64_t suspect_ns = 0;
  int64_t ask_ns = 0;  // length of a burst of questions; 0 = this node does not ask
  AskGuards guards;
  StandbyGuards standby_guards;
  int64_t lease_ns = 0;
  int64_t agent_deadline_ns = 0;
  uint64_t bind_retries = 0;
  uint64_t* lease_map = nullptr;  // max_slots words; nullptr = no leases
  int lease_map_error = 0;
  uint64_t* lease_copy = nullptr;   // max_slots words that get the same values, for the offers
  uint64_t* standby_map = nullptr;  // see common/standby_map.h; nullptr = no votes
  LanConfig lans[max_lans];

  bool configured() const { return heartbeat_ns > 0; }
};

/** The rule by which a module's lease is renewed. See "Leases" in docs/internals/heartbeat.md. */
enum class LeaseRule : uint32_t {
  view = 0,  // for a farm: see lease_verdict in lease.h
  off = 1,   // never renewed; the slots are 0
  own = 2,   // renewed as long as the agent is alive
  peer = 3,  // renewed by the echoes in consenting heartbeats of `peer`
};

/**
 * A module as the agent announces it. src/native/beat-commands.ts writes these records, which reach
 * the heartbeat thread through the shared memory.
 */
struct ModuleConfig {
  uint32_t key;
  uint32_t flags;
  uint64_t view_epoch;
  uint64_t view_members;  // for a mirror: the incarnation of HeldEpoch in lease.h
  uint64_t slots;         // bit n = slot n of the lease map
  LeaseRule rule;
  uint32_t peer;  // for the rules `own` and `peer`
  union {
    uint64_t lease_ns;  // for the rules `own` and `peer`
    // For the rule `view`: nodes that only the agents can still reach. Their heartbeats are lost,
    // and so are the echoes in them.
    uint64_t spoken;
  };
};

inline constexpr uint32_t module_running = 1;
/** For a farm: the module's filter may accept new clients. */
inline constexpr uint32_t module_open = 8;
/** For a farm: the view names heirs, and the filter keeps the promise of a vote. */
inline constexpr uint32_t module_standby = 16;
/** For a mirror: the sender consents to the lease of the node that receives this heartbeat. */
inline constexpr uint32_t module_consent = 8;

inline constexpr uint64_t longest_ns = 3600 * uint64_t{1'000'000'000};

struct Announcement {
  uint64_t number = 0;  // increases with every announcement, even across agents
  uint32_t count = 0;
  uint32_t zero = 0;
  ModuleConfig modules[max_modules] = {};
};
static_assert(sizeof(ModuleConfig) == 48 && sizeof(Announcement) == 16 + max_modules * 48);

/**
 * Returns whether an announcement is valid. The check is needed because the agent writes it in
 * shared memory.
 */
inline bool makes_sense(const Announcement& announcement) {
  if (announcement.count > max_modules) return false;
  for (uint32_t i = 0; i < announcement.count; i++) {
    const ModuleConfig& module = announcement.modules[i];
    if (module.rule > LeaseRule::peer || module.peer >= max_nodes) return false;
    const bool timed = module.rule == LeaseRule::own || module.rule == LeaseRule::peer;
    if (timed && (module.lease_ns == 0 || module.lease_ns > longest_ns)) return false;
  }
  return true;
}

}  // namespace holdfast::beat
