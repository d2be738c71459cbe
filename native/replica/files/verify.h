#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "replica/files/tree.h"
#include "replica/state/ids.h"
#include "replica/wire/record.h"

/**
 * `holdfast verify`: compares both copies while the application runs. The primary hashes a piece of
 * a file under the file's lock and appends the hashes as a check record. When the secondary applies
 * that record, its file is in exactly the same state, and it compares the hashes with its own.
 */
namespace holdfast::replica {

class Log;
class Locks;

inline constexpr size_t leaf_size = 64u << 10;
inline constexpr uint32_t leaves_per_check = 16;  // 1 MiB of a file per record

enum class Check : uint32_t {
  data = 1,        // leaves of a regular file; one XXH3-128 hash for each
  attributes = 2,  // type, mode, owner, device, size, mtime, link target, xattrs; one hash
  entries = 3,     // name and FileId of everything in a directory, sorted by name; one hash
  end = 4,         // the comparison is over; file = 1
};

/** Body of a check record, followed by `count` hashes of 16 bytes. */
struct CheckBody {
  uint32_t kind;    // Check
  uint32_t count;   // number of hashes
  uint64_t run;     // number of the comparison
  uint64_t offset;  // data: offset of the first leaf, a multiple of leaf_size
  uint64_t size;    // data: file size; entries: their number; end: number of files compared
};
static_assert(sizeof(CheckBody) == 32);

struct Hash {
  uint64_t low = 0, high = 0;
  bool operator==(const Hash&) const = default;
};
static_assert(sizeof(Hash) == 16);

/** A difference, or (kind `end`) the end of a comparison. Sent as the body of a `differs` frame. */
struct CheckResult {
  uint32_t kind;  // Check
  int32_t error;  // errno of a failed read; ESTALE = the file is missing; 0 = it differs
  uint64_t run;
  FileId file;
  Lsn lsn;
  uint64_t offset;       // data: offset of the first leaf that differs
  uint64_t differences;  // end: number of differences in this run
};
static_assert(sizeof(CheckResult) == 48);

/**
 * Opens a file with a separate descriptor, outside the cache, that does not change the access time.
 * Returns 0 or errno.
 */
int open_quietly(const Tree& tree, const IdEntry& entry, FileRef& out);
/**
 * Hashes at most `count` leaves from `offset` on. Sets `size` to the size of the file. Adds the
 * bytes that it read to `read`; leaves without data are not read. Returns 0 or errno.
 */
int hash_leaves(int fd, uint64_t offset, uint32_t count, std::vector<Hash>& out, uint64_t& size,
                uint64_t* read = nullptr);
/**
 * Hashes everything about a file except for its names, data and access time. Returns 0 or errno.
 */
int hash_attributes(const OpenFile& file, Hash& out);
/**
 * Hashes the names in a directory that have an id and are replicated. Returns 0 or errno, which is
 * ECANCELED if `stop` is set meanwhile.
 */
int hash_entries(const Tree& tree, const Ids& ids, const OpenFile& directory, Hash& out,
                 uint64_t& entries, const std::atomic<bool>* stop = nullptr);

/** Returns false if the bytes are not a valid check record. */
bool parse_check(std::span<const uint8_t> bytes, CheckBody& body, std::span<const uint8_t>& hashes);
/**
 * Returns true if the file matches the hashes. Otherwise, sets kind, error, file and offset of
 * `result`. If `stop` is set meanwhile, the outcome means nothing.
 */
bool compare(const Tree& tree, const Ids& ids, FileId file, const CheckBody& body,
             std::span<const uint8_t> hashes, CheckResult& result,
             const std::atomic<bool>* stop = nullptr);

struct VerifyOptions {
  uint64_t run = 1;
  uint64_t bytes_per_second = 256u << 20;  // limit for reading while the application is active
  /**
   * Returns how many requests the application has made so far. While that number stands still,
   * reading is not limited. If null, the limit always applies.
   */
  std::function<uint64_t()> requests;
  /** Returns false once the connection on which the comparison began has ended. May be null. */
  std::function<bool()> connected;
};

struct VerifyProgress {
  std::atomic<uint64_t> files{0};
  std::atomic<uint64_t> bytes{0};
  std::atomic<bool> stop{false};
};

/**
 * The primary's side: appends check records for all replicated files with an id, then an `end`
 * record. Blocks until everything is appended or `progress.stop` is set. Holds no lock for longer
 * than one record takes. Returns 0, ECANCELED if stopped, ECONNRESET if the connection has ended,
 * ENOSPC if the log had no room for `patience_ms`, or the errno of a local read.
 */
int run_verify(const Tree& tree, const Ids& ids, Locks& locks, Log& log,
               const VerifyOptions& options, VerifyProgress& progress, int patience_ms = 60'000);

}  // namespace holdfast::replica
