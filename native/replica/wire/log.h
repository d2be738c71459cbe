#pragma once
#include <sys/uio.h>

#include <cstdint>
#include <span>

#include "replica/wire/record.h"

/**
 * The stream of changes as the file system server (ops_*.cc) sees it. Implemented by Link (link.h),
 * by Fanout (fanout.h) if there are distant copies, and by NullLog (null_log.h) for a directory
 * that is mounted but not replicated.
 */
namespace holdfast::replica {

/**
 * Called once, from any thread, when the wait is over. `error` is 0 or the errno for the
 * application.
 */
struct Waiter {
  void (*done)(void* context, uint64_t argument, int error) = nullptr;
  void* context = nullptr;
  uint64_t argument = 0;
};

class Log {
 public:
  virtual ~Log() = default;

  /**
   * Reserves room for records of `bytes` in total before the change is made locally, so that
   * `append` cannot fail. Returns false if there is no room; `ready` is called when it is worth
   * trying again.
   */
  virtual bool reserve(size_t bytes, const Waiter& ready) = 0;
  /** Gives back the unused part of a reservation. */
  virtual void release(size_t bytes) = 0;

  /**
   * Appends a record, using a reservation of at least record_size(payload), and returns its LSN.
   * The caller holds the locks of the files that it changes, so that the order of LSNs is the order
   * of changes.
   */
  virtual Lsn append(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload) = 0;

  /**
   * Does the same as `append`, but stores the LSN at `early`, in shared memory, before the record
   * counts. If the process is killed between the two, `early` is left with an LSN beyond the end of
   * the ring.
   */
  virtual Lsn append_noting(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload,
                            uint64_t* early) {
    const Lsn lsn = append(kind, flags, file, payload);
    *early = lsn;
    return lsn;
  }

  /** The bytes per second to which changes should be slowed down at present, or 0 for no limit. */
  virtual uint64_t allowed_rate() const { return 0; }

  /** The LSN of the last record. */
  virtual Lsn last() const = 0;

  /** Sends queued records and returns at once. Called after the application has its answer. */
  virtual void push() = 0;

  /**
   * Requests an acknowledgement of everything up to `lsn` from each server that must have it
   * (durably or just received, depending on the policy). Returns true if they all have it already;
   * otherwise `waiter` will be called. Call it before the local fdatasync, so that both run at the
   * same time.
   */
  virtual bool sync(Lsn lsn, const Waiter& waiter) = 0;
  /** Requests the same acknowledgement ahead of a `sync` that is expected. Nobody waits for it. */
  virtual void expect_sync(Lsn) {}

  /**
   * Returns true if the application may continue after a change only once the peer has received it
   * (`strict`).
   */
  virtual bool strict() const = 0;
  /**
   * Does the same as `sync`, but waits only until the peer has received the changes. Used if
   * `strict` is true.
   */
  virtual bool receipt(Lsn lsn, const Waiter& waiter) = 0;

  /**
   * Gets the peer's free space for statfs, which reports the smaller of the two sides. Returns
   * false if it is not known.
   */
  virtual bool peer_space(uint32_t volume, uint64_t& blocks, uint64_t& free_blocks,
                          uint32_t& block_size, uint64_t& files, uint64_t& free_files) = 0;

  /** Reports a local failure (of write-back or fsync) that makes this copy unfit for use. */
  virtual void local_failed(int error, const char* call) = 0;
};

}  // namespace holdfast::replica
