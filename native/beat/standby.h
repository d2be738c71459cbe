#pragma once
#include <algorithm>
#include <bit>
#include <cstdint>

#include "beat/limits.h"
#include "common/clock.h"

/**
 * The vote by which the heartbeat threads of a farm agree that one member is lost. See "Standby" in
 * docs/internals/heartbeat.md.
 */
namespace holdfast::beat {

/** The rules of standby. Only tests switch one off, to show that they notice the planted bug. */
struct StandbyGuards {
  /** A server takes over only with the votes of all remaining members. */
  bool unanimous = true;
  /** A vote counts from the datagram that it echoes, however late it arrives. */
  bool by_echo = true;
  /** A takeover ends when the lost member is heard, before it gets an echo. */
  bool revokes = true;
  /** There is no vote while a server outside the view runs the module. */
  bool no_outsiders = true;
  /** There is no vote while the promise of a different one lasts. */
  bool one_promise = true;
};

/**
 * The bits of a module's flags on the wire that come from the agent. The others contain the vote:
 * bit 15 says that there is one, bits 8 to 13 name the lost member, and bits 16 to 31 give the
 * length of the promise in ms.
 */
inline constexpr uint32_t agent_flags = 0xff;

struct Vote {
  uint32_t bits = 0;

  static Vote against(uint32_t lost, int64_t heartbeat) {
    // A vote echoes a datagram that is up to 1.5 intervals old, and the next vote follows an
    // interval later.
    const int64_t ms = std::min(heartbeat * 13 / 4 / ns_per_ms, int64_t{0xffff});
    return {static_cast<uint32_t>(ms) << 16 | 0x8000 | lost << 8};
  }
  static Vote in(uint32_t flags) { return {(flags & 0x8000) != 0 ? flags & ~agent_flags : 0}; }

  bool is_cast() const { return bits != 0; }
  uint32_t lost() const { return bits >> 8 & (max_nodes - 1); }
  /** Returns how long the voter keeps its promise after it has sent the vote. */
  int64_t promise_ns() const { return (bits >> 16) * ns_per_ms; }
  /** Returns how long others rely on it. Each of the two clocks may be off by 2 %. */
  int64_t trust_ns() const { return promise_ns() * 15 / 16; }
};

/** The newest vote of another member under the view that this node announces. */
struct Backing {
  uint32_t lost = 0;
  int64_t until = 0;  // 0 = it does not vote
};

/** Returns the tag by which the filter knows a view, like tagOf in src/core/farm/rules.ts. */
inline uint64_t view_tag(uint64_t epoch, uint64_t members) {
  return epoch % 1024 * 64 + static_cast<uint64_t>(std::countr_zero(members)) % 64;
}

}  // namespace holdfast::beat
