#include "filter/hook.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <linux/ethtool.h>
#include <linux/if_link.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <vector>

#include "filter/pins.h"

namespace holdfast::filter {

namespace {

std::string xdp_refusal(const Device& device, Hook hook, int error) {
  std::string mode = hook == Hook::xdp_native ? "native" : "generic";
  switch (error) {
    case EOPNOTSUPP:
      return "the driver of " + device.name + " has no " + mode + " XDP";
    case EBUSY:
    case EEXIST:
      return device.name + " already runs another XDP program";
    case EINVAL:
    case ERANGE:
      return "the driver of " + device.name + " refuses " + mode +
             " XDP as it is set up now (MTU, queues or offloads)";
    case EPERM:
      return "this process may not attach XDP programs to " + device.name;
    default:
      return sentence(mode + " XDP on " + device.name + " failed", error);
  }
}

ifreq request_for(const std::string& name) {
  ifreq request{};
  name.copy(request.ifr_name, sizeof(request.ifr_name) - 1);
  return request;
}

int mtu_of(const Fd& socket, const std::string& name) {
  ifreq request = request_for(name);
  return ioctl(socket.get(), SIOCGIFMTU, &request) == 0 ? request.ifr_mtu : 0;
}

bool set_mtu(const Fd& socket, const std::string& name, int mtu) {
  ifreq request = request_for(name);
  request.ifr_mtu = mtu;
  return ioctl(socket.get(), SIOCSIFMTU, &request) == 0;
}

}  // namespace

const char* hook_name(Hook hook) {
  switch (hook) {
    case Hook::xdp_native:
      return "xdp-native";
    case Hook::xdp_generic:
      return "xdp-generic";
    case Hook::tc:
      break;
  }
  return "tc";
}

Fd device_socket() {
  return Fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
}

bool read_device(const std::string& name, Device* device, std::string* why) {
  return read_device(device_socket(), name, device, why);
}

bool read_device(const Fd& socket, const std::string& name, Device* device, std::string* why) {
  ifreq request{};
  if (name.empty() || name.size() >= sizeof(request.ifr_name)) {
    *why = "\"" + name + "\" is no name of a network device";
    return false;
  }
  memcpy(request.ifr_name, name.c_str(), name.size());
  if (!socket.valid() || ioctl(socket.get(), SIOCGIFINDEX, &request) != 0) {
    *why = sentence("there is no network device " + name, errno);
    return false;
  }
  device->name = name;
  device->index = request.ifr_ifindex;
  if (ioctl(socket.get(), SIOCGIFHWADDR, &request) != 0 ||
      (request.ifr_hwaddr.sa_family != ARPHRD_ETHER &&
       request.ifr_hwaddr.sa_family != ARPHRD_LOOPBACK)) {
    *why = name + " is not an Ethernet device";
    return false;
  }
  memcpy(device->mac.data(), request.ifr_hwaddr.sa_data, device->mac.size());
  device->mtu = mtu_of(socket, name);
  return true;
}

std::string driver_of(const Fd& socket, const std::string& name) {
  ethtool_drvinfo info{};
  info.cmd = ETHTOOL_GDRVINFO;
  ifreq request = request_for(name);
  request.ifr_data = reinterpret_cast<char*>(&info);
  if (ioctl(socket.get(), SIOCETHTOOL, &request) != 0) return "";
  return {info.driver, strnlen(info.driver, sizeof info.driver)};
}

void with_standard_mtu(const Fd& socket, const Device& device, const std::function<void()>& work) {
  std::vector<Device> large{device};
  if (struct if_nameindex* all = if_nameindex()) {
    for (const auto* each = all; each->if_index != 0; each++) {
      const int mtu = mtu_of(socket, each->if_name);
      if (mtu > ETH_DATA_LEN) large.push_back({.name = each->if_name, .mtu = mtu});
    }
    if_freenameindex(all);
  }
  set_mtu(socket, device.name, ETH_DATA_LEN);
  work();
  const auto restore = [&](const Device& each) {
    return mtu_of(socket, each.name) > ETH_DATA_LEN || set_mtu(socket, each.name, each.mtu);
  };
  /* A device may refuse its MTU until the one below it has been restored. */
  while (std::erase_if(large, restore) > 0) continue;
}

XdpState query_xdp(int ifindex) {
  LIBBPF_OPTS(bpf_xdp_query_opts, options);
  XdpState state;
  if (bpf_xdp_query(ifindex, 0, &options) != 0) return state;
  state.program = options.prog_id;
  if (state.program == 0) {
    state.program = options.drv_prog_id != 0 ? options.drv_prog_id : options.skb_prog_id;
  }
  state.hook = options.attach_mode == XDP_ATTACHED_SKB ? Hook::xdp_generic : Hook::xdp_native;
  return state;
}

Fd attach_xdp(const Device& device, int program, Hook hook, std::string* why) {
  XdpState there = query_xdp(device.index);
  if (there.program != 0) {
    *why = device.name + " already runs another XDP program (id " + std::to_string(there.program) +
           ")";
    return {};
  }
  LIBBPF_OPTS(bpf_link_create_opts, options,
              .flags = hook == Hook::xdp_native ? XDP_FLAGS_DRV_MODE : XDP_FLAGS_SKB_MODE);
  int fd = bpf_link_create(program, device.index, BPF_XDP, &options);
  if (fd < 0) {
    *why = xdp_refusal(device, hook, -fd);
    return {};
  }
  return Fd(fd);
}

uint32_t program_id(int program) {
  bpf_prog_info info{};
  __u32 size = sizeof(info);
  return bpf_obj_get_info_by_fd(program, &info, &size) == 0 ? info.id : 0;
}

bool link_is_on(int link, int ifindex) {
  bpf_link_info info{};
  __u32 size = sizeof(info);
  return bpf_obj_get_info_by_fd(link, &info, &size) == 0 && info.type == BPF_LINK_TYPE_XDP &&
         info.xdp.ifindex == static_cast<__u32>(ifindex);
}

Fd attach_pass(const std::string& name, std::string* why) {
  Device device;
  if (!read_device(name, &device, why)) return {};
  const bpf_insn pass[] = {
      {.code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = 0, .src_reg = 0, .off = 0, .imm = XDP_PASS},
      {.code = BPF_JMP | BPF_EXIT, .dst_reg = 0, .src_reg = 0, .off = 0, .imm = 0},
  };
  /* Without BPF_F_XDP_HAS_FRAGS (Linux 5.18), the program limits the MTU of the other end. */
  LIBBPF_OPTS(bpf_prog_load_opts, jumbo, .prog_flags = 1u << 5);
  int fd = bpf_prog_load(BPF_PROG_TYPE_XDP, "farm_pass", "GPL", pass, 2, &jumbo);
  if (fd < 0) fd = bpf_prog_load(BPF_PROG_TYPE_XDP, "farm_pass", "GPL", pass, 2, nullptr);
  const Fd program(fd);
  if (!program.valid()) {
    *why = sentence("the kernel refuses a program that passes everything", errno);
    return {};
  }
  return attach_xdp(device, program.get(), Hook::xdp_native, why);
}

}  // namespace holdfast::filter
