#include <doctest/doctest.h>

#include "test/beat_world.h"

using namespace holdfast;
using namespace holdfast::beat;
using namespace holdfast::beat::world;

namespace {

/**
 * Returns the number of silences whose heartbeat was late by at least `parts` eighths of an
 * interval.
 */
uint32_t at_least(const Silences& silences, uint32_t parts) {
  uint32_t sum = 0;
  for (uint32_t bin = Histogram<10>::bin_of(parts); bin < Histogram<10>::bins; bin++) {
    sum += silences.late.counts[bin];
  }
  return sum;
}

/** Simulates ten minutes with 30 % loss. The same heartbeats are lost whatever the timing. */
std::unique_ptr<World> lossy(uint32_t lost_count, uint32_t lans) {
  Timing timing;
  timing.suspect = lost_count * timing.heartbeat;
  auto world = std::make_unique<World>(2, lans, 5, timing);
  world->drops = [random = std::mt19937_64(9)](const Datagram&) mutable {
    return random() % 10 < 3;
  };
  world->run(600 * ns_per_s);
  return world;
}

}  // namespace

TEST_CASE("tally: bins follow each other, the last one holds the rest") {
  using H = Histogram<10>;
  uint32_t last = 0;
  for (uint64_t value = 0; value < 70000; value++) {
    const uint32_t bin = H::bin_of(value);
    REQUIRE(bin >= last);
    REQUIRE(bin <= last + 1);
    last = bin;
  }
  CHECK(last == H::bins - 1);
  CHECK(H::bin_of(63) == 63);
  CHECK(H::bin_of(64) == 64);
  CHECK(H::bin_of(UINT64_MAX) == H::bins - 1);
}

TEST_CASE("tally: silences counted with a long timeout are the suspicions of a short one") {
  for (const uint32_t lans : {1u, 2u}) {
    const auto longer = lossy(12, lans);
    for (const uint32_t count : {2u, 3u, 4u}) {
      CAPTURE(lans);
      CAPTURE(count);
      const auto shorter = lossy(count, lans);
      const uint32_t parts = (count - 1) * uint32_t{Silences::parts} + 1;
      const Silences& seen = (*longer)[0].tally.peers[1];
      const Silences& suspected = (*shorter)[0].tally.peers[1];
      CHECK(at_least(seen, parts) == suspected.suspected);
      CHECK(suspected.suspected > 0);
      const Silences& link = (*longer)[0].tally.links[1][0].silences;
      CHECK(at_least(link, parts) == (*shorter)[0].tally.links[1][0].silences.suspected);
      // Two networks are much less often silent at the same time than one is.
      if (lans == 2) CHECK(at_least(seen, parts) * 3 < at_least(link, parts));
    }
  }
}

TEST_CASE("tally: lengths of losses, the time watched, the lateness of the timer") {
  World world(2);
  int64_t from = 0, to = 0;
  world.drops = [&](const Datagram& d) {
    return d.from == 1 && world.now > from && world.now < to;
  };
  world.run(10000 * ms);
  from = world.now;
  to = from + 152 * ms;
  world.run(20000 * ms);
  const Tally& tally = world[0].tally;
  CHECK(tally.links[1][0].bursts[2] == 1);
  const auto watched = static_cast<int64_t>(tally.peers[1].watched_ns.load());
  CHECK(watched > 18800 * ms);
  CHECK(watched <= 19000 * ms);
  CHECK(tally.peers[1].suspected == 0);
  world[0].paused = true;
  world.run(world.now + 1000 * ms);
  world.resume(world[0]);
  world.run(world.now + 1000 * ms);
  uint32_t late = 0;
  for (uint32_t bin = Histogram<18>::bin_of(900000); bin < Histogram<18>::bins; bin++) {
    late += tally.lateness_us.counts[bin];
  }
  CHECK(late == 1);
}

TEST_CASE("tally: a peer that restarts was no false suspicion, one that was cut off was one") {
  World world(2);
  world.run(3000 * ms);
  world[1].dead = true;
  world.run(5000 * ms);
  world.boot(1, 2);
  world.run(8000 * ms);
  REQUIRE(world[0].reach(1) == Reach::both);
  CHECK(world[0].tally.peers[1].suspected == 0);
  CHECK(at_least(world[0].tally.peers[1], 8) == 0);
  world.drops = [](const Datagram&) { return true; };
  world.run(9000 * ms);
  world.drops = nullptr;
  world.run(10000 * ms);
  CHECK(world[0].tally.peers[1].suspected == 1);
  CHECK(world[0].tally.links[1][0].silences.suspected == 1);
  CHECK(at_least(world[0].tally.peers[1], 8) == 1);
}

TEST_CASE("tally: another interval starts it again") {
  World world(2);
  world.run(3000 * ms);
  Node& node = world[0];
  CHECK(node.tally.peers[1].watched_ns > 0);
  node.config.heartbeat_ns = 100 * ms;
  node.engine->configure(node.config, node.local(world.now));
  CHECK(node.tally.peers[1].watched_ns == 0);
  CHECK(node.tally.heartbeat_ns == static_cast<uint64_t>(100 * ms));
  CHECK(node.tally.since_ns == static_cast<uint64_t>(node.local(world.now)));
}

TEST_CASE("tally: another interval also forgets the heartbeats that were lost before") {
  const auto world = lossy(4, 1);
  Node& node = (*world)[0];
  REQUIRE(node.stats().rows[0].lost > 0);
  world->drops = [](const Datagram&) { return false; };
  world->run(world->now + 1000 * ms);
  node.config.heartbeat_ns = 100 * ms;
  node.engine->configure(node.config, node.local(world->now));
  world->run(world->now + 1000 * ms);
  CHECK(node.stats().rows[0].lost == 0);
  CHECK(node.stats().rows[0].longest_burst == 0);
  CHECK(node.stats().rows[0].received > 0);
  CHECK(node.stats().rows[0].received < 30);
}
