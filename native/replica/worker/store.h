#pragma once
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "common/fd.h"
#include "common/result.h"

/**
 * Keeps the descriptors that must survive the worker: the holder has them too. Worker and holder
 * talk over a SOCK_SEQPACKET pair. Each message is a StoreHead with at most one descriptor
 * (SCM_RIGHTS).
 */
namespace holdfast::replica {

enum class StoreVerb : uint32_t {
  keep = 1,  // to the holder, with a descriptor
  drop = 2,  // to the holder
  here = 3,  // to a new worker: a descriptor that was kept
  end = 4,   // end of the list, in both directions
  quit = 5,  // to the holder: end when this worker ends
};

enum class StoreKind : uint32_t {
  fuse = 1,       // /dev/fuse of volume `key`
  directory = 2,  // directory of volume `key`, opened before anything was mounted over it
  open_file = 3,  // an open file without a name; `key` is its FileId
  requests = 4,   // requests read from /dev/fuse but not answered yet (requests.h)
};

struct StoreHead {
  uint32_t verb;
  uint32_t kind;
  uint64_t key;
};
static_assert(sizeof(StoreHead) == 16);

struct StoreMessage {
  StoreVerb verb = StoreVerb::end;
  StoreKind kind = StoreKind::fuse;
  uint64_t key = 0;
  Fd fd;
};

/**
 * The most descriptors that can be kept. More are refused with ENFILE, and the caller counts them.
 */
inline constexpr size_t max_kept = 60'000;

/** How long the holder lets messages gather after it has read some. */
inline constexpr int store_gather_ms = 2;

/** Creates a pair of sockets for the store, both close-on-exec. */
Result<std::pair<Fd, Fd>> store_pair();

/**
 * Sends one message. `fd` still belongs to the caller; -1 = none. Returns 0 or errno (EPIPE if the
 * other end is closed).
 */
int store_send(int socket, StoreVerb verb, StoreKind kind, uint64_t key, int fd);

/**
 * Receives one message. Returns 0 or errno: EPIPE if the other end is closed and nothing is left,
 * EBADMSG if it is not a message of this protocol, EAGAIN if there is none and `wait` is false.
 */
int store_receive(int socket, bool wait, StoreMessage& out);

/**
 * Descriptors by kind and key. They are in the order of kinds, so a FUSE session comes before its
 * files.
 */
using Kept = std::map<std::pair<StoreKind, uint64_t>, Fd>;

/**
 * The worker's side of the store. It has a copy of everything, so that a holder that died can be
 * replaced. All methods may be called from any thread.
 */
class Store {
 public:
  explicit Store(Fd socket) : socket_(std::move(socket)) {}

  /** Receives what the holder has, at the start of the worker. Returns 0 or errno. */
  int load();
  /**
   * Keeps a copy of `fd` here and with the holder. Returns ENFILE if there are too many. A dead
   * holder is not an error, because the next one will get the copy.
   */
  int keep(StoreKind kind, uint64_t key, int fd);
  void drop(StoreKind kind, uint64_t key);
  /** Drops all descriptors of a kind. */
  void drop_all(StoreKind kind);
  /** Returns a copy of a kept descriptor, or an invalid one if there is none. */
  Fd get(StoreKind kind, uint64_t key) const;
  /** Calls `each(key, fd)` for all descriptors of a kind. They still belong to the store. */
  template <typename Each>
  void for_each(StoreKind kind, Each each) const {
    std::lock_guard lock(mutex_);
    for (const auto& [name, fd] : kept_)
      if (name.first == kind) each(name.second, fd.get());
  }
  size_t count() const;
  /** Sends everything to a new holder. */
  int replace(Fd socket);
  /** Tells the holder to end with this worker. */
  int quit();

 private:
  mutable std::mutex mutex_;
  Fd socket_;
  Kept kept_;
};

}  // namespace holdfast::replica
