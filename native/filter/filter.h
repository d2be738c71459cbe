#pragma once
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/clock.h"
#include "filter/hook.h"
#include "filter/object.h"
#include "filter/tc.h"

namespace holdfast::filter {

/*
 * A packet spends microseconds in the program. 4 ms also covers a short pause of the CPU by a
 * hypervisor. (Waiting for an RCU grace period would be exact, but takes 16 ms.)
 */
inline constexpr int64_t packet_rest_ns = 4 * ns_per_ms;

struct OpenOptions {
  std::string device;
  std::string pin_dir;
  /** "auto" or a name from hook_name(). "none" and "shadow" neither attach nor pin anything. */
  std::string hook;
  std::string object_path;
  /** Set this to false to act as on kernels before 6.6, for tests. */
  bool tcx = true;
};

/**
 * The filter of one device: loads or adopts the BPF program, attaches it, and commits
 * configurations. Attached programs stay in the kernel when this object is destroyed; detach()
 * removes them. Not thread-safe. Functions that return false have set *why to one sentence.
 */
class Filter {
 public:
  static std::unique_ptr<Filter> open(const OpenOptions& options, std::string* why);

  const Device& device() const { return device_; }
  Hook hook() const { return hook_; }
  const std::vector<std::string>& reasons() const { return reasons_; }
  bool adopted() const { return adopted_; }

  /**
   * Moves the filter to the wanted hook, or to tc if that cannot be used; reasons() then says why.
   * While the filter has VIPs, a move that could reset the card needs `may_reset`. The filter of
   * another version moves at the first commit.
   */
  void choose(const std::string& wanted, bool may_reset);

  /**
   * Activates a configuration with a single store. The bytes must have the exact layout of
   * farm_config, and the device's MAC is filled in here. Blocks for up to 4 ms if the last commit
   * was that recent, because packets that still use the older configuration must be finished before
   * it is overwritten.
   */
  bool commit(std::span<const uint8_t> config, std::string* why);

  /**
   * Checks whether everything that the filter needs in the kernel is still there, and restores what
   * is missing: programs, links, pins, and the device's current MAC address. Also follows the MTU.
   * @param mended receives the name of each thing that was missing and has been restored.
   * @return false if something cannot be restored.
   */
  bool mend(std::vector<std::string>* mended, std::string* why);

  /**
   * Returns false while no program decides about packets on the device. No address may be open
   * then.
   */
  bool decides() const;

  /** Returns the sums over all CPUs. */
  bool counters(farm_counters* sum, std::string* why) const;

  /**
   * Returns the last other host that claimed a VIP since the current configuration was activated.
   * `vip` is the VIP's index in that configuration. `at_ns` is 0 if there was none.
   */
  farm_claim claim(uint32_t vip) const;

  /** Returns how long the last commit took to copy and activate the configuration, in ns. */
  int64_t last_copy_ns() const { return last_copy_ns_; }

  void detach();

  /** Gives a shadow (shadow.cc) the current tables. Does nothing to other filters. */
  void update_shadow();

  /** For test runs and benchmarks. */
  const FarmObject& object() const { return object_; }
  int leases() const { return leases_.get(); }
  int standby() const { return standby_.get(); }

 private:
  Filter() = default;
  bool adopt(const std::string& object_path);
  bool open_shadow(const OpenOptions& options, std::string* why);
  bool attach(std::string* why);
  bool replace(std::string* why);
  bool attach_anew(std::string* why);
  std::string against_native(const std::string& driver) const;
  Hook target(std::string* reason) const;
  bool has_vips() const;
  bool settle(std::string* why);
  bool enter_xdp(Hook hook, std::string* refusal, std::string* why);
  bool leave_xdp(std::string* why);
  bool attach_ingress(std::string* why);
  bool attach_guard(std::string* why);
  bool commit_again(std::string* why);
  bool pin(std::string* why);
  bool pinned() const;
  std::string ingress_pin() const;
  bool find_device(std::string* why);
  void detach_xdp();
  void remember_reasons();

  Device device_;
  /* Stays open, so that a process that has run out of descriptors can still close a VIP. */
  Fd device_socket_;
  std::string dir_;
  Hook hook_ = Hook::tc;
  std::vector<std::string> reasons_;
  bool adopted_ = false;
  bool attached_ = false;
  /* Says that a bpffs had to be mounted, if so. */
  std::string mount_note_;
  /* "auto" or the name of a hook. */
  std::string wanted_;
  /* False if the filter was opened at a named hook, which is then used even on a one-sided veth. */
  bool chooses_ = true;
  /* True if the next move may reset the card. */
  bool may_reset_ = false;
  /* The MTU for which the hook was chosen, or 0 if it must be chosen again. */
  int settled_mtu_ = 0;
  /* True if another version is still attached. This one replaces it at the first commit. */
  bool pending_ = false;
  int64_t last_copy_ns_ = 0;
  Fd leases_;
  Fd standby_;
  Fd link_;
  TcHook ingress_{Direction::ingress};
  TcHook guard_{Direction::egress};
  FarmObject object_;
  /* In a shadow, the attached filter, which is only read. */
  FarmObject shadowed_;
};

}  // namespace holdfast::filter
