#include <doctest/doctest.h>

#include "beat/offer_rule.h"

using namespace holdfast;
using namespace holdfast::beat;

TEST_CASE("offers: only a short gap in a running lease is a pause") {
  using enum OfferState;
  constexpr int64_t now = 100 * ns_per_s;
  CHECK(next_offer_state(withdrawn, {now, true, now + 1, now + 1}) == active);
  CHECK(next_offer_state(active, {now, true, now + 1, now}) == paused);
  CHECK(next_offer_state(paused, {now, true, now + 1, now + 1}) == active);
  CHECK(next_offer_state(paused, {now, true, now + 1, now - entry_pause_ns}) == withdrawn);
  CHECK(next_offer_state(withdrawn, {now, true, now + 1, now}) == withdrawn);
  CHECK(next_offer_state(active, {now, true, now + 1, 0}) == withdrawn);
  CHECK(next_offer_state(active, {now, false, now + 1, now + 1}) == withdrawn);
  CHECK(next_offer_state(active, {now, true, now, INT64_MAX}) == withdrawn);
}

TEST_CASE("offers: a port pauses for longer, unless it cannot or its lease is revoked") {
  using enum OfferState;
  const auto after = [](int64_t now, int64_t lease_end, int64_t pause) {
    return next_offer_state(active, {now, true, now + 1, lease_end, pause});
  };
  CHECK(after(port_pause_ns, 1, port_pause_ns) == paused);
  CHECK(after(port_pause_ns + 1, 1, port_pause_ns) == withdrawn);
  CHECK(after(1, 0, port_pause_ns) == withdrawn);
  CHECK(after(1, 1, 0) == withdrawn);
}
