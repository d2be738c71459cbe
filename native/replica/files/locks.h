#pragma once
#include <array>
#include <cstdint>
#include <mutex>
#include <unordered_map>

#include "replica/wire/record.h"

namespace holdfast::replica {

/** What a sync of a file has to cover, and what has been synced already. */
struct SyncPoint {
  bool known = false;    // false if the last change is unknown, so it may be any record
  bool failed = false;   // a sync has failed: every later one returns EIO
  Lsn lsn = 0;           // LSN of the last change, if known
  uint64_t changes = 0;  // number of the last change
  bool clean_data = false;
  bool clean_all = false;
};

/**
 * Locks for the files, striped by FileId. Each stripe also remembers what is known about its files:
 * the last LSN, the changes since the last successful sync, and whether a sync has failed. Several
 * stripes are locked in ascending order. The memory is limited, and a file that is dropped from it
 * counts as changed (SyncPoint::known).
 */
class Locks {
 public:
  static constexpr size_t stripes = 1024;
  static constexpr size_t states_max = 64;  // per stripe

  /** Locks the stripes of up to four files. An id of 0 stands for no file. */
  class Hold {
   public:
    Hold(Locks& locks, FileId a, FileId b = 0, FileId c = 0, FileId d = 0);
    ~Hold() { unlock(); }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;
    void unlock();

   private:
    Locks& locks_;
    size_t count_ = 0;
    std::array<size_t, 4> held_{};
  };

  /**
   * Notes a change to the file. `lsn` is 0 if no record contains the change. The caller holds the
   * stripe.
   */
  void changed(FileId id, Lsn lsn);
  /**
   * Returns a number that grows with each change to the file, and whenever its state was forgotten.
   * The caller holds the stripe.
   */
  uint64_t changes(FileId id);
  /** Forgets a file that is gone. The caller holds the stripe. */
  void forget(FileId id);
  /** This function and the two below lock the stripe themselves. */
  SyncPoint sync_point(FileId id);
  /**
   * Notes that a sync that began at `point` succeeded. Returns false if another sync of the file
   * has failed meanwhile.
   */
  bool synced(FileId id, const SyncPoint& point, bool data_only);
  void failed(FileId id);

 private:
  struct State {
    Lsn lsn = 0;  // 0 = no change since this entry was created; earlier ones are unknown
    uint64_t changes = 0;
    uint64_t synced_data = 0;
    uint64_t synced_all = 0;
    bool failed = false;
  };
  struct Stripe {
    std::mutex mutex;
    std::unordered_map<FileId, State> states;
    // Numbers the changes of all files in the stripe, so that a state that was dropped and created
    // again never looks older.
    uint64_t changes = 0;
  };

  static size_t stripe_of(FileId id);
  State& state(Stripe& stripe, FileId id);

  std::array<Stripe, stripes> stripes_;
};

}  // namespace holdfast::replica
