#pragma once
#include <cstdint>
#include <string_view>

#include "common/result.h"
#include "replica/files/skip.h"
#include "replica/files/tree.h"
#include "replica/state/ids.h"

/** Gives ids to the files that are already in a directory. */
namespace holdfast::replica {

/**
 * The directory in a replicated directory's root to which the applier moves files that are in the
 * way.
 */
inline constexpr const char* orphanage_name = ".holdfast";
/** The directory in that root for files that a resync removed but must not lose (quarantine.h). */
inline constexpr const char* quarantine_name = ".holdfast-quarantine";
/** The file in that root by which a copy recognises its directory (copy_mark.h). */
inline constexpr const char* copy_mark_name = ".holdfast-copy";
/** An attribute of the root that holds its mtime while one of them is created or removed. */
inline constexpr const char* root_mtime_attribute = "trusted.holdfast.mtime";

/**
 * Returns true for the names in a replicated directory's root that belong to this product. They are
 * not visible in the mount, not replicated and not compared.
 */
inline bool is_internal_name(std::string_view name) {
  return name == orphanage_name || name == quarantine_name || name == copy_mark_name;
}

/**
 * Returns true for the directory that ext4 creates in its root, and that fsck fills. In the root of
 * a replicated directory, each server has its own, which is not replicated.
 */
inline bool is_lost_found(std::string_view name, bool is_directory) {
  return is_directory && name == "lost+found";
}

/** Returns true if an open root contains only files of this product and an empty lost+found. */
Result<bool> is_empty(int root);
Result<bool> is_empty(const Tree& tree, uint8_t volume);

/**
 * Searches all volumes and gives an id to every file that has none. The name of a file decides
 * whether it is replicated (`skip`), even if the file already has an id: a server may have been
 * killed after it gave the file that name and before it set the flags. If it has several names, one
 * that is replicated is enough. Does not follow mounts or symbolic links. Returns the number of new
 * files.
 */
Result<uint64_t> scan_ids(Tree& tree, Ids& ids, uint64_t epoch, const Skip& skip);

}  // namespace holdfast::replica
