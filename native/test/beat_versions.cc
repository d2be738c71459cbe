#include <doctest/doctest.h>

#include "beat/wire.h"
#include "common/versions.h"

using namespace holdfast;
using namespace holdfast::beat;

namespace {

/** Decodes an authentic heartbeat that names these versions. */
WireFault decoded(uint8_t version, uint8_t highest) {
  const HmacSha256 key("0123456789abcdef0123456789abcdef", 32);
  Heartbeat beat{};
  beat.header.lan_count = 1;
  uint8_t bytes[wire_max_size];
  const size_t size = encode(beat, key, bytes);
  bytes[offsetof(WireHeader, version)] = version;
  bytes[offsetof(WireHeader, highest)] = highest;
  key.tag(bytes, size - wire_tag_size, bytes + size - wire_tag_size, wire_tag_size);
  return decode(bytes, size, 0, key, beat);
}

}  // namespace

TEST_CASE("versions: two programs choose the highest one that both speak") {
  CHECK(agree({1, 2}, {1, 9}) == 2);
  CHECK(agree({1, 9}, {1, 2}) == 2);
  CHECK(agree({2, 3}, {3, 4}) == 3);
  CHECK(agree({2, 3}, {1, 1}) == 0);
  CHECK(agree({2, 3}, {4, 5}) == 0);
  CHECK(agree({1, 3}, {3, 2}) == 0);
}

TEST_CASE("versions: a heartbeat counts if it is in our version, whatever else its sender speaks") {
  CHECK(decoded(1, 0) == WireFault::none);
  CHECK(decoded(1, 9) == WireFault::none);
  CHECK(decoded(9, 9) == WireFault::malformed);
  CHECK(decoded(0, 0) == WireFault::malformed);
}
