#pragma once
#include "replica/state/ids.h"

namespace holdfast::replica {

/** Opens a file on the mount of the directory `root`. Returns its descriptor, or -1 and errno. */
int open_handle(int root, const Handle& handle, int flags);

}  // namespace holdfast::replica
