// The speed of a resync.

#include <doctest/doctest.h>

#include <algorithm>

#include "replica/resync/resync_pace.h"

using namespace holdfast::replica;

namespace {

constexpr int64_t ms = 1'000'000;
constexpr int64_t second = 1000 * ms;
constexpr uint64_t piece = 256u << 10;

PaceInput input(int64_t pause, int64_t p99, int64_t baseline) {
  PaceInput in;
  in.pause_ns = pause;
  in.p99_ns = p99;
  in.baseline_ns = baseline;
  in.piece = piece;
  return in;
}

/**
 * Sends from time `from` to `to`, as fast as the pace allows, and returns the number of bytes sent.
 * `p99` returns the application's latency for a given pause.
 */
template <typename P99>
uint64_t drive(Pace& pace, int64_t from, int64_t to, int64_t cost, P99 p99) {
  uint64_t bytes = 0;
  for (int64_t now = from; now < to;) {
    const int64_t due = pace.due_ns(now, p99(now));
    if (due > now) {
      now = std::min(due, now + 10 * ms);
      continue;
    }
    bytes += piece;
    now += cost;
    pace.sent(now, piece);
  }
  return bytes;
}

}  // namespace

TEST_CASE("pace: longer while the application is slow, shorter when it is not, none without it") {
  CHECK(next_pause_ns(input(0, 0, ms)) == 0);
  CHECK(next_pause_ns(input(40 * ms, 0, ms)) == 0);
  CHECK(next_pause_ns(input(0, ms, ms)) == 0);
  CHECK(next_pause_ns(input(0, ms * 3 / 2, ms)) == 0);  // up to 1.5 times is allowed
  const int64_t first = next_pause_ns(input(0, 2 * ms, ms));
  CHECK(first > 0);
  CHECK(next_pause_ns(input(first, 2 * ms, ms)) == 2 * first);
  CHECK(next_pause_ns(input(4 * ms, ms, ms)) == 2 * ms);
  CHECK(next_pause_ns(input(first, ms, ms)) == 0);
  // Without a usual latency, there is nothing to compare with.
  CHECK(next_pause_ns(input(3 * ms, 9 * ms, 0)) == 3 * ms);
}

TEST_CASE("pace: a share of what the link carries is always used") {
  PaceInput in = input(10 * second, 100 * ms, ms);
  in.carries = 500u << 20;
  // 5 % of 500 MiB/s is 100 pieces of 256 KiB per second.
  CHECK(next_pause_ns(in) == 10 * ms);
  // A resync that has been slow from its beginning does not know what the link carries.
  in.carries = 10u << 20;
  CHECK(next_pause_ns(in) == 25 * ms);
  in.carries = 0;
  CHECK(next_pause_ns(in) == 25 * ms);
  in.carries = 100u << 20;
  in.floor = 1;
  CHECK(next_pause_ns(in) == 2'500'000);
}

