#pragma once
#include <string>
#include <vector>

#include "replica/state/super.h"
#include "replica/worker/role.h"

/**
 * Decides where the journal is. All other code opens `journal` in the state folder, which is either
 * the file itself or a symbolic link to a sealed one (super.h) in `journaldir`.
 */
namespace holdfast::replica {

/** Fails with JOURNALDIR if `folder` is missing or replicated. An empty name passes. */
Failure check_journal_folder(const std::string& folder, const std::vector<std::string>& dirs);

/**
 * Checks the journal before a role uses it, and moves it if the line names another folder. Fails
 * with JOURNAL if it is missing or is not this copy's latest, and with JOURNALDIR if the new folder
 * cannot take it. A primary by force gives such a journal up, and its copy then counts as failed.
 * A journal of another size is replaced, unless it may still hold changes.
 */
Failure place_journal(Super& super, const OpenLine& line, const RoleContext& context);

/** Returns why this server should wait for its journal or for `folder`. Changes nothing. */
Failure look_at_journal(const std::string& state, const std::string& folder,
                        const std::vector<std::string>& dirs, bool force);

}  // namespace holdfast::replica
