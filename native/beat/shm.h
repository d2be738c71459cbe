#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "beat/limits.h"
#include "beat/model.h"
#include "beat/tally.h"
#include "common/seqlock.h"
#include "common/spsc_ring.h"
#include "common/versions.h"

/**
 * The memory that holdfastd shares with its agent: a memfd of sizeof(Shared) bytes, which holdfastd
 * creates once and passes to each agent as fd 4. src/native/beat-records.ts decodes Event and
 * Stats. The addon exports the offsets that it was built with, and a test compares them.
 */
namespace holdfast::beat {

inline constexpr uint32_t shm_magic = 0x48464d32;
/**
 * The versions of this memory and of the commands (command.h) that holdfastd serves. The agent
 * chooses among them, and uses nothing that its choice lacks. Version 2 adds the keys of networks,
 * and `spoken` in the lease of a farm. Version 3 adds the offers, and version 4 the second key. A
 * later version may append to Shared but must not move anything. The agent of commit 7f0991c,
 * however, accepts only the present size.
 */
inline constexpr Versions keeper_versions{1, 4};
inline constexpr uint32_t ring_capacity = 4096;

enum class EventKind : uint8_t { peer = 1, module = 2, lan = 3, lease = 4, fault = 5 };
enum class Reach : uint8_t { silent = 0, heard = 1, both = 2 };
enum class FaultWhat : uint8_t { bind = 1, send = 2, lease_map = 3 };

struct Event {
  EventKind kind;
  uint8_t node;    // for peer, module and lan events
  uint8_t lan;     // lan, fault
  uint8_t value;   // peer: Reach; lan: 1 = up; lease: 1 = renewing; fault: FaultWhat
  uint8_t hung;    // peer
  uint8_t why;     // lease: LeaseWhy
  uint16_t error;  // fault: errno, or 0 when the fault is over
  uint32_t key;    // module, lease
  uint32_t flags;  // module: its flags; peer: 1 = it and this node ask each other
  uint64_t at_ns;
  uint64_t boot;          // peer
  uint64_t view_epoch;    // module
  uint64_t view_members;  // module
  uint64_t heard_ns;      // peer: arrival of its newest heartbeat on any network; 0 = none
};
static_assert(sizeof(Event) == 56 && offsetof(Event, key) == 8 && offsetof(Event, at_ns) == 16);

struct StatsRow {
  uint8_t node;
  uint8_t lan;
  uint8_t up;
  uint8_t zero;
  uint32_t rtt_us;
  uint32_t jitter_us;
  uint32_t longest_burst;
  uint32_t peer_lateness_us;
  uint32_t zero2;
  uint64_t last_heard_ns;
  uint64_t received;
  uint64_t lost;
};
static_assert(sizeof(StatsRow) == 48 && offsetof(StatsRow, last_heard_ns) == 24);

inline constexpr size_t max_rows = max_nodes * max_lans;

struct Stats {
  uint64_t boot;
  uint64_t sent;
  uint64_t send_errors;
  uint64_t received;
  uint64_t bad_mac;
  uint64_t replayed;
  uint64_t malformed;
  uint64_t foreign;
  uint64_t unproven;
  uint64_t events_lost;
  uint64_t bind_retries;
  uint64_t leases_renewed;
  /** Renewals of a lease that had already expired, so that its address was silent for a moment. */
  uint64_t leases_lapsed;
  uint64_t worst_lateness_us;
  uint32_t realtime;
  uint32_t locked;
  uint32_t agent_restarts;
  uint32_t row_count;
  StatsRow rows[max_rows];
};
static_assert(offsetof(Stats, realtime) == 112 && offsetof(Stats, rows) == 128);

/** Returns how many bytes of Stats are in use. */
inline constexpr size_t stats_bytes(uint32_t row_count) {
  return offsetof(Stats, rows) + row_count * sizeof(StatsRow);
}

struct Shared {
  uint32_t magic;
  uint32_t size;
  /** keeper_versions and wire_versions of holdfastd. Commit 7f0991c leaves 0, which stands for 1.
   */
  Versions serves;
  Versions heartbeats;
  /** Boot time of the agent's last sign of life. Written by the agent. */
  alignas(64) std::atomic<uint64_t> agent_alive_ns;
  /**
   * Set by the heartbeat thread when it rings the doorbell. Cleared by the agent before it drains
   * the events.
   */
  alignas(64) std::atomic<uint32_t> rung;
  /**
   * The agent's newest announcement. It is in shared memory rather than in a command, so that it
   * takes effect even if the main thread is late. Once the agent has withdrawn something, no reply
   * to a heartbeat that arrives later still contains it.
   */
  Seqlock<Announcement> announcement;
  /** Number of the newest announcement that the heartbeat thread has applied. */
  alignas(64) std::atomic<uint64_t> announced;
  /** Ticket of the configuration in force. Before version 4, these bytes were padding. */
  std::atomic<uint64_t> configured;
  SpscRing<Event, ring_capacity> events;
  Seqlock<Stats> stats;
  Tally tally;
};
static_assert(offsetof(Shared, serves) == 8 && offsetof(Shared, agent_alive_ns) == 64);
static_assert(offsetof(Shared, events) == offsetof(Shared, announced) + 64);
static_assert(std::atomic<uint64_t>::is_always_lock_free);

}  // namespace holdfast::beat
