#pragma once
#include <cstdint>

#include "beat/model.h"
#include "common/fd.h"
#include "common/netlink.h"

namespace holdfast::beat {

/**
 * The TUN device `holdfast0`, whose entries a routing daemon announces. It carries no traffic. It
 * vanishes with this process, and the kernel removes each entry that is not renewed. An entry does
 * not make its address local. Functions that return an int return 0 or an errno.
 */
class OfferDevice {
 public:
  /** Creates the device, and repairs it if somebody has deleted it or set it down. */
  int prepare();
  void close() { tun_.reset(); }

  int renew(const SocketAddress& address, uint32_t lifetime_s);
  void withdraw(const SocketAddress& address);

 private:
  int create();
  int set_up();
  void delete_local_route(const in6_addr& address);

  Netlink netlink_{NETLINK_ROUTE};
  Fd tun_;
  int index_ = 0;
};

}  // namespace holdfast::beat
