// Large writes of a resync bypass the journal (gaps.h). The tests hold the applier, so that a gap
// stays open, and compare what the source is told with what a power cut would leave.

#include "test/privileges.h"
#include "test/replica_rejoin.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr uint64_t run = 77;
constexpr size_t piece = 512 * 1024;

/** A resync in which everything has been stated, and one file can be rewritten. */
struct Resyncing {
  explicit Resyncing(bool Faults::*bug = nullptr, uint32_t window_mib = 16) : planted(bug) {
    if (planted) faults.*bug = true;
    target.options.feed.checkpoint_ms = 3'600'000;
    target.options.journal_bytes = window_mib > 16 ? 48u << 20 : min_journal;
    source.hello_flags = window_mib << window_shift;
    REQUIRE(target.start(&faults) == 0);
    source.change(60);
    REQUIRE(source.call(target));
    source.begin_resync(run);
    REQUIRE(source.await([&] { return source.ready == run; }));
    source.state_everything();
    REQUIRE(source.settle());
  }

  Lsn last() const { return source.stream.tail.lsn; }
  ReceiverStatus status() const { return target.receiver->status(); }
  /** Holds the applier. A correct target waits for it, so it must then continue by itself. */
  void hold() { target.held_until_ns = boot_ns() + (planted ? patience_ns : 200 * ns_per_ms); }

  void state_large() {
    const auto file = std::ranges::find_if(source.history.nodes, [](const auto& each) {
      return S_ISREG(each.second.mode) && each.second.links > 0;
    });
    if (file == source.history.nodes.end()) return source.change(1), state_large();
    file->second.content.assign(piece, static_cast<char>(last()));
    source.state_data(file->first);
  }

  /** Sends a large write, and waits until it is in the file. */
  void write_large() {
    const uint64_t before = target.applying->counters().bytes;
    state_large();
    source.flush();
    until([&] { return target.applying->counters().bytes > before; });
  }

  /** Returns the last record that the target would have after a power cut. */
  Lsn recoverable() const {
    Journal journal;
    REQUIRE(journal.open(target.options.journal, target.options.journal_bytes).ok());
    return journal.recover(target.on_disk().checkpoint, nullptr).value.tail.lsn;
  }

  void end() {
    source.synced(run);
    source.flush();
    REQUIRE(source.await([&] { return source.whole == run; }));
  }

  void check_equal() {
    source.hang_up();
    REQUIRE(target.receiver->stop().ok());
    CHECK(target.differences(source.history) == "");
  }

  static void until(const std::function<bool()>& met) {
    for (const int64_t end = boot_ns() + patience_ns; !met() && boot_ns() < end;) usleep(500);
    REQUIRE(met());
  }

  const bool planted;
  Faults faults;
  Source source{1, {}};
  Returned target{source.history};
};

/** Checks that a rule holds, and that it does not with its planted bug. */
void check_rule(bool Faults::*bug, const std::function<bool(Resyncing&)>& holds) {
  for (const bool planted : {false, true}) {
    Resyncing both(planted ? bug : nullptr);
    CHECK(holds(both) == !planted);
  }
}

}  // namespace

TEST_CASE("target: large writes bypass the journal, unless the source names no window" *
          needs(Privilege::files)) {
  for (const uint32_t window_mib : {0u, 16u}) {
    Resyncing both(nullptr, window_mib);
    both.write_large();
    both.end();
    CHECK((both.status().written_bytes < piece) == (window_mib > 0));
    both.check_equal();
  }
}

TEST_CASE("target: nothing behind a gap is acknowledged" * needs(Privilege::files)) {
  check_rule(&Faults::gap_acknowledged, [](Resyncing& both) {
    both.hold();
    both.write_large();
    both.source.state_inode(1);
    both.source.flush();
    const AckBody& ack = both.source.ack;
    REQUIRE(both.source.await([&] { return std::max(ack.durable, ack.applied) == both.last(); }));
    return both.recoverable() == both.last();
  });
}

TEST_CASE("target: a connection does not continue behind a gap" * needs(Privilege::files)) {
  check_rule(&Faults::welcome_behind_gap, [](Resyncing& both) {
    both.hold();
    both.write_large();
    REQUIRE(both.source.call(both.target));
    return both.recoverable() >= both.source.welcome.durable;
  });
}

TEST_CASE("target: a resync does not end behind a gap" * needs(Privilege::files)) {
  check_rule(&Faults::synced_behind_gap, [](Resyncing& both) {
    both.hold();
    both.write_large();
    const uint64_t writes = both.status().writes;
    both.source.synced(run);
    both.source.flush();
    both.until([&] { return both.status().writes > writes; });
    return both.recoverable() == both.last();
  });
}

TEST_CASE("target: no gap follows the end of a resync" * needs(Privilege::files)) {
  check_rule(&Faults::gap_after_synced, [](Resyncing& both) {
    both.end();
    both.until([&] { return both.status().applied == both.last(); });
    both.hold();
    both.write_large();
    return both.recoverable() == both.last();
  });
}

TEST_CASE("target: a slow applier does not let gaps fill the memory" * needs(Privilege::files)) {
  Resyncing both(nullptr, most_window_mib);
  for (int i = 0; i < 90; i++) both.state_large();
  both.target.held_until_ns = INT64_MAX;
  std::thread sending([&] { both.source.flush(); });
  both.until([&] { return both.status().backlog.bytes >= 32u << 20; });
  usleep(200'000);
  CHECK(both.status().backlog.bytes < 35u << 20);
  both.target.held_until_ns = 0;
  sending.join();
  both.end();
  both.check_equal();
}

TEST_CASE("target: gaps between changes, with kills, stops and lost connections" *
          needs(Privilege::files)) {
  Resyncing both;
  Source& source = both.source;
  for (int round = 0; round < 30; round++) {
    for (unsigned i = 1 + source.history.below(12); i > 0; i--) {
      if (source.history.below(2) == 0) both.state_large();
      source.change(source.history.below(4));
      source.flush();
      source.take(ns_per_ms);
    }
    const AckBody heard = source.ack;
    source.hang_up();
    if (round % 3 == 0) REQUIRE(both.target.receiver->stop().ok());
    if (round % 3 < 2) REQUIRE(both.target.start() == 0);
    REQUIRE(source.call(both.target, heard.applied));
    CHECK(source.welcome.durable >= std::max(heard.durable, heard.applied));
    source.resume();
  }
  REQUIRE(source.settle());
  both.end();
  both.check_equal();
}
