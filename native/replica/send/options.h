#pragma once
#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include "replica/send/rejoin.h"
#include "replica/wire/channel.h"

namespace holdfast::replica {

class WatermarkFile;

/** The settings of a link (link.h). They do not change after its start. */
struct LinkOptions {
  std::string peer;  // "ADDR:PORT"
  std::string from;  // the source address as "ADDR:0", or empty if the kernel chooses
  TlsFiles tls;
  bool strict = false;              // each change waits until the peer has received it
  bool second = false;              // async="second": a sync needs only the peer's receipt
  int64_t send_timeout_ms = 30000;  // a peer that is silent for this long is disconnected
  int64_t lock_timeout_ms = 3000;   // after this long without a connection: event `peer state=lost`
  uint8_t set[16] = {};
  uint32_t node = 0;
  uint32_t volumes = 1;
  uint64_t epoch = 0;  // for new records, unless the superblock has a higher one
  // only `alone` lets this server go on without the peer, even if that failed
  bool decided = false;
  int send_buffer = 0;  // SO_SNDBUF in bytes; 0 = 2 MiB
  /** Receives the bodies of `differs` frames (verify.h), on the link's thread. */
  std::function<void(std::span<const uint8_t>)> differs;
  /**
   * Receives the LSN up to which the peer has everything durably, while it follows. For a distant
   * copy this is an LSN of the main stream, and it is passed on only once it is saved in the copy's
   * superblock on this server. Called on the link's thread.
   */
  std::function<void(Lsn)> peer_has;
  /** This is the link of a distant copy, whose superblock always says that no peer is required. */
  bool distant = false;
  /** Distant copy: shortest time between two saves of the superblock. */
  int64_t note_ms = 1000;
  /**
   * Distant copy: makes the main stream report where it is (`reached`). Called on the link's
   * thread.
   */
  std::function<void()> compare_streams;
  /**
   * Distant copy: returns true if marks are kept only until this copy has what they cover. Called
   * on the link's thread.
   */
  std::function<bool()> marks_wait;
  /**
   * The 99th percentile of the application's change latency over the last second, or 0 if there
   * were no changes. May be called from any thread.
   */
  std::function<int64_t()> change_p99_ns;
  /**
   * If null, there are no resyncs: a peer that needs more than the ring has is refused, and after
   * `alone` this server never connects to the peer again.
   */
  Rejoining* rejoining = nullptr;
  /** Shared by all links of a primary. If null, no watermarks are kept or compared. */
  WatermarkFile* watermarks = nullptr;
};

}  // namespace holdfast::replica
