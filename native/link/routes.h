#pragma once
#include <string>
#include <vector>

#include "common/netlink.h"
#include "common/result.h"
#include "link/address.h"

namespace holdfast::link {

/** A route to a network, through a gateway or directly (the gateway's family is then 0). */
struct Route {
  int index = 0;
  Address to;
  uint8_t prefix = 0;
  Address gateway;
};

/** What to do with a route. `add` leaves a route to the same network as it is. */
enum class RouteChange : uint8_t { add, replace, remove };

/**
 * Keeps routing tables that apply only to packets from certain addresses of this server. For use by
 * one thread.
 */
class Routes {
 public:
  /** Returns the unicast routes of a table that lead through a single device. */
  Result<std::vector<Route>> list(uint32_t table);

  /**
   * Changes a route through `device` in a table. Returns whether anything changed. If the route to
   * remove does not exist, nothing does.
   */
  Result<bool> change_route(const std::string& device, uint32_t table, const Route& route,
                            RouteChange change);

  /** Sets whether packets from an address use a table. Returns whether that is new. */
  Result<bool> change_rule(const Address& from, uint32_t table, bool add);

 private:
  Netlink netlink_{NETLINK_ROUTE};
};

}  // namespace holdfast::link
