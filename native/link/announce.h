#pragma once
#include <optional>
#include <string>

#include "common/fd.h"
#include "common/result.h"
#include "link/address.h"

namespace holdfast::link {

/**
 * Announces to the whole network that `address` is at `mac`. For IPv4, sends a gratuitous ARP
 * request and reply. For IPv6, sends an unsolicited neighbour advertisement with the Override flag.
 * Each is sent once. `sender` is opened if necessary. The caller keeps it, because closing a packet
 * socket blocks for 10 ms or more, which would delay the next address.
 */
Result<int> announce(Fd& sender, const std::string& device, const Address& address, const Mac& mac);

/**
 * Asks the network who has `address`, three times within `timeout_ms`. Returns the first MAC that
 * claims it, other than the device's own. Blocks, so do not call it on the JavaScript thread.
 */
Result<std::optional<Mac>> probe(const std::string& device, const Address& address, int timeout_ms);

/**
 * Asks for the MAC of `target`, with `from` as the sender address at the device's own MAC. The host
 * that has `target` thereby learns where `from` is. Returns that host's MAC if it answers. Asks
 * three times within `timeout_ms`, and blocks like probe(). With `via`, the requests are sent to
 * that MAC instead of to all hosts.
 */
Result<std::optional<Mac>> ask(const std::string& device, const Address& from,
                               const Address& target, int timeout_ms,
                               const std::optional<Mac>& via = {});

}  // namespace holdfast::link
