#pragma once
#include "replica/state/lineage.h"
#include "replica/state/super.h"
#include "replica/worker/role.h"

/** What both roles of a mirror check in the superblock. */
namespace holdfast::replica {

/**
 * Refuses a line that the superblock does not allow: another set (SET), an older epoch (EPOCH), or,
 * unless forced, a primary whose copy failed, is outdated or is in the middle of a resync (STATE).
 * `resume` means that a new worker resumes the role of the previous one. The epoch may then have
 * moved on since the line was received (because of `alone`, or of the peer).
 */
Failure check_super(const SuperState& state, const OpenLine& line, bool resume);
/** Checks only the set and the epoch, and accepts a copy in any state. */
Failure check_set(const SuperState& state, const OpenLine& line, bool resume);

/** Returns the name of a state in `status`. */
const char* name_of(DiskState state);

}  // namespace holdfast::replica
