#include <doctest/doctest.h>

#include <algorithm>
#include <optional>

#include "test/beat_world.h"

using namespace holdfast;
using namespace holdfast::beat;
using namespace holdfast::beat::world;

namespace {

// Every byte of a key has the same value. The nodes begin with the old one.
constexpr uint8_t old_key = 0, new_key = 7;

void use(Node& node, uint8_t key, std::optional<uint8_t> other) {
  std::ranges::fill(node.config.key, key);
  std::ranges::fill(node.config.other_key, other.value_or(0));
  node.config.has_other_key = other.has_value();
  node.engine->configure(node.config, node.local(node.world.now));
}

}  // namespace

TEST_CASE("keys: a renewal in three steps causes no event and interrupts no lease") {
  World world(3, 2);
  for (auto& node : world.all) world.announce(node->id, 1, 0b111, 1);
  world.run(2000 * ms);
  for (auto& node : world.all) node->events.clear();
  const auto step = [&](uint8_t key, std::optional<uint8_t> other) {
    for (auto& node : world.all) {
      use(*node, key, other);
      world.run(world.now + 510 * ms, [&] {
        for (auto& each : world.all) CHECK(each->serves(0, world.now));
      });
    }
  };
  step(old_key, new_key);
  step(new_key, old_key);
  step(new_key, {});
  for (auto& node : world.all) {
    CHECK(node->events.empty());
    CHECK(node->stats().bad_mac == 0);
  }
}

TEST_CASE("keys: a recorded heartbeat stays a replay, and a dropped key is refused") {
  World world(2);
  Datagram seen{};
  world.taps = [&](const Datagram& d) {
    if (d.from == 1) seen = d;
  };
  world.run(2000 * ms);
  world.inject(seen);
  const Stats before = world[0].stats();
  use(world[0], new_key, old_key);
  world.inject(seen);
  CHECK(world[0].stats().replayed == before.replayed + 1);

  use(world[0], new_key, {});
  world.run(3000 * ms);
  CHECK(world[0].stats().received == before.received);
  CHECK(world[0].reach(1) == Reach::silent);
}

TEST_CASE("keys: the second key never signs") {
  World world(2);
  use(world[0], new_key, old_key);
  world.run(2000 * ms);
  CHECK(world[0].stats().bad_mac == 0);
  CHECK(world[1].stats().bad_mac > 0);
  CHECK(world[1].stats().received == 0);
}
