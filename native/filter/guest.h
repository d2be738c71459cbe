#pragma once
#include <cstdint>
#include <memory>
#include <string>

#include "filter/object.h"
#include "filter/tc.h"

namespace holdfast::filter {

/**
 * Ties the network devices of a virtual machine to a lease. Each device's qdisc holds the program,
 * so it outlives this object, and ends with the device.
 */
class GuestGuard {
 public:
  static std::unique_ptr<GuestGuard> load(const std::string& object_path,
                                          const std::string& pin_dir, uint32_t lease_slot,
                                          std::string* why);

  /** A guest's frames enter a tap device, but leave through a macvtap. Can be repeated. */
  bool attach(const std::string& device, Direction direction, std::string* why) const;

  /** Returns whether frames pass at this moment. */
  bool is_open() const;

 private:
  GuestGuard() = default;

  Loaded object_;
  Fd leases_;
  uint32_t slot_ = 0;
};

}  // namespace holdfast::filter
