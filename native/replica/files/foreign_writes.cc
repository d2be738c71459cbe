#include "replica/files/foreign_writes.h"

#include <fcntl.h>
#include <sys/fanotify.h>

#include <cerrno>
#include <cstring>

namespace holdfast::replica {
namespace {

/** The start of an event: fanotify_event_metadata, fanotify_event_info_fid and file_handle. */
struct EventHead {
  fanotify_event_metadata event;
  fanotify_event_info_header info;
  int32_t file_system[2];
  uint32_t handle_size;
  int32_t handle_type;
};
constexpr size_t head_size = offsetof(EventHead, handle_type) + sizeof(int32_t);
constexpr size_t largest_event = head_size + MAX_HANDLE_SZ;

bool collect_from(int group, uint8_t volume, const Ids& ids, std::map<FileId, IdEntry>& out) {
  const pid_t self = getpid();
  uint8_t buffer[65536];
  for (;;) {
    const ssize_t got = read(group, buffer, sizeof buffer);
    if (got < 0) return errno == EAGAIN;
    const auto size = static_cast<size_t>(got);
    EventHead head{};
    for (size_t at = 0; at < size; at += head.event.event_len) {
      // Only the event that reports an overflow has no handle.
      if (size - at < head_size) return false;
      std::memcpy(&head, buffer + at, head_size);
      if (head.event.event_len < head_size) return false;
      if (head.event.pid == self || head.handle_size > max_handle) continue;
      Handle handle{head.handle_type, head.handle_size, {}};
      std::memcpy(handle.bytes, buffer + at + head_size, handle.size);
      // A new file has no id, but there is an event for its folder.
      const FileId id = ids.find(volume, handle);
      IdEntry entry;
      if (id != 0 && ids.get(id, entry) && (entry.flags & (id_local | id_unlinked)) == 0)
        out[id] = entry;
    }
    if (size + largest_event <= sizeof buffer) return true;
  }
}

}  // namespace

int ForeignWrites::start(const Tree& tree) {
  constexpr unsigned kind = FAN_REPORT_FID | FAN_UNLIMITED_QUEUE | FAN_NONBLOCK | FAN_CLOEXEC;
  constexpr uint64_t changes =
      FAN_MODIFY | FAN_CLOSE_WRITE | FAN_ATTRIB | FAN_CREATE | FAN_DELETE | FAN_MOVE | FAN_ONDIR;
  std::vector<Fd> groups;
  for (size_t volume = 0; volume < tree.volumes(); volume++) {
    const Fd& group = groups.emplace_back(fanotify_init(kind, O_RDONLY));
    const int root = tree.root_fd(static_cast<uint8_t>(volume));
    if (!group.valid() ||
        fanotify_mark(group.get(), FAN_MARK_ADD | FAN_MARK_FILESYSTEM, changes, root, nullptr) != 0)
      return errno;
  }
  groups_ = std::move(groups);
  return 0;
}

bool ForeignWrites::collect(const Ids& ids, std::map<FileId, IdEntry>& out) const {
  bool complete = true;
  for (size_t volume = 0; volume < groups_.size(); volume++)
    if (!collect_from(groups_[volume].get(), static_cast<uint8_t>(volume), ids, out))
      complete = false;
  return complete;
}

}  // namespace holdfast::replica
