#include <doctest/doctest.h>

#include "test/beat_world.h"

using namespace holdfast;
using namespace holdfast::beat;
using namespace holdfast::beat::world;

namespace {

/** The times of `<lans pulse="…" ask="…">` with the shortest burst, which is one interval. */
Timing asking(int64_t pulse = 50 * ms, AskGuards guards = {}) {
  return {pulse, 4 * pulse, pulse * 15 / 8, 5000 * ms, pulse, guards};
}

AskGuards without(bool AskGuards::*guard) {
  AskGuards guards;
  guards.*guard = false;
  return guards;
}

uint8_t flags_of(const Datagram& datagram) {
  return datagram.bytes[offsetof(WireHeader, flags)];
}

bool is_extra(const Datagram& datagram) {
  return (flags_of(datagram) & wire_flag_extra) != 0;
}

int64_t up_to(World& world, int64_t most) {
  return static_cast<int64_t>(world.random() % static_cast<uint64_t>(most));
}

void run_for(World& world, int64_t time, const std::function<void()>& each = nullptr) {
  world.run(world.now + time, each);
}

/** Lets all nodes serve in one view, with their heartbeats at random phases, up to a random time.
 */
void serve(World& world) {
  const int64_t pulse = world.timing.heartbeat;
  for (auto& node : world.all) node->wakes_at = world.now + pulse + up_to(world, pulse);
  // The first turn of a thread decides its phase, and no datagram may start that turn earlier.
  world.drops = [](const Datagram&) { return true; };
  run_for(world, 2 * pulse);
  world.drops = nullptr;
  run_for(world, 6 * pulse);
  for (auto& node : world.all) world.announce(node->id, 5, (1U << world.all.size()) - 1, 1);
  run_for(world, 4 * pulse + up_to(world, 2 * pulse));
}

/** Makes a node behave like a holdfastd that knows no questions. */
void stop_asking(World& world, uint32_t id, int64_t lease) {
  Node& node = world[id];
  node.config.ask_ns = 0;
  node.config.lease_ns = lease;
  node.engine->configure(node.config, node.local(world.now));
}

/** Notes whether node 0 ever answers while node 1 takes it for dead. */
struct Watch {
  World& world;
  bool both = false;

  void run(int64_t time) {
    run_for(world, time, [&] {
      both = both || (world[1].reach(0) == Reach::silent && world[0].serves(0, world.now));
    });
  }
};

bool from_0(const Datagram& datagram) {
  return datagram.from == 0;
}

/** Counts the seeds in which `fault` leads to two answerers. Node 0 must end up suspect. */
int overlaps(AskGuards guards, const std::function<void(World&, Watch&, int64_t)>& fault,
             bool is_mixed = false) {
  int found = 0;
  for (uint64_t seed = 1; seed <= 120; seed++) {
    const int64_t pulse = seed % 4 < 2 ? 50 * ms : 10 * ms;
    World world(2, 1 + seed % 2, seed, asking(pulse, guards));
    world.delay_max = 1 + up_to(world, pulse / 20);
    if (is_mixed) stop_asking(world, 0, 3 * pulse);
    serve(world);
    REQUIRE(world[0].serves(0, world.now));
    Watch watch{world};
    fault(world, watch, pulse);
    watch.run(8 * pulse);
    found += watch.both ? 1 : 0;
  }
  return found;
}

void one_way(World& world, Watch& watch, int64_t pulse) {
  world.drops = from_0;
  watch.run(6 * pulse);
  CHECK(world[1].reach(0) == Reach::silent);
}

void frozen(World& world, Watch& watch, int64_t pulse) {
  world[0].paused = true;
  watch.run(6 * pulse);
  CHECK(world[1].reach(0) == Reach::silent);
}

/** Runs until node 1 has sent the first questions of a burst. */
void until_asked(World& world, Watch& watch, int64_t pulse) {
  for (;; watch.run(pulse / 20)) {
    const Stats stats = world[1].stats();
    const uint64_t heard = std::max(stats.rows[0].last_heard_ns, stats.rows[1].last_heard_ns);
    if (world[1].local(world.now) - static_cast<int64_t>(heard) >= pulse * 8 / 5) return;
  }
}

/** Returns how often two living nodes suspect each other in 4000 intervals with random losses. */
uint32_t false_suspicions(Timing timing, uint32_t lans, uint64_t percent) {
  World world(2, lans, 7, timing);
  serve(world);
  world.drops = [&](const Datagram&) { return world.random() % 100 < percent; };
  run_for(world, 4000 * timing.heartbeat);
  return world[0].tally.peers[1].suspected + world[1].tally.peers[0].suspected;
}

/** Counts the seeds in which a lease ends although at most one heartbeat in five is lost. */
int lapses(AskGuards guards, bool loses) {
  int found = 0;
  for (uint64_t seed = 1; seed <= 40; seed++) {
    const int64_t pulse = seed % 2 == 0 ? 50 * ms : 10 * ms;
    World world(3, 1, seed, asking(pulse, guards));
    serve(world);
    int64_t next_loss = 0;
    world.drops = [&](const Datagram&) {
      if (!loses || world.now < next_loss) return false;
      next_loss = world.now + 5 * pulse + up_to(world, pulse);
      return true;
    };
    run_for(world, 60 * pulse);
    uint64_t lapsed = 0;
    for (auto& node : world.all) {
      lapsed += node->stats().leases_lapsed + (node->serves(0, world.now) ? 0 : 1);
    }
    found += lapsed > 0 ? 1 : 0;
  }
  return found;
}

}  // namespace

