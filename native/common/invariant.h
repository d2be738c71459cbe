#pragma once
#include <cstdio>
#include <cstdlib>

namespace holdfast {

inline void log_broken_invariant(const char* condition, const char* file, int line) {
  std::fprintf(stderr, "holdfast: internal error at %s:%d: expected %s\n", file, line, condition);
}

[[noreturn, gnu::cold]] inline void invariant_broken(const char* condition, const char* file,
                                                     int line) {
  log_broken_invariant(condition, file, line);
  std::abort();
}

}  // namespace holdfast

/**
 * Ends the process unless the condition holds, in every build. Use it only for what the program's
 * own logic guarantees, never for anything that a peer, a disk or an operator can cause.
 */
#define INVARIANT(condition) \
  ((condition) ? void() : ::holdfast::invariant_broken(#condition, __FILE__, __LINE__))
