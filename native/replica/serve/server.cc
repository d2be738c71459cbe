#include "replica/serve/server.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <list>
#include <thread>

#include "common/caller.h"
#include "common/clock.h"
#include "common/times.h"
#include "replica/serve/file_server.h"
#include "replica/serve/put_off.h"

namespace holdfast::replica {
namespace {

constexpr size_t parked_max = 1024;

/** A request that waits for room in the log. */
struct Parked {
  Requests::Kept request;
  Session* session;
  Intent* left;  // Call::left
  bool again;    // Call::again
};

/** Parses the head of a request. Returns false if it is invalid. */
bool parse(Session& session, const uint8_t* bytes, size_t size, Call& call) {
  if (size < sizeof call.head) return false;
  std::memcpy(&call.head, bytes, sizeof call.head);
  if (call.head.len < sizeof call.head || call.head.len > size) return false;
  call.session = &session;
  call.body = bytes + sizeof call.head;
  call.size = call.head.len - sizeof call.head;
  call.unique = call.head.unique;
  call.file = session.file_of(call.head.nodeid);
  return true;
}

/**
 * Wakes a thread that waits in read(2): the handler does nothing, and the call is not restarted.
 */
constexpr int wake_signal = SIGURG;

/** Returns true for requests that change something or make a change durable. */
bool is_change(uint32_t opcode) {
  switch (opcode) {
    case FUSE_SETATTR:
    case FUSE_SYMLINK:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_LINK:
    case FUSE_WRITE:
    case FUSE_FSYNC:
    case FUSE_FSYNCDIR:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR:
    case FUSE_CREATE:
    case FUSE_FALLOCATE:
      return true;
    default:
      return false;
  }
}

bool is_sync(uint32_t opcode) {
  return opcode == FUSE_FSYNC || opcode == FUSE_FSYNCDIR;
}

/** Returns true for requests that may need disk space. */
bool takes_room(uint32_t opcode) {
  return (is_change(opcode) && !is_sync(opcode)) || opcode == fuse_op_tmpfile;
}

void on_wake(int) {}

}  // namespace

struct Server::Impl {
  std::unique_ptr<Shared> own_shared;  // used if nothing has to outlive the process
  FileServer file_server;
  Turns turns;
  std::vector<std::unique_ptr<Session>> sessions;
  std::list<std::thread> threads;
  std::vector<pthread_t> readers;
  DiskWork disk_work;  // complete before status() is called
  std::atomic<size_t> reading{0};
  std::list<Parked> parked;  // protected by file_server.room_mutex
  std::list<Reader> all_readers;
  // Readers bring in their buffers one at a time, and only when all threads exist. That work holds
  // up mmap(2), and thus each new thread, and would occupy every processor during a takeover.
  std::mutex touch_mutex;
  PutOff put_off{file_server.requests, [this] { return none_frees(sessions, all_readers); }};
  std::atomic<uint64_t> mounts_gone{0};
  RecentTimes change_times;
  std::atomic<int64_t> write_total_ns{0};
  bool adopted = false;
  bool mounted = false;
  int bad_rule = 0;

  Impl(Tree& tree, Ids& ids, Log& log, Shared* shared, ServerOptions options, Events& events)
      : own_shared(shared == nullptr ? new Shared() : nullptr),
        file_server(tree, ids, log, shared == nullptr ? own_shared.get() : shared,
                    std::move(options), events) {
    for (const std::string& rule : file_server.options.skip) {
      if (file_server.skip.add(rule) != 0) bad_rule = EINVAL;
    }
  }

