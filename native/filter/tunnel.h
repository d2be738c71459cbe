#pragma once
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "filter/object.h"
#include "filter/tc.h"
#include "filter/tunnel_abi.h"

namespace holdfast::filter {

/** Creates a VXLAN device, switched off, for which BPF programs choose and check the other ends. */
bool create_vxlan(const std::string& name, uint16_t port, std::string* why);

/** Removes a device together with its programs. One that is already gone is no failure. */
bool remove_device(int index, std::string* why);

struct TunnelConfig {
  tunnel_settings settings{};
  std::vector<tunnel_path> paths;
  std::vector<std::pair<tunnel_addr, tunnel_card>> cards;
};

/**
 * The programs of such a device, with one configuration that never changes. The device's qdisc
 * holds them, so they outlive this object, and the next ones replace them without losing a packet.
 */
class Tunnel {
 public:
  static std::unique_ptr<Tunnel> attach(const std::string& object_path, const std::string& device,
                                        const TunnelConfig& config, std::string* why);

  /** Returns whether both programs are still attached. */
  bool runs() const;

  /** Returns a path with its echoes. It is all zero if the address is unknown. */
  tunnel_path path(const tunnel_addr& remote) const;

 private:
  Tunnel() = default;
  bool load(const std::string& object_path, const TunnelConfig& config, std::string* why);
  int program(const char* name) const;
  int map(const char* name) const;

  Device device_;
  Loaded object_;
  TcHook ingress_{Direction::ingress};
  TcHook egress_{Direction::egress};
};

}  // namespace holdfast::filter
