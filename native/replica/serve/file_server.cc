#include "replica/serve/file_server.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>

#include "common/clock.h"
#include "replica/files/orphanage.h"
#include "replica/files/scan.h"
#include "replica/serve/set_ids.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

constexpr uint64_t day_s = 86400;
// Roughly what a request takes in the secondary's journal, apart from its own bytes. A sync ends a
// write of the journal, whose last block is then padded.
constexpr size_t change_overhead = 256, sync_overhead = 4096;

/** An answer that waits for the peer, and perhaps for the local sync too. */
struct Pending {
  FileServer* file_server;
  Session* session;
  uint64_t unique;
  Intent* intent;
  Waiting* kept;  // the same, with the payload, for the next process
  std::atomic<int> left{1};
  std::atomic<int> error{0};
};

void part_over(Pending* pending, int error) {
  if (error != 0) {
    int none = 0;
    pending->error.compare_exchange_strong(none, error);
    pending->kept->error.store(error);
  }
  if (pending->left.fetch_sub(1) != 1) return;
  const int final_error = pending->error.load();
  FileServer* file_server = pending->file_server;
  if (final_error != 0) {
    file_server->answer_error(*pending->session, pending->unique, final_error);
  } else {
    pending->session->answer(pending->unique, pending->kept->reply, pending->kept->reply_size);
  }
  file_server->intents.end(pending->intent);
  file_server->requests.answered(pending->kept);
  delete pending;
  file_server->waiting_answers.fetch_sub(1);
}

void on_waiter(void* context, uint64_t, int error) {
  part_over(static_cast<Pending*>(context), error);
}

Pending* new_pending(FileServer* file_server, const Call& call, Waiting* kept, Intent* intent,
                     int parts) {
  auto* pending = new Pending{file_server, call.session, call.head.unique, intent, kept, {}, {}};
  pending->left.store(parts);
  file_server->waiting_answers.fetch_add(1);
  return pending;
}

/** Makes an answer wait for the throttle too. Call this while another part is still open. */
void add_delay(Pending* pending, FileId file, size_t bytes) {
  pending->left.fetch_add(1);
  pending->file_server->throttle.delay(file, bytes, Waiter{on_waiter, pending, 0});
}

/** Does the same for a request that syncs, if the throttle demands it. */
void throttle_sync(Pending* pending, const Call& call) {
  const size_t bytes = call.size + sync_overhead;
  if (!pending->file_server->throttle.admits(bytes)) add_delay(pending, call.file, bytes);
}

}  // namespace

const char* Call::text(size_t offset) const {
  if (offset >= size || std::memchr(body + offset, 0, size - offset) == nullptr) return nullptr;
  return reinterpret_cast<const char*>(body + offset);
}

FileServer::FileServer(Tree& t, Ids& i, Log& l, Shared* s, ServerOptions o, Events& e)
    : tree(t),
      ids(i),
      log(l),
      shared(s),
      options(std::move(o)),
      events(e),
      requests(options.requests, options.threads),
      intents(s) {}

int FileServer::file(FileId id, FileRef& out, bool write) {
  if (unlinked_count.load(std::memory_order_relaxed) > 0) {
    const std::lock_guard lock(unlinked_mutex);
    const auto found = unlinked.find(id);
    if (found != unlinked.end()) {
      OpenFile& held = *found->second.file;
      if (write && held.type == S_IFREG && !held.writable) {
        // It was opened for reading only, because no process had it open.
        Fd fd(open(ProcPath(held.fd.get()).text, O_RDWR | O_CLOEXEC));
        if (!fd.valid()) return errno;
        auto again_open = std::make_shared<OpenFile>();
        again_open->fd = std::move(fd);
        again_open->type = held.type;
        again_open->volume = held.volume;
        again_open->writable = true;
        found->second.file = std::move(again_open);
      }
      out = found->second.file;
      return 0;
    }
  }
  Result<FileRef> opened = tree.open(id);
  if (!opened.ok()) return opened.error;
  const auto refuses = [](const OpenFile& f) { return !f.writable && !f.appends; };
  if (write && opened.value->type == S_IFREG && refuses(*opened.value)) {
    // The reason for refusing write access may be gone (a running program, an attribute).
    tree.drop(id);
    opened = tree.open(id);
    if (!opened.ok()) return opened.error;
    if (refuses(*opened.value)) return EPERM;
  }
  out = std::move(opened.value);
  return 0;
}

int FileServer::directory(FileId id, FileRef& out) {
  if (const int error = file(id, out); error != 0) return error;
  return out->type == S_IFDIR ? 0 : ENOTDIR;
}

