#pragma once
#include <string>
#include <vector>

#include "common/fd.h"
#include "filter/sockets.h"

namespace holdfast::filter {

/**
 * Opens a ctnetlink socket in the network namespace of the calling thread, and tries it. This makes
 * the kernel load nf_conntrack, which tracks nothing until a firewall rule needs it.
 */
Fd open_conntrack(std::string* why);

/**
 * Marks the buckets of TCP connections to a VIP that lead through DNAT, in the maps that
 * walk_sockets has filled. As there, connections that both ends have finished do not count.
 * @param socket from open_conntrack
 */
bool walk_conntrack(int socket, const farm_config& config, WhichSockets which,
                    std::vector<BucketMap>* maps, std::string* why);

}  // namespace holdfast::filter
