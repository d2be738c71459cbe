#pragma once
#include <span>

#include "common/result.h"
#include "link/address.h"

namespace holdfast::link {

/**
 * Sends two TCP segments with random sequence numbers from `address` to the client of each
 * connection in `list` (see Connections). A client answers with the numbers that it expects (RFC
 * 9293, 3.10.7.4), and this kernel answers that with an RST unless it knows the connection.
 *
 * Never blocks. Returns the number of clients for which the kernel took the segments.
 */
Result<int> tickle(const Address& address, std::span<const uint8_t> list);

}  // namespace holdfast::link
