#include "filter/filter.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <net/if.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/clock.h"
#include "filter/pins.h"
#include "filter/sessions.h"

namespace holdfast::filter {

namespace {

const char* check(const farm_config& c) {
  if (c.vip_count > FARM_VIPS || c.rule_count > FARM_RULES || c.table_count > FARM_TABLES) {
    return "more VIPs, rules or tables than the filter holds";
  }
  if (c.me >= FARM_NODES) return "node id out of range";
  for (unsigned i = 0; i < c.vip_count; i++) {
    const farm_vip& v = c.vips[i];
    if (v.lease_slot >= FARM_LEASES || v.mode > FARM_DIRECTED ||
        (v.arp_table != FARM_NONE && v.arp_table >= c.table_count) ||
        (v.echo_table != FARM_NONE && v.echo_table >= c.table_count)) {
      return "a VIP names a lease, mode or table that does not exist";
    }
  }
  for (unsigned i = 0; i < c.rule_count; i++) {
    const farm_rule& r = c.rules[i];
    if (r.proto == 0 || r.table >= c.table_count || r.hash > FARM_ON_IPID ||
        r.port_low > r.port_high) {
      return "a rule names a protocol, table, hash or port range that does not exist";
    }
  }
  return nullptr;
}

void copy_tables(uint8_t (*to)[FARM_BUCKETS], const uint8_t (*from)[FARM_BUCKETS], unsigned count) {
  memcpy(to, from, size_t{count} * FARM_BUCKETS);
}

void remove_pins(const std::string& dir) {
  unlink((dir + "/xdp_link").c_str());
  unpin_object(dir);
  rmdir(dir.c_str());
}

}  // namespace

std::unique_ptr<Filter> Filter::open(const OpenOptions& options, std::string* why) {
  std::unique_ptr<Filter> filter(new Filter());
  filter->device_socket_ = device_socket();
  if (!read_device(filter->device_socket_, options.device, &filter->device_, why)) return nullptr;
  if (!options.tcx) {
    filter->ingress_.without_tcx();
    filter->guard_.without_tcx();
  }
  filter->chooses_ = options.hook == "auto";
  filter->wanted_ = options.hook;
  filter->settled_mtu_ = filter->device_.mtu;
  if (options.hook == "shadow") {
    return filter->open_shadow(options, why) ? std::move(filter) : nullptr;
  }
  if (options.hook == "none") {
    filter->leases_ = create_node_map(lease_map);
    filter->standby_ = create_node_map(standby_map);
    if (!load_object(options.object_path, filter->leases(), filter->standby(), &filter->object_,
                     why)) {
      return nullptr;
    }
    return filter;
  }
  if (!ensure_bpffs(options.pin_dir, &filter->mount_note_, why)) return nullptr;
  filter->dir_ = device_dir(options.pin_dir, options.device);
  if (mkdir(filter->dir_.c_str(), 0700) != 0 && errno != EEXIST) {
    *why = sentence("cannot make the folder " + filter->dir_, errno);
    return nullptr;
  }
  filter->leases_ = open_node_map(options.pin_dir, lease_map, why);
  if (!filter->leases_.valid()) return nullptr;
  filter->standby_ = open_node_map(options.pin_dir, standby_map, why);
  if (!filter->standby_.valid()) return nullptr;
  if (filter->adopt(options.object_path)) return filter;
  bool taking_over = filter->attached_;
  if (!load_object(options.object_path, filter->leases(), filter->standby(), &filter->object_,
                   why)) {
    return nullptr;
  }
  if (taking_over) {
    filter->pending_ = true;
    return filter;
  }
  if (filter->attach(why)) {
    if (filter->chooses_ || options.hook == hook_name(filter->hook_)) return filter;
    *why = filter->reasons_.empty() ? "there is no hook " + options.hook : filter->reasons_.back();
  }
  filter->detach();
  return nullptr;
}

/*
 * Returns true if everything is as a previous process of this version left it. If it returns false
 * with attached_ set, another version is attached, and stays active until the first commit.
 */
bool Filter::adopt(const std::string& object_path) {
  FarmObject found;
  // Programs that read another standby map than the heartbeat thread writes would break its
  // promises.
  bool same =
      adopt_object(dir_, object_path, &found) && map_id(found.standby.get()) == map_id(standby());
  link_ = open_pin(dir_ + "/xdp_link");
  if (link_.valid()) {
    if (!link_is_on(link_.get(), device_.index)) {
      link_.reset();
      unlink((dir_ + "/xdp_link").c_str());
      return false;
    }
    hook_ = query_xdp(device_.index).hook;
  }
  Fd& ingress = link_.valid() ? found.host : found.tc;
  ingress_.adopt(&ingress);
  guard_.adopt(&found.egress);
  const bool has_ingress = ingress_.runs(device_.index, ingress.get());
  if (!link_.valid()) {
    if (!has_ingress) return false;
    hook_ = Hook::tc;
  }
  attached_ = true;
  if (!same || !has_ingress || !guard_.runs(device_.index, found.egress.get())) return false;
  object_ = std::move(found);
  adopted_ = true;
  std::string text(object_.state.get()->reasons,
                   strnlen(object_.state.get()->reasons, FARM_REASONS_TEXT));
  for (size_t at = 0, end; (end = text.find('\n', at)) != std::string::npos; at = end + 1) {
    reasons_.push_back(text.substr(at, end - at));
  }
  return true;
}

void Filter::remember_reasons() {
  std::string text;
  for (const std::string& reason : reasons_) text += reason + "\n";
  size_t length = std::min<size_t>(text.size(), FARM_REASONS_TEXT - 1);
  memcpy(object_.state.get()->reasons, text.data(), length);
  object_.state.get()->reasons[length] = 0;
}

/*
 * Attaches the egress guard, then the filter. Both pass everything as long as no VIP is configured.
 */
bool Filter::attach(std::string* why) {
  link_.reset();
  unlink((dir_ + "/xdp_link").c_str());
  hook_ = Hook::tc;
  may_reset_ = true;
  settled_mtu_ = 0;
  attached_ = attach_guard(why) && attach_ingress(why) && pin(why);
  return attached_ && settle(why);
}

bool Filter::attach_ingress(std::string* why) {
  const Fd& program = hook_ == Hook::tc ? object_.tc : object_.host;
  return ingress_.attach(device_, program.get(), why) == 0;
}

/*
 * Attaches the egress guard. If another program's qdisc is in its place, the filter works without
 * the guard, and mend() keeps reporting that.
 */
bool Filter::attach_guard(std::string* why) {
  const int error = guard_.attach(device_, object_.egress.get(), why);
  return error == 0 || error == EBUSY;
}

std::string Filter::ingress_pin() const {
  return dir_ + (hook_ == Hook::tc ? "/farm_tc" : "/farm_host");
}

/*
 * Pins the programs, maps and links. A tcx link is pinned in place of the program that it holds. An
 * older version of ours that does not know tcx then takes the pin for that of another version and
 * replaces it, which ends the link.
 */
bool Filter::pin(std::string* why) {
  std::string note;
  if (!ensure_bpffs(dir_, &note, why)) return false;
  if (!pin_object(object_, dir_, why)) return false;
  const Fd& ingress = ingress_.link();
  const Fd& guard = guard_.link();
  return (!ingress.valid() || replace_pin(ingress.get(), ingress_pin(), why)) &&
         (!guard.valid() || replace_pin(guard.get(), dir_ + "/farm_egress", why)) &&
         (!link_.valid() || replace_pin(link_.get(), dir_ + "/xdp_link", why));
}

/*
 * Attaches everything again after the device was recreated under the same name, because the
 * attachments disappeared with the old device.
 */
bool Filter::attach_anew(std::string* why) {
  pending_ = false;
  if (attach(why)) return true;
  device_.index = 0; /* makes the next commit try again */
  return false;
}

/*
 * Replaces each program of another version by ours in one atomic step. Ours already have their
 * configuration, so no packet meets a filter without VIPs. If XDP refuses our program, tc takes
 * over before the other version's XDP program is removed.
 */
bool Filter::replace(std::string* why) {
  if (hook_ != Hook::tc) {
    std::string refusal = object_.xdp_refused;
    int error = object_.xdp.valid() ? bpf_link_update(link_.get(), object_.xdp.get(), nullptr) : 0;
    if (error != 0) {
      refusal = sentence("the XDP program on " + device_.name + " cannot be replaced", -error);
    }
    if (!refusal.empty()) {
      reasons_.push_back(refusal);
      hook_ = Hook::tc;
    }
  }
  remember_reasons();
  pending_ = !(attach_ingress(why) && attach_guard(why) && pin(why));
  if (pending_) return false;
  if (hook_ == Hook::tc) detach_xdp();
  /* The configuration is in force either way. If the move fails, mend() tries again. */
  if (settled_mtu_ != device_.mtu) settle(why);
  return true;
}

/*
 * Finds the device by its name, in case it was recreated. If no device has that name, ours may have
 * been renamed. Its pins then move to the new name, because the next process looks for them there.
 */
bool Filter::find_device(std::string* why) {
  if (read_device(device_socket_, device_.name, &device_, why)) return true;
  char name[IF_NAMESIZE];
  if (if_indextoname(static_cast<unsigned>(device_.index), name) == nullptr ||
      !read_device(device_socket_, name, &device_, why)) {
    return false;
  }
  const std::string dir = device_dir(dir_.substr(0, dir_.rfind('/')), name);
  if (dir == dir_) return true; /* not renamed: it was only unreadable for a moment */
  remove_pins(dir);             /* left by an earlier device of that name */
  if (rename(dir_.c_str(), dir.c_str()) == 0) dir_ = dir;
  return true;
}

bool Filter::commit(std::span<const uint8_t> bytes, std::string* why) {
  if (bytes.size() != sizeof(farm_config)) {
    *why = "the configuration has the size of another version";
    return false;
  }
  const farm_config& config = *reinterpret_cast<const farm_config*>(bytes.data());
  if (const char* refusal = check(config)) {
    *why = refusal;
    return false;
  }
  const int former = device_.index;
  if (!dir_.empty() && !find_device(why)) return false;
  farm_state* state = object_.state.get();
  int64_t wait = static_cast<int64_t>(state->flipped_ns) + packet_rest_ns - boot_ns();
  if (wait > 0 && wait <= packet_rest_ns) {
    timespec rest = to_timespec(wait);
    nanosleep(&rest, nullptr);
  }
  int64_t began = boot_ns();
  uint32_t idle = (state->side & 1) ^ 1;
  farm_config& next = state->config[idle];
  memcpy(&next, &config, offsetof(farm_config, flags));
  copy_tables(next.flags, config.flags, config.table_count);
  copy_tables(next.owner, config.owner, config.table_count);
  copy_tables(next.holder, config.holder, config.table_count);
  if (!dir_.empty()) memcpy(next.mac, device_.mac.data(), sizeof(next.mac));
  for (unsigned i = 0; i < next.rule_count; i++) next.rules[i].index = static_cast<__u8>(i);
  for (unsigned i = 0; i < next.vip_count; i++) {
    if (next.vips[i].mode == FARM_DIRECTED) memcpy(next.vips[i].farm_mac, next.mac, 6);
  }
  carry_since(state, idle, static_cast<uint64_t>(began));
  __atomic_store_n(&state->side, idle, __ATOMIC_RELEASE);
  int64_t ended = boot_ns();
  state->flipped_ns = static_cast<uint64_t>(ended);
  __atomic_fetch_add(&state->commits, 1, __ATOMIC_RELEASE);
  last_copy_ns_ = ended - began;
  if (device_.index != former) return attach_anew(why);
  return pending_ ? replace(why) : true;
}

bool Filter::counters(farm_counters* sum, std::string* why) const {
  memset(sum, 0, sizeof(*sum));
  int cpus = libbpf_num_possible_cpus();
  std::vector<farm_counters> each(cpus > 0 ? static_cast<size_t>(cpus) : 0);
  __u32 zero = 0;
  if (each.empty() || bpf_map_lookup_elem(object_.counters.get(), &zero, each.data()) != 0) {
    *why = sentence("cannot read the filter's counters", errno);
    return false;
  }
  for (const farm_counters& cpu : each) {
    for (unsigned i = 0; i < FARM_REASON_COUNT; i++) sum->reasons[i] += cpu.reasons[i];
    for (unsigned i = 0; i < FARM_RULES; i++) {
      sum->rules[i].accepted += cpu.rules[i].accepted;
      sum->rules[i].dropped += cpu.rules[i].dropped;
    }
  }
  return true;
}

farm_claim Filter::claim(uint32_t vip) const {
  const farm_state* state = object_.state.get();
  if (vip >= FARM_VIPS) return {};
  farm_claim claim{};
  claim.at_ns = __atomic_load_n(&state->claims[vip].at_ns, __ATOMIC_ACQUIRE);
  memcpy(claim.mac, state->claims[vip].mac, sizeof claim.mac);
  // A claim before that time may concern another address that had this index.
  const uint64_t since = state->flipped_ns + static_cast<uint64_t>(packet_rest_ns);
  return claim.at_ns > since ? claim : farm_claim{};
}

void Filter::detach() {
  if (dir_.empty()) return;
  detach_xdp();
  ingress_.detach(device_.index);
  guard_.detach(device_.index);
  remove_pins(dir_);
  attached_ = false;
}

}  // namespace holdfast::filter
