#pragma once
#include <cstddef>
#include <cstdint>

#include "common/fd.h"
#include "common/result.h"

namespace holdfast::link {

/** The kernel may have merged several segments into one frame. */
constexpr size_t frame_max = 66'000;

/**
 * Reserves a TCP port by a listener that drops every segment. Without it, the kernel would reset
 * a connection that is made of raw frames.
 */
Result<Fd> reserve_port(int ip_version, uint16_t& port);

/**
 * Opens a socket that sees frames before tc does: ARP, neighbour discovery, echo replies, and TCP
 * to `port`.
 */
Result<Fd> open_tap(int index, uint16_t port);

}  // namespace holdfast::link
