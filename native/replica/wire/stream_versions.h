#pragma once
#include "common/versions.h"
#include "replica/wire/frames.h"

/**
 * How two engines choose the version of their stream. `hello`, `welcome` and `refuse` have the same
 * layout in all versions.
 *
 * In `hello`, `version` is the lowest version that the primary speaks, and the upper half of
 * `flags` is the highest. The secondary chooses. It names its choice in the upper half of the
 * `flags` of `welcome`, or refuses if there is no common version. In both frames, 0 in that half
 * stands for the `version` of `hello`. Commit 7f0991c sends 0 there, and ignores what it receives.
 */
namespace holdfast::replica {

inline constexpr Versions stream_versions{stream_version, 3};
inline constexpr uint32_t version_shift = 16;

/** Returns the version to speak with the primary that sent `hello`, or 0 if there is none. */
inline uint32_t version_for(const HelloBody& hello) {
  const uint32_t highest = std::max(hello.version, hello.flags >> version_shift);
  return agree(stream_versions, {hello.version, highest});
}

/** Returns the version that a secondary has chosen in answer to the `hello` of this engine. */
inline uint32_t version_in(const WelcomeBody& welcome) {
  const uint32_t chosen = welcome.flags >> version_shift;
  return chosen == 0 ? stream_versions.lowest : chosen;
}

}  // namespace holdfast::replica
