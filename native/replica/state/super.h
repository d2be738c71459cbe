#pragma once
#include <string>

#include "common/fd.h"
#include "common/result.h"
#include "replica/state/journal.h"

/**
 * The superblock: the mirror's durable state on this server, in the file `super`. It has two slots
 * of 4 KiB, which are written in turn with O_DIRECT | O_DSYNC. Each has a sequence number and a
 * CRC-32C, and the newer intact one counts. The engine acknowledges nothing that the superblock
 * does not allow.
 */
namespace holdfast::replica {

inline constexpr size_t max_history = 128;

enum class DiskState : uint32_t {
  none = 0,          // never used
  in_sync = 1,       // has every acknowledged change of its epoch
  outdated = 2,      // complete but old: it left, or the primary went on without it
  failed = 3,        // its file system or journal failed
  inconsistent = 4,  // a resync is under way: the undo log leads back to `base`
};

/** Returns true if a position in the history fully describes what the copy has. */
inline bool is_whole(DiskState state) {
  return state == DiskState::in_sync || state == DiskState::outdated;
}

struct EpochStart {
  uint64_t epoch;
  Lsn first;         // LSN before the first record of this epoch
  uint32_t primary;  // node id
  uint32_t alone;    // 1 = acknowledged without the peer
};

struct SuperState {
  uint8_t set[16] = {};  // identity of the mirror; all zeros = none yet
  uint32_t node = 0;
  DiskState state = DiskState::none;
  uint64_t epoch = 0;
  uint32_t required_peer = 1;  // 1 = nothing is acknowledged without the peer
  uint32_t role = 0;           // the last role: 0 none, 1 prim, 2 second
  uint32_t clean = 0;          // 1 = stopped in order, nothing in flight
  JournalPoint checkpoint;     // second: everything before it is in the file system
  Tail last;                   // prim: last record known when this was written
  // Its meaning depends on the copy. A secondary that is inconsistent: where it was before the
  // resync. Outdated: since when it has been so. In sync: the end of the resync that made it so
  // (base_state 0). A primary whose peer does not follow: everything that changed after this record
  // is dirty or marked (base_state 1).
  Tail base;
  uint32_t base_state = 0;  // inconsistent: the DiskState before the resync
  // Inconsistent: number of the resync, or 0 while it is being undone. In sync: number of the
  // resync that made it so. A primary: number of the last resync that it ended.
  uint64_t resync = 0;
  uint32_t history_size = 0;
  EpochStart history[max_history] = {};
};

/** Returns true if the journal may have changes that the files lack. */
inline bool needs_journal(const SuperState& state) {
  if (state.role != 2) return state.state == DiskState::inconsistent;
  return state.clean == 0 && state.state != DiskState::none;
}

/**
 * Ties a journal outside the state folder to the superblock, because its device can be replaced or
 * restored separately. Both have the seal; the journal has it in an extra block at its end.
 */
struct Seal {
  uint64_t id = 0;     // random, or 0 if the journal has no seal
  uint64_t count = 0;  // grows with each checkpoint

  /** Returns 0 if the journal has this seal, ESTALE if it has another one, or errno. */
  int check(const std::string& journal) const;
  /** Durably gives the journal this seal. Returns 0 or errno. */
  int write(const std::string& journal) const;
};

class Super {
 public:
  /** Opens or creates the file. Fails with EBADMSG if neither slot is intact. */
  Result<bool> open(const std::string& path);
  const SuperState& state() const { return state_; }
  /**
   * Saves the state, which is durable when it returns 0. After an error it is not, and nothing may
   * be acknowledged on the strength of it.
   */
  int save(const SuperState& state);
  const Seal& seal() const { return seal_; }
  /** Durably replaces the seal. While there is one, older versions refuse the state folder. */
  int save_seal(const Seal& seal);

 private:
  int write(const SuperState& state, const Seal& seal);

  std::string journal_;
  Seal seal_;
  Fd fd_;
  uint64_t sequence_ = 0;
  SuperState state_;
};

}  // namespace holdfast::replica
