#pragma once
#include <cstdint>
#include <span>

#include "replica/receive/feed.h"
#include "replica/state/journal.h"

/**
 * What the secondary has received but not written yet. The stream is split into records, which are
 * checked as they arrive, in the same memory from which they are written to the journal.
 *
 *   read into room(); took(bytes); … ; begin_write(); end_write(); acknowledge; pass_on()
 *
 * The record `synced` ends a batch, and therefore a write, because the applier makes a checkpoint
 * right after it.
 */
namespace holdfast::replica {

/** A batch of this size is written without waiting for more. */
inline constexpr size_t batch_bytes = 1u << 20;
/** The smallest journal. It holds the largest batch and another one that is being applied. */
inline constexpr uint64_t min_journal = 8u << 20;

class Intake {
 public:
  Intake(Journal& journal, Feed& feed) : journal_(journal), feed_(feed) {}
  ~Intake();
  Intake(const Intake&) = delete;
  Intake& operator=(const Intake&) = delete;

  /**
   * Begins a connection. Its records must continue after the last one here, and none may have a
   * later epoch than this.
   */
  void begin(uint64_t epoch);
  /**
   * Returns where the next bytes of records go. This is never empty, provided that each batch is
   * written once full() returns true.
   */
  std::span<uint8_t> room();
  /**
   * Takes `bytes` more bytes that were read into room(). Returns false if they contain something
   * that is not a valid record or does not follow; everything before that is kept.
   */
  bool took(size_t bytes);
  /** Drops an incomplete record, because the connection is gone. */
  void cut();
  /** Drops everything that is not written yet. A write under way is completed but not passed on. */
  void clear();

  /**
   * Returns true if there is no incomplete record, or if what follows a `synced` was not parsed
   * yet.
   */
  bool whole() const { return fill_ == parsed_ || sealed_; }
  /** Bytes of complete records that wait to be written. */
  size_t waiting() const { return parsed_ - start_; }
  bool full() const { return waiting() >= batch_bytes || sealed_; }
  /**
   * Returns true if the batch ends with `synced`. After that is written, `took(0)` parses what
   * follows.
   */
  bool sealed() const { return sealed_; }
  /** Number of the resync that this `synced` ends. */
  uint64_t sealed_run() const { return sealed_run_; }
  /** Returns true if the waiting records consist mostly of large writes. */
  bool is_bulk() const { return 2 * bulk_ > waiting(); }
  /** The tail after the last complete record. */
  const Tail& received() const { return tail_; }

  /**
   * Begins to write the waiting records to the journal. The next batch may arrive meanwhile; it is
   * written after `end_write`. For `bell`, see Journal::begin_write. Returns ENOSPC if there is no
   * room yet, and then nothing has changed.
   */
  int begin_write(int bell);
  /** Waits for the write, which is durable if this returns 0. */
  int end_write() { return journal_.end_write(); }
  /** Passes the written records on to the feed. */
  void pass_on();
  /**
   * Passes the waiting records on without writing them (gaps.h). Returns false if the journal has
   * no room for their gap yet.
   */
  bool bypass();

 private:
  Journal& journal_;
  Feed& feed_;
  Feed::Buffer* buffer_ = nullptr;
  size_t start_ = 0;   // where the batch begins, a multiple of journal_block
  size_t parsed_ = 0;  // end of its complete records
  size_t fill_ = 0;    // end of the received bytes
  size_t bulk_ = 0;    // bytes of large writes in the batch
  Tail tail_;
  uint64_t epoch_ = 0;
  bool sealed_ = false;
  uint64_t sealed_run_ = 0;

  struct Written {
    Feed::Buffer* buffer = nullptr;  // null = nothing
    size_t offset = 0, size = 0;
    JournalPoint from;
  };
  void forget_written();
  Written written_;  // what was written, or is being written, for pass_on
};

}  // namespace holdfast::replica
