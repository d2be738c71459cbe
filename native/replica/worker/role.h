#pragma once
#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "replica/state/ids.h"
#include "replica/state/shared.h"
#include "replica/wire/events.h"
#include "replica/worker/addresses.h"
#include "replica/worker/control.h"
#include "replica/worker/store.h"

/** What a worker does after `open`: one of three roles, each in its own file. */
namespace holdfast::replica {

/**
 * Why something was refused: a code for the control line, and a sentence. If there is no code,
 * nothing was refused.
 */
struct Failure {
  std::string code;
  std::string text;

  bool failed() const { return !code.empty(); }
  static Failure of(int error, const std::string& text);
  static Failure of(const char* code, const std::string& text) { return {code, text}; }
};

enum class RoleKind : uint32_t { none = 0, prim = 1, second = 2, mount = 3 };

/** How a role leaves its directories. */
enum class Leaving {
  plain,         // the module stops
  guarded,       // they stay read-only (guard.h)
  to_next_role,  // the same, and this process opens another role at once
  as_found,      // the role could not be opened
};

inline constexpr size_t max_distant = 4;

/** The values of an `open` line. */
struct OpenLine {
  RoleKind role = RoleKind::none;
  uint8_t set[16] = {};
  uint32_t node = 0;
  uint64_t epoch = 0;
  std::string state;              // folder with super, journal and ids
  std::string journaldir;         // another folder for the journal, or empty
  std::vector<std::string> dirs;  // real paths
  Addresses addresses;
  std::string cert, key, ca;      // PEM files
  bool async_second = false;      // async="second": received is enough
  bool strict = false;            // ack="strict"
  bool exported = false;          // export="on"
  uint32_t reserved = 0;          // see ServerOptions
  uint64_t ring = 0;              // bytes, 0 = the size that the holder was started with
  uint64_t journal = 256u << 20;  // bytes
  uint32_t sendtimeout_ms = 30'000;
  uint32_t locktimeout_ms = 3'000;
  uint32_t threads = 8;       // for each directory, to read requests
  uint32_t marks = 1u << 14;  // prim: marks in one generation (marks.h)
  uint64_t resyncrate = 0;    // prim: limit of a resync in bytes per second, 0 = none
  bool fullsync = false;      // second: forget the history and get a first copy
  bool discard = false;       // second: roll back what was acknowledged alone (loser of a fork)
  bool force = false;         // prim: even if the copy failed, is outdated or is in a resync
  bool decided = false;  // prim: only `alone` lets it go on without the peer, even if that failed
  bool watch = false;    // look out for writes that bypass the engine (bypass.h)
  std::vector<std::string> contexts;  // for SELinux: none, or one for each of `dirs`, maybe empty
  std::vector<std::string> skip;
  std::vector<std::string> tocheck;  // paths that must exist, such as one on a separate mount
};

/** Reads the values of the line. Fails with EINVAL and a text that says what is wrong. */
Failure parse_open(const Request& request, OpenLine& out);

/** Reads a `readdress` line for the role that `open` began. Fails like `parse_open`. */
Failure parse_readdress(const Request& request, const OpenLine& open, Addresses& out);

/** What a role works with. All of it must outlive the role. */
struct RoleContext {
  Events& events;
  Store& store;
  Shared* shared;
  uint8_t* arena;  // the memory of the ring
  std::string name;
  /**
   * A new worker resumes the role of the previous one: the mounts are there, and the descriptors
   * were kept.
   */
  bool resume = false;
  /**
   * The table of ids that a secondary leaves to the next role of this process, or null. Reading it
   * again would make a takeover grow with the number of files.
   */
  std::shared_ptr<Ids>& handed_ids;

  /** Returns that table, or else a new object. Either must be opened. */
  std::shared_ptr<Ids> take_ids() {
    return handed_ids ? std::move(handed_ids) : std::make_shared<Ids>();
  }
};

class Role {
 public:
  virtual ~Role() = default;
  /** Takes the role. If this fails, the caller must call `close`, which undoes what was done. */
  virtual Failure open() = 0;
  /** Ends the role in an orderly way. Even if this fails, the role is gone. */
  virtual Failure close(Leaving how) = 0;
  /** May be called from any thread, even while `open` or `close` is running. */
  virtual void status(Line& line) const = 0;
  virtual Failure alone(uint64_t epoch);
  virtual Failure joined(uint64_t epoch);
  virtual Failure verify();
  /** `name` is one of `speed_names`. */
  virtual Failure set_speed(std::string_view name);
  /** Uses other addresses from now on. After a failure it keeps the present ones. */
  virtual Failure readdress(const Addresses& addresses);
  virtual Failure cut(uint32_t ms);
  /** Has the secondary work off its backlog now, and does not wait for that. */
  virtual void ask_checkpoint() {}
  virtual Failure give_up(uint32_t ms);
};

std::unique_ptr<Role> make_role(RoleContext context, const OpenLine& line);
std::unique_ptr<Role> make_mount_role(RoleContext context, const OpenLine& line);
std::unique_ptr<Role> make_prim_role(RoleContext context, const OpenLine& line);
std::unique_ptr<Role> make_second_role(RoleContext context, const OpenLine& line);

}  // namespace holdfast::replica
