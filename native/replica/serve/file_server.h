#pragma once
#include <atomic>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "replica/files/locks.h"
#include "replica/files/skip.h"
#include "replica/serve/disk_work.h"
#include "replica/serve/intents.h"
#include "replica/serve/listings.h"
#include "replica/serve/requests.h"
#include "replica/serve/rewrites.h"
#include "replica/serve/server.h"
#include "replica/serve/session.h"
#include "replica/serve/sync_habits.h"
#include "replica/serve/throttle.h"
#include "replica/state/marks.h"

/** The internals of the file system server. The operations are in ops_*.cc. */
namespace holdfast::replica {

/** A request from the kernel, in a buffer that stays valid until the request is handled. */
struct Call {
  Session* session = nullptr;
  fuse_in_header head{};
  const uint8_t* body = nullptr;  // the bytes after the head
  size_t size = 0;
  uint64_t unique = 0;     // the kernel's number for the request
  FileId file = 0;         // the file that nodeid refers to
  bool again = false;      // an earlier process had read it, and died before it was answered
  bool waited = false;     // it was parked before
  Intent* left = nullptr;  // if `again`: what an earlier process had begun for it, in phase 1
  bool put_off = false;    // no answer yet: disk space may soon be free (put_off.h)
  bool last_try = false;   // it must not be put off again
  size_t written = 0;      // WRITE: bytes that an earlier attempt wrote and logged

  /** Returns the fixed part of the body, or nullptr if the body is too short. */
  template <typename T>
  const T* in() const {
    return size >= sizeof(T) ? reinterpret_cast<const T*>(body) : nullptr;
  }
  /** Returns the zero-terminated name at `offset`, or nullptr if it is not terminated. */
  const char* text(size_t offset) const;
};

enum class Handled { yes, no_room };

/** Reserved room in the log for the records of one change. Releases what was not used. */
class Room {
 public:
  Room(Log& log) : log_(log) {}
  ~Room() {
    if (left_ > 0) log_.release(left_);
  }
  Room(const Room&) = delete;
  Room& operator=(const Room&) = delete;
  bool take(size_t bytes, const Waiter& ready) {
    if (!log_.reserve(bytes, ready)) return false;
    left_ += bytes;
    return true;
  }
  void used(size_t payload) {
    const size_t bytes = record_size(payload);
    left_ -= bytes < left_ ? bytes : left_;
  }

 private:
  Log& log_;
  size_t left_ = 0;
};

inline constexpr Lsn no_lsn = ~Lsn{0};

struct Reply {
  const void* data = nullptr;
  size_t size = 0;
};

/** Returns the answer to OPEN, CREATE and OPENDIR. */
fuse_open_out open_reply(uint32_t flags, bool is_directory);

class FileServer {
 public:
  FileServer(Tree& t, Ids& i, Log& l, Shared* s, ServerOptions o, Events& e);

  /**
   * Handles a request and answers it, or returns `no_room` if it has to wait for room in the log.
   */
  Handled handle(Call& call);
  /** Called by the log when it has room again (a Waiter's function). */
  static void room_again(void* context, uint64_t argument, int error);
  /**
   * Finishes what an earlier process had begun, and finds the requests that it had read but not
   * answered (finish.cc). The sessions are in the order of their volumes. Call this before any
   * thread runs.
   */
  void inherit(const std::vector<std::unique_ptr<Session>>& sessions);

  // --- helpers for the operations (file_server.cc) ---
  /** Gets the open file, which must be writable if `write` is set. Returns 0 or errno. */
  int file(FileId id, FileRef& out, bool write = false);
  int directory(FileId id, FileRef& out);
  /**
   * Returns the id of a file that was found, and assigns one if it has none. Returns 0 if the table
   * is full.
   */
  FileId id_of(Session& session, FileId parent, const FileRef& dir, const char* name,
               const Handle& handle, const struct stat& attributes);
  /** Gets the flags of an id. Returns false if the id is unknown. */
  bool flags_of(FileId id, uint8_t& flags) const;
  /** Returns true if a file with this name in this directory is not to be replicated. */
  bool is_local(FileId parent, const FileRef& dir, const char* name, bool is_directory) const;
  /**
   * Returns true for the names in the root of a replicated directory that only this product uses.
   */
  static bool is_hidden(const Call& call, FileId parent, const char* name);
  /**
   * Returns true if opens of regular files are not reported, and so not counted. This depends on
   * the connection, which an earlier process may have made.
   */
  bool opens_silently() const { return (shared->fuse_flags & FUSE_NO_OPEN_SUPPORT) != 0; }
  bool room(Room& r, const Call& call, size_t bytes);
  /**
   * Durably marks what a change touches as possibly different from the peer's copy, before the
   * change is made. Keep `held` until the record is appended. Returns 0, or EIO if the change must
   * not be made.
   */
  int guard(const MarkSet& touched, Marks::Guard& held);

