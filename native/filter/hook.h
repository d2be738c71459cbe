#pragma once
#include <array>
#include <cstdint>
#include <functional>
#include <string>

#include "common/fd.h"

namespace holdfast::filter {

/** Where the filter is attached. */
enum class Hook { xdp_native, xdp_generic, tc };

const char* hook_name(Hook hook);

struct Device {
  std::string name;
  int index = 0;
  int mtu = 0;
  std::array<uint8_t, 6> mac{};
};

/**
 * Reads the index, MTU and MAC of a device. Fails if it is not an Ethernet device, as only those
 * can serve a farm.
 */
bool read_device(const std::string& name, Device* device, std::string* why);
/** Does the same through a socket from device_socket, so it needs no new descriptor. */
bool read_device(const Fd& socket, const std::string& name, Device* device, std::string* why);
Fd device_socket();

/** Returns the name of a device's driver as `ethtool -i` shows it, or an empty string. */
std::string driver_of(const Fd& socket, const std::string& name);

/**
 * Runs `work` while the device has an MTU of 1500. Then restores its MTU, and that of the devices
 * that the kernel has lowered with it, such as its VLANs.
 */
void with_standard_mtu(const Fd& socket, const Device& device, const std::function<void()>& work);

/** The id of the XDP program on a device (0 = none) and how it is attached. */
struct XdpState {
  uint32_t program = 0;
  Hook hook = Hook::xdp_native;
};
XdpState query_xdp(int ifindex);

/** Attaches the program with a bpf_link. The link must be pinned to outlive this process. */
Fd attach_xdp(const Device& device, int program, Hook hook, std::string* why);

uint32_t program_id(int program);

/**
 * Returns whether the link is an XDP link on this device, and not left over from a device that is
 * gone.
 */
bool link_is_on(int link, int ifindex);

/**
 * Attaches an XDP program that passes everything. The far end of a veth needs one, or else it does
 * not receive frames sent with XDP_TX. The program stays attached as long as the returned link is
 * open.
 */
Fd attach_pass(const std::string& device, std::string* why);

}  // namespace holdfast::filter
