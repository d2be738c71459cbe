#include "replica/files/abilities.h"

#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "replica/files/scan.h"

namespace holdfast::replica {
namespace {

constexpr const char* first = "probe-first";
constexpr const char* second = "probe-second";
constexpr const char* renamed = "probe-renamed";
constexpr const char* hard_link = "probe-link";
constexpr const char* symbolic_link = "probe-symlink";

void remove_files(int folder) {
  for (const char* name : {first, second, renamed, hard_link, symbolic_link}) {
    (void)unlinkat(folder, name, 0);
  }
}

/** Adds what is missing to `missing`. Returns 0, or an errno that says nothing about that. */
int try_in(int folder, std::string& missing) {
  for (const char* name : {first, second}) {
    const Fd file(openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!file.valid()) return errno;
  }
  int error = 0;
  const auto note = [&](const char* ability, int result) {
    if (result == 0) return;
    // A file system without links returns EPERM (link(2), symlink(2)).
    if (errno == EINVAL || errno == EOPNOTSUPP || errno == ENOSYS || errno == EPERM) {
      missing.append(missing.empty() ? "" : ", ").append(ability);
    } else {
      error = errno;
    }
  };
  note("RENAME_EXCHANGE", renameat2(folder, first, folder, second, RENAME_EXCHANGE));
  note("RENAME_NOREPLACE", renameat2(folder, second, folder, renamed, RENAME_NOREPLACE));
  note("hard links", linkat(folder, first, folder, hard_link, 0));
  note("symbolic links", symlinkat(first, folder, symbolic_link));
  return error;
}

int try_in_orphanage(int root, std::string& missing) {
  if (mkdirat(root, orphanage_name, 0700) != 0 && errno != EEXIST) return errno;
  const Fd folder(openat(root, orphanage_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!folder.valid()) return errno;
  remove_files(folder.get());  // A probe that was interrupted may have left them.
  const int error = try_in(folder.get(), missing);
  remove_files(folder.get());
  // An orphanage that holds files of the applier stays.
  (void)unlinkat(root, orphanage_name, AT_REMOVEDIR);
  return error;
}

/** Keeps the root's mtime in its attribute. If a crash has left one there, takes that one. */
int save_mtime(int root, timespec& mtime) {
  if (fgetxattr(root, root_mtime_attribute, &mtime, sizeof mtime) == sizeof mtime) return 0;
  const int set = fsetxattr(root, root_mtime_attribute, &mtime, sizeof mtime, 0);
  return set == 0 || errno == EOPNOTSUPP ? 0 : errno;
}

}  // namespace

Result<std::string> missing_abilities(int root) {
  using Outcome = Result<std::string>;
  Handle handle;
  struct stat before {};
  int error = Tree::identify(root, handle, before);
  if (error == EOPNOTSUPP) return Outcome::success("file handles");
  if (error == 0) error = save_mtime(root, before.st_mtim);
  if (error != 0) return Outcome::failure(error, "probe");
  std::string missing;
  error = try_in_orphanage(root, missing);
  // Both times are given, because some FUSE file systems ignore a call that omits one.
  const timespec times[2] = {before.st_atim, before.st_mtim};
  if (futimens(root, times) != 0) error = errno;
  (void)fremovexattr(root, root_mtime_attribute);
  if (missing.empty() && error != 0) return Outcome::failure(error, "probe");
  return Outcome::success(std::move(missing));
}

}  // namespace holdfast::replica
