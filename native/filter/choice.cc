/*
 * Chooses the hook of a filter, and moves the filter there. Every move leads through tc, and the
 * new program is attached before the former one is removed, so every packet is decided.
 * docs/decisions/tc-is-the-default-hook.md says what XDP does to each driver.
 */
#include <bpf/bpf.h>
#include <unistd.h>

#include "common/clock.h"
#include "filter/filter.h"
#include "filter/pins.h"
#include "filter/veth.h"

namespace holdfast::filter {

namespace {

/* Native XDP needs a whole frame in one page, together with headroom and the kernel's own data. */
bool has_jumbo_frames(const Device& device) {
  constexpr int overhead = 596;
  return device.mtu > getpagesize() - overhead;
}

/* Returns whether the driver keeps its link while native XDP is attached or removed. */
bool keeps_link(const std::string& driver) {
  return driver == "veth" || driver == "virtio_net";
}

}  // namespace

void Filter::choose(const std::string& wanted, bool may_reset) {
  wanted_ = wanted;
  chooses_ = true;
  may_reset_ = may_reset;
  settled_mtu_ = 0;
  std::string why;
  /* If this fails, mend() tries again and reports it. */
  if (attached_ && !pending_) settle(&why);
}

/* Returns why native XDP must not be used, or an empty string. */
std::string Filter::against_native(const std::string& driver) const {
  const std::string& name = device_.name;
  if (wanted_ == "auto" && driver != "veth") {
    return "native XDP is not known to be harmless on " + name;
  }
  if (has_jumbo_frames(device_)) {
    return "the MTU of " + name + " is too large for native XDP";
  }
  if (driver == "bonding") {
    return name + " is a bond: native XDP would also answer on its standby members";
  }
  if (chooses_ && !can_send_back(device_.index)) {
    return "the other end of the veth " + name +
           " has no XDP program: what native XDP sends back would be lost";
  }
  return "";
}

/* Returns the hook at which the filter should be. Sets *reason if it is not the wanted one. */
Hook Filter::target(std::string* reason) const {
  const std::string driver = driver_of(device_socket_, device_.name);
  Hook hook = wanted_ == hook_name(Hook::xdp_generic) ? Hook::xdp_generic : Hook::tc;
  if (wanted_ == "auto" || wanted_ == hook_name(Hook::xdp_native)) {
    *reason = against_native(driver);
    if (reason->empty()) hook = Hook::xdp_native;
  }
  const bool resets =
      (hook == Hook::xdp_native) != (hook_ == Hook::xdp_native) && !keeps_link(driver);
  if (!resets || may_reset_ || !has_vips() || has_jumbo_frames(device_)) return hook;
  *reason = std::string("a change to ") + hook_name(hook) + " could reset " + device_.name +
            ", and waits until all of its modules have stopped";
  return hook_;
}

bool Filter::has_vips() const {
  const farm_state* state = object_.state.get();
  return state->config[state->side & 1].vip_count > 0;
}

/* Moves the filter to its target. If XDP is refused, it stays at tc, which is not a failure. */
bool Filter::settle(std::string* why) {
  std::string reason;
  const Hook hook = target(&reason);
  if (hook != hook_ && hook_ != Hook::tc && !leave_xdp(why)) return false;
  if (hook != hook_ && !enter_xdp(hook, &reason, why)) return false;
  settled_mtu_ = device_.mtu;
  may_reset_ = false;
  reasons_.clear();
  if (!mount_note_.empty()) reasons_.push_back(mount_note_);
  if (!reason.empty()) reasons_.push_back(reason);
  remember_reasons();
  return true;
}

bool Filter::enter_xdp(Hook hook, std::string* refusal, std::string* why) {
  if (!object_.xdp.valid()) {
    *refusal =
        object_.xdp_refused.empty() ? "the kernel refuses the XDP program" : object_.xdp_refused;
    return true;
  }
  link_ = attach_xdp(device_, object_.xdp.get(), hook, refusal);
  if (!link_.valid()) return true;
  hook_ = hook;
  /* The link must outlive this process before tc stops deciding. */
  if (!replace_pin(link_.get(), dir_ + "/xdp_link", why)) return false;
  if (has_vips()) {
    /* Packets that were already past the driver still need the tc program. */
    const timespec rest = to_timespec(packet_rest_ns);
    nanosleep(&rest, nullptr);
  }
  return attach_ingress(why) && pin(why);
}

bool Filter::leave_xdp(std::string* why) {
  const Hook former = hook_;
  hook_ = Hook::tc;
  if (!attach_ingress(why) || !pin(why)) {
    hook_ = former;
    return false;
  }
  detach_xdp();
  return true;
}

void Filter::detach_xdp() {
  /* This works even if another process has the link open, such as one of ours that is ending. */
  const auto detach = [&] { bpf_link_detach(link_.get()); };
  if (link_.valid()) {
    /*
     * In Linux 6.1, virtio_net lets the MTU grow under an XDP program, and then refuses to remove
     * the program (virtnet_xdp_set). The link would end without an error, and the program remain.
     */
    Device now;
    std::string why;
    const bool is_stuck = read_device(device_socket_, device_.name, &now, &why) &&
                          has_jumbo_frames(now) && link_is_on(link_.get(), now.index) &&
                          query_xdp(now.index).hook == Hook::xdp_native;
    if (is_stuck) {
      with_standard_mtu(device_socket_, now, detach);
    } else {
      detach();
    }
  }
  unlink((dir_ + "/xdp_link").c_str());
  link_.reset();
}

}  // namespace holdfast::filter
