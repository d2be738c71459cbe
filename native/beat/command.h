#pragma once
#include <cstddef>
#include <cstdint>

#include "beat/limits.h"

/**
 * The agent's commands to holdfastd on fd 3, little-endian: a CommandHeader, then `size` bytes.
 * src/native/beat-commands.ts writes them. In the other direction, holdfastd sends reports on the
 * offers, and doorbells: bytes of value 1, which mean "there are events". `announce` has no content
 * and only wakes the heartbeat thread: the announcement itself is in the shared memory (shm.h).
 */
namespace holdfast::beat {

enum class CommandType : uint32_t { hello = 1, configure = 2, announce = 3, ready = 4, offers = 5 };

struct CommandHeader {
  uint32_t size;
  uint32_t type;
};

/**
 * The `configure` command: this struct, lan_count x CommandLan, peer_count x CommandPeer, and the
 * path of the lease map. From version 4 on, a CommandTrailer follows.
 */
struct CommandConfigure {
  uint64_t cluster;
  uint8_t key[32];
  uint32_t me;
  uint32_t lan_count;
  uint32_t peer_count;
  // Length of the path in bytes, without a terminating zero; 0 = no lease map.
  uint32_t lease_map_size;
  uint64_t heartbeat_ns;
  uint64_t suspect_ns;
  uint64_t lease_ns;
  uint64_t agent_deadline_ns;
};

struct CommandLan {
  char local[56];  // numeric address, zero-terminated
  uint16_t port;
  uint8_t zero[2];
  uint32_t key;  // key of the network's name; 0 = sent by an older agent
};

struct CommandPeer {
  char address[56];
  uint8_t lan;
  uint8_t node;
  uint8_t number;  // the peer's own number for this network; used only if the network has a key
  uint8_t zero;
  // Length of a burst of questions, the same in all entries; 0 = no questions. It is here because
  // an older holdfastd ignores these bytes, but would refuse a longer CommandConfigure.
  uint32_t ask_ms;
};

struct CommandTrailer {
  uint64_t ticket;        // appears in Shared::configured once the configuration is in force
  uint8_t other_key[32];  // also accepted, but never used to sign; the same as `key` = none
};

enum class OfferWish : uint8_t { off = 0, on = 1, unchanged = 2 };
inline constexpr uint8_t no_slot = 255;

/**
 * The `offers` command is a list of these, which replaces the former one. After it, and after each
 * change, holdfastd sends a line with "KEY ADDRESS PORT ACTIVE ERRNO," for each offer, and ";".
 */
struct CommandOffer {
  char address[56];
  uint16_t port;  // of a health port; 0 = an entry for the routing daemon
  OfferWish wish;
  uint8_t slot;  // the lease that it needs, or no_slot
  uint32_t key;  // of its module
};

static_assert(sizeof(CommandOffer) == 64 && offsetof(CommandOffer, key) == 60);
static_assert(sizeof(CommandConfigure) == 88 && offsetof(CommandConfigure, heartbeat_ns) == 56);
static_assert(offsetof(CommandLan, key) == 60 && offsetof(CommandPeer, number) == 58);
static_assert(sizeof(CommandLan) == 64 && sizeof(CommandPeer) == 64);
static_assert(sizeof(CommandTrailer) == 40);

inline constexpr size_t lease_map_path_max = 256;
inline constexpr size_t command_max = sizeof(CommandConfigure) + max_lans * sizeof(CommandLan) +
                                      max_lans * max_nodes * sizeof(CommandPeer) +
                                      lease_map_path_max + sizeof(CommandTrailer);

}  // namespace holdfast::beat
