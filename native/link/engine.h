#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/netlink.h"
#include "common/result.h"
#include "link/address.h"

namespace holdfast::link {

struct Device {
  int index = 0;
  std::string name;
  Mac mac{};
  /** True if the device is switched on and has a carrier. */
  bool up = false;
  uint32_t mtu = 0;
};

struct DeviceAddress {
  int index = 0;
  Address address;
  uint8_t prefix = 0;
};

/** How a MAC address was allowed. `before` means that it already was. */
enum class Allowed : uint8_t { fdb, promiscuous, before };

/**
 * Manages addresses and MAC filters of this network namespace with rtnetlink. For use by one
 * thread.
 */
class Engine {
 public:
  Result<std::vector<Device>> devices();
  Result<std::vector<DeviceAddress>> addresses();

  /**
   * Adds an address without a prefix route, and for IPv6 without duplicate address detection.
   * Succeeds if the address is already there. A `routed` one is hidden from routing daemons.
   */
  Result<int> add_address(const std::string& device, const Address& address, uint8_t prefix,
                          bool routed = false);
  /** Removes an address. Succeeds if the address or the device does not exist. */
  Result<int> remove_address(const std::string& device, const Address& address, uint8_t prefix);

  /**
   * Makes the card accept frames for an additional unicast or multicast MAC. Uses an fdb "self"
   * entry (ndo_dflt_fdb_add in net/core/rtnetlink.c), or promiscuous mode on a bridge and if the
   * driver does not support such entries. Both outlive this process.
   */
  Result<Allowed> allow_mac(const std::string& device, const Mac& mac);
  /** Undoes allow_mac. Promiscuous mode ends with the last MAC for which this engine needed it. */
  Result<int> disallow_mac(const std::string& device, const Mac& mac);

  /** Switches a device on or off, as `ip link set` does. Returns whether that changed anything. */
  Result<bool> switch_device(const std::string& device, bool on);

  /**
   * Removes the neighbours on a device whose MAC addresses the kernel does not know, and drops the
   * packets that wait for them.
   */
  Result<int> forget_unresolved(const std::string& device);

 private:
  Result<int> change_address(const std::string& device, const Address& address, uint8_t prefix,
                             bool add, const Address& peer);
  Result<int> change_fdb(int index, const Mac& mac, bool add);

  Netlink route_{NETLINK_ROUTE};
  /** For each device that this engine switched to promiscuous mode, the MACs that need it. */
  std::map<std::string, std::set<Mac>> promiscuous_;
};

/** Returns the device that an RTM_NEWLINK or RTM_DELLINK message describes. */
Device device_from(const nlmsghdr* message);
/** Returns the address that an RTM_NEWADDR or RTM_DELADDR message describes. */
DeviceAddress address_from(const nlmsghdr* message);

/** Creates a device that never has a carrier, and outlives this process. */
Result<int> add_idle_device(const std::string& device);

/** Returns the MAC of a device in this namespace. */
Result<Mac> mac_of(const std::string& device);

}  // namespace holdfast::link
