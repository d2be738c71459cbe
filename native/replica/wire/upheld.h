#pragma once
#include <cerrno>

#include "common/invariant.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {

/** The error of a copy that has broken an invariant. No file system returns it. */
inline constexpr int invariant_error = ENOTRECOVERABLE;

/** Logs a broken invariant. Returns true only if a test has turned the checks off. */
[[gnu::cold]] inline bool is_excused(const Faults* faults, const char* condition, const char* file,
                                     int line) {
  if (faults != nullptr && faults->unchecked) return true;
  log_broken_invariant(condition, file, line);
  return false;
}

}  // namespace holdfast::replica

/**
 * Checks an invariant of a receiving copy, in every build. If this is false, the caller fails with
 * `invariant_error`: the copy saves that it has failed and leaves, and the primary goes on alone.
 * INVARIANT would only restart the worker, with a copy that still counts as whole, and the primary
 * would wait for it.
 */
#define UPHELD(faults, condition) \
  ((condition) || ::holdfast::replica::is_excused(faults, #condition, __FILE__, __LINE__))
