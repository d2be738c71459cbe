#pragma once
#include <cstdint>

#include "common/clock.h"

namespace holdfast::beat {

enum class OfferState : uint8_t {
  withdrawn,
  active,
  paused,  // the port answers nobody but refuses nobody, and the entry stays without being renewed
};

/**
 * A lease that has merely run out often returns with the next heartbeat. A withdrawn route would
 * cost clients much more than such a gap, so an entry pauses for this long.
 */
inline constexpr int64_t entry_pause_ns = 250 * ns_per_ms;
/** A silent port attracts no clients, so it can also wait for the answer of a distant arbiter. */
inline constexpr int64_t port_pause_ns = 2 * ns_per_s;

struct OfferInput {
  int64_t now_ns;
  bool wanted;
  int64_t agent_until_ns;  // when the agent counts as hung, unless it gives a sign of life
  int64_t lease_end_ns;    // 0 = revoked; INT64_MAX = the module has no lease
  int64_t pause_ns = entry_pause_ns;
};

inline OfferState next_offer_state(OfferState state, const OfferInput& in) {
  if (!in.wanted || in.now_ns >= in.agent_until_ns) return OfferState::withdrawn;
  if (in.now_ns < in.lease_end_ns) return OfferState::active;
  const bool is_gap = in.lease_end_ns != 0 && in.now_ns - in.lease_end_ns < in.pause_ns;
  return is_gap && state != OfferState::withdrawn ? OfferState::paused : OfferState::withdrawn;
}

}  // namespace holdfast::beat