  /**
   * `early` points into an intent, which thus gets the LSN before the record counts
   * (Log::append_noting).
   */
  Lsn append(Room& room, Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload,
             uint64_t* early = nullptr);
  Lsn append_attributes(Room& room, FileId id, uint32_t mask, const struct stat& now);
  Lsn append_xattr(Room& room, FileId id, std::string_view name, std::span<const uint8_t> value,
                   uint32_t mode);

  /** Answers a request that succeeded, by `acknowledge` or `commit`. Frees the intent. */
  void finish(const Call& call, Lsn lsn, Reply reply, Intent* intent = nullptr);
  /** Answers. If the policy requires it, waits until the peer has received `lsn`. */
  void acknowledge(const Call& call, Lsn lsn, Reply reply, Intent* intent);
  /** Answers with an error, unless the request is put off. Frees the intent. */
  void fail(Call& call, int error, Intent* intent = nullptr);
  /** Passes an error to the application, and remembers a lack of space for the status. */
  void answer_error(Session& session, uint64_t unique, int error);
  /**
   * Returns true if the request is put off because the disk is full and a file is about to be
   * freed.
   */
  bool put_off(Call& call, int error) const;
  /** Resumes an answer that was waiting when an earlier process died. */
  void wait_again(Session& session, Waiting& left);
  /** Makes everything about the file durable on both servers, and answers. */
  void sync_and_answer(Call& call, FileId id, const FileRef& f, bool data_only, Reply reply);
  /** Makes a change of names or attributes durable on both servers, and answers. */
  void commit(const Call& call, Lsn lsn, Reply reply, Intent* intent);

  void entry_out(const Call& call, FileId id, const struct stat& attributes, fuse_entry_out& out);
  void attr_out(FileId id, const struct stat& attributes, fuse_attr_out& out);
  /** Sets the thread's umask, which the real file system applies when it creates a file. */
  void set_umask(uint32_t mask);
  /**
   * Writes data from the page cache to the disk, as O_DIRECT promises. Leaves the disk's own cache
   * alone, which fsync flushes. Returns 0 or EIO.
   */
  int write_out(FileId id, int fd, uint64_t offset, size_t size);
  /**
   * Sends the mtime of a file to the peer after a failed change, which may have modified it, as on
   * a local file system. This cannot wait for a request that is put off: it may never be repeated.
   * `room` must have space for an attributes record, and the caller holds the file's stripe.
   */
  void record_mtime(Room& room, FileId id, int fd);
  /** Calls `id_of` for all that is in a folder, and adds its folders. Returns 0 or errno. */
  int identify_in(Session& session, FileId folder, std::vector<FileId>& folders);
  /**
   * Allocates the holes that a page fault is about to read while the disk is almost full
   * (mapped.cc). If this sets `error`, the read must fail with it, and the program gets SIGBUS.
   */
  Handled reserve_holes(Call& call, const fuse_read_in& in, const OpenFile& f, int& error);
  bool is_short_of_room(const OpenFile& f);
  /** Reports a failed call of the real file system if the error makes this copy unfit for use. */
  void check_failure(int error, const char* call);
  /**
   * Clears set-user-id and set-group-id, as a write does for a caller without CAP_FSETID. Returns
   * true if this changed the mode; `now` is then up to date.
   */
  static bool kill_ids(const Call& call, int fd, struct stat& now);

  /**
   * Call this before a file loses its last name. It stays reachable as long as the kernel knows it.
   * `reappear` undoes this.
   */
  int hold_unlinked(FileId id, int dirfd, const char* name, bool is_directory);
  void reappear(FileId id);
  /** Sets the flags of a file that has lost a name. `kind` has the IntentFlags of that change. */
  void name_lost(FileId id, uint64_t kind);
  void forget(const Session& session, FileId id);
  /** Makes up for FORGET requests that an earlier process had read. Requests must be served
   * meanwhile. */
  void forget_dropped(const std::vector<std::unique_ptr<Session>>& sessions);
  void gone(FileId id);
  void free_blocks(FileId id);

  // --- operations ---
  Handled op_lookup(Call& call);
  Handled op_forget(Call& call);
  Handled op_batch_forget(Call& call);
  Handled op_getattr(Call& call);
  Handled op_statx(Call& call);
  Handled op_setattr(Call& call);
  Handled op_readlink(Call& call);
  Handled op_symlink(Call& call);
  Handled op_mknod(Call& call);
  Handled op_mkdir(Call& call);
  Handled op_create(Call& call);
  Handled op_tmpfile(Call& call);
  Handled op_unlink(Call& call);
  Handled op_rename(Call& call);
  Handled op_link(Call& call);
  Handled op_open(Call& call);
  Handled op_read(Call& call);
  Handled op_write(Call& call);
  Handled op_statfs(Call& call);
  Handled op_release(Call& call);
  Handled op_fsync(Call& call);
  Handled op_setxattr(Call& call);
  Handled op_getxattr(Call& call);
  Handled op_listxattr(Call& call);
  Handled op_removexattr(Call& call);
  Handled op_opendir(Call& call);
  Handled op_readdir(Call& call);
  Handled op_fallocate(Call& call);
  Handled op_lseek(Call& call);

