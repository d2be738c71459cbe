#include <doctest/doctest.h>

#include "test/beat_world.h"

using namespace holdfast::beat;
using namespace holdfast::beat::world;

namespace {

constexpr int64_t lease = 3600 * ms;
/** One heartbeat interval, and the time in transit. */
constexpr int64_t interval = 51 * ms;

void say(World& world, uint32_t id, LeaseRule rule, HeldEpoch held, uint32_t key = 9) {
  const uint32_t flags = module_running | (rule == LeaseRule::off ? module_consent : 0);
  world.announce(id,
                 {key, flags, held.epoch, held.incarnation, 1, rule, id == 0 ? 1U : 0U, {lease}});
}

void pass(World& world, int64_t time) {
  world.run(world.now + time);
}

/** Pauses node 0 for 15 s, and returns how long it answers afterwards. */
int64_t overlap(World& world, size_t kept, const std::function<void()>& take_over) {
  pass(world, 1000 * ms + static_cast<int64_t>(world.random() % 50) * ms);
  const int64_t since = world.now;
  world[0].paused = true;
  pass(world, 4000 * ms);
  take_over();
  pass(world, 11000 * ms);
  world.resume_guest(world[0], since, kept);
  CHECK(world[0].serves(0, world.now));
  int64_t answered = 0;
  for (int64_t time = 0; time < 2 * lease; time += ms) {
    if (world[0].serves(0, world.now)) answered = time;
    pass(world, ms);
  }
  return answered;
}

struct Case {
  const char* name;
  HeldEpoch ours, theirs;
  bool ends;
};

constexpr Case cases[] = {
    {"a takeover", {1, 5}, {1, 6}, true},
    {"a new register with lower epochs", {1, 5}, {2, 1}, true},
    {"the former primary, after a swap or from a backup", {1, 5}, {1, 4}, false},
    {"the same epoch", {1, 5}, {1, 5}, false},
    {"the primary of an abandoned register", {2, 1}, {1, 9}, false},
    {"a peer that knows a later epoch without holding it", {1, 5}, {0, 6}, false},
    {"an older agent on this server", {0, 5}, {1, 4}, false},
};

}  // namespace

TEST_CASE("pause: the first heartbeat of the new primary ends the lease") {
  for (uint64_t seed = 1; seed <= 8; seed++) {
    for (const LeaseRule rule : {LeaseRule::peer, LeaseRule::own}) {
      for (const size_t kept : {size_t{0}, size_t{20}, SIZE_MAX}) {
        World world(2, 2, seed, {.ask = seed % 2 == 0 ? 30 * ms : 0});
        say(world, 0, rule, {1, 5});
        say(world, 1, LeaseRule::off, {0, 5});
        CHECK(overlap(world, kept, [&] { say(world, 1, LeaseRule::own, {1, 6}); }) <= interval);
        CHECK(world[1].stats().leases_lapsed == 0);
        CHECK(world[1].count(EventKind::lease) == 1);
      }
    }
  }
}

TEST_CASE("pause: a new primary that has restarted needs one more interval to prove its boot") {
  for (uint64_t seed = 1; seed <= 8; seed++) {
    World world(2, 1, seed);
    say(world, 0, LeaseRule::peer, {1, 5});
    say(world, 1, LeaseRule::off, {0, 5});
    const auto take_over = [&] {
      world.boot(1, 2);
      say(world, 1, LeaseRule::own, {1, 6});
    };
    CHECK(overlap(world, 0, take_over) <= 2 * interval);
  }
}

TEST_CASE("pause: planted bug: the new primary does not say that it holds the epoch") {
  World world(2);
  say(world, 0, LeaseRule::peer, {1, 5});
  say(world, 1, LeaseRule::off, {0, 5});
  const int64_t answered = overlap(world, SIZE_MAX, [&] { say(world, 1, LeaseRule::own, {0, 6}); });
  CHECK(answered > lease / 2);
  CHECK(answered <= lease);
}

TEST_CASE("pause: the first heartbeat with a later view silences a member of a farm") {
  for (const size_t kept : {size_t{0}, size_t{2}, SIZE_MAX}) {
    World world(2);
    for (const uint32_t id : {0U, 1U}) world.announce(id, 1, 0b11, 1);
    CHECK(overlap(world, kept, [&] { world.announce(1, 2, 0b10, 1); }) <= interval);
  }
}

TEST_CASE("pause: only the peer ends a lease, by a later epoch of that module, while it is heard") {
  for (const Case& c : cases) {
    INFO(c.name);
    World world(3);
    say(world, 0, LeaseRule::own, c.ours);
    say(world, 1, LeaseRule::own, c.theirs, 10);
    say(world, 2, LeaseRule::own, c.theirs);
    pass(world, 500 * ms);
    CHECK(world[0].serves(0, world.now));
    say(world, 1, LeaseRule::own, c.theirs);
    pass(world, ms);
    CHECK(world[0].serves(0, world.now) != c.ends);
    world[1].dead = true;
    pass(world, 500 * ms);
    CHECK(world[0].serves(0, world.now));
  }
}

TEST_CASE("pause: neither old consent nor a replayed heartbeat undoes a change of the primary") {
  World world(2);
  say(world, 0, LeaseRule::peer, {1, 5});
  say(world, 1, LeaseRule::off, {0, 5});
  std::vector<Datagram> recorded;
  world.taps = [&](const Datagram& one) { recorded.push_back(one); };
  pass(world, 500 * ms);
  say(world, 1, LeaseRule::own, {1, 6});
  pass(world, interval);
  world.taps = nullptr;
  world[1].dead = true;
  pass(world, 500 * ms);
  for (const Datagram& one : recorded) world.inject(one);
  CHECK(!world[0].serves(0, world.now));
  say(world, 0, LeaseRule::own, {1, 1});
  for (const Datagram& one : recorded) world.inject(one);
  CHECK(world[0].serves(0, world.now));
}

TEST_CASE("pause: the agent of a mirror without virtual IPs is told as well") {
  World world(2);
  world[0].config.lease_map = nullptr;
  world[0].engine->configure(world[0].config, world[0].local(world.now));
  say(world, 0, LeaseRule::peer, {1, 5});
  pass(world, 500 * ms);
  say(world, 1, LeaseRule::own, {1, 6});
  pass(world, ms);
  say(world, 0, LeaseRule::off, {0, 6});
  say(world, 0, LeaseRule::own, {1, 8});
  std::vector<LeaseWhy> told;
  for (const Event& event : world[0].events) {
    if (event.kind == EventKind::lease) told.push_back(static_cast<LeaseWhy>(event.why));
  }
  CHECK(told == std::vector{LeaseWhy::excluded_by_view, LeaseWhy::ok});
}
