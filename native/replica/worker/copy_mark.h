#pragma once
#include <string>
#include <vector>

#include "common/result.h"
#include "replica/state/super.h"
#include "replica/worker/role.h"

/**
 * How a copy recognises its directories. A directory whose file system is not mounted looks as if
 * everything had been removed from it. If it were taken for the copy, that would be sent to the
 * other server. So each replicated directory has a file `.holdfast-copy` in its root, and the
 * handle of this file is noted in the state folder, in `copyN` (N is the directory's number).
 * Another file system, the mount point underneath, or a copy that was made file by file does not
 * have this file.
 */
namespace holdfast::replica {

enum class Found {
  same,   // the directory that was noted before
  other,  // another directory
  first,  // none was noted yet
};

/**
 * Compares the open directory `root` with `note`, a path in the state folder. Fails if either of
 * them cannot be read.
 */
Result<Found> find_mark(int root, const std::string& note);

/**
 * Creates the file in `root` if it is missing, and notes it durably. The root's mtime does not
 * change. Returns 0 or errno.
 */
int make_mark(int root, const std::string& note);

/** Returns the path of the note about a directory. */
std::string mark_note(const std::string& state, size_t volume);

/**
 * Returns why these directories could not be opened for the copy with the state folder `state`,
 * which need not exist. Changes nothing. VOLUME: a directory is not the copy's. With `force` that
 * is an error only if the directory is empty. Directories with a mount of this product over them
 * are not checked. With `probe`, the file systems of directories that are new to the copy are
 * probed as well (abilities.h); no engine may open them meanwhile.
 */
Failure look_at_directories(const std::string& state, const std::vector<std::string>& dirs,
                            bool force, bool probe = false);

/** Returns FILESYSTEM with a text for the operator. */
Failure unsuitable_directory(const std::string& dir, const std::string& missing);

/** Returns VOLUME with a text for the operator. */
Failure other_directory(const std::string& dir);
/** Does the same for a directory whose disk was restored to an earlier state (attendance.h). */
Failure older_directory(const std::string& dir);

/**
 * Makes this copy forget its history and the ids of all its files. Everything in the directories is
 * foreign then, whichever directories they are. Returns 0 or errno. After an error it can be called
 * again.
 */
int forget_copy(Super& super, const std::string& folder);

}  // namespace holdfast::replica
