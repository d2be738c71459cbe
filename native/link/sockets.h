#pragma once
#include <vector>

#include "common/result.h"
#include "link/address.h"

namespace holdfast::link {

/**
 * Ends every TCP connection whose local address is `address`. The peer gets an RST, and the
 * application gets ECONNABORTED (sock_diag(7), SOCK_DESTROY, CONFIG_INET_DIAG_DESTROY). Listening
 * sockets are kept. Returns the number of connections ended. Blocks while it goes through the
 * socket table.
 */
Result<int> reset_connections(const Address& address);

struct Connections {
  /**
   * One list for each address. An entry consists of the client's address (4 or 16 bytes), its port
   * and the local port, in network order.
   */
  std::vector<std::vector<uint8_t>> lists;
  /** The number of connections that were reset. */
  int reset = 0;
  /** The processor time that the call took. */
  double cpu_ms = 0;
};

/**
 * Lists the TCP connections of these addresses whose clients may still wait for something, and with
 * `reset` also ends them. Connections of an address with itself are left out. Blocks while it goes
 * through the socket table.
 */
Result<Connections> connections(const std::vector<Address>& addresses, bool reset);

}  // namespace holdfast::link
