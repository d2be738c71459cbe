#include <doctest/doctest.h>

#include "common/clock.h"
#include "replica/receive/takeover_time.h"
#include "replica/send/flow_control.h"

using namespace holdfast;
using namespace holdfast::replica;

namespace {

constexpr uint64_t mib = 1u << 20;

struct Secondary {
  TakeoverTime time;
  TakeoverTime::Reading now{0, 0, 0};

  void pass(int64_t ms, uint64_t written = 0) {
    now.now_ns += ms * ns_per_ms;
    if (now.written) *now.written += written;
  }
  void checkpoint(int64_t ms, uint64_t bytes) {
    time.begin_checkpoint(now);
    pass(ms, bytes);
    time.end_checkpoint(now, bytes);
  }
  /** Returns -1 if there is no estimate. */
  int64_t estimate_ms(uint64_t backlog, uint64_t submitted) const {
    return time.estimate_ns(now, backlog, submitted).value_or(-ns_per_ms) / ns_per_ms;
  }
};

}  // namespace

TEST_CASE_FIXTURE(Secondary, "takeover time: small checkpoints show a latency, but no rate") {
  checkpoint(20, 4096);
  CHECK(estimate_ms(0, 0) == 0);
  CHECK(estimate_ms(8192, 8192) == 20);
  CHECK(estimate_ms(200 * mib, 64 * mib) == -1);
}

TEST_CASE_FIXTURE(Secondary, "takeover time: applying and syncing count, and idling does not") {
  pass(60'000);
  now.applying_ns += 250 * ns_per_ms;
  for (int i = 0; i < 100; i++) checkpoint(20, 0);
  checkpoint(750, 64 * mib);
  pass(60'000);
  CHECK(estimate_ms(128 * mib, 0) == 2000);
}

TEST_CASE_FIXTURE(Secondary, "takeover time: a slowdown shows before its first checkpoint ends") {
  checkpoint(100, 64 * mib);
  time.begin_checkpoint(now);
  pass(4000, 8 * mib);
  CHECK(estimate_ms(200 * mib, 64 * mib) == 96'000);
  now.written.reset();
  CHECK(estimate_ms(200 * mib, 64 * mib) == 8500);
  pass(28'000);
  time.end_checkpoint(now, 64 * mib);
  CHECK(estimate_ms(136 * mib, 0) == 68'000);
  checkpoint(100, 64 * mib);
  CHECK(estimate_ms(64 * mib, 0) == 100);
}

TEST_CASE_FIXTURE(Secondary, "takeover time: it grows while a disk hangs, even for one block") {
  time.begin_checkpoint(now);
  pass(20'000);
  CHECK(estimate_ms(4096, 4096) == 20'000);
}

TEST_CASE("flow control: the rate falls in small steps once the journal is half full") {
  FlowControl flow;
  const auto rate_at = [&](uint64_t used_mib) {
    flow.reported(BacklogBody{used_mib * mib, 256 * mib, 0, 0});
    return flow.allowed_rate(0, 0);
  };
  CHECK(rate_at(128) == 0);
  CHECK(rate_at(129) > 3000 * mib);
  for (uint64_t used = 129; used < 224; used++) {
    const double step = double(rate_at(used + 1)) / double(rate_at(used));
    CHECK((step > 0.85 && step < 1));
  }
  CHECK(rate_at(256) == FlowControl::lowest_rate);
  flow.reported(std::nullopt);
  CHECK(flow.allowed_rate(0, 0) == 0);
}

TEST_CASE("flow control: the ring may hold what the secondary takes in a moment") {
  FlowControl flow;
  CHECK(flow.allowed_rate(2 * mib, 0) == 0);
  int64_t now = 0;
  for (; now < ns_per_s; now += 10 * ns_per_ms) flow.freed(mib, now);
  CHECK(flow.allowed_rate(32 * mib, now) == 0);
  CHECK(flow.allowed_rate(32 * mib, now + 2 * ns_per_s) == FlowControl::lowest_rate);
}
