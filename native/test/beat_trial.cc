#include <doctest/doctest.h>

#include "beat/trial.h"

using namespace holdfast;
using namespace holdfast::beat;

namespace {

constexpr int64_t turn_ns = 25 * ns_per_ms;

/** Lets time pass, of which the agent gets one part in `share`. Returns true as soon as it hangs.
 */
bool hangs_within(Trial& trial, int64_t ns, bool confirmed, int64_t share = 1) {
  for (int64_t at = 0; at < ns; at += turn_ns) {
    if (trial.pass(turn_ns, turn_ns / share, confirmed)) return true;
  }
  return false;
}

/** Returns a trial whose new agent has just been started in the place of one that served. */
Trial replacement() {
  Trial trial;
  trial.begin(true);
  REQUIRE_FALSE(trial.start(true));
  return trial;
}

}  // namespace

TEST_CASE("trial: an agent that ends twice before it is ready gives way") {
  Trial trial = replacement();
  CHECK(trial.ended(Ending::failed));
  CHECK_FALSE(trial.start(true));
  CHECK(trial.ended(Ending::failed));
  CHECK(trial.start(true));
  CHECK(trial.verdict() == Verdict::ended);
  CHECK_FALSE(trial.ready());
  // The former agent stays, even if it crashes, until the next replacement.
  CHECK(trial.ended(Ending::failed));
  CHECK(trial.start(true));
  trial.begin(true);
  CHECK_FALSE(trial.start(true));
}

TEST_CASE("trial: an agent that refuses, hangs or cannot be executed gives way at once") {
  for (const Ending how : {Ending::refused, Ending::hung, Ending::unexecutable}) {
    Trial trial = replacement();
    CHECK(trial.ended(how));
    CHECK(trial.start(true));
  }
}

TEST_CASE("trial: three crashes soon after the start give way, but not after the probation") {
  for (const bool is_soon : {true, false}) {
    Trial trial = replacement();
    for (int crash = 1; crash <= 3; crash++) {
      trial.ready();
      CHECK_FALSE(hangs_within(trial, is_soon ? 5 * ns_per_s : Trial::probation_ns, true));
      CHECK(trial.ended(Ending::failed));
      CHECK(trial.start(true) == (is_soon && crash == 3));
    }
  }
}

TEST_CASE("trial: an agent hangs if it is not ready in time, or falls silent soon afterwards") {
  Trial starting = replacement();
  CHECK_FALSE(hangs_within(starting, 3 * ns_per_s, true));
  CHECK(hangs_within(starting, 2 * ns_per_s, true));
  Trial running = replacement();
  running.ready();
  CHECK_FALSE(hangs_within(running, 10 * ns_per_s, true));
  CHECK(hangs_within(running, 4 * ns_per_s, false));
}

TEST_CASE("trial: a busy machine and a boot get more time") {
  Trial busy = replacement();
  CHECK_FALSE(hangs_within(busy, 20 * ns_per_s, false, 8));
  Trial boot;
  boot.start(true);
  CHECK_FALSE(hangs_within(boot, 20 * ns_per_s, false));
  CHECK(hangs_within(boot, 20 * ns_per_s, false));
}

TEST_CASE("trial: the processor time of a boot sets the time for the first replacement") {
  for (const bool is_slow : {true, false}) {
    Trial trial;
    trial.start(true);
    CHECK_FALSE(hangs_within(trial, 20 * ns_per_s, false));
    trial.ready(is_slow ? 2 * ns_per_s : ns_per_s / 2);
    trial.begin(true);
    trial.start(true);
    CHECK(hangs_within(trial, 7 * ns_per_s, true) == !is_slow);
    CHECK(hangs_within(trial, 2 * ns_per_s, true));
  }
}

TEST_CASE("trial: a slow machine keeps its time after a crash of a proven agent") {
  Trial trial = replacement();
  CHECK_FALSE(hangs_within(trial, 2 * ns_per_s, true));
  trial.ready(2 * ns_per_s);
  CHECK_FALSE(hangs_within(trial, Trial::probation_ns, true));
  CHECK(trial.ended(Ending::failed));
  trial.start(true);
  trial.ready(2 * ns_per_s);
  trial.begin(true);
  trial.start(true);
  CHECK_FALSE(hangs_within(trial, 7 * ns_per_s, true));
}

TEST_CASE("trial: if the former agent is slow too, the new one gets one longer chance") {
  Trial trial = replacement();
  for (const bool is_first : {true, false}) {
    CHECK(trial.ended(Ending::hung));
    CHECK(trial.start(true));
    CHECK_FALSE(hangs_within(trial, is_first ? 5 * ns_per_s : 20 * ns_per_s, true));
    CHECK(trial.ready() == is_first);
    trial.begin(true);
    CHECK_FALSE(trial.start(true));
    CHECK_FALSE(hangs_within(trial, 15 * ns_per_s, true));
  }
}

TEST_CASE("trial: if the former agent fails too, they take turns, and the new one has the last") {
  Trial trial = replacement();
  CHECK(trial.ended(Ending::hung));
  CHECK(trial.start(true));
  CHECK(trial.ended(Ending::failed));
  CHECK_FALSE(trial.start(true));
  CHECK(trial.ended(Ending::hung));
  CHECK(trial.start(true));
  CHECK(trial.ready());
}

TEST_CASE("trial: a refusal is final after a shutdown, without a former agent, and from both") {
  Trial shut_down = replacement();
  shut_down.ready();
  CHECK_FALSE(shut_down.ended(Ending::refused));
  Trial only;
  only.start(false);
  CHECK_FALSE(hangs_within(only, 100 * ns_per_s, false));
  CHECK_FALSE(only.ended(Ending::refused));
  Trial both = replacement();
  CHECK(both.ended(Ending::refused));
  CHECK(both.start(true));
  CHECK_FALSE(both.ended(Ending::refused));
}
