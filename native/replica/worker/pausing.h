#pragma once
#include "replica/wire/pause.h"
#include "replica/worker/role.h"

namespace holdfast::replica {

/**
 * Reads `pause pid= owner= backlog= ms=`. The pause ends when either process does, or after that
 * time. However it ends, `pid` is killed, because it relies on files that do not change.
 */
Failure parse_pause(const Request& request, Pause& out);

/** Begins a pause. `role` must come from `make_second_role`. */
Failure pause_second(Role& role, Pause pause);

}  // namespace holdfast::replica
