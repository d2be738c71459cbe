#pragma once
#include <poll.h>

#include <cstdint>
#include <deque>
#include <vector>

#include "beat/health_request.h"
#include "beat/model.h"
#include "beat/socket_deadline.h"
#include "common/fd.h"

namespace holdfast::beat {

/**
 * The port that a load balancer checks. While it is open, every HTTP request gets the same empty
 * reply. While it is closed, it stays bound, so that no other program takes it. No call blocks.
 */
class HealthPort {
 public:
  /** The unspecified IPv6 address stands for all addresses of both families. */
  explicit HealthPort(const SocketAddress& address) : address_(address) {}
  ~HealthPort() { close(); }

  /** Binds the port without listening. Returns 0 or an errno. */
  int reserve();
  /** Listens. From `until` on, the kernel ignores the port's packets. Returns 0 or an errno. */
  int open(int64_t until);
  /** Neither accepts nor refuses connections until the next open() or close(). */
  void pause() { deadline_.set(0); }
  /** Without the socket filter, the kernel would complete handshakes during a pause. */
  bool can_pause() const { return deadline_.is_attached(); }
  void close();

  /** Appends the descriptors for which serve() has something to do once they are readable. */
  void watch(std::vector<pollfd>& polled) const;
  /** Accepts and answers what is waiting. Beyond `room` connections, it ends the oldest. */
  void serve(int64_t now, size_t room);

 private:
  struct Client {
    Fd socket;
    int64_t until = 0;
    HealthRequest request{};
  };

  static bool advance(Client& client);

  SocketAddress address_;
  Fd socket_;
  SocketDeadline deadline_;
  bool listens_ = false;
  std::deque<Client> clients_;
};

}  // namespace holdfast::beat
