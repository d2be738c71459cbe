#include <doctest/doctest.h>

#include "common/standby_map.h"
#include "test/beat_world.h"

using namespace holdfast;
using namespace holdfast::beat;
using namespace holdfast::beat::world;

namespace {

constexpr uint32_t standing_by = module_running | module_open | module_standby;
constexpr uint64_t epoch = 1029, three = 0b111;
constexpr int64_t pulse = 50 * ms;

Timing asking(StandbyGuards guards = {}) {
  return {pulse, 4 * pulse, pulse * 15 / 8, 5000 * ms, pulse, {}, guards};
}

Timing counting(StandbyGuards guards = {}) {
  return {pulse, 4 * pulse, 3 * pulse, 5000 * ms, 0, {}, guards};
}

StandbyGuards without(bool StandbyGuards::*guard) {
  StandbyGuards guards;
  guards.*guard = false;
  return guards;
}

void run_for(World& world, int64_t time, const std::function<void()>& each = nullptr) {
  world.run(world.now + time, each);
}

/** Lets nodes 0 to 2 serve in one view, up to a random time. */
void serve(World& world) {
  run_for(world, 8 * pulse);
  for (uint32_t id = 0; id < 3; id++) world.announce(id, epoch, three, 1, 9, standing_by);
  run_for(world, 4 * pulse + static_cast<int64_t>(world.random() % pulse));
}

/** Returns a word of the node's first slot, or 0 if it has ended. */
uint64_t word(Node& node, uint32_t at) {
  const auto now = static_cast<uint64_t>(node.local(node.world.now));
  return now < FARM_STANDBY_END_NS(node.standby[at]) ? node.standby[at] : 0;
}

uint64_t takeover(Node& node) {
  return word(node, FARM_TAKEOVER_AT(0));
}

uint64_t promise(Node& node) {
  return word(node, FARM_PROMISE_AT(0));
}

/** Notes what must never happen while node 0 takes over from node 2. */
struct Watch {
  World& world;
  bool took_over = false;
  bool beside_owner = false;
  bool unpromised = false;

  void run(int64_t time) {
    run_for(world, time, [&] {
      const uint64_t taken = takeover(world[0]), promised = promise(world[1]);
      if (taken == 0) return;
      took_over = true;
      beside_owner = beside_owner || (!world[2].dead && world[2].serves(0, world.now));
      unpromised = unpromised || promised == 0 || (promised & 0xffffff) != (taken & 0xffffff);
    });
  }
};

}  // namespace

TEST_CASE("standby: the remaining members take over one datagram after the last verdict") {
  for (uint64_t seed = 1; seed <= 80; seed++) {
    World world(3, 1 + seed % 2, seed, seed <= 40 ? asking() : counting());
    serve(world);
    world[2].dead = true;
    while (world[0].reach(2) != Reach::silent || world[1].reach(2) != Reach::silent) {
      REQUIRE(takeover(world[0]) + takeover(world[1]) == 0);
      run_for(world, ms / 50);
    }
    run_for(world, ms);
    const size_t news = world[0].count(EventKind::module);
    // No agent acts here, so the votes alone must keep the takeover alive.
    for (int step = 0; step < 1000; step++, run_for(world, ms)) {
      REQUIRE((takeover(world[0]) != 0 && takeover(world[1]) != 0));
    }
    CHECK(FARM_STANDBY_LOST(takeover(world[0])) == 2);
    CHECK(FARM_STANDBY_TAG(takeover(world[0])) == 5 * 64);
    CHECK(world[0].count(EventKind::module) == news);
    CHECK(world[0].last(EventKind::module, 1)->flags == standing_by);
  }
}

TEST_CASE("standby: a takeover bridges the time until the filter has the next view, and ends") {
  World world(3, 1, 1, asking());
  serve(world);
  world[2].dead = true;
  run_for(world, 3 * pulse);
  for (uint32_t id = 0; id < 2; id++) world.announce(id, epoch + 1, 0b11, 1);
  run_for(world, pulse / 2);
  CHECK(takeover(world[0]) != 0);
  run_for(world, 4 * pulse);
  CHECK(world[0].standby[0] + world[0].standby[1] == 0);
}

