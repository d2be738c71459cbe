// Writes that repeat most of the previous one: their records contain only what is new.

#include <linux/falloc.h>

#include <random>

#include "replica/serve/rewrites.h"
#include "test/privileges.h"
#include "test/replica_server_world.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr size_t page = 8192;

/** A file on the mount whose first page has been written twice, so that it is remembered. */
struct Rewritten {
  Rewritten() {
    w.mount();
    fd = Fd(open(w.path("log").c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0644));
    CHECK(write_page() == std::pair<uint64_t, size_t>{0, page});
    write_page();
  }

  /** Writes the page, and returns the offset and the size of the data in its record. */
  std::pair<uint64_t, size_t> write_page() {
    REQUIRE(pwrite(fd.get(), bytes.data(), page, 0) == static_cast<ssize_t>(page));
    const Kept record = w.log->take().back();
    REQUIRE(record.kind == Kind::write);
    return {record.body<WriteBody>().offset, record.size - sizeof(WriteBody)};
  }

  World w;
  Fd fd;
  std::vector<uint8_t> bytes = std::vector<uint8_t>(page, 1);
};

}  // namespace

TEST_CASE("rewrites: the record of a page that is written again contains only what is new" *
          needs(Privilege::fuse)) {
  Rewritten file;
  std::fill_n(&file.bytes[1024], 512, 2);
  CHECK(file.write_page() == std::pair<uint64_t, size_t>{1024, 512});
  // Even if nothing is new, the peer must learn the mtime.
  const size_t least = file.write_page().second;
  CHECK(least > 0);
  CHECK(least <= 64);
}

TEST_CASE("rewrites: after any other change to the file, the whole page is sent" *
          needs(Privilege::fuse)) {
  Rewritten file;
  const int fd = file.fd.get();
  SUBCASE("truncation") {
    REQUIRE(ftruncate(fd, 100) == 0);
  }
  SUBCASE("truncation by open") {
    REQUIRE(Fd(open(file.w.path("log").c_str(), O_WRONLY | O_TRUNC | O_CLOEXEC)).valid());
  }
  SUBCASE("a hole") {
    REQUIRE(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 4096) == 0);
  }
  SUBCASE("a copy") {
    off_t from = 0;
    off_t to = 4096;
    REQUIRE(copy_file_range(fd, &from, fd, &to, 100, 0) == 100);
  }
  SUBCASE("a small write") {
    REQUIRE(pwrite(fd, "x", 1, 5000) == 1);
  }
  CHECK(file.write_page() == std::pair<uint64_t, size_t>{0, page});
}

TEST_CASE("rewrites: a copy that gets only the shortened writes equals the file") {
  constexpr size_t file_size = 5 * Rewrites::most_kept;
  struct File {
    FileId id;
    std::vector<uint8_t> here = std::vector<uint8_t>(file_size);
    std::vector<uint8_t> there = std::vector<uint8_t>(file_size);
    uint64_t change = 1;
    size_t at = 0;
  };
  // The first two share a slot, and often have the same number of changes.
  File files[] = {{10}, {71}, {11}};
  Rewrites rewrites;
  std::mt19937_64 random(26);
  size_t shortened = 0;
  for (size_t step = 0; step < 6000; step++) {
    File& file = files[random() % 8 == 0 ? random() % 3 : step / 50 % 3];
    if (random() % 20 == 0) {
      std::fill_n(&file.there[file.at], 100, 0);
      std::fill_n(&file.here[file.at], 100, 0);
      file.change++;
    }
    if (random() % 3 == 0) file.at = (file.at + random() % 3000) % (file_size / 2);
    const size_t size = 1 + random() % (random() % 4 == 0 ? file_size / 2 : page);
    const std::span<uint8_t> data(&file.here[file.at], size);
    for (size_t n = random() % 3; n > 0; n--) data[random() % size] ^= 1;
    const Written needed = rewrites.shorten(file.id, {file.at, data}, file.change);
    rewrites.logged(file.id, ++file.change);
    REQUIRE(!needed.data.empty());
    std::ranges::copy(needed.data, &file.there[needed.offset]);
    REQUIRE(file.there == file.here);
    shortened += needed.data.size() < size;
  }
  CHECK(shortened > 1000);
}