TEST_CASE("pace: the rate is that of the last three seconds") {
  RateMeter meter;
  CHECK(meter.rate(5 * second) == 0);
  for (int n = 0; n < 10; n++) meter.add(5 * second + n * 100 * ms, 1000);
  CHECK(meter.rate(6 * second - 1) == 10'000);
  CHECK(meter.rate(8 * second - 1) > 3000);
  CHECK(meter.rate(8 * second - 1) < 3500);
  CHECK(meter.rate(60 * second) == 0);
  // The clock may not have advanced.
  meter.add(60 * second, 300);
  meter.add(60 * second, 300);
  CHECK(meter.rate(60 * second) > 199);
  CHECK(meter.rate(60 * second) < 220);
}

TEST_CASE("pace: no more than the bandwidth that was configured") {
  ResyncOptions options;
  options.bytes_per_second = 4u << 20;
  Pace pace(options, 0, 0);
  const uint64_t sent = drive(pace, 0, 10 * second, ms, [](int64_t) { return int64_t{0}; });
  CHECK(sent <= (40u << 20) + 2 * piece);
  CHECK(sent >= (39u << 20));
  CHECK(pace.rate(10 * second) <= (4u << 20) + piece);
}

TEST_CASE("pace: the rate of small pieces forecasts nothing about large ones") {
  constexpr uint64_t gib = 1u << 30;
  Pace pace(ResyncOptions(), 0, 0);
  int64_t now = 0;
  const auto send = [&](uint64_t bytes, int64_t every) {
    for (const int64_t end = now + 3 * second; now < end; now += every) pace.sent(now, bytes);
  };
  send(200, ms);  // names
  CHECK_FALSE(pace.rate_forecasts(now, gib, 10));
  CHECK_FALSE(pace.rate_forecasts(now, gib, gib / 4096));
  send(4096, ms);  // small files or scattered blocks
  CHECK_FALSE(pace.rate_forecasts(now, gib, 10));
  CHECK(pace.rate_forecasts(now, gib, gib / 4096));
  send(200, 100 * ms);  // the target is slow to apply tiny files
  CHECK_FALSE(pace.rate_forecasts(now, 4000 * 4096, 4000));
  send(piece, ms);
  CHECK(pace.rate_forecasts(now, gib, 1));
  CHECK(pace.rate_forecasts(now, 0, 0));
  // A yielding resync will go on cutting large files into small pieces.
  pace.set_speed(Speed::yield);
  send(pace.piece(), 3 * ms);
  CHECK(pace.rate_forecasts(now, gib, 1));
}

TEST_CASE("pace: the rate of any pieces is a forecast while the configured bandwidth limits it") {
  ResyncOptions options;
  options.bytes_per_second = 1u << 20;
  Pace pace(options, 0, 0);
  int64_t now = 0;
  for (; now < 3 * second; now += ms) pace.sent(now, 100);
  CHECK_FALSE(pace.rate_forecasts(now, 1u << 30, 10));
  for (; now < 6 * second; now += ms) pace.sent(now, 1000);
  CHECK(pace.rate_forecasts(now, 1u << 30, 10));
  pace.set_speed(Speed::hurry);
  CHECK_FALSE(pace.rate_forecasts(now, 1u << 30, 10));
}

TEST_CASE("pace: nothing is held up while the application does nothing") {
  Pace pace(ResyncOptions(), 0, 0);
  CHECK(drive(pace, 0, 5 * second, ms, [](int64_t) { return int64_t{0}; }) == 5000 * piece);
}

TEST_CASE("pace: a busy application gets three tenths of the time, unless the resync hurries") {
  Pace pace(ResyncOptions(), 0, ms);
  const auto suffers = [](int64_t) { return 10 * ms; };
  CHECK(drive(pace, 0, 10 * second, ms, suffers) == 7000 * piece);
  pace.set_speed(Speed::hurry);
  CHECK(drive(pace, 10 * second, 20 * second, ms, suffers) == 10'000 * piece);
}

TEST_CASE("pace: a hurry ignores the configured bandwidth, and owes nothing afterwards") {
  ResyncOptions options;
  options.bytes_per_second = 4 * piece;
  Pace pace(options, 0, 0);
  const auto idle = [](int64_t) { return int64_t{0}; };
  pace.set_speed(Speed::hurry);
  CHECK(drive(pace, 0, second, ms, idle) == 1000 * piece);
  pace.set_speed(Speed::normal);
  CHECK(drive(pace, second, 2 * second, ms, idle) == 4 * piece);
}

TEST_CASE("pace, yielding: beside a busy application, it begins slowly and with small pieces") {
  Pace pace(ResyncOptions(), 0, ms);
  pace.set_speed(Speed::yield);
  const auto well = [](int64_t) { return ms; };
  CHECK(pace.piece() == piece / 8);
  // The p99 says nothing about the resync yet.
  CHECK(drive(pace, 0, 2 * second, ms, well) <= 80 * piece);
  SUBCASE("the application bears it") {
    CHECK(drive(pace, 2 * second, 4 * second, ms, well) <= 160 * piece);
    drive(pace, 4 * second, 16 * second, ms, well);
    CHECK(drive(pace, 16 * second, 17 * second, ms, well) == 1000 * piece);
  }
  SUBCASE("the application stops") {
    drive(pace, 2 * second, 2 * second + 300 * ms, ms, [](int64_t) { return int64_t{0}; });
  }
  CHECK(pace.piece() == piece);
}

TEST_CASE(
    "pace, yielding: an application that suffers slows it down to the floor, and no further") {
  Pace pace(ResyncOptions(), 0, ms);
  pace.set_speed(Speed::yield);
  const auto well = [](int64_t) { return ms; };
  const auto suffers = [](int64_t) { return 10 * ms; };
  drive(pace, 0, 20 * second, ms, well);
  const uint64_t first = drive(pace, 20 * second, 25 * second, ms, suffers);
  const uint64_t slow = drive(pace, 25 * second, 30 * second, ms, suffers);
  CHECK(slow < first);
  // The link can carry 1000 pieces per second, and about 50 of them are always sent.
  CHECK(slow <= 260 * piece);
  CHECK(slow >= 225 * piece);
  // The application has recovered, so the resync returns to full speed.
  drive(pace, 30 * second, 47 * second, ms, well);
  CHECK(drive(pace, 47 * second, 48 * second, ms, well) == 1000 * piece);
}

TEST_CASE("pace, yielding: it goes on even if the application suffers from the beginning") {
  Pace pace(ResyncOptions(), 0, ms);
  pace.set_speed(Speed::yield);
  CHECK(drive(pace, 0, 20 * second, ms, [](int64_t) { return 10 * ms; }) >= 750 * piece);
}

TEST_CASE("pace, yielding: what is usual is measured while nothing is sent") {
  // The application starts in the middle. Its latency is 2 ms alone, and 2.5 ms during the resync.
  Pace pace(ResyncOptions(), 0, 0);
  pace.set_speed(Speed::yield);
  drive(pace, 0, 5 * second, ms, [](int64_t) { return int64_t{0}; });
  int64_t last_sent = 5 * second;
  int64_t quiet = 0;
  const auto begins = [&](int64_t now) { return now - last_sent > second ? 2 * ms : ms * 5 / 2; };
  uint64_t bytes = 0;
  for (int64_t now = 5 * second; now < 20 * second;) {
    const int64_t due = pace.due_ns(now, begins(now));
    if (due > now) {
      now += 10 * ms;
      continue;
    }
    quiet = std::max(quiet, now - last_sent);
    bytes += piece;
    now += ms;
    last_sent = now;
    pace.sent(now, piece);
  }
  // The resync pauses once for more than the second that is measured. After that, 2.5 ms is within
  // the allowed 1.5 x 2 ms.
  CHECK(quiet > second);
  CHECK(quiet < 2 * second);
  CHECK(bytes > 13'000 * piece);
}

TEST_CASE("pace, yielding: a load that changed is measured again") {
  Pace pace(ResyncOptions(), 0, ms);
  pace.set_speed(Speed::yield);
  // The application now does something else, which takes 5 ms whatever the resync does.
  const auto other = [](int64_t) { return 5 * ms; };
  drive(pace, 0, 47 * second, ms, other);
  CHECK(drive(pace, 47 * second, 48 * second, ms, other) == 1000 * piece);
}
