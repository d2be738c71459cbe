#pragma once
#include <string>

#include "common/result.h"

namespace holdfast::replica {

/**
 * Tries the operations for which a copy has no fallback, and returns the names of those that the
 * file system of an open root lacks, or an empty text. Fails if they cannot be tried, for example
 * because the disk is full.
 *
 * The kernel asks a file system only about a rename that would succeed, so this needs real files.
 * They are created in the orphanage, which every version hides, and removed again. Only the ctime
 * of the root changes.
 */
Result<std::string> missing_abilities(int root);

}  // namespace holdfast::replica
