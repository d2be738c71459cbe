#pragma once
#include <string>
#include <vector>

#include "replica/files/link_counts.h"
#include "replica/files/tree.h"
#include "replica/worker/role.h"

/**
 * Finds outside links: hard links to a file that only this server has, because they lie outside its
 * replicated directory or in a folder that is not replicated. The mounts prevent the first such
 * link to a file, so a search at the start of a role holds until its end.
 */
namespace holdfast::replica {

/** Makes the next `find_outside_links` search again. */
void suspect_outside_links(const std::string& state);

/**
 * Sets id_linked_outside, and forgets the files that have no name left in the directories. A
 * primary passes its `counts`, which this fills. Does nothing if the last search found no outside
 * link. No name may change meanwhile.
 */
void find_outside_links(const RoleContext& context, const OpenLine& line, Tree& tree, Ids& ids,
                        LinkCounts* counts);

/** Adds the names that were made past a running primary. Returns false if it cannot read them. */
bool count_links_again(const Tree& tree, const Ids& ids, LinkCounts& counts);

/**
 * Fails with LINKS if the state folder has no copy yet, and a file has names in two of the
 * directories. The peer would get two files, and each write would reach only one of them. The
 * search gives up at the boot time `until_ns`.
 */
Failure refuse_links_between(const std::string& state, const std::vector<std::string>& dirs,
                             int64_t until_ns = INT64_MAX);

}  // namespace holdfast::replica
