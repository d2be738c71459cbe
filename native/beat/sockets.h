#pragma once
#include <cstdint>

#include "beat/model.h"
#include "common/fd.h"
#include "common/result.h"

/** System calls for sockets and maps that may block, so they are for the main thread only. */
namespace holdfast::beat {

/**
 * Parses a numeric IPv4 or IPv6 address, also one with a zone (`fe80::1%eth0`). Fails with EINVAL.
 * Unused bytes are zero, so that addresses can be compared byte by byte.
 */
Result<SocketAddress> parse_address(const char* text, uint16_t port);

/**
 * Opens a non-blocking UDP socket bound to `local`, with kernel receive timestamps. Its datagrams
 * are marked DSCP CS6 (network control, RFC 4594), so that they get priority on a congested
 * network.
 */
Result<Fd> open_heartbeat_socket(const SocketAddress& local);

/** Returns the size of the actual address structure, as the socket calls need it. */
inline socklen_t address_size(const SocketAddress& address) {
  return address.plain.sa_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
}

/** The pinned lease map or standby map, mapped into this process. */
struct LeaseMap {
  uint64_t* words = nullptr;
  uint32_t id = 0;  // the kernel's id of the map, which changes when the map is replaced
};

/**
 * Opens the BPF array map of `count` words pinned at `path` and maps it into memory. Fails with
 * EINVAL if its type or size is wrong.
 */
Result<LeaseMap> open_lease_map(const char* path, uint32_t count = max_slots);
void close_lease_map(uint64_t* words);

}  // namespace holdfast::beat
