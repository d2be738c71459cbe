/*
 * Restores what others remove from a filter in use: a network manager may delete the device's
 * qdiscs, an administrator may detach a program or empty /sys/fs/bpf, and the device may be
 * recreated.
 */
#include <linux/bpf.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "filter/filter.h"
#include "filter/pins.h"
#include "filter/veth.h"

namespace holdfast::filter {

namespace {

/* Most checks need a descriptor. Without one, they would report intact parts as missing. */
bool can_check() {
  return device_socket().valid();
}

}  // namespace

bool Filter::decides() const {
  if (dir_.empty() || device_.index == 0) return false;
  if (hook_ != Hook::tc) return link_.valid() && link_is_on(link_.get(), device_.index);
  return !can_check() || ingress_.runs(device_.index, object_.tc.get());
}

/* Commits the active configuration again, because the device has a new index or MAC address. */
bool Filter::commit_again(std::string* why) {
  const farm_state* state = object_.state.get();
  std::vector<uint8_t> same(sizeof(farm_config));
  memcpy(same.data(), &state->config[state->side & 1], same.size());
  return commit(same, why);
}

bool Filter::pinned() const {
  const std::string pin_dir = dir_.substr(0, dir_.rfind('/'));
  const auto is_pinned = [&](const NodeMap& kind, int map) {
    const Fd found = open_pin(pin_dir + "/" + kind.pin);
    return found.valid() && map_id(found.get()) == map_id(map);
  };
  if (!is_pinned(lease_map, leases()) || !is_pinned(standby_map, standby())) return false;
  if (link_.valid() && access((dir_ + "/xdp_link").c_str(), F_OK) != 0) return false;
  return object_is_pinned(object_, dir_);
}

bool Filter::mend(std::vector<std::string>* mended, std::string* why) {
  /* Another version remains active until the first commit, and its own process looks after it. */
  if (dir_.empty() || pending_) return true;
  if (!can_check()) {
    *why = sentence("the filter on " + device_.name + " cannot be checked", errno);
    return false;
  }
  const Device former = device_;
  if (!find_device(why)) return false;
  if (device_.index != former.index) {
    device_.index = former.index;
    if (!commit_again(why)) return false;
    mended->push_back("the filter itself, since the device was made anew");
  } else if (device_.mac != former.mac) {
    if (!commit_again(why)) return false;
    mended->push_back("the MAC address that it has now");
  }
  if (hook_ != Hook::tc && !decides()) {
    if (!attach(why)) return false;
    mended->push_back("its XDP program");
  }
  if (chooses_ && hook_ == Hook::xdp_native && !can_send_back(device_.index)) {
    if (!settle(why)) return false;
    mended->push_back("the way back for its answers");
  }
  if (settled_mtu_ != device_.mtu && !settle(why)) return false;
  const Fd& ingress = hook_ == Hook::tc ? object_.tc : object_.host;
  if (!ingress_.runs(device_.index, ingress.get())) {
    if (!attach_ingress(why) || !pin(why)) return false;
    mended->push_back("its tc program for what comes in");
  }
  if (!pinned()) {
    const std::string pin_dir = dir_.substr(0, dir_.rfind('/'));
    if (!pin(why) || !replace_pin(leases(), pin_dir + "/" + lease_map.pin, why) ||
        !replace_pin(standby(), pin_dir + "/" + standby_map.pin, why)) {
      return false;
    }
    mended->push_back("what is pinned in " + dir_);
  }
  /* This comes last because it may fail: another program's qdisc may be in the guard's place. */
  if (!guard_.runs(device_.index, object_.egress.get())) {
    if (guard_.attach(device_, object_.egress.get(), why) != 0 || !pin(why)) return false;
    mended->push_back("its tc program for what goes out");
  }
  return true;
}

}  // namespace holdfast::filter
