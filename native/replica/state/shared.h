#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "replica/wire/record.h"

/**
 * Memory that survives the worker: a memfd that the holder keeps. It has everything that a killed
 * worker had promised: the ring of records that the peer may lack, the name changes that were under
 * way, and what the next worker needs to continue. `magic` is the version of the layout. A worker
 * that finds another value does not use the contents.
 */
namespace holdfast::replica {

inline constexpr uint64_t shared_magic = 0x3130'4d48'5346'4448;  // "HDFSHM01"
inline constexpr size_t resume_size = 64 * 1024;
inline constexpr size_t intent_slots = 64;
inline constexpr size_t intent_bytes = 2048;

/**
 * A change of names that is under way. Its request stays in the memory of requests.h until it is
 * answered.
 */
struct Intent {
  std::atomic<uint32_t> phase;  // 0 free, 1 under way, 2 done and in the ring but not answered yet
  uint32_t opcode;
  uint64_t unique;     // id of the request
  uint64_t lsn;        // set in phase 2
  uint64_t before[4];  // depends on the opcode: ids and existence before the change
  uint64_t made;       // the FileId that was reserved for a created file
  uint8_t bytes[intent_bytes - 64];
};
static_assert(sizeof(Intent) == intent_bytes);

/** Cursors count all bytes since the ring was created; the position is cursor % ring_size. */
struct RingState {
  std::atomic<uint64_t> head;  // end of the last whole record
  std::atomic<uint64_t> tail;  // everything before it is durable on the peer, or not needed
  uint64_t head_lsn, head_epoch, head_chain;  // Tail after the last record
  uint64_t tail_lsn, tail_epoch, tail_chain;  // Tail before the first record
};

struct Shared {
  uint64_t magic;
  uint64_t ring_size;          // bytes, a multiple of 4096
  std::atomic<uint32_t> role;  // 0 none, 1 prim, 2 second: the role that a new worker resumes
  uint32_t fuse_minor;         // as negotiated with the kernel
  uint64_t fuse_flags;
  uint32_t fuse_max_write;
  uint32_t resume_used;
  RingState ring;
  alignas(4096) char resume[resume_size];  // the last `open` and `readdress`, as received
  Intent intents[intent_slots];
  // The ring itself follows at sizeof(Shared), aligned to 4096 bytes.
};
static_assert(sizeof(Shared) % 4096 == 0);

}  // namespace holdfast::replica