bool FileServer::flags_of(FileId id, uint8_t& flags) const {
  IdEntry entry;
  if (!ids.get(id, entry)) return false;
  flags = entry.flags;
  return true;
}

bool FileServer::is_hidden(const Call& call, FileId parent, const char* name) {
  return parent == call.session->root() && is_internal_name(name);
}

bool FileServer::is_local(FileId parent, const FileRef& dir, const char* name,
                          bool is_directory) const {
  uint8_t flags = 0;
  if (flags_of(parent, flags) && (flags & id_local) != 0) return true;
  if (parent <= max_root && is_lost_found(name, is_directory)) return true;
  if (skip.empty()) return false;
  char root[4096];
  char path[4096];
  const ssize_t root_size =
      readlink(ProcPath(tree.root_fd(dir->volume)).text, root, sizeof root - 1);
  const ssize_t size = readlink(ProcPath(dir->fd.get()).text, path, sizeof path - 1);
  if (root_size < 0 || size < root_size) return false;
  std::string relative(path + root_size, static_cast<size_t>(size - root_size));
  while (relative.starts_with('/')) relative.erase(0, 1);
  if (!relative.empty()) relative += '/';
  return skip.matches(relative + name, is_directory);
}

FileId FileServer::id_of(Session& session, FileId parent, const FileRef& dir, const char* name,
                         const Handle& handle, const struct stat& attributes) {
  const FileId known = ids.find(session.volume(), handle);
  if (known != 0) return known;
  const std::lock_guard lock(adopt_mutex);
  const FileId now_known = ids.find(session.volume(), handle);
  if (now_known != 0) return now_known;
  IdEntry entry;
  entry.id = ids.allocate(options.epoch);
  entry.handle = handle;
  entry.type = attributes.st_mode & S_IFMT;
  entry.volume = session.volume();
  if (is_local(parent, dir, name, S_ISDIR(attributes.st_mode))) entry.flags = id_local;
  return ids.put(entry) == 0 ? entry.id : 0;
}

int FileServer::identify_in(Session& session, FileId folder, std::vector<FileId>& folders) {
  FileRef dir;
  std::vector<std::string> names;
  if (const int error = file(folder, dir); error != 0) return error;
  if (const int error = list_names(dir->fd.get(), names); error != 0) return error;
  for (const std::string& name : names) {
    if (folder <= max_root && is_internal_name(name)) continue;
    // A file that is being created gets its id under this lock.
    const Locks::Hold hold(locks, folder);
    Handle handle;
    struct stat now {};
    const int error = tree.identify(dir->fd.get(), name.c_str(), handle, now);
    if (error != 0 && error != ENOENT && error != EOPNOTSUPP) return error;
    if (error != 0 || now.st_dev != session.device) continue;
    const FileId id = id_of(session, folder, dir, name.c_str(), handle, now);
    if (id == 0) return ENOSPC;
    if (S_ISDIR(now.st_mode)) folders.push_back(id);
  }
  return 0;
}

bool FileServer::room(Room& r, const Call& call, size_t bytes) {
  // Requests get room in the order in which they arrive: while one waits, new ones wait behind it.
  if (!call.waited && parked_now.load(std::memory_order_relaxed) > 0) return false;
  return r.take(bytes, Waiter{room_again, this, 0});
}

int FileServer::guard(const MarkSet& touched, Marks::Guard& held) {
  if (options.marks == nullptr || touched.size() == 0) return 0;
  const int error = options.marks->guard(touched, held);
  if (error == 0) return 0;
  log.local_failed(error, "marks");
  return EIO;
}

void FileServer::room_again(void* context, uint64_t, int) {
  FileServer* file_server = static_cast<FileServer*>(context);
  const std::lock_guard lock(file_server->room_mutex);
  file_server->room_ready = true;
  file_server->room_changed.notify_all();
}

bool FileServer::room_blocking(Room& r, size_t bytes) {
  if (at_work != nullptr) at_work->end();
  throttle.wait(bytes);
  while (!r.take(bytes, Waiter{room_again, this, 0})) {
    std::unique_lock lock(room_mutex);
    if (stopping) return false;
    room_changed.wait_for(lock, std::chrono::milliseconds(20));
  }
  // If a change takes many steps, each of them is timed separately.
  if (at_work != nullptr) at_work->since_ns.store(boot_ns(), std::memory_order_relaxed);
  return true;
}

