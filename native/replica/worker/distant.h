#pragma once
#include <memory>
#include <string>
#include <vector>

#include "replica/send/fanout.h"
#include "replica/send/link.h"
#include "replica/state/marks.h"
#include "replica/worker/bypass.h"
#include "replica/worker/front.h"
#include "replica/worker/rejoining.h"
#include "replica/worker/role.h"

/**
 * The distant copies of a primary. They are asynchronous and exist in addition to the peer. Each
 * has a stream of its own: a ring in memory, a superblock in `STATE/distant-N`, a dirty set and a
 * resync. link_distant.cc explains why the primary never waits for one.
 */
namespace holdfast::replica {

/** How this primary's main stream begins. */
enum class MainBegins {
  anew,     // another server was the primary before, or none was
  stopped,  // it continues after its last record
  crashed,  // it continues, and the marks cover its latest changes
  changed,  // the same after an orderly stop, because others changed files
};

/**
 * The superblock of a distant copy is like a primary's, with `required_peer` 0 and no epoch alone.
 * `base` is what the copy has durably; if base_state is 1, it means the same as for the peer. After
 * an orderly stop, `checkpoint` is the end of the main stream. Its cursor is 1 while the saved
 * dirty set counts in addition to the marks.
 */
class Distant {
 public:
  /** All arguments must outlive this object. `index` starts at 0. */
  Distant(uint32_t index, const OpenLine& line, Front& front, Events& events);
  ~Distant();
  Distant(const Distant&) = delete;
  Distant& operator=(const Distant&) = delete;

  /**
   * Finds the position after which the copy's stream continues. `main` is the mirror's superblock
   * from before this primary began. Call it before new marks are created.
   */
  Failure begin(MainBegins how, const SuperState& main, uint64_t ring_bytes);
  /** Saves that position, with the epoch of `main`, which is the current superblock. */
  Failure save_beginning(const SuperState& main);
  Failure start(const LinkOptions& like, Fanout& fanout, Marks& marks);
  /**
   * Saves what the copy lacks after an orderly stop. Call it once all files are durable. `main` is
   * the end of the main stream. Returns 0 or errno; after an error the copy will be compared.
   */
  int save_end(const Tail& main);
  void status(Line& line) const;

  Link& link() { return *link_; }
  Rejoiner& rejoiner() { return rejoiner_; }
  bool started() const { return started_; }

 private:
  class Memory;
  class Tagged;

  Failure open_super();
  void go_on_after_crash();
  bool is_own(const SuperState& main) const;

  const uint32_t index_;
  const OpenLine& line_;
  const std::string folder_;
  std::unique_ptr<Tagged> events_;
  Rejoiner rejoiner_;
  Super super_;
  std::unique_ptr<Memory> memory_;
  std::unique_ptr<Ring> ring_;
  std::unique_ptr<Link> link_;
  Tail tail_;
  Lsn since_ = 0;
  bool left_ = true, anew_ = true, started_ = false;
};

/** All distant copies. If there are none, every call does nothing. */
class DistantCopies {
 public:
  DistantCopies(const OpenLine& line, Front& front, Events& events);

  bool any() const { return !all_.empty(); }
  uint32_t count() const { return static_cast<uint32_t>(all_.size()); }
  Failure begin(MainBegins how, const SuperState& main, uint64_t ring_bytes);
  Failure save_beginning(const SuperState& main);
  /**
   * Starts the links. `like` has the options that they share with the main link. From then on,
   * `log` is the one for the file server.
   */
  Failure start(Link& main, const LinkOptions& like, Marks& marks);
  Log& log() { return *fanout_; }
  void attach(Locks& locks);
  /** Returns what a primary does about writes that bypass it, for its peer and for these copies. */
  BypassHooks bypass_hooks(Front& front, Rejoiner& peer, Link& link);
  void begin_epoch(uint64_t epoch);
  void readdress(const Addresses& addresses);
  /** Returns the speed of the first copy that does not follow. See Rejoiner. */
  std::optional<Speed> speed() const;
  void set_speed(Speed speed);
  /** Ends the links, after waiting up to `drain_ms` for the copies that follow. */
  void stop(int64_t drain_ms);
  /** Calls Distant::save_end for each copy, and warns if it fails. */
  void save_end(const Tail& main);
  /** May be called from any thread once the copies are started. */
  void status(Line& line) const;

 private:
  Events& events_;
  std::vector<std::unique_ptr<Distant>> all_;
  std::unique_ptr<Fanout> fanout_;
};

}  // namespace holdfast::replica
