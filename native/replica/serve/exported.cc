// What the kernel's NFS server needs of a directory. See "Exported directories" in
// docs/internals/replication.md.

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>

#include <cerrno>

#include "common/clock.h"
#include "replica/serve/file_server.h"

namespace holdfast::replica {
namespace {

/** The name that a change has added. `parent` is 0 if there is none. */
struct NewName {
  FileId parent = 0;
  std::string_view name;
};

NewName new_name_of(const Intent& intent) {
  const uint32_t opcode = Intents::opcode_of(intent);
  const bool adds = opcode == FUSE_CREATE || opcode == FUSE_MKNOD || opcode == FUSE_MKDIR ||
                    opcode == FUSE_SYMLINK || opcode == FUSE_LINK;
  if (!adds && opcode != FUSE_RENAME2) return {};
  IntentPlan plan;
  std::string_view name;
  std::string_view new_name;
  Intents::read_plan(intent, plan, name, new_name);
  return adds ? NewName{plan.parent, name} : NewName{plan.new_parent, new_name};
}

int sync_file(const Tree& tree, const OpenFile& file) {
  // The shared descriptor must keep an error for the application's own fsync.
  const Fd own = file.type == S_IFREG || file.type == S_IFDIR ? quiet_reader(file) : Fd();
  // Symbolic links and special files cannot be synced by themselves.
  const int result = own.valid() ? fsync(own.get()) : syncfs(tree.root_fd(file.volume));
  return result == 0 ? 0 : errno;
}

}  // namespace

int FileServer::find_dot(const Call& call, const char* name, FileId& id, struct stat& now) {
  // The id comes from a client, so it may be any number.
  IdEntry entry;
  const uint8_t volume = call.session->volume();
  if (!ids.get(call.file, entry) || entry.volume != volume) return ESTALE;
  FileRef f;
  if (const int error = file(call.file, f); error != 0) return error;
  if (fstat(f->fd.get(), &now) != 0) return errno;
  if ((entry.flags & id_unlinked) != 0 || now.st_nlink == 0) return ESTALE;
  id = call.file;
  if (name[1] == 0) return 0;
  if (id == call.session->root()) return ESTALE;
  // Just below the root, ".." would lead into this server's own mount, which covers the root.
  const open_how how{.flags = O_PATH | O_CLOEXEC, .mode = 0, .resolve = RESOLVE_NO_XDEV};
  const Fd above(static_cast<int>(syscall(SYS_openat2, f->fd.get(), "..", &how, sizeof how)));
  if (!above.valid() && errno != EXDEV) return errno;
  const int parent = above.valid() ? above.get() : tree.root_fd(volume);
  Handle handle;
  if (const int error = tree.identify(parent, handle, now); error != 0) return error;
  id = ids.find(volume, handle);
  return id == 0 ? ESTALE : 0;
}

void FileServer::list_new_name(const Intent& intent) {
  const NewName added = new_name_of(intent);
  if (added.parent == 0) return;
  const Locks::Hold hold(positions, added.parent);
  listings.add(added.parent, added.name);
}

int FileServer::sync_change(FileId id, const Intent* intent) {
  const FileId made = intent == nullptr ? 0 : intent->made;
  const FileId parent = intent == nullptr ? 0 : new_name_of(*intent).parent;
  const int64_t began = boot_ns();
  // If a power cut took the id of a new file, the file would get another handle.
  int error = made == 0 ? 0 : ids.sync();
  for (const FileId each : {made, id, parent == id ? 0 : parent}) {
    if (each == 0 || error != 0) continue;
    FileRef f;
    error = file(each, f) == 0 ? sync_file(tree, *f) : tree.sync_all();
  }
  disk_total_ns += boot_ns() - began;
  if (error == 0) return 0;
  sync_failures.fetch_add(1);
  log.local_failed(error, "fsync");
  return EIO;
}

}  // namespace holdfast::replica