Lsn FileServer::append(Room& r, Kind kind, uint16_t flags, FileId id,
                       std::span<const iovec> payload, uint64_t* early) {
  size_t size = 0;
  for (const iovec& part : payload) size += part.iov_len;
  r.used(size);
  if (early != nullptr) return log.append_noting(kind, flags, id, payload, early);
  return log.append(kind, flags, id, payload);
}

Lsn FileServer::append_attributes(Room& r, FileId id, uint32_t mask, const struct stat& now) {
  AttributesBody body{};
  body.mask = mask;
  body.mode = now.st_mode & 07777;
  body.uid = now.st_uid;
  body.gid = now.st_gid;
  body.size = static_cast<uint64_t>(now.st_size);
  body.atime = to_time(now.st_atim);
  body.mtime = to_time(now.st_mtim);
  const iovec part{&body, sizeof body};
  return append(r, Kind::attributes, 0, id, {&part, 1});
}

Lsn FileServer::append_xattr(Room& r, FileId id, std::string_view name,
                             std::span<const uint8_t> value, uint32_t mode) {
  XattrBody body{};
  body.name_size = static_cast<uint32_t>(name.size());
  body.value_size = static_cast<uint32_t>(value.size());
  body.mode = mode & 07777;
  const iovec parts[] = {{&body, sizeof body},
                         {const_cast<char*>(name.data()), name.size()},
                         {const_cast<uint8_t*>(value.data()), value.size()}};
  return append(r, Kind::set_xattr, 0, id, parts);
}

void FileServer::finish(const Call& call, Lsn lsn, Reply reply, Intent* intent) {
  if (options.exported) {
    if (intent != nullptr) list_new_name(*intent);
    if (lsn != 0 && call.head.opcode != FUSE_WRITE) return commit(call, lsn, reply, intent);
  }
  acknowledge(call, lsn, reply, intent);
}

void FileServer::acknowledge(const Call& call, Lsn lsn, Reply reply, Intent* intent) {
  const size_t bytes = call.size + change_overhead;
  const bool is_delayed = lsn != 0 && !throttle.admits(bytes);
  // What an application has not synced waits in a volume's cache, so a receipt would gain nothing.
  const bool is_store = (options.reserved >> call.session->volume() & 1) != 0;
  const bool is_strict = lsn != 0 && log.strict() && !is_store;
  if (is_delayed || is_strict) {
    Waiting* kept = requests.wait(Waiting::receipt, call.session->volume(), call.head.unique, lsn,
                                  0, reply.data, reply.size);
    Pending* pending = new_pending(this, call, kept, intent, 1);
    if (is_delayed) add_delay(pending, call.file, bytes);
    if (!is_strict || log.receipt(lsn, Waiter{on_waiter, pending, 0})) part_over(pending, 0);
    return;
  }
  if (reply.size == 0) {
    call.session->answer(call.head.unique, 0);
  } else {
    call.session->answer(call.head.unique, reply.data, reply.size);
  }
  intents.end(intent);
}

void FileServer::commit(const Call& call, Lsn lsn, Reply reply, Intent* intent) {
  Waiting* kept = requests.wait(Waiting::commit, call.session->volume(), call.head.unique, lsn,
                                call.file, reply.data, reply.size);
  Pending* pending = new_pending(this, call, kept, intent, 2);
  throttle_sync(pending, call);
  if (log.sync(lsn, Waiter{on_waiter, pending, 0})) part_over(pending, 0);
  part_over(pending, sync_change(call.file, intent));
}

void FileServer::fail(Call& call, int error, Intent* intent) {
  if (!put_off(call, error)) answer_error(*call.session, call.head.unique, error);
  intents.end(intent);
}

void FileServer::answer_error(Session& session, uint64_t unique, int error) {
  if (error == ENOSPC || error == EDQUOT) {
    enospc_volume.store(session.volume());
    enospc_ns.store(boot_ns());
  }
  session.answer(unique, error);
}

bool FileServer::put_off(Call& call, int error) const {
  constexpr int64_t recent_ns = 100 * ns_per_ms;
  if (error != ENOSPC && error != EDQUOT) return false;
  if (call.last_try || call.left != nullptr) return false;
  call.put_off = call.put_off || freeing.load() > 0 || unlinked_count.load() > 0 ||
                 boot_ns() - freed_ns.load() < recent_ns;
  return call.put_off;
}

void FileServer::record_mtime(Room& r, FileId id, int fd) {
  struct stat now {};
  if (fstat(fd, &now) != 0) return;
  locks.changed(id, append_attributes(r, id, attribute_mtime, now));
}

