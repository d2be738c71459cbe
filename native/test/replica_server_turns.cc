// When the server helps threads to take turns at an inode.

#include <doctest/doctest.h>

#include "common/clock.h"
#include "replica/serve/turns.h"

using holdfast::ns_per_ms;
using holdfast::ns_per_s;
using holdfast::replica::Turns;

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
