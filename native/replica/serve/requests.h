#pragma once
#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <vector>

#include "replica/serve/session.h"
#include "replica/wire/record.h"

/**
 * Requests that were read from the kernel and not answered yet, in memory that outlives the worker:
 * the next worker continues with them. Only the kernel knows what it still waits for
 * (Session::awaits), so nothing here is ever marked as answered. If the worker was killed while a
 * request was being copied, the partial copy is never taken for a whole request, because the kernel
 * waits for an answer only after it has copied the last byte.
 *
 * A request is in one of three places, and is put into the next one before it leaves the previous
 * one:
 *  1. the buffer into which its thread has read it;
 *  2. the requests kept for later, because there is no room in the log or on the disk;
 *  3. the answers that wait for the peer or for the disk: the change itself has been made.
 */
namespace holdfast::replica {

/** An answer that waits. If the process is killed, the next one only has to wait again. */
struct Waiting {
  enum Kind : uint32_t { none, receipt, sync_data, sync_all, commit };

  std::atomic<uint32_t> kind;
  uint32_t volume;
  uint64_t unique;
  Lsn lsn;      // receipt, commit: LSN of the change
  FileId file;  // sync_data, sync_all, commit: the file to make durable
  uint32_t reply_size;
  // The error of a sync that has failed while the answer still waits. A second attempt would
  // succeed without writing the data.
  std::atomic<int32_t> error;
  uint8_t reply[216];
};
static_assert(sizeof(Waiting) == 256);

class Requests {
 public:
  /**
   * `memory` is a memfd that outlives the process, or -1 if nothing has to. `threads` is the number
   * of readers per volume.
   */
  Requests(int memory, unsigned threads);
  ~Requests();
  Requests(const Requests&) = delete;
  Requests& operator=(const Requests&) = delete;

  /** Creates an empty memfd for this. */
  static Result<Fd> make();

  /** Returns 0, or an errno if there is no memory. */
  int error() const { return error_; }
  /** Returns true if an earlier process used this memory with the same layout. */
  bool inherited() const { return inherited_; }

  /**
   * Forgets all requests, because those of an earlier connection to the kernel are useless. Returns
   * 0 or errno.
   */
  int clear();
  /**
   * Keeps only requests for which the kernel still waits, according to `awaits` (volume, unique),
   * each in one place. Call this before any thread runs.
   */
  void inherit(size_t volumes, const std::function<bool(uint8_t, uint64_t)>& awaits);

  /** Returns the buffer, of call_bytes, into which a thread of a volume reads its requests. */
  uint8_t* buffer(uint8_t volume, unsigned thread) const;
  /**
   * Brings all pages of a buffer into memory. If one were missing while the kernel copies a request
   * to a process that is being killed, that request would fail.
   */
  static void touch(uint8_t* buffer);
  /**
   * Returns the size of the request that an earlier process left in this buffer, or 0 if there is
   * none.
   */
  size_t left_in(const uint8_t* buffer) const;
  /**
   * Returns the next answer of a volume that was waiting when an earlier process died, or nullptr.
   * Returns each of them once.
   */
  Waiting* next_left(uint8_t volume);

  /** Stores an answer that waits. Blocks while there are too many. */
  Waiting* wait(Waiting::Kind kind, uint8_t volume, uint64_t unique, Lsn lsn, FileId file,
                const void* reply, size_t size);
  /** Removes an answer that was given or was replaced by another Waiting. */
  void answered(Waiting* waiting);

  /** A request that is handled later: parked for lack of room in the log, or put off. */
  struct Kept {
    const uint8_t* bytes;
    size_t size;
    uint8_t volume;
    uint64_t at;  // cursor
  };
  /** Copies a request. Returns false if there is no room for it at present. */
  bool keep(uint8_t volume, const uint8_t* bytes, size_t size, Kept& out);
  /** Removes a request that was answered or that waits for its answer. */
  void over(const Kept& kept);
  /** Returns the requests that an earlier process had kept, the oldest first. */
  const std::vector<Kept>& left() const { return left_kept_; }

 private:
  struct Head;
  struct KeptHead;

  int give_back(const uint8_t* from, size_t size) const;
  void forget_old();
  void inherit_kept(const std::function<bool(uint8_t, uint64_t)>& is_ours);

  const unsigned threads_;
  Fd fd_;
  int error_ = 0;
  bool inherited_ = false;
  uint8_t* memory_ = nullptr;
  size_t size_ = 0;
  Head* head_ = nullptr;
  Waiting* waiting_ = nullptr;
  uint8_t* kept_ = nullptr;
  uint8_t* buffers_ = nullptr;

  std::mutex mutex_;  // protects free_ and left_waiting_
  std::condition_variable freed_;
  std::vector<uint32_t> free_;  // the lowest last, to be used first: less memory is touched
  std::vector<Waiting*> left_waiting_;

  std::mutex kept_mutex_;  // protects the cursors
  std::vector<Kept> left_kept_;
};

}  // namespace holdfast::replica
