/*
 * A shadow is a second instance of the filter that is attached nowhere. It reads the leases and the
 * tables of the attached one, so a test run shows what that one decides. What the run writes, such
 * as counters and UDP sessions, stays in the shadow.
 */
#include <cstring>

#include "filter/filter.h"
#include "filter/pins.h"

namespace holdfast::filter {

bool Filter::open_shadow(const OpenOptions& options, std::string* why) {
  const Fd live_leases = open_pin(options.pin_dir + "/" + lease_map.pin);
  if (!live_leases.valid() ||
      !adopt_object(device_dir(options.pin_dir, options.device), options.object_path, &shadowed_)) {
    *why = "no filter of this version is pinned for " + options.device;
    return false;
  }
  return load_object(options.object_path, live_leases.get(), shadowed_.standby.get(), &object_,
                     why);
}

void Filter::update_shadow() {
  const farm_state* live = shadowed_.state.get();
  if (live == nullptr) return;
  farm_state* own = object_.state.get();
  /* A commit during the copy may have torn it, and causes another round. */
  for (__u32 seen; (seen = __atomic_load_n(&live->commits, __ATOMIC_ACQUIRE)) != own->commits;) {
    memcpy(own, live, sizeof(*own));
    own->commits = seen;
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
  }
}

}  // namespace holdfast::filter