TEST_CASE("standby: nobody takes over unless the loss is plain") {
  World world(3, 1, 1, asking());
  serve(world);
  SUBCASE("two members are lost") {
    world[1].dead = true;
  }
  SUBCASE("a member has another view") {
    world.announce(1, epoch + 1, three, 1, 9, standing_by);
  }
  SUBCASE("a member has an older agent") {
    world.announce(1, epoch, three, 1);
  }
  SUBCASE("a member has no standby map") {
    world[1].config.standby_map = nullptr;
    world[1].engine->configure(world[1].config, world[1].local(world.now));
  }
  SUBCASE("the agent of a member hangs") {
    world[1].agent_alive = false;
    run_for(world, 5100 * ms);
  }
  SUBCASE("the agent of a member is in contact with the silent one") {
    world.announce(1, {9, standing_by, epoch, three, 1, LeaseRule::view, 0, {0b100}});
  }
  world[2].dead = true;
  Watch watch{world};
  watch.run(20 * pulse);
  CHECK_FALSE(watch.took_over);
}

TEST_CASE("standby: a member that another one still hears is not taken over") {
  const auto is_wrong = [](StandbyGuards guards) {
    World world(3, 1, 1, asking(guards));
    serve(world);
    world.drops = [](const Datagram& d) { return d.from != 1 && d.to != 1; };
    Watch watch{world};
    watch.run(10 * pulse);
    return watch.beside_owner;
  };
  CHECK_FALSE(is_wrong({}));
  CHECK(is_wrong(without(&StandbyGuards::unanimous)));
}

TEST_CASE("standby: a member that returns has no lease before the takeover has ended") {
  const auto overlaps = [](StandbyGuards guards) {
    int found = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
      World world(3, 1, seed, seed <= 30 ? asking(guards) : counting(guards));
      serve(world);
      world.drops = [](const Datagram& d) { return d.from == 2; };
      Watch watch{world};
      watch.run(10 * pulse);
      CHECK(watch.took_over);
      // The other member's withdrawal is lost, so node 0 must notice the return by itself.
      world.drops = [](const Datagram& d) { return d.from == 1 && d.to == 0; };
      watch.run(2 * pulse);
      CHECK(world[2].serves(0, world.now));
      found += watch.beside_owner ? 1 : 0;
    }
    return found;
  };
  CHECK(overlaps({}) == 0);
  CHECK(overlaps(without(&StandbyGuards::revokes)) > 0);
}

TEST_CASE("standby: a vote that arrives late does not outlast its promise") {
  const auto is_wrong = [](StandbyGuards guards) {
    World world(3, 1, 1, asking(guards));
    serve(world);
    world[2].dead = true;
    run_for(world, 5 * pulse);
    std::vector<Datagram> delayed;
    world.drops = [&](const Datagram& d) {
      if (d.from == 1 && d.to == 0) delayed.push_back(d);
      return d.from == 1;
    };
    while (delayed.empty()) run_for(world, ms / 10);
    const Datagram vote = delayed.front();
    world.announce(1, epoch + 1, 0b11, 1);
    run_for(world, pulse);
    world.inject(vote);
    Watch watch{world};
    watch.run(4 * pulse);
    return watch.unpromised;
  };
  CHECK_FALSE(is_wrong({}));
  CHECK(is_wrong(without(&StandbyGuards::by_echo)));
}

TEST_CASE("standby: a promise is not replaced while another member may rely on it") {
  const auto is_wrong = [](StandbyGuards guards) {
    World world(3, 1, 1, asking(guards));
    serve(world);
    world[2].dead = true;
    run_for(world, 5 * pulse);
    world.announce(1, epoch + 1, three, 1, 9, standing_by);
    Watch watch{world};
    watch.run(5 * pulse);
    CHECK(FARM_STANDBY_TAG(promise(world[1])) == 6 * 64);
    return watch.unpromised;
  };
  CHECK_FALSE(is_wrong({}));
  CHECK(is_wrong(without(&StandbyGuards::one_promise)));
}

TEST_CASE("standby: a server outside the view, which promises nothing, prevents the vote") {
  const auto takes_over = [](StandbyGuards guards, uint32_t key) {
    World world(4, 1, 1, asking(guards));
    serve(world);
    world.announce(3, 0, 0, 0, key);
    world[2].dead = true;
    Watch watch{world};
    watch.run(10 * pulse);
    return watch.took_over;
  };
  CHECK_FALSE(takes_over({}, 9));
  CHECK(takes_over({}, 10));
  CHECK(takes_over(without(&StandbyGuards::no_outsiders), 9));
}
