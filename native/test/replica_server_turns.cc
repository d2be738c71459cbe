// When the server helps threads to take turns at an inode.

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "replica/serve/turns.h"
#include "test/privileges.h"

using namespace holdfast;
using holdfast::replica::Turns;

namespace {

/** A process that sleeps as long as this object exists. */
class Sleeper {
 public:
  explicit Sleeper(bool is_uninterruptible) {
    int ends[2];
    REQUIRE(pipe2(ends, O_CLOEXEC) == 0);
    const Fd reader(ends[0]);
    writer_.reset(ends[1]);
    id_ = fork();
    REQUIRE(id_ >= 0);
    if (id_ > 0) return;
    writer_.reset();
    // With this flag, the parent sleeps uninterruptibly until its child ends.
    if (is_uninterruptible) syscall(SYS_clone, CLONE_VFORK | SIGCHLD, 0, 0, 0, 0);
    char none = 0;
    syscall(SYS_read, reader.get(), &none, 1);
    syscall(SYS_exit_group, 0);
  }
  ~Sleeper() {
    writer_.reset();
    waitpid(id_, nullptr, 0);
  }
  uint32_t id() const { return static_cast<uint32_t>(id_); }

 private:
  Fd writer_;
  pid_t id_ = 0;
};

}  // namespace

TEST_CASE("turns: an inode is contended while several threads change it in quick succession") {
  Turns turns;
  turns.asked(7, 100, false, ns_per_s);
  const int64_t tick_later = ns_per_s + 10 * ns_per_ms;
  SUBCASE("the same thread") {
    turns.asked(7, 100, false, tick_later);
    CHECK_FALSE(turns.is_contended(tick_later));
  }
  SUBCASE("any other inode") {
    for (uint32_t node = 8; node < 500; node++) turns.asked(node, node, false, tick_later);
    CHECK_FALSE(turns.is_contended(tick_later));
  }
  SUBCASE("threads that each write and sync under a lock of their own") {
    turns.asked(7, 100, true, ns_per_s);
    turns.asked(7, 101, false, tick_later);
    turns.asked(7, 101, true, tick_later);
    CHECK_FALSE(turns.is_contended(tick_later));
  }
  SUBCASE("another thread's sync comes between a write and its own") {
    turns.asked(7, 101, true, tick_later);
    CHECK(turns.is_contended(tick_later));
  }
  SUBCASE("another thread, much later") {
    turns.asked(7, 101, false, 2 * ns_per_s);
    CHECK_FALSE(turns.is_contended(2 * ns_per_s));
  }
  SUBCASE("another thread, after a spin of a whole tick") {
    turns.asked(7, 101, false, tick_later);
    CHECK(turns.is_contended(tick_later));
    CHECK_FALSE(turns.is_contended(2 * ns_per_s));
  }
}

TEST_CASE("turns: orderly threads contend if they queue in the kernel" *
          needs(Privilege::real_time)) {
  bool is_in_kernel = false;
  SUBCASE("in an uninterruptible sleep, as at an inode's lock") {
    is_in_kernel = true;
  }
  SUBCASE("in an interruptible sleep, as at a lock of their own") {}
  const Sleeper sleeper(is_in_kernel);
  Turns turns;
  turns.start();
  uint64_t node = 7;
  // At a new inode, the sleeper writes and syncs, and then another thread does.
  const auto is_noticed = [&] {
    for (const uint32_t thread : {sleeper.id(), uint32_t{1}}) {
      for (const bool is_sync : {false, true}) turns.asked(node, thread, is_sync, boot_ns());
      turns.answering();
    }
    node++;
    usleep(1000);
    return turns.is_contended(boot_ns());
  };
  bool noticed = false;
  for (int i = 0; i < (is_in_kernel ? 30'000 : 200) && !noticed; i++) noticed = is_noticed();
  CHECK(noticed == is_in_kernel);
}
