// Directories: LOOKUP, FORGET, OPENDIR, READDIR, READDIRPLUS.

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>

#include <algorithm>
#include <cerrno>

#include "replica/serve/file_server.h"

namespace holdfast::replica {
namespace {

/** The struct linux_dirent64 of getdents64(2). */
struct RealEntry {
  uint64_t ino;
  int64_t next;
  uint16_t size;
  uint8_t type;
  char name[1];
};

constexpr size_t list_max = 1u << 16;

constexpr size_t aligned(size_t size) {
  return FUSE_DIRENT_ALIGN(size);
}

bool is_dot(const char* name) {
  return name[0] == '.' && (name[1] == 0 || (name[1] == '.' && name[2] == 0));
}

struct Lists {
  alignas(8) uint8_t real[list_max];
  alignas(8) uint8_t answer[list_max];
};

Lists& lists() {
  static thread_local const auto own = std::make_unique<Lists>();
  return *own;
}

/** The answer to READDIR or READDIRPLUS. */
struct Page {
  bool plus;
  size_t limit;
  uint8_t* bytes = lists().answer;
  size_t used = 0;

  size_t size_of(std::string_view name) const {
    return aligned((plus ? sizeof(fuse_entry_out) : 0) + FUSE_NAME_OFFSET + name.size());
  }
  bool fits(std::string_view name) const { return used + size_of(name) <= limit; }
  /** If `found` is empty, the kernel looks the name up when it needs it. */
  void add(std::string_view name, uint64_t ino, uint32_t type, uint64_t next,
           const fuse_entry_out& found) {
    uint8_t* to = bytes + used;
    std::memset(to, 0, size_of(name));
    if (plus) std::memcpy(to, &found, sizeof found);
    auto* entry = reinterpret_cast<fuse_dirent*>(to + (plus ? sizeof found : 0));
    entry->ino = ino;
    entry->off = next;
    entry->namelen = static_cast<uint32_t>(name.size());
    entry->type = type;
    std::memcpy(entry->name, name.data(), name.size());
    used += size_of(name);
  }
};

/** Fills a page with cookies and inode numbers that all servers share. Returns 0 or errno. */
int list_exported(FileServer& server, const Call& call, const FileRef& dir, int fd, uint64_t after,
                  Page& page) {
  // This only updates the access time, which the listings leave alone.
  if (after == 0) syscall(SYS_getdents64, fd, lists().real, 0);
  std::shared_ptr<Listings::Names> names;
  if (const int error = server.listings.get(call.file, fd, after == 0, names); error != 0) {
    return error;
  }
  for (auto at = names->upper_bound(after); at != names->end() && page.fits(at->second); ++at) {
    const char* name = at->second.c_str();
    if (FileServer::is_hidden(call, call.file, name)) continue;
    Handle handle;
    struct stat now {};
    fuse_entry_out found{};
    FileId id = 0;
    if (is_dot(name)) {
      // The root is its own parent.
      if (server.find_dot(call, name, id, now) != 0) id = call.file;
      page.add(name, id, DT_DIR, at->first, found);
      continue;
    }
    const int error = Tree::identify(fd, name, handle, now);
    if (error == ENOENT) continue;
    if (error != 0 && error != EOPNOTSUPP) return error;
    if (error == 0 && now.st_dev == call.session->device) {
      id = server.id_of(*call.session, call.file, dir, name, handle, now);
    }
    if (id != 0) server.entry_out(call, id, now, found);
    page.add(name, id != 0 ? id : now.st_ino, IFTODT(now.st_mode), at->first, found);
  }
  return 0;
}

}  // namespace

Handled FileServer::op_lookup(Call& call) {
  const char* name = call.text(0);
  FileRef dir;
  if (name == nullptr) return fail(call, EINVAL), Handled::yes;
  struct stat now {};
  fuse_entry_out out{};
  if (is_dot(name)) {
    FileId id = 0;
    if (const int error = find_dot(call, name, id, now); error != 0) {
      return fail(call, error), Handled::yes;
    }
    entry_out(call, id, now, out);
    return finish(call, 0, {&out, sizeof out}), Handled::yes;
  }
  if (const int error = directory(call.file, dir); error != 0) {
    return fail(call, error), Handled::yes;
  }
  Handle handle;
  const int error =
      is_hidden(call, call.file, name) ? ENOENT : tree.identify(dir->fd.get(), name, handle, now);
  if (error == ENOENT) {
    // Nothing else creates names here, so the kernel may remember that this one does not exist.
    out.entry_valid = 86400;
    finish(call, 0, {&out, sizeof out});
    return Handled::yes;
  }
  if (error != 0) return fail(call, error), Handled::yes;
  // Another file system is mounted there, which is not part of the replicated directory.
  if (now.st_dev != call.session->device) return fail(call, EIO), Handled::yes;
  const FileId id = id_of(*call.session, call.file, dir, name, handle, now);
  if (id == 0) return fail(call, ENOSPC), Handled::yes;
  entry_out(call, id, now, out);
  finish(call, 0, {&out, sizeof out});
  return Handled::yes;
}

Handled FileServer::op_forget(Call& call) {
  forget(*call.session, call.file);
  return Handled::yes;
}

Handled FileServer::op_batch_forget(Call& call) {
  const auto* in = call.in<fuse_batch_forget_in>();
  if (in == nullptr) return Handled::yes;
  const auto* one = reinterpret_cast<const fuse_forget_one*>(call.body + sizeof *in);
  const size_t there = (call.size - sizeof *in) / sizeof *one;
  for (size_t i = 0; i < std::min<size_t>(in->count, there); i++) {
    forget(*call.session, call.session->file_of(one[i].nodeid));
  }
  return Handled::yes;
}

Handled FileServer::op_opendir(Call& call) {
  const auto* in = call.in<fuse_open_in>();
  if (in == nullptr) return fail(call, EINVAL), Handled::yes;
  FileRef dir;
  if (const int error = directory(call.file, dir); error != 0) {
    return fail(call, error), Handled::yes;
  }
  const Locks::Hold hold(locks, call.file);
  IdEntry entry;
  if (!ids.get(call.file, entry)) return fail(call, ESTALE), Handled::yes;
  Intent* intent = intents.begin(FUSE_OPENDIR, call.session->volume(), call.unique);
  intent->before[before_file] = call.file;
  intent->before[before_count] = entry.opens;
  intent->phase.store(1);
  ids.add_opens(call.file, 1);
  Intents::done(intent, 0);
  const fuse_open_out out = open_reply(in->flags, true);
  finish(call, 0, {&out, sizeof out}, intent);
  return Handled::yes;
}

Handled FileServer::op_readdir(Call& call) {
  const auto* in = call.in<fuse_read_in>();
  if (in == nullptr) return fail(call, EINVAL), Handled::yes;
  FileRef dir;
  if (const int error = directory(call.file, dir); error != 0) {
    return fail(call, error), Handled::yes;
  }
  const bool plus = call.head.opcode == FUSE_READDIRPLUS;
  const size_t limit = std::min<size_t>(in->size, list_max);
  // Reads about as many entries as fit into the answer. Any further ones would be read again.
  const size_t want = std::min(list_max, std::max<size_t>(plus ? limit / 4 : limit, 1024));
  Lists& list = lists();
  const Fd quiet = (in->flags & O_NOATIME) != 0 ? quiet_reader(*dir) : Fd();
  const int fd = quiet.valid() ? quiet.get() : dir->fd.get();
  Page page{plus, limit};
  auto offset = static_cast<int64_t>(in->offset);
  // All readers of the directory share the position of one descriptor.
  const Locks::Hold hold(positions, call.file);
  if (options.exported) {
    const int error = list_exported(*this, call, dir, fd, in->offset, page);
    if (error != 0 && error != ENOENT) return fail(call, error), Handled::yes;
    return finish(call, 0, {page.bytes, page.used}), Handled::yes;
  }
  while (page.used == 0) {
    if (lseek(fd, offset, SEEK_SET) < 0) return fail(call, errno), Handled::yes;
    const long got = syscall(SYS_getdents64, fd, list.real, want);
    if (got < 0) {
      const int error = errno;
      // A directory that was removed while it was open has no entries.
      if (error == ENOENT) break;
      return fail(call, error), Handled::yes;
    }
    if (got == 0) break;
    for (size_t at = 0; at < static_cast<size_t>(got);) {
      const auto* real = reinterpret_cast<const RealEntry*>(list.real + at);
      at += real->size;
      offset = real->next;
      if (is_hidden(call, call.file, real->name)) continue;
      if (!page.fits(real->name)) break;
      fuse_entry_out found{};
      uint64_t ino = real->ino;
      if (plus && !is_dot(real->name)) {
        Handle handle;
        struct stat now {};
        FileId id = 0;
        if (tree.identify(fd, real->name, handle, now) == 0 && now.st_dev == call.session->device) {
          id = id_of(*call.session, call.file, dir, real->name, handle, now);
        }
        if (id != 0) entry_out(call, id, now, found);
        if (id != 0) ino = now.st_ino;
      }
      page.add(real->name, ino, real->type, static_cast<uint64_t>(real->next), found);
    }
  }
  finish(call, 0, {page.bytes, page.used});
  return Handled::yes;
}

}  // namespace holdfast::replica
