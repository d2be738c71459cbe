#include "test/replica_view.h"

#include "test/privileges.h"
#include "test/replica_place.h"
#include "test/replica_seeds.h"
#include "test/replica_small_disk.h"

/* What random histories do not have: large files, local ones, and the limits of a view. */
using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr uint64_t mib = 1u << 20;
constexpr FileId file = 100;

struct Viewed : Place {
  Viewed() { put(1, "file", file, "before"); }

  View& pin(const ViewOptions& options = {}) {
    REQUIRE(changes->flush_times() == 0);
    view = view_of(*life, options);
    view->pin(tail.lsn);
    before = [this](const Record& record) { view->before(record, behind); };
    return *view;
  }
  void fill(uint64_t offset, uint64_t size, char with) {
    for (uint64_t done = 0; done < size; done += max_data) {
      WriteBody body{offset + done, some_time};
      std::string data(std::min<uint64_t>(max_data, size - done), with);
      REQUIRE(apply(Kind::write, file, {{&body, sizeof body}, {data.data(), data.size()}}) == "");
    }
  }
  void punch(uint64_t offset, uint64_t size) {
    AllocateBody body{offset, size, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, some_time};
    REQUIRE(apply(Kind::allocate, file, {{&body, sizeof body}}) == "");
  }
  void resize(uint64_t size) { REQUIRE(inode(file, S_IFREG | 0644, size) == ""); }
  uint64_t seek(bool data, uint64_t offset, uint64_t size) {
    REQUIRE(view->seek(file, data, size, offset));
    return offset;
  }

  std::shared_ptr<View> view;
  std::atomic<bool> behind{false};
};

}  // namespace

TEST_CASE("a view keeps the data and the holes of a large file" * needs(Privilege::files)) {
  for_seeds(9, [](uint64_t seed) -> std::string {
    std::mt19937_64 random(seed);
    Viewed place;
    const auto change = [&] {
      const uint64_t offset = random() % (8 * mib), size = 1 + random() % (4 * mib >> random() % 9);
      if (const uint64_t pick = random() % 6; pick > 1)
        place.fill(offset, size, char('a' + random() % 26));
      else if (pick == 1)
        place.punch(offset, size);
      else
        place.resize(offset);
    };
    for (int i = 0; i < 10; i++) change();
    View& view = place.pin({.max_kept = seed % 2 * 10});
    const std::string was = content_of(view, file);
    for (int left = 6; left >= 0; left--) {
      if (left > 0) change();
      if (left == 0) REQUIRE(place.unlink(1, "file", file) == "");
      if (content_of(view, file) != was) return "content";
      for (uint64_t hole = 0; hole < was.size();) {
        const uint64_t data = place.seek(true, hole, was.size());
        if (was.find_first_not_of('\0', hole) < data) return "data in a hole";
        hole = place.seek(false, data, was.size());
      }
    }
    return "";
  });
}

TEST_CASE("a view saves a page once, and neither holes nor appends" * needs(Privilege::files)) {
  Viewed place;
  constexpr uint64_t size = mib * mib;
  place.fill(size - 4096, 4096, 'x');
  View& view = place.pin();
  for (int i = 0; i < 100; i++) place.fill(0, 100, 'y');
  place.fill(size, mib, 'z');
  place.resize(0);
  CHECK(view.space().bytes() <= 3 * 4096);
  CHECK(place.seek(false, 0, size) == 4096);
  CHECK(place.seek(true, 4096, size) == size - 4096);
}

TEST_CASE("files that come and go cost a view nothing" * needs(Privilege::files)) {
  Viewed place;
  View& view = place.pin();
  uint64_t memory = 0, bytes = 0;
  for (FileId id = 200; id < 1200; id++) {
    const std::string name = std::to_string(id);
    place.put(1, name + ".new", id, "text");
    REQUIRE(place.move(id, 1, name + ".new", 1, name) == "");
    REQUIRE(place.unlink(1, name, id) == "");
    if (id == 200) memory = view.memory(), bytes = view.space().bytes();
  }
  CHECK(view.memory() == memory);
  CHECK(view.space().bytes() == bytes);
}

TEST_CASE("a file that a view keeps can be replicated again" * needs(Privilege::files)) {
  Viewed place;
  View& view = place.pin();
  REQUIRE(place.unlink(1, "file", file) == "");
  place.put(1, "again", file, "after");
  CHECK(place.text("again") == "after");
  CHECK(names_in(view, 1) == Names{{"file", file}});
  CHECK(content_of(view, file) == "before");
}

TEST_CASE("a view shows local files only on request" * needs(Privilege::files)) {
  Viewed place;
  place.put_folder(1, "folder", 101);
  place.put_foreign(".holdfast-copy", "");
  REQUIRE(mkdir(place.at("folder/cache").c_str(), 0700) == 0);
  place.put_foreign("folder/cache/local", "own");
  CHECK(names_in(place.pin(), 101).empty());

  View& view = place.pin({.shows_local = true});
  UnlinkBody body{1, some_time, 6, 1};
  char name[] = "folder";
  REQUIRE(place.apply(Kind::unlink, 101, {{&body, sizeof body}, {name, 6}}, flag_last_name) == "");
  CHECK(names_in(view, 1) == Names{{"file", file}, {"folder", 101}});
  CHECK(content_of(view, names_in(view, names_in(view, 101)["cache"])["local"]) == "own");
}

TEST_CASE("a view shows a file that a resync has made replicated again" * needs(Privilege::files)) {
  Viewed place;
  // As primary, this server moved it to a name that is not replicated, which its peer never heard.
  REQUIRE(rename(place.at("file").c_str(), place.at("local").c_str()) == 0);
  place.life->ids.set_flags(file, id_local, 0);
  place.begin(ApplyMode::resync);
  REQUIRE(place.entry(1, "file", file) == "");
  REQUIRE(place.changes->end_resync(nullptr) == 0);
  CHECK(names_in(place.pin(), 1).contains("file"));
}

TEST_CASE("a view ends at its limits, and the change is made" * needs(Privilege::mounts)) {
  const SmallDisk disk;
  Viewed place;
  place.fill(0, 8 * mib, 'x');
  ViewEnd expected = ViewEnd::none;
  SUBCASE("none") {
    place.pin({.max_lag_ms = 0});
  }
  SUBCASE("lag") {
    place.pin({.max_lag_ms = 0});
    place.behind = true;
    place.fill(0, mib, 'y');
    CHECK(place.view->lasts());
    expected = ViewEnd::lag;
  }
  SUBCASE("lag of a small file") {
    place.resize(mib);
    place.pin({.max_lag_ms = 0});
    place.behind = true;
    expected = ViewEnd::lag;
  }
  SUBCASE("space") {
    place.pin();
    disk.leave(1000);
    expected = ViewEnd::space;
  }
  SUBCASE("memory") {
    place.pin({.max_memory = 1000});
    expected = ViewEnd::memory;
  }
  place.resize(0);
  CHECK(place.view->ended() == expected);
  CHECK((content_of(*place.view, file) == "the view has ended") == (expected != ViewEnd::none));
}
