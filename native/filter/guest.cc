#include "filter/guest.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include <cerrno>
#include <ctime>

#include "filter/pins.h"

namespace holdfast::filter {

std::unique_ptr<GuestGuard> GuestGuard::load(const std::string& object_path,
                                             const std::string& pin_dir, uint32_t lease_slot,
                                             std::string* why) {
  const auto fail = [&](const std::string& what) { return *why = sentence(what, errno), nullptr; };
  std::unique_ptr<GuestGuard> guard(new GuestGuard());
  guard->slot_ = lease_slot;
  guard->leases_ = open_pin(pin_dir + "/" + lease_map.pin);
  if (!guard->leases_.valid()) return fail("cannot open the leases in " + pin_dir);
  guard->object_.reset(bpf_object__open_file(object_path.c_str(), nullptr));
  bpf_object* object = guard->object_.get();
  if (object == nullptr) return fail("cannot read " + object_path);
  bpf_map* leases = bpf_object__find_map_by_name(object, "leases");
  if (leases == nullptr || bpf_map__reuse_fd(leases, guard->leases_.get()) != 0)
    return fail("cannot share the leases with " + object_path);
  if (!load_programs(object, why)) return nullptr;
  const uint32_t first = 0;
  const int slot_map = bpf_object__find_map_fd_by_name(object, "lease_slot");
  if (bpf_map_update_elem(slot_map, &first, &lease_slot, BPF_ANY) != 0)
    return fail("cannot name the lease");
  return guard;
}

bool GuestGuard::attach(const std::string& name, Direction direction, std::string* why) const {
  const int program =
      bpf_program__fd(bpf_object__find_program_by_name(object_.get(), "guest_guard"));
  Device device;
  TcHook hook(direction);
  /* A tcx link would end with this process. */
  hook.without_tcx();
  return read_device(name, &device, why) &&
         (hook.runs(device.index, program) || hook.attach(device, program, why) == 0);
}

bool GuestGuard::is_open() const {
  uint64_t until_ns = 0;
  bpf_map_lookup_elem(leases_.get(), &slot_, &until_ns);
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return uint64_t(now.tv_sec) * 1'000'000'000 + uint64_t(now.tv_nsec) < until_ns;
}

}  // namespace holdfast::filter
