#pragma once
#include <compare>
#include <cstdint>

#include "replica/wire/record.h"

/**
 * Watermarks reveal a server whose disks have gone back to an earlier state. By itself, a restored
 * snapshot looks exactly like a loss of power. So a primary saves how far each copy has
 * acknowledged its stream, and only then tells that copy, which saves it too. A loss of power never
 * takes a server back behind what another one knows about it, but a snapshot does.
 */
namespace holdfast::replica {

/** The place of a record in a stream. */
struct Position {
  uint64_t epoch = 0;
  Lsn lsn = 0;

  static Position of(const Tail& tail) { return {tail.epoch, tail.lsn}; }
  auto operator<=>(const Position&) const = default;
};

/** How far the stream between this server and another one has got. */
struct Watermark {
  uint64_t node = 0;
  Position at;

  bool operator==(const Watermark&) const = default;
};

/** The watermarks of a server, as they are saved and sent. */
struct Watermarks {
  Position shared;     // both servers of the mirror had everything up to here
  Position promoted;   // what this copy had when it last changed from secondary to primary
  Watermark received;  // what its last primary has saved about the stream to this copy
  Watermark sent[16];  // what other copies have acknowledged to this server
  /** The epoch since which this copy and another one are in conflict (`older`), or 0. */
  uint64_t conflict = 0;

  Position sent_to(uint64_t node) const {
    for (const Watermark& one : sent) {
      if (one.node == node) return one.at;
    }
    return {};
  }
  bool operator==(const Watermarks&) const = default;
};
static_assert(sizeof(Watermarks) == 448);

}  // namespace holdfast::replica