  // --- exported directories (exported.cc) ---
  /** Finds "." or ".." of the request's file, which need not be a directory. Returns 0 or errno. */
  int find_dot(const Call& call, const char* name, FileId& id, struct stat& now);
  /** Tells the listings of the name that a change has added, if any. */
  void list_new_name(const Intent& intent);
  /** Makes a change durable on this server. The caller may hold stripes. Returns 0 or errno. */
  int sync_change(FileId id, const Intent* intent);

  // --- names (ops_names.cc, make.cc, publish.cc) ---
  struct Make;
  Handled make(Call& call, Make& what);
  int make_local(const Make& what, int dirfd, const char* name, int& fd);
  int own(const Make& what, int dirfd, const char* name, const struct stat& parent,
          struct stat& made);
  Lsn made_records(Room& room, FileId id, FileId parent, const FileRef& dir, const char* name,
                   const char* target, const struct stat& made, Intent* intent);
  void answer_made(const Call& call, const Make& what, Lsn lsn, FileId id, const struct stat& made,
                   Intent* intent);
  /** Answers a request that an earlier process had completed. Returns false if it had not. */
  bool answer_left(Call& call);
  /**
   * Appends the records of a rename that was made, according to its intent. Returns no_lsn if it
   * could not finish.
   */
  Lsn rename_records(Room& room, Intent* intent, FileId id);
  Lsn link_records(Room& room, Intent* intent, FileId id, const FileRef& f, FileId parent,
                   const FileRef& dir, const char* name);
  void finish_unlink(Room& room, Intent& intent, const FileRef& dir, FileId parent,
                     const char* name);
  bool publish_content(FileId id, const OpenFile& f, const struct stat& now);
  bool publish_inode(FileId id, const OpenFile& f, const struct stat& now);
  /**
   * Call this after a call that zeroes a range has failed halfway. Records which parts are zeros
   * now.
   */
  bool record_zeros(FileId id, int fd, uint64_t offset, uint64_t length);
  /** The name with which a file becomes replicated. */
  struct Published {
    FileId parent = 0;
    FileRef dir;
    const char* name = nullptr;
    FileId replaced = 0;  // the replicated file that had this name; 0 = none
    bool last = false;    // the replaced file has no name left
  };
  Lsn publish_name(FileId id, const Published& as, Intent* intent);
  Lsn publish(FileId id, const FileRef& f, const Published& as, Intent* intent);
  Handled not_published(Call& call, Intent* intent);
  /**
   * Waits until the log has room, because `publish` sends more than one reservation can hold.
   * Returns false if the server is stopping.
   */
  bool room_blocking(Room& room, size_t bytes);
  void finish_one(Intent& intent);
  void finish_make(Room& room, Intent& intent);
  void finish_name(Room& room, Intent& intent);

  Tree& tree;
  Ids& ids;
  Log& log;
  Shared* shared;
  ServerOptions options;
  Events& events;
  Requests requests;
  Locks locks;
  SyncHabits habits;
  Rewrites rewrites;
  Locks positions;  // for the positions of directories that are being read
  Listings listings;
  Intents intents;
  Skip skip;
  Throttle throttle{log};
  std::atomic<int64_t> disk_total_ns{0};  // total time of local syncs
  std::mutex adopt_mutex;

  std::atomic<int> freeing{0};       // threads that are releasing a file without a name
  std::atomic<int64_t> freed_ns{0};  // boot_ns when the last one was released

  struct RoomSeen {
    std::atomic<int64_t> at_ns{0};
    std::atomic<bool> is_short{false};
  };
  RoomSeen room_seen[max_root];  // by volume

  std::mutex unlinked_mutex;
  struct Unlinked {
    FileRef file;
    bool kept = false;  // options.keep was called for it
  };
  std::unordered_map<FileId, Unlinked> unlinked;
  std::deque<FileId> unlinked_closed;
  std::atomic<size_t> unlinked_count{0};

  std::mutex room_mutex;
  std::condition_variable room_changed;
  bool room_ready = false;
  std::atomic<uint64_t> parked_now{0};

  std::atomic<bool> stopping{false};
  std::atomic<uint64_t> requests_read{0}, changes{0}, again{0}, finished{0}, parked{0},
      sync_failures{0}, waiting_answers{0};
  /** When and where a request has last failed for lack of space. The time is 0 if none has. */
  std::atomic<int64_t> enospc_ns{0};
  std::atomic<uint8_t> enospc_volume{0};
};

}  // namespace holdfast::replica
