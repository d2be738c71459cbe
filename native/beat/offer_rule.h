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
 * A lease that has merely run out often returns with the next heartbeat. A refused probe or a
 * withdrawn route would cost clients much more than such a gap, so an offer pauses for this long.
 */
inline constexpr int64_t offer_pause_ns = 250 * ns_per_ms;

struct OfferInput {
  int64_t now_ns;
  bool wanted;
  int64_t agent_until_ns;  // when the agent counts as hung, unless it gives a sign of life
  int64_t lease_end_ns;    // 0 = revoked; INT64_MAX = the module has no lease
};

inline OfferState next_offer_state(OfferState state, const OfferInput& in) {
  if (!in.wanted || in.now_ns >= in.agent_until_ns) return OfferState::withdrawn;
  if (in.now_ns < in.lease_end_ns) return OfferState::active;
  const bool is_gap = in.now_ns - in.lease_end_ns < offer_pause_ns;
  return is_gap && state != OfferState::withdrawn ? OfferState::paused : OfferState::withdrawn;
}

}  // namespace holdfast::beat
