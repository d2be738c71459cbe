#pragma once
#include <string>

#include "witness/failure.h"

/** What the witness has to do with systemd. */
namespace holdfast::witness {

/**
 * Enables and starts holdfast-witness.service. Does nothing, and leaves `started` false, unless
 * systemd runs, has that unit, and `state` is its directory. A running witness finds new clusters
 * by itself, so it is restarted only if `keys_replaced` is set. Sets `changed` if the unit was not
 * running or not enabled.
 */
Trouble start_unit(const std::string& state, bool keys_replaced, bool& started, bool& changed);

/** Tells the service manager, if there is one, that the witness is listening. */
void notify_ready();

}  // namespace holdfast::witness
