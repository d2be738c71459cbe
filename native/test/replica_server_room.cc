// The file system server on a full disk: writes through a mapping.

#include <signal.h>
#include <sys/mount.h>

#include <algorithm>

#include "test/privileges.h"
#include "test/replica_server_world.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr size_t page = 4096;
constexpr size_t hole_pages = 64;

/** A mounted directory on a disk of a few MiB, with a file that consists of one hole. */
struct SmallWorld {
  SmallWorld() {
    REQUIRE(::mount("test", w.base.c_str(), "tmpfs", MS_REMOUNT, "size=16m") == 0);
    w.mount();
    hole = Fd(open(w.path("hole").c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0644));
    REQUIRE(ftruncate(hole.get(), hole_pages * page) == 0);
  }

  /** Writes until the disk is full. */
  void fill() {
    const Fd fd(open(w.path("big").c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644));
    static const char bytes[1u << 16] = {1};
    for (const size_t size : {sizeof bytes, page}) {
      while (write(fd.get(), bytes, size) > 0) continue;
      REQUIRE(errno == ENOSPC);
    }
  }

  /** Runs `work` on the mapped file in a child process. Returns its exit status as in wait(2). */
  template <typename Work>
  int in_child(Work work) {
    const pid_t child = fork();
    if (child == 0) {
      // Replace the handler of the address sanitizer.
      signal(SIGBUS, SIG_DFL);
      void* at =
          mmap(nullptr, hole_pages * page, PROT_READ | PROT_WRITE, MAP_SHARED, hole.get(), 0);
      _exit(at != MAP_FAILED && work(static_cast<volatile char*>(at)) ? 0 : 1);
    }
    int status = 0;
    waitpid(child, &status, 0);
    return status;
  }

  World w;
  Fd hole;
};

}  // namespace

TEST_CASE("a store into a hole of a mapping is refused at once when the disk is full" *
          needs(Privilege::fuse)) {
  SmallWorld s;
  s.fill();
  const int status = s.in_child([](volatile char* at) { return at[0] = 1, true; });
  REQUIRE(WIFSIGNALED(status));
  CHECK(WTERMSIG(status) == SIGBUS);
  // Reading a hole with read(2) needs no space.
  char byte = 1;
  CHECK(pread(s.hole.get(), &byte, 1, 9 * page) == 1);
  CHECK(byte == 0);
}

TEST_CASE("a store into a hole of a mapping keeps its room when others fill the disk" *
          needs(Privilege::fuse)) {
  SmallWorld s;
  struct stat before {};
  REQUIRE(fstat(s.hole.get(), &before) == 0);
  const int status = s.in_child([&](volatile char* at) {
    at[0] = 7;
    s.fill();
    return msync(const_cast<char*>(at), page, MS_SYNC) == 0;
  });
  REQUIRE(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
  const Fd real(openat(s.w.under.get(), "hole", O_RDONLY | O_CLOEXEC));
  char byte = 0;
  CHECK(pread(real.get(), &byte, 1, 0) == 1);
  CHECK(byte == 7);
  // The peer must reserve the same space.
  const std::vector<Kept> records = s.w.log->take();
  const auto reserves = [](const Kept& record) { return record.kind == Kind::allocate; };
  CHECK(std::ranges::any_of(records, reserves));
  CHECK(eventually([&] { return s.w.log->balanced(); }));
}
