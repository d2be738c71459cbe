// Files that have lost their last name, but that the kernel still knows.

#include <fcntl.h>

#include <cerrno>

#include "common/clock.h"
#include "replica/serve/file_server.h"

namespace holdfast::replica {

constexpr size_t unlinked_closed_max = 4096;
/** In blocks of 512 bytes. Truncating a smaller file takes longer than removing it. */
constexpr blkcnt_t truncated_from_blocks = 128;

int FileServer::hold_unlinked(FileId id, int dirfd, const char* name, bool is_directory) {
  IdEntry entry;
  if (!ids.get(id, entry)) return 0;
  Unlinked held;
  if (entry.opens > 0 || (entry.type == S_IFREG && opens_silently())) {
    if (const int error = file(id, held.file); error != 0) return error;
    held.kept = true;
    if (options.keep) options.keep(id, held.file->fd.get());
  } else {
    // A process that is in this directory, or was about to open this file, may still read and sync
    // it.
    const int how = is_directory            ? O_RDONLY | O_DIRECTORY
                    : entry.type == S_IFREG ? O_RDONLY
                                            : O_PATH;
    const int flags = how | O_NOFOLLOW | O_CLOEXEC;
    held.file = std::make_shared<OpenFile>();
    held.file->fd.reset(openat(dirfd, name, flags));
    if (!held.file->fd.valid()) return errno;
    held.file->type = entry.type;
    held.file->volume = entry.volume;
  }
  FileRef oldest;
  FileId oldest_id = 0;
  {
    const std::lock_guard lock(unlinked_mutex);
    if (!held.kept) {
      unlinked_closed.push_back(id);
      if (unlinked_closed.size() > unlinked_closed_max) {
        oldest_id = unlinked_closed.front();
        unlinked_closed.pop_front();
        const auto found = unlinked.find(oldest_id);
        if (found != unlinked.end() && !found->second.kept) {
          oldest = std::move(found->second.file);
          unlinked.erase(found);
        }
      }
    }
    unlinked[id] = std::move(held);
    unlinked_count = unlinked.size();
  }
  return 0;
}

void FileServer::reappear(FileId id) {
  Unlinked held;
  {
    const std::lock_guard lock(unlinked_mutex);
    const auto found = unlinked.find(id);
    if (found == unlinked.end()) return;
    held = std::move(found->second);
    unlinked.erase(found);
    unlinked_count = unlinked.size();
  }
  if (held.kept && options.drop) options.drop(id);
}

void FileServer::gone(FileId id) {
  // Closing the last descriptor of a large file takes a while. `freeing` says so to requests that
  // find the disk full.
  freeing.fetch_add(1);
  ids.erase(id);
  free_blocks(id);
  reappear(id);
  tree.drop(id);
  freed_ns = boot_ns();
  freeing.fetch_sub(1);
}

/**
 * Truncates the file to free its blocks at once. The holder closes its own descriptor a little
 * later, so closing ours would free nothing yet.
 */
void FileServer::free_blocks(FileId id) {
  FileRef file;
  {
    const std::lock_guard lock(unlinked_mutex);
    const auto found = unlinked.find(id);
    if (found == unlinked.end() || !found->second.kept || !found->second.file->writable) return;
    file = found->second.file;
  }
  const int fd = file->fd.get();
  struct stat now {};
  if (fstat(fd, &now) != 0 || !S_ISREG(now.st_mode) || now.st_nlink != 0) return;
  if (now.st_blocks < truncated_from_blocks && !is_short_of_room(*file)) return;
  // A failure only costs time: the blocks are freed when the holder closes the file.
  if (ftruncate(fd, 0) != 0) errno = 0;
}

void FileServer::forget(const Session& session, FileId id) {
  IdEntry entry;
  if (id <= max_root || !ids.get(id, entry)) return;
  if ((entry.flags & id_unlinked) == 0 || entry.opens > 0) return;
  // This may be a late FORGET for an earlier inode of a file that is open again. Another one
  // follows.
  if (entry.type == S_IFREG && opens_silently() && !session.has_dropped(id)) return;
  const Locks::Hold hold(locks, id);
  if (!ids.get(id, entry) || (entry.flags & id_unlinked) == 0 || entry.opens > 0) return;
  gone(id);
  locks.forget(id);
}

void FileServer::forget_dropped(const std::vector<std::unique_ptr<Session>>& sessions) {
  if (!opens_silently()) return;
  std::vector<std::pair<FileId, uint8_t>> files;
  {
    const std::lock_guard lock(unlinked_mutex);
    for (const auto& [id, held] : unlinked) {
      if (held.file->type == S_IFREG) files.emplace_back(id, held.file->volume);
    }
  }
  for (const auto& [id, volume] : files) forget(*sessions[volume], id);
}

}  // namespace holdfast::replica
