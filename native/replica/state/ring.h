#pragma once
#include <functional>
#include <mutex>
#include <span>

#include "replica/state/shared.h"
#include "replica/wire/record.h"

/**
 * The primary's records, from the first one that the peer may lack to the last, in shared memory.
 * Each record is contiguous, and a pad fills the end of the ring. A record counts as soon as `head`
 * has moved past it, so a worker that dies while writing a record leaves nothing behind.
 */
namespace holdfast::replica {

/**
 * The smallest ring. It holds one record of maximum size that is being sent, another one that is
 * being made, and the unused end of a lap.
 */
inline constexpr uint64_t min_ring = 4u << 20;

/**
 * If the ring is empty, a lap ends as soon as it is this long. While the peer keeps up, the records
 * thus reuse memory that is in the processor's cache, and the rest is never even allocated.
 */
inline constexpr uint64_t short_lap = 2u << 20;

class Ring {
 public:
  /**
   * `shared` and `arena` (ring_size bytes, a multiple of 4096, at least min_ring) must stay mapped
   * while this object exists. Takes over the records of a previous worker. Fresh memory (all zeros)
   * is an empty ring after Tail{}.
   */
  Ring(Shared* shared, uint8_t* arena);

  /** Returns false if the memory does not hold a valid history. `reset` makes it usable. */
  bool intact() const { return intact_; }

  /** Starts an empty history after `tail`. There must be no open reservation. */
  void reset(const Tail& tail);

  /**
   * Reserves room. With `drop`, for a primary that is alone, the oldest records are dropped to make
   * room, unless `keep` forbids it. Returns false if there is not enough room, or if the ring could
   * never hold that much.
   */
  bool reserve(size_t bytes, bool drop = false);
  void release(size_t bytes);
  /**
   * While `all` is true, `reserve` drops no records, because somebody is reading them. Takes effect
   * before it returns.
   */
  void keep(bool all);
  /**
   * Sets the function that gets each dropped record. It is called with the ring's lock held. Set it
   * before anything can be dropped.
   */
  void set_dropped(std::function<void(const Record&)> dropped) { dropped_ = std::move(dropped); }
  /**
   * Empties the ring for a peer that continues after its end. Passes each record after `lsn` to
   * `each`, with the ring's lock held. Returns the end.
   */
  Tail skip_to_end(Lsn lsn, const std::function<void(const Record&)>& each);
  /**
   * Drops up to `most` of the oldest records, as `reserve` does to make room, but even if `keep`
   * forbids it. Nobody may be reading the ring. Returns false if the ring is empty.
   */
  bool drop(size_t most);
  /**
   * Does the same as skip_to_end for a ring that lacks changes made after its last record. The end
   * is therefore one LSN later and has this chain value, so that a copy with the last record does
   * not seem to have everything.
   */
  Tail leave_gap(uint64_t chain, const std::function<void(const Record&)>& each);
  /** Passes each record after `lsn` to `each`, with the ring's lock held. */
  void for_each(Lsn lsn, const std::function<void(const Record&)>& each) const;
  /**
   * Passes up to `most` records to `each`, with the ring's lock held, and moves `cursor` past them.
   * Starts at `cursor`, or at the first record if that is later. Returns false if there are no
   * more.
   */
  bool for_some(uint64_t& cursor, size_t most,
                const std::function<void(const Record&)>& each) const;
  /**
   * Appends a record, using a reservation. See Log::append and, for `early`, Log::append_noting.
   */
  Lsn append(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload, uint64_t epoch,
             uint64_t* early = nullptr);

  Tail last() const;
  Tail before_first() const;

  /**
   * Finds the cursor of the record after `after.lsn`. Returns false if it is not in the ring, or if
   * the chain values do not match.
   */
  bool find(const Tail& after, uint64_t& cursor) const;
  /**
   * Returns whole records from `cursor` on as one contiguous piece, with at most `limit` bytes but
   * at least one record. Skips pads. Moves `cursor` past the records and sets `end` to the LSN of
   * the last one. Returns an empty span if there are no more. The records stay readable until
   * `free_to` passes them.
   */
  std::span<const uint8_t> next(uint64_t& cursor, size_t limit, Lsn& end) const;
  /** Returns the number of bytes in use after `cursor`. Takes no lock. */
  uint64_t after(uint64_t cursor) const;
  /** Frees all records up to and including this LSN. Returns the number of bytes freed. */
  uint64_t free_to(Lsn lsn);

  uint64_t used() const;
  uint64_t size() const { return size_; }
  uint64_t turned_away() const;  // reservations refused for lack of room

 private:
  RecordHead head_at(uint64_t cursor) const;
  uint64_t lap_left(uint64_t cursor) const { return size_ - cursor % size_; }
  uint64_t skip_pad(uint64_t cursor, uint64_t head) const;
  bool adopt();
  bool fits(size_t bytes) const;
  void drop_first();
  void visit(Lsn lsn, const std::function<void(const Record&)>& each) const;
  void set_tail(uint64_t cursor, const Tail& tail);

  Shared* shared_;
  RingState& state_;
  uint8_t* arena_;
  uint64_t size_;
  bool intact_ = false;
  mutable std::mutex mutex_;
  Tail last_;          // the tail after the last record
  Tail before_first_;  // the tail before the first record
  uint64_t reserved_ = 0;
  uint64_t turned_away_ = 0;
  bool keep_ = false;
  std::function<void(const Record&)> dropped_;
};

}  // namespace holdfast::replica
