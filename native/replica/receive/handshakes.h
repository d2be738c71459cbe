#pragma once
#include <poll.h>

#include <map>
#include <memory>
#include <vector>

#include "common/strangers.h"
#include "replica/wire/channel.h"

namespace holdfast::replica {

/**
 * The callers of a receiver, up to their `hello`. No call blocks, so a caller that stays silent
 * delays no other one.
 */
class Handshakes {
 public:
  Handshakes(TlsIdentity& identity, const SocketOptions& options)
      : identity_(identity), options_(options) {}

  /** Accepts one connection, and ends another one if there are too many. Returns 0 or errno. */
  int accept(int listener);
  /** Ends the connections whose time is up, and appends the others to `wait`. */
  void prepare_poll(std::vector<pollfd>& wait);
  /** Continues on a socket that is ready. Returns its channel if a member's `hello` is in it. */
  std::unique_ptr<Channel> go_on(int fd);
  void drop(int fd);

 private:
  struct Pending {
    Fd socket;  // A silent caller gets no channel, whose buffers are large.
    std::unique_ptr<Channel> channel;
  };

  TlsIdentity& identity_;
  SocketOptions options_;
  Strangers strangers_;
  std::map<int, Pending> pending_;
};

}  // namespace holdfast::replica
