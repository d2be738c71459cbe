// Listings of directories that the kernel keeps in its cache.

#include <dirent.h>

#include <map>

#include "common/clock.h"
#include "test/privileges.h"
#include "test/replica_server_world.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

using Listing = std::map<std::string, ino_t>;

Listing list(const std::string& path) {
  DIR* stream = opendir(path.c_str());
  REQUIRE(stream != nullptr);
  Listing names;
  while (const dirent* entry = readdir(stream)) names[entry->d_name] = entry->d_ino;
  closedir(stream);
  return names;
}

/** Lists a directory once the clock has passed its ctime, so that the kernel may keep the names. */
Listing list_settled(const std::string& path) {
  const int64_t now = wall_ns();
  REQUIRE(eventually([now] { return clock_ns(CLOCK_REALTIME_COARSE) > now; }));
  return list(path);
}

}  // namespace

TEST_CASE("listings: a directory that has not changed is not read again" * needs(Privilege::fuse)) {
  World w;
  REQUIRE(mkdir(w.path("d").c_str(), 0755) == 0);
  for (int i = 0; i < 2000; i++) {
    const std::string name = "d/" + std::to_string(i) + std::string(240, 'x');
    REQUIRE(mknodat(w.under.get(), name.c_str(), S_IFREG | 0644, 0) == 0);
  }
  w.mount();
  const Listing first = list_settled(w.path("d"));
  REQUIRE(first.size() == 2002);
  const uint64_t before = w.server->status().requests;
  CHECK(list(w.path("d")) == first);
  // These are the directory's attributes, its opening, and the closing of this listing and the
  // last.
  CHECK(w.server->status().requests - before <= 4);
}

TEST_CASE("listings: each change shows in the next one" * needs(Privilege::fuse)) {
  World w;
  w.mount();
  for (const char* name : {"d", "d/old", "other"}) REQUIRE(mkdir(w.path(name).c_str(), 0755) == 0);
  REQUIRE(list_settled(w.path("d")).contains("old"));

  SUBCASE("a rename through the mount") {
    REQUIRE(rename(w.path("d/old").c_str(), w.path("d/new").c_str()) == 0);
    const Listing now = list(w.path("d"));
    CHECK((now.contains("new") && !now.contains("old")));
  }
  SUBCASE("a name from a process that bypasses the mount") {
    REQUIRE(mkdirat(w.under.get(), "d/new", 0755) == 0);
    SUBCASE("at once") {
      CHECK(list(w.path("d")).contains("new"));
    }
    SUBCASE("later") {
      CHECK(list_settled(w.path("d")).contains("new"));
    }
  }
  SUBCASE("the new parent of a directory that was moved") {
    REQUIRE(rename(w.path("d").c_str(), w.path("other/d").c_str()) == 0);
    CHECK(list_settled(w.path("other/d")).at("..") == list(w.dir).at("other"));
  }
}
