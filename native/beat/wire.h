#pragma once
#include <bit>
#include <cstddef>
#include <cstdint>

#include "beat/limits.h"
#include "common/sha256.h"
#include "common/versions.h"

/**
 * Heartbeat protocol, version 1. One datagram consists of
 *
 *   WireHeader | WireEcho x lan_count | WireModule x module_count | tag (16 bytes)
 *
 * It is little-endian without padding, and at most 1056 bytes long, which fits the smallest IPv6
 * MTU. The tag is a truncated HMAC-SHA256 of everything before it (RFC 2104, section 5). A datagram
 * is for one receiver on one network. The tag covers `to` and `lan`, so a copy that is sent to
 * another node or network is refused.
 *
 * Networks have numbers and names. Each node numbers only the networks that it is on, in the order
 * of cluster.xml, so two nodes may use different numbers for the same network. A heartbeat uses the
 * numbers of its receiver. The echo of each network also contains a key made from the network's
 * name, so the receiver can identify the network even while the two nodes have different versions
 * of cluster.xml. Software as of commit 7f0991c sends its own numbers and no keys. It accepts this
 * format as its own.
 *
 * `version` is the version of this datagram, and `highest` the highest one that its sender speaks.
 * A sender uses its lowest version until the accepted boot of the receiver has named a higher one.
 * So a later holdfastd speaks version 1 with this one, and this one has nothing to choose.
 */
namespace holdfast::beat {

static_assert(std::endian::native == std::endian::little, "the wire is little endian");

inline constexpr uint32_t wire_magic = 0x31424648;  // "HFB1"
inline constexpr uint8_t wire_version = 1;
inline constexpr Versions wire_versions{wire_version, wire_version};
inline constexpr uint8_t wire_flag_hung = 1;
/** The sender asks before it judges, and keeps its leases short. Older receivers ignore this. */
inline constexpr uint8_t wire_flag_asks = 2;
/**
 * A question or an answer, which only goes to a receiver that has set wire_flag_asks. It repeats
 * the sequence number of the last heartbeat, so that other receivers miss no number. Its send time
 * tells it from a replay.
 */
inline constexpr uint8_t wire_flag_extra = 4;
/** The receiver must answer at once. */
inline constexpr uint8_t wire_flag_question = 8;
inline constexpr size_t wire_tag_size = 16;

struct WireHeader {
  uint32_t magic;
  uint8_t version;
  uint8_t flags;
  uint8_t lan_count;
  uint8_t module_count;
  uint64_t cluster;
  uint8_t from;
  uint8_t to;
  uint8_t lan;      // the network of this datagram, as an index into the echoes
  uint8_t highest;  // commit 7f0991c sends 0, which stands for `version`, and ignores this field
  uint32_t lateness_us;         // worst lateness of the sender's timer in the last minute
  uint64_t boot;                // random number that the sender's holdfastd chose when it started
  uint64_t sequence;            // number of the heartbeat, the same on all networks
  uint64_t sent_ns;             // send time, on the sender's CLOCK_BOOTTIME
  uint64_t next_ns;             // when the sender will send the next heartbeat, on the same clock
  uint64_t echo_boot;           // boot of the receiver that the echoes refer to; 0 = none accepted
  uint64_t challenge_boot;      // boot of the receiver that was heard but is not proven; 0 = none
  uint64_t challenge_sequence;  // newest sequence number heard from that boot
};

/**
 * The last heartbeat that the sender received from the receiver on one network. A sequence of 0
 * means that there was none.
 */
struct WireEcho {
  uint64_t sequence;
  uint64_t sent_ns;  // send time of that heartbeat, on the receiver's own clock
  // Time between its arrival and this reply, to be subtracted from the round trip.
  uint32_t held_us;
  // Key of the network's name. 0 means that it is not shared, or that commit 7f0991c sent this.
  uint32_t lan_key;
};

struct WireModule {
  uint32_t key;
  uint32_t flags;
  uint64_t view_epoch;
  uint64_t view_members;
};

static_assert(sizeof(WireHeader) == 80 && offsetof(WireHeader, boot) == 24);
static_assert(offsetof(WireHeader, challenge_sequence) == 72);
static_assert(sizeof(WireEcho) == 24 && sizeof(WireModule) == 24);

inline constexpr size_t wire_min_size = sizeof(WireHeader) + sizeof(WireEcho) + wire_tag_size;
inline constexpr size_t wire_max_size = sizeof(WireHeader) + max_lans * sizeof(WireEcho) +
                                        max_modules * sizeof(WireModule) + wire_tag_size;
static_assert(wire_max_size == 1056);

/** A decoded heartbeat. */
struct Heartbeat {
  WireHeader header;
  WireEcho echoes[max_lans];
  WireModule modules[max_modules];
};

/** Why a datagram was dropped. A dropped datagram only increases a counter. */
enum class WireFault : uint8_t { none, malformed, foreign, bad_mac };

/**
 * Writes the datagram (at most wire_max_size bytes) and returns its size. Fills in `magic`,
 * `version` and `highest`. lan_count and module_count must be within their limits.
 */
size_t encode(const Heartbeat& beat, const HmacSha256& key, uint8_t* out);

/**
 * Decodes a datagram. `out` is complete if the result is `none`, and undefined otherwise. Checks,
 * in this order: size and magic (malformed), cluster (foreign), counts against the exact size
 * (malformed), and tag (bad_mac). An accepted datagram was therefore written by a holder of the
 * key.
 */
WireFault decode(const uint8_t* data, size_t size, uint64_t cluster, const HmacSha256& key,
                 Heartbeat& out);

}  // namespace holdfast::beat
