// Tests that the owner of a parent directory cannot lead a mount elsewhere.

#include <doctest/doctest.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "replica/files/tree.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {

TEST_CASE("links: no mount point is reached through one") {
  namespace fs = std::filesystem;
  std::string top = fs::canonical(fs::temp_directory_path()) / "links.XXXXXX";
  REQUIRE(mkdtemp(top.data()) != nullptr);
  fs::create_directories(top + "/other/data");
  fs::create_directory_symlink("other", top + "/parent");
  fs::create_directory_symlink("other/data", top + "/data");
  CHECK(open_mount_point(top + "/other/data").valid());
  for (const char* way : {"/parent/data", "/data"}) {
    CHECK(!open_mount_point(top + way).valid());
    CHECK(mount_read_only(top + way, [](int) { return ECANCELED; }) == ELOOP);
  }
  fs::remove_all(top);
}

}  // namespace holdfast::replica
