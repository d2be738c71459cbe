#pragma once
#include <doctest/doctest.h>

namespace holdfast {

enum class Privilege {
  files,      // file handles, trusted attributes, other owners and device files
  mounts,     // the same, and a mount namespace
  fuse,       // the same, and a FUSE mount
  network,    // a network namespace
  real_time,  // a real-time priority
};

/**
 * Skips a test case if this process lacks a privilege: `TEST_CASE("…" * needs(Privilege::fuse))`.
 * The user ID does not tell, so each privilege is tried once.
 */
struct needs {
  explicit needs(Privilege wanted) : privilege(wanted) {}
  /** Called by doctest. */
  void fill(doctest::TestCaseData& test) const;

  Privilege privilege;
};

}  // namespace holdfast