  void read_requests(Session& session, Reader& self, unsigned thread);
  void handle(Session& session, Reader& self, const uint8_t* request, size_t size, bool again);
  void park(const Call& call);
  void retry_parked();
  std::unique_ptr<Session> new_session(uint8_t volume, Fd fuse, const char* path);
  int add_session(std::unique_ptr<Session> session);
  void try_put_off(Call& call);
  void unmounted(Session& session);
};

void Server::Impl::park(const Call& call) {
  std::unique_lock lock(file_server.room_mutex);
  const uint8_t* begin = call.body - sizeof call.head;
  Requests::Kept kept{};
  // While the list or its memory is full, this thread reads nothing either, and requests wait in
  // the kernel's own queue.
  while (parked.size() >= parked_max ||
         !file_server.requests.keep(call.session->volume(), begin, call.head.len, kept)) {
    if (file_server.stopping) return;  // it stays unanswered, for the next process
    file_server.room_changed.wait_for(lock, std::chrono::milliseconds(20));
  }
  parked.push_back({kept, call.session, call.left, call.again});
  file_server.parked_now = parked.size();
  file_server.parked.fetch_add(1, std::memory_order_relaxed);
  // A request that was parked only because others were has no waiter of its own, so it is tried
  // now.
  file_server.room_ready = true;
  file_server.room_changed.notify_all();
}

/**
 * Makes the thread act as the caller, so that the caller's quota and share of the disk apply
 * (caller.h). When the kernel writes back what was stored to a mapping, it names no caller, and the
 * thread acts as root: if the write were refused, the data would be lost.
 */
static void act_for_caller(const Call& call) {
  if (takes_room(call.head.opcode)) act_for({call.head.uid, call.head.gid});
}

void Server::Impl::retry_parked() {
  unshare(CLONE_FS);
  std::unique_lock lock(file_server.room_mutex);
  for (;;) {
    file_server.room_changed.wait(
        lock, [&] { return file_server.stopping || (file_server.room_ready && !parked.empty()); });
    if (file_server.stopping) return;
    file_server.room_ready = false;
    while (!parked.empty() && !file_server.stopping) {
      Parked& first = parked.front();
      Call call;
      parse(*first.session, first.request.bytes, first.request.size, call);
      call.again = first.again;
      call.waited = true;
      call.left = first.left;
      lock.unlock();
      act_for_caller(call);
      at_work->begin(first.session->device, boot_ns());
      const Handled handled = file_server.handle(call);
      at_work->end();
      if (handled == Handled::yes) file_server.log.push();
      lock.lock();
      first.left = call.left;
      if (handled == Handled::no_room) break;
      if (call.put_off) {
        put_off.add(call, first.request);
      } else {
        file_server.requests.over(first.request);
      }
      parked.pop_front();
      file_server.parked_now = parked.size();
      file_server.room_changed.notify_all();
    }
  }
}

void Server::Impl::handle(Session& session, Reader& self, const uint8_t* request, size_t size,
                          bool again) {
  Call call;
  if (!parse(session, request, size, call)) return;
  call.again = again;
  self.opcode = call.head.opcode;
  file_server.requests_read.fetch_add(1, std::memory_order_relaxed);
  act_for_caller(call);
  const int64_t began = boot_ns();
  if (is_change(call.head.opcode)) {
    turns.asked(call.head.nodeid, call.head.pid, is_sync(call.head.opcode), began);
  }
  at_work->begin(session.device, began);
  Handled handled = file_server.handle(call);
  Requests::Kept kept{};
  if (call.put_off && file_server.requests.keep(session.volume(), request, call.head.len, kept)) {
    at_work->end();
    return put_off.add(call, kept);
  }
  if (call.put_off) {
    // There is no memory in which the request could wait, so the result of this attempt is final.
    call.put_off = false;
    call.last_try = true;
    handled = file_server.handle(call);
  }
  at_work->end();
  if (handled == Handled::no_room) return park(call);
  if (is_change(call.head.opcode)) {
    const int64_t now = boot_ns();
    change_times.add(now, now - began);
    if (call.head.opcode == FUSE_WRITE) write_total_ns += now - began;
  }
  file_server.log.push();
}

void Server::Impl::read_requests(Session& session, Reader& self, unsigned thread) {
  self.thread = gettid();
  // The umask is that of each request's caller, so the threads must not share it.
  unshare(CLONE_FS);
  while (Waiting* left = file_server.requests.next_left(session.volume())) {
    file_server.again.fetch_add(1, std::memory_order_relaxed);
    file_server.wait_again(session, *left);
  }
  uint8_t* buffer = file_server.requests.buffer(session.volume(), thread);
  {
    const std::lock_guard lock(touch_mutex);
    Requests::touch(buffer);
  }
  // The request stays in the buffer until it is over, because this process may be killed, too.
  if (const size_t left = file_server.requests.left_in(buffer); left > 0) {
    handle(session, self, buffer, left, true);
  }
  while (!file_server.stopping && !session.gone) {
    self.opcode = 0;
    const ssize_t got = read(session.fd(), buffer, call_bytes);
    if (got < 0) {
      if (errno == ENODEV) break;
      // ENOENT: the request was interrupted before it was read.
      if (errno == EINTR || errno == EAGAIN || errno == ENOENT) continue;
      file_server.events.warning("the FUSE connection cannot be read", errno);
      break;
    }
    handle(session, self, buffer, static_cast<size_t>(got), false);
  }
  if (!file_server.stopping && !session.gone.exchange(true)) unmounted(session);
  reading.fetch_sub(1);
}

void Server::Impl::unmounted(Session& session) {
  if (session.ending.exchange(true)) return;
  mounts_gone.fetch_add(1);
  file_server.events.event("unmounted", {{"dir", session.path()}});
}

void Server::Impl::try_put_off(Call& call) {
  act_for_caller(call);
  at_work->begin(call.session->device, boot_ns());
  if (file_server.handle(call) == Handled::no_room) call.put_off = true;
  at_work->end();
  file_server.log.push();
}

std::unique_ptr<Session> Server::Impl::new_session(uint8_t volume, Fd fuse, const char* path) {
  const Session::Wishes wishes{file_server.options.exported, file_server.options.silent_opens};
  return std::make_unique<Session>(volume, std::move(fuse), path, wishes, turns);
}

int Server::Impl::add_session(std::unique_ptr<Session> session) {
  struct stat root {};
  const int fd = file_server.tree.root_fd(session->volume());
  if (fd < 0) return EINVAL;
  if (fstat(fd, &root) != 0) return errno;
  session->device = root.st_dev;
  sessions.push_back(std::move(session));
  return 0;
}

Server::Server(Tree& tree, Ids& ids, Log& log, Shared* shared, ServerOptions options,
               Events& events)
    : impl_(new Impl(tree, ids, log, shared, std::move(options), events)) {}

Server::~Server() {
  stop(false);
}

int Server::mount(uint8_t volume, const char* path, Fd& kept, const std::string& context) {
  if (impl_->bad_rule != 0) return impl_->bad_rule;
  Result<Fd> fuse =
      Session::mount(path, impl_->file_server.tree.root_fd(volume), "holdfast", context);
  if (!fuse.ok()) return fuse.error;
  kept.reset(dup(fuse.value.get()));
  auto session = impl_->new_session(volume, std::move(fuse.value), path);
  int error = kept.valid() ? session->negotiate(impl_->file_server.shared) : errno;
  if (error == 0) error = impl_->add_session(std::move(session));
  if (error != 0) {
    umount2(path, MNT_DETACH);
    kept.reset();
    return error;
  }
  impl_->mounted = true;
  return 0;
}

int Server::adopt(uint8_t volume, const char* path, Fd fuse) {
  if (impl_->bad_rule != 0) return impl_->bad_rule;
  auto session = impl_->new_session(volume, std::move(fuse), path);
  const bool known = impl_->file_server.requests.inherited() && session->tells_what_it_awaits();
  if (!known) return EOPNOTSUPP;
  impl_->adopted = true;
  return impl_->add_session(std::move(session));
}

void Server::adopt_file(FileId id, Fd fd) {
  struct stat now {};
  IdEntry entry;
  if (fstat(fd.get(), &now) != 0 || !impl_->file_server.ids.get(id, entry)) return;
  FileServer::Unlinked held;
  held.kept = true;
  held.file = std::make_shared<OpenFile>();
  held.file->fd = std::move(fd);
  held.file->type = now.st_mode & S_IFMT;
  held.file->volume = entry.volume;
  const int flags = fcntl(held.file->fd.get(), F_GETFL);
  held.file->writable = flags >= 0 && (flags & O_ACCMODE) == O_RDWR;
  const std::lock_guard lock(impl_->file_server.unlinked_mutex);
  impl_->file_server.unlinked[id] = std::move(held);
  impl_->file_server.unlinked_count = impl_->file_server.unlinked.size();
}

int Server::start() {
  Impl& impl = *impl_;
  if (const int error = impl.file_server.requests.error(); error != 0) return error;
  struct sigaction action {};
  action.sa_handler = on_wake;
  if (sigaction(wake_signal, &action, nullptr) != 0) return errno;
  if (impl.mounted && !impl.adopted) {
    // Nothing from an earlier mount is in use.
    impl.file_server.ids.forget_opens();
    for (size_t i = 0; i < intent_slots; i++) impl.file_server.shared->intents[i].phase.store(0);
    if (const int error = impl.file_server.requests.clear(); error != 0) return error;
  } else {
    impl.file_server.inherit(impl.sessions);
    for (const Requests::Kept& left : impl.file_server.requests.left()) {
      impl.parked.push_back({left, impl.sessions[left.volume].get(), nullptr, true});
    }
    impl.file_server.parked_now = impl.parked.size();
    impl.file_server.room_ready = !impl.parked.empty();
  }
  impl.file_server.stopping = false;
  impl.turns.start();
  impl.file_server.throttle.start();
  AtWork& parked = impl.disk_work.add();
  impl.threads.emplace_back([&impl, &parked] {
    at_work = &parked;
    impl.retry_parked();
  });
  AtWork& put_off = impl.disk_work.add();
  impl.threads.emplace_back([&impl, &put_off] {
    unshare(CLONE_FS);
    at_work = &put_off;
    impl.file_server.forget_dropped(impl.sessions);
    impl.put_off.run([&impl](Call& call) { impl.try_put_off(call); });
  });
  const std::lock_guard starting(impl.touch_mutex);
  const unsigned count =
      impl.file_server.options.threads > 0 ? impl.file_server.options.threads : 1;
  for (const auto& session : impl.sessions) {
    for (unsigned i = 0; i < count; i++) {
      Session& own = *session;
      impl.reading.fetch_add(1);
      AtWork& work = impl.disk_work.add();
      Reader& reader = impl.all_readers.emplace_back();
      impl.threads.emplace_back([&impl, &own, &work, &reader, i] {
        at_work = &work;
        impl.read_requests(own, reader, i);
      });
      impl.readers.push_back(impl.threads.back().native_handle());
    }
  }
  return 0;
}

void Server::stop(bool unmount, int wait_ms) {
  Impl& impl = *impl_;
  if (impl.threads.empty() && impl.sessions.empty()) return;
  impl.file_server.throttle.stop();
  for (const auto& session : impl.sessions) {
    if (!unmount || session->gone) continue;
    session->ending = true;
    const auto& is_mounted = impl.file_server.options.is_mounted;
    int error = 0;
    for (int waited = 0; waited <= wait_ms; waited += 20) {
      const bool is_gone = is_mounted && !is_mounted(session->volume());
      error = is_gone || umount2(session->path().c_str(), 0) == 0 ? 0 : errno;
      if (error != EBUSY) break;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    if (error == EBUSY) {
      impl.file_server.events.warning(
          "a directory was in use when it was unmounted: " + session->path(), error);
      umount2(session->path().c_str(), MNT_DETACH);
    }
    session->gone = true;
  }
  {
    const std::lock_guard lock(impl.file_server.room_mutex);
    impl.file_server.stopping = true;
    impl.file_server.room_changed.notify_all();
  }
  impl.put_off.stop();
  // A signal that arrives just before read(2) is lost, so it is sent until all threads have ended.
  while (impl.reading.load() > 0) {
    for (const pthread_t reader : impl.readers) pthread_kill(reader, wake_signal);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  for (std::thread& thread : impl.threads) thread.join();
  impl.turns.stop();
  impl.threads.clear();
  impl.readers.clear();
  // The sessions stay, because answers that wait for the peer are sent through them when the log
  // ends.
}

void Server::unmounted(uint8_t volume) {
  impl_->unmounted(*impl_->sessions[volume]);
}

int Server::identify_all(const std::atomic<bool>& stop) {
  for (const auto& session : impl_->sessions) {
    for (std::vector<FileId> left{session->root()}; !left.empty();) {
      if (stop) return ECANCELED;
      const FileId folder = left.back();
      left.pop_back();
      const int error = impl_->file_server.identify_in(*session, folder, left);
      if (error != 0 && error != ESTALE && error != ENOENT) return error;
    }
  }
  return 0;
}

Locks& Server::locks() {
  return impl_->file_server.locks;
}

int64_t Server::change_p99_ns() const {
  return impl_->change_times.quantile(0.99, boot_ns());
}

std::optional<Shortage> Server::shortage() const {
  FileServer& file_server = impl_->file_server;
  const int64_t at_ns = file_server.enospc_ns.load();
  const uint8_t volume = file_server.enospc_volume.load();
  struct statvfs here {};
  if (at_ns == 0 || fstatvfs(file_server.tree.root_fd(volume), &here) != 0) return std::nullopt;
  // A free inode counts as this much, so that one figure covers both kinds of shortage.
  constexpr uint64_t inode_bytes = 64 * 1024;
  const auto usable = [](uint64_t bytes, uint64_t files, uint64_t free_files) {
    return files > 0 && free_files < bytes / inode_bytes ? free_files * inode_bytes : bytes;
  };
  Shortage shortage;
  shortage.ago_ms = static_cast<uint64_t>((boot_ns() - at_ns) / ns_per_ms);
  shortage.size = here.f_blocks * here.f_frsize;
  shortage.free = usable(here.f_bavail * here.f_frsize, here.f_files, here.f_favail);
  uint64_t blocks = 0, free_blocks = 0, files = 0, free_files = 0;
  uint32_t block_size = 0;
  if (file_server.log.peer_space(volume, blocks, free_blocks, block_size, files, free_files)) {
    shortage.peer_free = usable(free_blocks * block_size, files, free_files);
  }
  return shortage;
}

ServerStatus Server::status() const {
  const FileServer& file_server = impl_->file_server;
  ServerStatus status;
  status.minor = file_server.shared->fuse_minor;
  status.flags = file_server.shared->fuse_flags;
  status.max_write = file_server.shared->fuse_max_write;
  status.resend = file_server.options.requests >= 0;
  status.requests = file_server.requests_read.load();
  status.changes = file_server.changes.load();
  status.again = file_server.again.load();
  status.finished = file_server.finished.load();
  status.parked = file_server.parked.load();
  status.parked_now = file_server.parked_now.load();
  status.throttled = file_server.throttle.delays();
  status.sync_failures = file_server.sync_failures.load();
  status.mounts_gone = impl_->mounts_gone.load();
  status.disk_wait_ms = static_cast<uint64_t>(impl_->disk_work.wait_ns(boot_ns()) / ns_per_ms);
  status.write_total_us = static_cast<uint64_t>(impl_->write_total_ns / ns_per_us);
  status.disk_total_us = static_cast<uint64_t>(file_server.disk_total_ns / ns_per_us);
  return status;
}

}  // namespace holdfast::replica