TEST_CASE("ask: a dead peer is suspect after 2.5 intervals, and the others serve without a gap") {
  for (uint64_t seed = 1; seed <= 100; seed++) {
    INFO("seed " << seed);
    const int64_t pulse = seed % 4 < 2 ? 50 * ms : 10 * ms;
    World world(3, 1 + seed % 2, seed, asking(pulse));
    serve(world);
    world[2].dead = true;
    run_for(world, 8 * pulse);
    for (const uint32_t id : {0U, 1U}) {
      const Event& event = *world[id].last(EventKind::peer, 2);
      CHECK(world[id].reach(2) == Reach::silent);
      CHECK(static_cast<int64_t>(event.at_ns - event.heard_ns) == pulse * 5 / 2);
      CHECK(world[id].serves(0, world.now));
      CHECK(world[id].stats().leases_lapsed == 0);
    }
  }
}

TEST_CASE("ask: no lease lapses in normal operation, or when single datagrams are lost") {
  CHECK(lapses({}, false) == 0);
  CHECK(lapses({}, true) == 0);
  CHECK(lapses(without(&AskGuards::fresh_echo), true) > 0);
}

TEST_CASE("ask: random losses cause fewer false suspicions than with slost_count 4") {
  for (const auto& [lans, percent] : {std::pair{1U, 20U}, {1U, 30U}, {1U, 50U}, {2U, 60U}}) {
    const uint32_t counting = false_suspicions({}, lans, percent);
    const uint32_t asked = false_suspicions(asking(), lans, percent);
    INFO(lans << " networks, " << percent << " % lost: " << asked << " against " << counting);
    CHECK(asked * 4 < counting);
  }
}

TEST_CASE("ask: a stall shorter than 1.5 intervals is borne, and a long one is counted") {
  for (uint64_t seed = 1; seed <= 60; seed++) {
    INFO("seed " << seed);
    World world(2, 1 + seed % 2, seed, asking());
    serve(world);
    const auto stall = [&](int64_t time) {
      world[0].paused = true;
      run_for(world, time);
      world.resume(world[0]);
      run_for(world, 400 * ms);
    };
    stall(36 * ms);
    CHECK(world[0].stats().leases_lapsed == 0);
    stall(74 * ms);
    CHECK(world[1].tally.peers[0].suspected == 0);
    stall(130 * ms);
    CHECK(world[1].tally.peers[0].suspected == 1);
    CHECK(world[0].tally.peers[1].suspected == 0);
    CHECK(world[1].stats().leases_lapsed == 0);
    CHECK(world[0].serves(0, world.now));
  }
}

TEST_CASE("ask: never two answerers when one direction is lost") {
  CHECK(overlaps({}, one_way) == 0);
  CHECK(overlaps(without(&AskGuards::short_echo), one_way) > 0);
}

TEST_CASE("ask: never two answerers when a server is frozen") {
  CHECK(overlaps({}, frozen) == 0);
}

TEST_CASE("ask: never two answerers when only one question of a deaf peer arrives") {
  const auto fault = [](World& world, Watch& watch, int64_t pulse) {
    world.drops = from_0;
    until_asked(world, watch, pulse);
    world.drops = [](const Datagram&) { return true; };
  };
  CHECK(overlaps({}, fault) == 0);
  CHECK(overlaps(without(&AskGuards::deaf), fault) > 0);
}

TEST_CASE("ask: never two answerers when an unheard server loses a heartbeat and then freezes") {
  const auto fault = [](World& world, Watch& watch, int64_t pulse) {
    world.drops = [](const Datagram& d) { return d.from == 0 || !is_extra(d); };
    watch.run(up_to(world, 2 * pulse));
    world[0].paused = true;
  };
  CHECK(overlaps({}, fault) == 0);
  CHECK(overlaps(without(&AskGuards::short_steps), fault) > 0);
}

