#include "filter/tunnel.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>

#include <cerrno>

#include "filter/dump.h"
#include "filter/pins.h"

namespace holdfast::filter {

namespace {

/*
 * The source ports spread the clients over routes and receive queues. They are few, because a
 * stateful firewall keeps an entry for each port and pair of servers.
 */
constexpr uint16_t first_source_port = 49152;
constexpr uint16_t source_ports = 64;
/* The route to the other server limits the size of a packet, so the device need not. */
constexpr uint32_t device_mtu = 65000;

template <typename T>
std::string bytes_of(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

std::string attribute(uint16_t type, const std::string& value) {
  std::string bytes = bytes_of(rtattr{static_cast<uint16_t>(RTA_LENGTH(value.size())), type});
  bytes.append(value).resize(RTA_SPACE(value.size()));
  return bytes;
}

/* Sends a request about a device. Returns 0 or an errno. */
int request(uint16_t type, uint16_t flags, int index, const std::string& attributes) {
  ifinfomsg device{};
  device.ifi_index = index;
  nlmsghdr header{};
  header.nlmsg_len = static_cast<uint32_t>(NLMSG_SPACE(sizeof device) + attributes.size());
  header.nlmsg_type = type;
  header.nlmsg_flags = static_cast<uint16_t>(NLM_F_REQUEST | NLM_F_ACK | flags);
  const std::string message = bytes_of(header) + bytes_of(device) + attributes;
  const Fd socket = open_netlink(NETLINK_ROUTE);
  if (!socket.valid() || send(socket.get(), message.data(), message.size(), 0) < 0) return errno;
  return read_answer(socket.get(), [](auto) { return true; });
}

}  // namespace

bool create_vxlan(const std::string& name, uint16_t port, std::string* why) {
  const ifla_vxlan_port_range sources{htons(first_source_port),
                                      htons(first_source_port + source_ports)};
  const std::string vxlan = attribute(IFLA_VXLAN_COLLECT_METADATA, bytes_of(true)) +
                            attribute(IFLA_VXLAN_LEARNING, bytes_of(false)) +
                            attribute(IFLA_VXLAN_PORT, bytes_of(htons(port))) +
                            attribute(IFLA_VXLAN_PORT_RANGE, bytes_of(sources));
  const std::string kind = attribute(IFLA_INFO_KIND, "vxlan") + attribute(IFLA_INFO_DATA, vxlan);
  const int error =
      request(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, 0,
              attribute(IFLA_IFNAME, name + '\0') + attribute(IFLA_MTU, bytes_of(device_mtu)) +
                  attribute(IFLA_LINKINFO, kind));
  if (error == 0) return true;
  *why = error == EOPNOTSUPP ? "the kernel has no module vxlan"
         : error == EEXIST   ? "another VXLAN device uses its port"
                             : sentence("cannot create " + name, error);
  return false;
}

bool remove_device(int index, std::string* why) {
  const int error = request(RTM_DELLINK, 0, index, "");
  if (error == 0 || error == ENODEV) return true;
  *why = sentence("cannot remove the device", error);
  return false;
}

std::unique_ptr<Tunnel> Tunnel::attach(const std::string& object_path, const std::string& device,
                                       const TunnelConfig& config, std::string* why) {
  std::unique_ptr<Tunnel> tunnel(new Tunnel());
  const auto hook = [&](TcHook& at, const char* name) {
    /* A tcx link would need a pin, and no network manager looks after this device. */
    at.without_tcx();
    return at.attach(tunnel->device_, tunnel->program(name), why) == 0;
  };
  const bool done =
      read_device(device, &tunnel->device_, why) && tunnel->load(object_path, config, why) &&
      hook(tunnel->ingress_, "tunnel_ingress") && hook(tunnel->egress_, "tunnel_egress");
  return done ? std::move(tunnel) : nullptr;
}

bool Tunnel::load(const std::string& object_path, const TunnelConfig& config, std::string* why) {
  object_.reset(bpf_object__open_file(object_path.c_str(), nullptr));
  if (!object_) {
    *why = sentence("cannot read " + object_path, errno);
    return false;
  }
  const auto resize = [&](const char* name, size_t entries) {
    bpf_map* found = bpf_object__find_map_by_name(object_.get(), name);
    if (found != nullptr && entries > 0)
      bpf_map__set_max_entries(found, static_cast<__u32>(entries));
  };
  resize("paths", config.paths.size());
  resize("cards", config.cards.size());
  if (!load_programs(object_.get(), why)) return false;
  int error = 0;
  const auto put = [&](const char* name, const auto& key, const auto& value) {
    if (error == 0) error = bpf_map_update_elem(map(name), &key, &value, BPF_ANY);
  };
  put("settings", __u32{0}, config.settings);
  for (const tunnel_path& each : config.paths) put("paths", each.ends.remote, each);
  for (const auto& [vip, card] : config.cards) put("cards", vip, card);
  if (error != 0) *why = sentence("cannot fill the maps of " + device_.name, -error);
  return error == 0;
}

bool Tunnel::runs() const {
  return ingress_.runs(device_.index, program("tunnel_ingress")) &&
         egress_.runs(device_.index, program("tunnel_egress"));
}

tunnel_path Tunnel::path(const tunnel_addr& remote) const {
  tunnel_path found{};
  bpf_map_lookup_elem(map("paths"), &remote, &found);
  return found;
}

int Tunnel::program(const char* name) const {
  return bpf_program__fd(bpf_object__find_program_by_name(object_.get(), name));
}

int Tunnel::map(const char* name) const {
  return bpf_object__find_map_fd_by_name(object_.get(), name);
}

}  // namespace holdfast::filter
