#pragma once
#include <cstdint>
#include <functional>
#include <span>

#include "replica/resync/resync.h"
#include "replica/state/marks.h"
#include "replica/wire/record.h"

/**
 * What the primary's link (link.h) needs to bring a peer back: the dirty set, the marks, and the
 * resync that states what is dirty. Implemented in rejoining.h.
 */
namespace holdfast::replica {

class Rejoining {
 public:
  virtual ~Rejoining() = default;

  // What the peer may lack. May be called from any thread; `touch` is called with the ring's lock
  // held.
  virtual void touch(const Record& record) = 0;
  /** Makes dirty what only the peer may have changed, according to its report. */
  virtual void touched(const Marked& marked) = 0;
  /** Makes dirty what this server's own marks cover, or everything if they cannot be read. */
  virtual void own_marks() = 0;
  virtual void compare_all() = 0;
  /** Makes all roots dirty, with everything in them. The copy may have files of its own. */
  virtual void first_copy(bool has_files) = 0;
  /** Returns true if files were changed without a record, so that the ring does not suffice. */
  virtual bool has_doubts() const { return false; }
  /** Makes those files dirty, for a resync that is being announced. */
  virtual void take_doubts() {}
  /** Empties the dirty set. */
  virtual void clear() = 0;
  /** Says whether the peer follows. While it does not, no marks are removed. */
  virtual void follows(bool peer) = 0;
  virtual bool nothing_dirty() const = 0;
  /** Returns false if the changes are not known in detail, so that everything counts as dirty. */
  virtual bool known() const = 0;

  // Stating what is dirty. Called by the link's thread.
  /** See Resync::start. The callbacks run on another thread. */
  virtual void start(uint64_t run, std::function<void()> whole,
                     std::function<void(int error, const char* call)> failed) = 0;
  virtual void stop() = 0;
  virtual bool missing(std::span<const uint8_t> body) = 0;
  virtual void differs(std::span<const uint8_t> body) = 0;
  virtual const ResyncProgress& progress() const = 0;
};

}  // namespace holdfast::replica
