#pragma once
#include <doctest/doctest.h>

#include <cstdint>
#include <cstdlib>
#include <string>

#include "test/replica_copy.h"

/**
 * Runs a test with many seeds. HOLDFAST_SEED sets the first seed, HOLDFAST_RUNS the number of runs.
 */
namespace holdfast::replica::test {

extern "C" {
// Each sanitizer's runtime defines one of these functions. This works even if this file is compiled
// without the sanitizer.
[[gnu::weak]] void __asan_init();
[[gnu::weak]] void __tsan_init();
}

/**
 * Returns the divisor for the number of runs. With a sanitizer, a third of them is enough, because
 * any run can show what it looks for.
 */
inline uint64_t one_of() {
  return __asan_init != nullptr || __tsan_init != nullptr ? 3 : 1;
}

inline uint64_t number_of(const char* variable, uint64_t otherwise) {
  const char* given = std::getenv(variable);
  return given != nullptr ? std::strtoull(given, nullptr, 10) : otherwise;
}

/** `run(seed)` returns an error, or "" if it succeeded. */
template <typename Run>
void for_seeds(uint64_t runs, Run run) {
  const uint64_t first = number_of("HOLDFAST_SEED", 1);
  const uint64_t end = first + number_of("HOLDFAST_RUNS", runs / one_of());
  for (uint64_t seed = first; seed < end; seed++) {
    const std::string outcome = run(seed);
    REQUIRE_MESSAGE(outcome == "", "HOLDFAST_SEED=" << seed);
  }
}

}  // namespace holdfast::replica::test
