#pragma once
#include <cstdint>
#include <string>

#include "common/fd.h"
#include "common/standby_map.h"
#include "filter/farm_abi.h"

namespace holdfast::filter {

/** Returns `what: <strerror(error)>`. */
std::string sentence(const std::string& what, int error);

/**
 * Makes sure that `dir` exists on a bpffs (mode 0700). If there is no bpffs, mounts one: at
 * /sys/fs/bpf for a path below it, otherwise at `dir` itself.
 * @return false with *why set. *note tells what was mounted, if anything.
 */
bool ensure_bpffs(const std::string& dir, std::string* note, std::string* why);

/**
 * Returns the directory of a device below `pin_dir`. Replaces any '.' in its name, as VLAN devices
 * have, because bpffs does not allow it.
 */
std::string device_dir(const std::string& pin_dir, const std::string& device);

/** Opens a pinned object. The result is invalid if there is none. */
Fd open_pin(const std::string& path);

/** Returns the kernel's id of a map, or 0 if the descriptor is not a map. */
uint32_t map_id(int map);

/** Pins an object, replacing any object pinned there. */
bool replace_pin(int fd, const std::string& path, std::string* why);

/** An array of 64-bit words that the heartbeat thread writes and all filters of the node read. */
struct NodeMap {
  const char* name;
  const char* pin;
  uint32_t words;
};
inline constexpr NodeMap lease_map{"leases", "leases", FARM_LEASES};
inline constexpr NodeMap standby_map{"standby", FARM_STANDBY_PIN, FARM_STANDBY_WORDS};

/** Creates such a map without pinning it. */
Fd create_node_map(const NodeMap& kind);

/** Opens the map that is pinned below `pin_dir`. Creates it if it is missing or has another shape.
 * In a new map, all words are 0, so all leases have lapsed. */
Fd open_node_map(const std::string& pin_dir, const NodeMap& kind, std::string* why);

}  // namespace holdfast::filter
