// A statement creates or adopts a file, and the target dies before the source has heard of it. The
// same statement then finds the file, although its content is still wrong.

#include "test/privileges.h"
#include "test/replica_rejoin.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr uint64_t run = 77;
constexpr FileId file = 100, large = 101;

/** A resync that has stated nothing yet. */
struct Begun {
  Begun() {
    target.options.feed.checkpoint_ms = 3'600'000;
    source.hello_flags = 16u << window_shift;
    REQUIRE(target.start() == 0);
    add(file, "file", "acknowledged");
    add(large, "large", std::string(512 * 1024, 'x'));
    REQUIRE(source.call(target));
    source.begin_resync(run);
    REQUIRE(source.await([&] { return source.ready == run; }));
  }

  void add(FileId id, const char* name, std::string content) {
    auto& node = source.history.nodes[id];
    node.mode = S_IFREG | 0644;
    node.links = 1;
    node.content = std::move(content);
    source.history.nodes.at(1).names[name] = id;
  }

  std::string path() const {
    return std::string(ProcPath(target.life->tree.root_fd(0)).text) + "/file";
  }
  bool is_flagged() const { return target.life->ids.has_flags(file, id_unreported); }

  void end() {
    REQUIRE(source.settle());
    source.synced(run);
    source.flush();
    REQUIRE(source.await([&] { return source.whole == run; }));
  }

  Source source{1, {}};
  Returned target{source.history};
};

/** Returns what the file holds after the resync. `forgets` plants a bug, which drops the flag. */
std::string content_after_kills(bool adopts, bool gap, bool forgets = false) {
  Begun both;
  Source& source = both.source;
  if (adopts) std::ofstream(both.path()) << "foreign";
  if (!adopts) source.state_inode(file);
  source.state_entry(1, "file");
  if (gap) source.state_data(large);
  for (int kills = 0; kills < (forgets ? 1 : 2); kills++) {
    both.target.held_until_ns = INT64_MAX;
    source.resume();
    const int64_t until = boot_ns() + patience_ns;
    while (both.target.applying->counters().records == 0 && boot_ns() < until) usleep(500);
    if (forgets) {
      while (!both.is_flagged() && boot_ns() < until) usleep(500);
      both.target.life->ids.set_flags(file, 0, id_unreported);
    }
    REQUIRE(both.target.start() == 0);
    REQUIRE(source.call(both.target));
  }
  source.resume();
  both.end();
  std::string content;
  std::ifstream(both.path()) >> content;
  CHECK_FALSE(both.is_flagged());
  return content;
}

}  // namespace

TEST_CASE("target: a file gets its content although its report died with the process" *
          needs(Privilege::files)) {
  for (const bool adopts : {false, true}) {
    for (const bool gap : {false, true}) {
      CAPTURE(adopts);
      CAPTURE(gap);
      CHECK(content_after_kills(adopts, gap) == "acknowledged");
    }
  }
}

TEST_CASE("target: one that forgets an unreported file is caught" * needs(Privilege::files)) {
  CHECK(content_after_kills(true, false, true) == "foreign");
}

TEST_CASE("target: a file counts as unreported until a checkpoint has saved its report" *
          needs(Privilege::files)) {
  Begun both;
  both.source.state_inode(file);
  REQUIRE(both.source.settle());
  CHECK(both.is_flagged());
  // Each gap leads to a checkpoint.
  for (int i = 0; i < 4; i++) {
    both.source.state(large);
    REQUIRE(both.source.settle());
  }
  CHECK(both.target.has("reports"));
  CHECK_FALSE(both.is_flagged());
}