TEST_CASE("ask: never two answerers when the deaf server stalls instead of asking") {
  const auto fault = [](World& world, Watch& watch, int64_t pulse) {
    world.drops = from_0;
    watch.run(up_to(world, 2 * pulse));
    world[1].paused = true;
    watch.run(pulse / 2 + up_to(world, 2 * pulse));
    world.resume(world[1]);
  };
  CHECK(overlaps({}, fault) == 0);
}

TEST_CASE("ask: never two answerers when the first questions are lost and their sender stalls") {
  const auto fault = [](World& world, Watch& watch, int64_t pulse) {
    world.drops = [](const Datagram& d) { return d.from == 0 || is_extra(d); };
    until_asked(world, watch, pulse);
    world[1].paused = true;
    watch.run(pulse * 19 / 20);
    world.drops = from_0;
    world.resume(world[1]);
  };
  CHECK(overlaps({}, fault) == 0);
  CHECK(overlaps(without(&AskGuards::whole_burst), fault) > 0);
}

TEST_CASE("ask: never two answerers beside a holdfastd that does not ask") {
  CHECK(overlaps({}, one_way, true) == 0);
  CHECK(overlaps({}, frozen, true) == 0);
  CHECK(overlaps(without(&AskGuards::mutual), one_way, true) > 0);
  const auto reversed = [](World& world, Watch& watch, int64_t pulse) {
    stop_asking(world, 1, 3 * pulse);
    watch.run(2 * pulse);
    one_way(world, watch, pulse);
  };
  CHECK(overlaps({}, reversed) == 0);
}

TEST_CASE("ask: a peer that does not ask gets only heartbeats, and is judged by slost_count") {
  World world(3, 2, 5, asking());
  stop_asking(world, 2, 150 * ms);
  int extras = 0;
  world.taps = [&](const Datagram& d) { extras += is_extra(d) && (d.to == 2 || d.from == 2); };
  serve(world);
  run_for(world, 2000 * ms);
  const Stats stats = world[2].stats();
  CHECK(stats.replayed + stats.malformed + stats.leases_lapsed == 0);
  for (uint32_t row = 0; row < stats.row_count; row++) CHECK(stats.rows[row].lost == 0);
  CHECK(world[0].last(EventKind::peer, 1)->flags == 1);
  CHECK(world[0].last(EventKind::peer, 2)->flags == 0);
  world[2].dead = true;
  run_for(world, 400 * ms);
  const Event& event = *world[0].last(EventKind::peer, 2);
  CHECK(world[0].reach(2) == Reach::silent);
  CHECK(event.at_ns - event.heard_ns >= 200 * ms);
  CHECK(world[0].stats().leases_lapsed == 0);
  CHECK(extras == 0);
}

TEST_CASE("ask: switching it on and off, one server after the other, disturbs nobody") {
  for (uint64_t seed = 1; seed <= 30; seed++) {
    INFO("seed " << seed);
    World world(3, 1, seed);
    serve(world);
    for (const Timing& timing : {asking(), Timing{}}) {
      for (auto& node : world.all) {
        node->config.ask_ns = timing.ask;
        node->config.lease_ns = timing.lease;
        node->engine->configure(node->config, node->local(world.now));
        node->wakes_at = world.now;
        run_for(world, up_to(world, 150 * ms));
      }
      run_for(world, 300 * ms);
      CHECK(world[0].last(EventKind::peer, 1)->flags == (timing.ask > 0 ? 1 : 0));
    }
    for (auto& node : world.all) CHECK(node->stats().leases_lapsed == 0);
  }
}

TEST_CASE("ask: a recorded answer does not keep a dead peer alive") {
  World world(2, 1, 3, asking());
  std::vector<Datagram> recorded;
  world.taps = [&](const Datagram& d) {
    if (d.from == 1 && is_extra(d)) recorded.push_back(d);
  };
  serve(world);
  REQUIRE(!recorded.empty());
  world[1].dead = true;
  for (int i = 0; i < 14; i++) {
    run_for(world, 10 * ms);
    world.inject(recorded.back());
  }
  CHECK(world[0].reach(1) == Reach::silent);
}

TEST_CASE("ask: questions add little traffic, and end when a peer stays deaf") {
  int total = 0;
  for (uint64_t seed = 1; seed <= 20; seed++) {
    World world(2, 1, seed, asking());
    serve(world);
    int extras = 0;
    world.taps = [&](const Datagram& d) { extras += is_extra(d); };
    // There are 200 heartbeats in this time.
    run_for(world, 5000 * ms);
    CHECK(extras <= 204);
    total += extras;
    world.drops = from_0;
    run_for(world, 500 * ms);
    extras = 0;
    run_for(world, 1000 * ms);
    CHECK(extras == 0);
  }
  CHECK(total <= 20 * 120);
}
