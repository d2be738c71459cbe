#include "link/engine.h"

#include <fcntl.h>
#include <linux/ethtool.h>
#include <linux/if_addr.h>
#include <linux/if_link.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>

namespace holdfast::link {
namespace {

/** IFF_LOWER_UP from linux/if.h, which cannot be included together with net/if.h. */
constexpr unsigned lower_up = 1u << 16;

/** Prepares an ifreq for a device. Returns false if the name is not valid. */
bool name_request(const std::string& device, ifreq& request) {
  if (device.empty() || device.size() >= sizeof request.ifr_name) return false;
  std::memcpy(request.ifr_name, device.c_str(), device.size() + 1);
  return true;
}

/** Switches a flag such as IFF_PROMISC on or off. */
Result<int> set_flag(const std::string& device, int flag, bool on, bool& changed) {
  const Fd fd(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ifreq request{};
  changed = false;
  if (!name_request(device, request)) return Result<int>::failure(ENODEV, "SIOCGIFFLAGS");
  if (ioctl(fd.get(), SIOCGIFFLAGS, &request) != 0) {
    return Result<int>::failure(errno, "SIOCGIFFLAGS");
  }
  const bool is_on = (request.ifr_flags & flag) != 0;
  if (is_on == on) return Result<int>::success(0);
  request.ifr_flags = static_cast<short>(request.ifr_flags ^ flag);
  if (ioctl(fd.get(), SIOCSIFFLAGS, &request) != 0) {
    return Result<int>::failure(errno, "SIOCSIFFLAGS");
  }
  changed = true;
  return Result<int>::success(0);
}

bool is_bridge(const std::string& device) {
  const Fd fd(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ethtool_drvinfo info{};
  info.cmd = ETHTOOL_GDRVINFO;
  ifreq request{};
  request.ifr_data = reinterpret_cast<char*>(&info);
  return name_request(device, request) && ioctl(fd.get(), SIOCETHTOOL, &request) == 0 &&
         std::strcmp(info.driver, "bridge") == 0;
}

}  // namespace

Result<int> add_idle_device(const std::string& device) {
  ifreq request{};
  if (!name_request(device, request)) return Result<int>::failure(EINVAL, "TUNSETIFF");
  request.ifr_flags = static_cast<short>(IFF_TUN | IFF_NO_PI | IFF_TUN_EXCL);
  const Fd tun(open("/dev/net/tun", O_RDWR | O_CLOEXEC));
  if (!tun.valid() || ioctl(tun.get(), TUNSETIFF, &request) != 0 ||
      ioctl(tun.get(), TUNSETPERSIST, 1) != 0) {
    return Result<int>::failure(errno, "TUNSETIFF");
  }
  return Result<int>::success(0);
}

Device device_from(const nlmsghdr* message) {
  const auto* info = static_cast<const ifinfomsg*>(NLMSG_DATA(message));
  Device device;
  device.index = info->ifi_index;
  // Also check the carrier, because IFF_RUNNING follows it with a delay (net/core/link_watch.c).
  constexpr unsigned needed = IFF_UP | IFF_RUNNING | lower_up;
  device.up = (info->ifi_flags & needed) == needed;
  each_attribute(message, sizeof *info, [&](uint16_t type, const void* value, size_t size) {
    if (type == IFLA_IFNAME && size > 0) {
      device.name = std::string(static_cast<const char*>(value), size - 1);
    } else if (type == IFLA_ADDRESS && size == device.mac.size()) {
      std::memcpy(device.mac.data(), value, size);
    } else if (type == IFLA_MTU && size == sizeof device.mtu) {
      std::memcpy(&device.mtu, value, size);
    }
  });
  return device;
}

DeviceAddress address_from(const nlmsghdr* message) {
  const auto* info = static_cast<const ifaddrmsg*>(NLMSG_DATA(message));
  DeviceAddress found;
  found.index = static_cast<int>(info->ifa_index);
  found.prefix = info->ifa_prefixlen;
  bool local = false;
  // On a point-to-point device, IFA_ADDRESS is the far end. IFA_LOCAL, if present, is this end.
  each_attribute(message, sizeof *info, [&](uint16_t type, const void* value, size_t size) {
    if (type != IFA_LOCAL && (type != IFA_ADDRESS || local)) return;
    local = type == IFA_LOCAL;
    found.address = address_from(info->ifa_family, value, size);
  });
  return found;
}

Result<Mac> mac_of(const std::string& device) {
  const Fd fd(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ifreq request{};
  if (!name_request(device, request)) return Result<Mac>::failure(ENODEV, "SIOCGIFHWADDR");
  if (ioctl(fd.get(), SIOCGIFHWADDR, &request) != 0) {
    return Result<Mac>::failure(errno, "SIOCGIFHWADDR");
  }
  Mac mac;
  std::memcpy(mac.data(), request.ifr_hwaddr.sa_data, mac.size());
  return Result<Mac>::success(mac);
}

Result<std::vector<Device>> Engine::devices() {
  Message<ifinfomsg> message(RTM_GETLINK, 0);
  std::vector<Device> list;
  const Result<int> result =
      route_.dump(message.header(), "RTM_GETLINK", [&list](const nlmsghdr* each) {
        if (each->nlmsg_type == RTM_NEWLINK) list.push_back(device_from(each));
      });
  if (!result.ok()) return Result<std::vector<Device>>::failure(result.error, result.call);
  return Result<std::vector<Device>>::success(std::move(list));
}

Result<std::vector<DeviceAddress>> Engine::addresses() {
  Message<ifaddrmsg> message(RTM_GETADDR, 0);
  std::vector<DeviceAddress> list;
  const Result<int> result =
      route_.dump(message.header(), "RTM_GETADDR", [&list](const nlmsghdr* each) {
        if (each->nlmsg_type == RTM_NEWADDR) list.push_back(address_from(each));
      });
  if (!result.ok()) return Result<std::vector<DeviceAddress>>::failure(result.error, result.call);
  return Result<std::vector<DeviceAddress>>::success(std::move(list));
}

Result<int> Engine::change_address(const std::string& device, const Address& address,
                                   uint8_t prefix, bool add, const Address& peer) {
  Message<ifaddrmsg> message(add ? RTM_NEWADDR : RTM_DELADDR, add ? NLM_F_CREATE | NLM_F_EXCL : 0);
  const Result<int> index = route_.index_of(device);
  const char* call = add ? "RTM_NEWADDR" : "RTM_DELADDR";
  if (!index.ok()) return Result<int>::failure(index.error, call);
  message.body().ifa_family = address.family;
  message.body().ifa_prefixlen = prefix;
  message.body().ifa_index = static_cast<uint32_t>(index.value);
  message.attribute(IFA_LOCAL, address.bytes.data(), address.size());
  message.attribute(IFA_ADDRESS, peer.bytes.data(), peer.size());
  if (add) {
    // Duplicate address detection would delay a taken-over address by a second or more. A prefix
    // route is not needed, because the device's own address already has one.
    uint32_t flags = IFA_F_NOPREFIXROUTE;
    if (address.family == AF_INET6) {
      flags |= IFA_F_NODAD;
      // The address is deprecated from the beginning (RFC 4862, 5.5.4). It accepts connections, but
      // is never chosen as the source of connections that this server opens. Their answers could
      // reach another server, because the buckets would decide who gets them.
      const ifa_cacheinfo life{0, UINT32_MAX, 0, 0};
      message.attribute(IFA_CACHEINFO, &life, sizeof life);
    }
    message.attribute(IFA_FLAGS, &flags, sizeof flags);
  }
  return route_.request(message.header(), call);
}

// A routing daemon derives the route of an address from its peer, if it has one. FRR would
// otherwise confuse the address on the card with the offer on holdfast0. The peers are from the
// loopback and discard prefixes. IPv4 needs distinct ones, or it makes the addresses secondary.
static Address dummy_peer(Address address) {
  if (address.family == AF_INET6) address.bytes = {};
  address.bytes[0] = address.family == AF_INET6 ? 0x01 : 127;
  return address;
}

Result<int> Engine::add_address(const std::string& device, const Address& address, uint8_t prefix,
                                bool routed) {
  const Result<int> result =
      change_address(device, address, prefix, true, routed ? dummy_peer(address) : address);
  return result.error == EEXIST ? Result<int>::success(0) : result;
}

Result<int> Engine::remove_address(const std::string& device, const Address& address,
                                   uint8_t prefix) {
  Result<int> result = change_address(device, address, prefix, false, address);
  if (result.error == EADDRNOTAVAIL)
    result = change_address(device, address, prefix, false, dummy_peer(address));
  const bool gone = result.error == EADDRNOTAVAIL || result.error == ENODEV;
  return gone ? Result<int>::success(0) : result;
}

Result<int> Engine::change_fdb(int index, const Mac& mac, bool add) {
  Message<ndmsg> message(add ? RTM_NEWNEIGH : RTM_DELNEIGH, add ? NLM_F_CREATE | NLM_F_EXCL : 0);
  message.body().ndm_family = AF_BRIDGE;
  message.body().ndm_ifindex = index;
  message.body().ndm_state = NUD_PERMANENT;
  message.body().ndm_flags = NTF_SELF;
  message.attribute(NDA_LLADDR, mac.data(), mac.size());
  return route_.request(message.header(), add ? "RTM_NEWNEIGH" : "RTM_DELNEIGH");
}

Result<Allowed> Engine::allow_mac(const std::string& device, const Mac& mac) {
  const Result<int> index = route_.index_of(device);
  if (!index.ok()) return Result<Allowed>::failure(index.error, "RTM_NEWNEIGH");
  // A bridge keeps the frames for such an entry to itself, so those of its guests and of this
  // server's probes would never reach the other servers.
  const bool floods = is_bridge(device);
  if (!floods) {
    const Result<int> added = change_fdb(index.value, mac, true);
    if (added.ok()) return Result<Allowed>::success(Allowed::fdb);
    if (added.error == EEXIST) return Result<Allowed>::success(Allowed::before);
  }
  bool changed = false;
  const Result<int> result = set_flag(device, IFF_PROMISC, true, changed);
  if (!result.ok()) return Result<Allowed>::failure(result.error, result.call);
  if (changed || promiscuous_.contains(device)) promiscuous_[device].insert(mac);
  // An agent of an older version may have left the entry.
  if (floods) change_fdb(index.value, mac, false);
  return Result<Allowed>::success(changed ? Allowed::promiscuous : Allowed::before);
}

Result<int> Engine::disallow_mac(const std::string& device, const Mac& mac) {
  const Result<int> index = route_.index_of(device);
  if (!index.ok()) return index.error == ENODEV ? Result<int>::success(0) : index;
  auto needing = promiscuous_.find(device);
  if (needing == promiscuous_.end() || needing->second.erase(mac) == 0) {
    const Result<int> removed = change_fdb(index.value, mac, false);
    const bool gone = removed.error == ENOENT || removed.error == EOPNOTSUPP;
    return gone ? Result<int>::success(0) : removed;
  }
  if (!needing->second.empty()) return Result<int>::success(0);
  promiscuous_.erase(needing);
  bool changed = false;
  return set_flag(device, IFF_PROMISC, false, changed);
}

Result<int> Engine::forget_unresolved(const std::string& device) {
  const Result<int> index = route_.index_of(device);
  if (!index.ok()) return index.error == ENODEV ? Result<int>::success(0) : index;
  std::vector<Address> unresolved;
  for (const int family : {AF_INET, AF_INET6}) {
    Message<ndmsg> message(RTM_GETNEIGH, 0);
    message.body().ndm_family = static_cast<uint8_t>(family);
    const Result<int> result =
        route_.dump(message.header(), "RTM_GETNEIGH", [&](const nlmsghdr* each) {
          const auto* info = static_cast<const ndmsg*>(NLMSG_DATA(each));
          if (info->ndm_ifindex != index.value) return;
          if ((info->ndm_state & (NUD_INCOMPLETE | NUD_FAILED)) == 0) return;
          each_attribute(each, sizeof *info, [&](uint16_t type, const void* value, size_t size) {
            if (type == NDA_DST) unresolved.push_back(address_from(info->ndm_family, value, size));
          });
        });
    if (!result.ok()) return result;
  }
  for (const Address& address : unresolved) {
    Message<ndmsg> message(RTM_DELNEIGH, 0);
    message.body().ndm_family = address.family;
    message.body().ndm_ifindex = index.value;
    message.attribute(NDA_DST, address.bytes.data(), address.size());
    // It may have ended by itself in the meantime.
    const Result<int> result = route_.request(message.header(), "RTM_DELNEIGH");
    if (!result.ok() && result.error != ENOENT) return result;
  }
  return Result<int>::success(0);
}

Result<bool> Engine::switch_device(const std::string& device, bool on) {
  bool changed = false;
  const Result<int> result = set_flag(device, IFF_UP, on, changed);
  if (!result.ok()) return Result<bool>::failure(result.error, result.call);
  return Result<bool>::success(changed);
}

}  // namespace holdfast::link