void FileServer::wait_again(Session& session, Waiting& left) {
  Call call;
  call.session = &session;
  call.head.unique = left.unique;
  call.last_try = true;
  const Reply reply{left.reply, left.reply_size};
  const int failed = left.error.load();
  // If the earlier log could not be continued, a new one has begun, which may not have reached this
  // LSN yet. The peer is told about the new log.
  const Lsn lsn = std::min(left.lsn, log.last());
  if (left.kind.load() == Waiting::receipt) {
    acknowledge(call, lsn, reply, intents.left(session.volume(), left.unique));
  } else if (left.kind.load() == Waiting::commit) {
    Intent* intent = intents.left(session.volume(), left.unique);
    call.file = left.file;
    if (failed != 0) fail(call, failed, intent);
    if (failed == 0) commit(call, lsn, reply, intent);
  } else {
    FileRef f;
    const int error = file(left.file, f);
    if (failed != 0 || error != 0) fail(call, failed != 0 ? failed : error);
    const bool data_only = left.kind.load() == Waiting::sync_data;
    if (failed == 0 && error == 0) sync_and_answer(call, left.file, f, data_only, reply);
  }
  requests.answered(&left);
}

void FileServer::check_failure(int error, const char* what) {
  if (error == EIO) log.local_failed(error, what);
}

void FileServer::sync_and_answer(Call& call, FileId id, const FileRef& f, bool data_only,
                                 Reply reply) {
  const SyncPoint point = locks.sync_point(id);
  if (point.failed) return fail(call, EIO);
  uint8_t flags = 0;
  flags_of(id, flags);
  const Lsn lsn = point.known ? point.lsn : log.last();
  // A file that has left the replicated names would come back with older content, unless the peer
  // has the record of its leaving.
  const bool only_here = (flags & id_local) != 0 && !point.known && !log.strict();
  const Faults* faults = planted_faults();
  const bool skips = faults != nullptr && faults->sync_skips_disk;
  const bool clean = skips || (data_only ? point.clean_data : point.clean_all);
  Waiting* kept =
      requests.wait(data_only ? Waiting::sync_data : Waiting::sync_all, call.session->volume(),
                    call.head.unique, lsn, id, reply.data, reply.size);
  Pending* pending = new_pending(this, call, kept, nullptr, 2);
  if (!clean && !only_here) throttle_sync(pending, call);
  // The request to the peer goes out first, so that both disks work at the same time.
  if (lsn == 0 || only_here || log.sync(lsn, Waiter{on_waiter, pending, 0})) part_over(pending, 0);
  int error = 0;
  if (!clean) {
    const int fd = f->fd.get();
    const int64_t began = boot_ns();
    if ((data_only ? fdatasync(fd) : fsync(fd)) != 0) error = errno;
    disk_total_ns += boot_ns() - began;
    if (error == 0) {
      // The kernel reports an error only once for each descriptor, and all syncs of a file share
      // one. So another sync may have received it.
      if (!locks.synced(id, point, data_only)) error = EIO;
    } else {
      // The kernel has marked the pages as clean, so a second attempt would succeed without writing
      // the data.
      locks.failed(id);
      sync_failures.fetch_add(1);
      log.local_failed(error, data_only ? "fdatasync" : "fsync");
      error = EIO;
    }
  }
  part_over(pending, error);
}

void FileServer::entry_out(const Call& call, FileId id, const struct stat& attributes,
                           fuse_entry_out& out) {
  out = fuse_entry_out();
  out.nodeid = call.session->node_of(id);
  out.entry_valid = day_s;
  out.attr_valid = day_s;
  fill_attributes(attributes, out.attr);
  if (options.exported) out.attr.ino = id;
}

void FileServer::attr_out(FileId id, const struct stat& attributes, fuse_attr_out& out) {
  out = fuse_attr_out();
  out.attr_valid = day_s;
  fill_attributes(attributes, out.attr);
  if (options.exported) out.attr.ino = id;
}

void FileServer::set_umask(uint32_t mask) {
  // The threads of the server do not share their umask (CLONE_FS).
  static thread_local uint32_t current = ~0u;
  if (mask == current) return;
  umask(static_cast<mode_t>(mask & 0777));
  current = mask;
}

bool FileServer::kill_ids(const Call& call, int fd, struct stat& now) {
  const mode_t before = now.st_mode;
  if ((before & (S_ISUID | S_ISGID)) == 0) return false;
  constexpr auto same = static_cast<uid_t>(-1);
  if (change_owner(call.head, fd, same, same, true) != 0 || fstat(fd, &now) != 0) return false;
  return now.st_mode != before;
}

}  // namespace holdfast::replica
