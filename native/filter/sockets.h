#pragma once
#include <netinet/in.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/fd.h"
#include "filter/farm_abi.h"

namespace holdfast::filter {

/** Bit n is set if bucket n has a local TCP socket or a live UDP session. */
using BucketMap = std::vector<uint8_t>;
inline constexpr size_t bucket_map_bytes = FARM_BUCKETS / 8;

/** Opens a sock_diag socket in the network namespace of the calling thread. */
Fd open_sock_diag(std::string* why);

/**
 * The sockets that a walk considers: all of them, those whose handshake is not complete, or those
 * that were closed here and whose end the client has not acknowledged yet.
 */
enum class WhichSockets : uint8_t { all, half_open, closing };

/**
 * Goes through the TCP sockets (IPv4 and IPv6) and marks the bucket of each one whose local address
 * is a VIP, in the table of the first matching rule. Includes half-open sockets, but not those in
 * the states LISTEN, CLOSE and TIME_WAIT. Uses the same hash as the filter.
 * @param socket from open_sock_diag
 * @param config contains the VIPs, the rules and the hash key
 * @param maps receives one BucketMap per table
 */
bool walk_sockets(int socket, const farm_config& config, WhichSockets which,
                  std::vector<BucketMap>* maps, std::string* why);

/** A socket as reported by sock_diag. Addresses and ports are in network order. */
struct DiagSocket {
  uint8_t proto = IPPROTO_TCP;
  uint8_t family = 0; /* AF_INET or AF_INET6 */
  uint32_t local[4]{};
  uint32_t remote[4]{};
  uint16_t local_port = 0;
  uint16_t remote_port = 0;
};

/** The table and the bucket to which a client belongs. */
struct BucketPlace {
  unsigned table;
  uint32_t bucket;
};

/**
 * Returns nothing if the socket does not belong to the farm, or if its rule does not keep clients
 * on one server.
 */
std::optional<BucketPlace> place_of(const farm_config& config, const DiagSocket& socket);

void mark(const BucketPlace& place, std::vector<BucketMap>* maps);

/** Marks the bucket of a socket. Returns false if the socket does not belong to the farm. */
bool mark_socket(const farm_config& config, const DiagSocket& socket, std::vector<BucketMap>* maps);

}  // namespace holdfast::filter
