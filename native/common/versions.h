#pragma once
#include <algorithm>
#include <cstdint>

/**
 * How two programs choose the version of a protocol (docs/internals/formats.md).
 * src/system/protocol-versions.ts is the same in TypeScript.
 */
namespace holdfast {

/** The versions of a protocol that a program speaks, without a gap. The first one is 1. */
struct Versions {
  uint32_t lowest;
  uint32_t highest;

  constexpr bool has(uint32_t version) const { return lowest <= version && version <= highest; }
};

/** Returns the highest version that both speak, or 0 if there is none. */
constexpr uint32_t agree(Versions ours, Versions theirs) {
  const uint32_t version = std::min(ours.highest, theirs.highest);
  return ours.has(version) && theirs.has(version) ? version : 0;
}

}  // namespace holdfast
