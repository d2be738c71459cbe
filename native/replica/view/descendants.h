#pragma once
#include <sys/types.h>

namespace holdfast::replica {

/**
 * Sends a signal to `child` (0 = none) and all other descendants of this process, which must be a
 * subreaper. They are all stopped first, so that none takes the death of another for the end of
 * its input.
 */
void signal_descendants(pid_t child, int signal);

}  // namespace holdfast::replica
