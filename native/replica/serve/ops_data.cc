// Open files and their data: OPEN, READ, WRITE, RELEASE, FSYNC, FALLOCATE, LSEEK.

#include <fcntl.h>
#include <linux/falloc.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "common/clock.h"
#include "replica/serve/file_server.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

constexpr size_t attributes_room = record_size(sizeof(AttributesBody));

struct DataBuffer {
  std::unique_ptr<uint8_t[]> bytes = std::make_unique<uint8_t[]>(fuse_max_write);
};

/** Returns this thread's buffer for data that is read. */
uint8_t* data_buffer() {
  static thread_local DataBuffer buffer;
  return buffer.bytes.get();
}

/**
 * Writes all `size` bytes if the file system accepts them. Otherwise returns how many it accepted,
 * or -1.
 */
ssize_t write_all(int fd, const uint8_t* data, size_t size, off_t offset) {
  size_t done = 0;
  while (done < size) {
    const ssize_t wrote = pwrite(fd, data + done, size - done, offset + static_cast<off_t>(done));
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote <= 0) {
      if (done > 0) break;
      return wrote;
    }
    done += static_cast<size_t>(wrote);
  }
  return static_cast<ssize_t>(done);
}

/**
 * Drops what was just read from the real file's page cache, because FUSE now has its own copy. The
 * kernel drops only whole folios, so a read that completes a possible one drops all of it.
 */
void drop_cached(int fd, uint64_t offset, size_t size, bool is_last) {
  constexpr uint64_t largest_folio = 2u << 20;
  const uint64_t end = offset + size;
  const bool completes = is_last || end / largest_folio != offset / largest_folio;
  const uint64_t from = completes ? offset / largest_folio * largest_folio : offset;
  // A length of 0 includes the incomplete page at the end of the file.
  const uint64_t length = is_last ? 0 : end - from;
  posix_fadvise(fd, static_cast<off_t>(from), static_cast<off_t>(length), POSIX_FADV_DONTNEED);
}

}  // namespace

fuse_open_out open_reply(uint32_t flags, bool is_directory) {
  fuse_open_out out{};
  out.fh = flags;
  if (!is_directory) {
    // Nothing else changes the file, so what the kernel has cached stays valid.
    out.open_flags = FOPEN_KEEP_CACHE;
    if ((flags & O_ACCMODE) == O_RDONLY) out.open_flags |= fopen_no_flush;
  }
  return out;
}

Handled FileServer::op_open(Call& call) {
  // The kernel takes this for a success, keeps its cache, and does not ask again.
  if (opens_silently()) return fail(call, ENOSYS), Handled::yes;
  const auto* in = call.in<fuse_open_in>();
  if (in == nullptr) return fail(call, EINVAL), Handled::yes;
  const bool truncate = (in->flags & O_TRUNC) != 0;
  const bool write = truncate || (in->flags & O_ACCMODE) != O_RDONLY;
  FileRef f;
  if (const int error = file(call.file, f, write); error != 0) {
    return fail(call, error), Handled::yes;
  }
  // The kernel does not know that the file is append-only, and would allow this.
  if (write && f->appends && (truncate || (in->flags & O_APPEND) == 0)) {
    return fail(call, EPERM), Handled::yes;
  }
  Room r(log);
  const Locks::Hold hold(locks, call.file);
  IdEntry entry;
  if (!ids.get(call.file, entry)) return fail(call, ESTALE), Handled::yes;
  Lsn lsn = 0;
  Marks::Guard held;
  if (truncate) {
    const bool silent = (entry.flags & (id_local | id_unlinked)) != 0;
    if (!silent && !room(r, call, attributes_room)) return Handled::no_room;
    struct stat now {};
    if (fstat(f->fd.get(), &now) != 0) return fail(call, errno), Handled::yes;
    MarkSet touched;
    touched.inode(call.file);
    touched.data(call.file, 0, static_cast<uint64_t>(now.st_size));
    const int error = (entry.flags & id_local) == 0 ? guard(touched, held) : 0;
    if (error != 0) return fail(call, error), Handled::yes;
    if (ftruncate(f->fd.get(), 0) != 0) {
      const int refused = errno;
      if (!silent) record_mtime(r, call.file, f->fd.get());
      return fail(call, refused), Handled::yes;
    }
    fstat(f->fd.get(), &now);
    uint32_t mask = attribute_size | attribute_mtime;
    if ((in->open_flags & FUSE_OPEN_KILL_SUIDGID) != 0 && kill_ids(call, f->fd.get(), now)) {
      mask |= attribute_mode;
    }
    if (!silent) lsn = append_attributes(r, call.file, mask, now);
    locks.changed(call.file, lsn);
    changes.fetch_add(1, std::memory_order_relaxed);
  }
  // An open is counted once, even if the request is repeated. If the count were too low, a file
  // that is open and has no name would be lost.
  Intent* intent = intents.begin(FUSE_OPEN, call.session->volume(), call.unique);
  intent->before[before_file] = call.file;
  intent->before[before_count] = entry.opens;
  intent->phase.store(1);
  ids.add_opens(call.file, 1);
  Intents::done(intent, lsn);
  const fuse_open_out out = open_reply(in->flags, false);
  finish(call, lsn, {&out, sizeof out}, intent);
  return Handled::yes;
}

Handled FileServer::op_release(Call& call) {
  const Locks::Hold hold(locks, call.file);
  IdEntry entry;
  if (!ids.get(call.file, entry) || entry.opens == 0) return finish(call, 0, {}), Handled::yes;
  Intent* intent = intents.begin(FUSE_RELEASE, call.session->volume(), call.unique);
  intent->before[before_file] = call.file;
  intent->before[before_count] = entry.opens;
  intent->phase.store(1);
  const uint32_t opens = ids.add_opens(call.file, -1);
  Intents::done(intent, 0);
  if (opens == 0 && (entry.flags & id_unlinked) != 0) {
    gone(call.file);
    locks.forget(call.file);
  }
  finish(call, 0, {}, intent);
  return Handled::yes;
}

Handled FileServer::op_read(Call& call) {
  const auto* in = call.in<fuse_read_in>();
  FileRef f;
  if (in == nullptr) return fail(call, EINVAL), Handled::yes;
  if (const int error = file(call.file, f); error != 0) return fail(call, error), Handled::yes;
  int refused = 0;
  if (reserve_holes(call, *in, *f, refused) == Handled::no_room) return Handled::no_room;
  if (refused != 0) return fail(call, refused), Handled::yes;
  const Fd quiet = (in->flags & O_NOATIME) != 0 ? quiet_reader(*f) : Fd();
  const int fd = quiet.valid() ? quiet.get() : f->fd.get();
  uint8_t* buffer = data_buffer();
  const size_t size = std::min<size_t>(in->size, fuse_max_write);
  // The kernel takes a short answer for the end of the file, but a short read may also be caused by
  // an error further on. So this reads until nothing is left.
  size_t done = 0;
  for (ssize_t got = 1; done < size && got != 0;) {
    got = pread(fd, buffer + done, size - done, static_cast<off_t>(in->offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) {
      const int error = errno;
      check_failure(error, "pread");
      return fail(call, error), Handled::yes;
    }
    done += static_cast<size_t>(got);
  }
  call.session->answer(call.head.unique, buffer, done);
  if ((in->flags & O_DIRECT) == 0) drop_cached(fd, in->offset, done, done < size);
  return Handled::yes;
}

Handled FileServer::op_write(Call& call) {
  const auto* in = call.in<fuse_write_in>();
  if (in == nullptr || in->size > max_data || call.size - sizeof *in < in->size) {
    return fail(call, EINVAL), Handled::yes;
  }
  // What an earlier attempt wrote is already in the log.
  const uint8_t* data = call.body + sizeof *in + call.written;
  const size_t size = in->size - call.written;
  const uint64_t offset = in->offset + call.written;
  FileRef f;
  if (const int error = file(call.file, f, true); error != 0) {
    return fail(call, error), Handled::yes;
  }
  Room r(log);
  Locks::Hold hold(locks, call.file);
  uint8_t flags = 0;
  if (!flags_of(call.file, flags)) return fail(call, ESTALE), Handled::yes;
  const bool silent = (flags & (id_local | id_unlinked)) != 0;
  const size_t bytes = record_size(sizeof(WriteBody) + size) + attributes_room;
  if (!silent && !room(r, call, bytes)) return Handled::no_room;
  const int fd = f->fd.get();
  size_t there = 0;
  if (f->appends) {
    struct stat was {};
    if (fstat(fd, &was) != 0) return fail(call, errno), Handled::yes;
    const auto end = static_cast<uint64_t>(was.st_size);
    // An earlier process may have written the data, and died before it was logged.
    if (call.again && end > offset) there = std::min<uint64_t>(end - offset, size);
    // Every write to this file goes to its end, whatever its offset (for example, that of a store
    // to a mapping).
    if (end != offset + there) return fail(call, EPERM), Handled::yes;
  }
  Marks::Guard held;
  if ((flags & id_local) == 0) {
    MarkSet touched;
    touched.inode(call.file);
    touched.data(call.file, offset, offset + size);
    if (const int error = guard(touched, held); error != 0) return fail(call, error), Handled::yes;
  }
  errno = 0;
  ssize_t wrote = write_all(fd, data + there, size - there, static_cast<off_t>(offset + there));
  if (wrote >= 0) wrote += static_cast<ssize_t>(there);
  if (wrote < 0 && call.written == 0) {
    const int error = errno;
    check_failure(error, "pwrite");
    if (!silent) record_mtime(r, call.file, fd);
    return fail(call, error), Handled::yes;
  }
  const size_t done = wrote < 0 ? 0 : static_cast<size_t>(wrote);
  const int short_by = done < size ? errno : 0;
  Lsn lsn = 0;
  const bool kill = (in->write_flags & FUSE_WRITE_KILL_SUIDGID) != 0;
  if (!silent || kill) {
    struct stat now {};
    if (fstat(fd, &now) != 0) return fail(call, errno), Handled::yes;
    const bool killed = kill && kill_ids(call, fd, now);
    if (!silent && done == 0) lsn = append_attributes(r, call.file, attribute_mtime, now);
    if (!silent && done > 0) {
      const Written needed =
          rewrites.shorten(call.file, {offset, {data, done}}, locks.changes(call.file));
      WriteBody body{needed.offset, to_time(now.st_mtim)};
      const Faults* faults = planted_faults();
      const bool lose = faults != nullptr && faults->lose_append_offset;
      if (lose && (in->flags & O_APPEND) != 0) body.offset = 0;
      const iovec parts[] = {{&body, sizeof body},
                             {const_cast<uint8_t*>(needed.data.data()), needed.data.size()}};
      lsn = append(r, Kind::write, 0, call.file, parts);
      if (killed) lsn = append_attributes(r, call.file, attribute_mode, now);
    }
  }
  locks.changed(call.file, lsn);
  if (!silent && done > 0) rewrites.logged(call.file, locks.changes(call.file));
  held.release();
  hold.unlock();
  changes.fetch_add(1, std::memory_order_relaxed);
  call.written += done;
  if (short_by != 0 && put_off(call, short_by)) return Handled::yes;
  const bool is_direct = (in->flags & O_DIRECT) != 0;
  // When the kernel writes pages back, it ignores how much was written, and it turns a direct write
  // that was too short into EIO. So both get the real error.
  const bool is_whole = (in->write_flags & FUSE_WRITE_CACHE) != 0 || is_direct;
  if (short_by != 0 && is_whole) return fail(call, short_by), Handled::yes;
  fuse_write_out out{};
  out.size = static_cast<uint32_t>(call.written);
  if ((in->flags & (O_DSYNC | O_SYNC)) != 0) {
    // O_SYNC contains the bit of O_DSYNC and another one.
    const bool data_only = (in->flags & O_SYNC) != O_SYNC;
    sync_and_answer(call, call.file, f, data_only, {&out, sizeof out});
    return Handled::yes;
  }
  if (habits.wrote(call.file) && lsn != 0) {
    // Both servers store the data while the application is still on its way to the fsync. This
    // does not wait for the disk, so an error is left for that fsync to report.
    log.expect_sync(lsn);
    sync_file_range(fd, static_cast<off_t>(offset), static_cast<off_t>(size),
                    SYNC_FILE_RANGE_WRITE);
  }
  if (is_direct) {
    // The peer receives the data in the meantime.
    log.push();
    if (const int error = write_out(call.file, fd, in->offset, call.written); error != 0) {
      return fail(call, error), Handled::yes;
    }
  }
  finish(call, lsn, {&out, sizeof out});
  return Handled::yes;
}

int FileServer::write_out(FileId id, int fd, uint64_t offset, size_t size) {
  constexpr unsigned all =
      SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  const int64_t began = boot_ns();
  const int done = sync_file_range(fd, static_cast<off_t>(offset), static_cast<off_t>(size), all);
  const int error = done == 0 ? 0 : errno;
  disk_total_ns += boot_ns() - began;
  if (error == 0) return 0;
  // As after a failed fsync, the kernel reports the error once and then considers the pages clean.
  locks.failed(id);
  sync_failures.fetch_add(1);
  log.local_failed(error, "sync_file_range");
  return EIO;
}

Handled FileServer::op_fsync(Call& call) {
  const auto* in = call.in<fuse_fsync_in>();
  FileRef f;
  if (in == nullptr) return fail(call, EINVAL), Handled::yes;
  if (const int error = file(call.file, f); error != 0) return fail(call, error), Handled::yes;
  habits.synced(call.file);
  sync_and_answer(call, call.file, f, (in->fsync_flags & FUSE_FSYNC_FDATASYNC) != 0, {});
  return Handled::yes;
}

Handled FileServer::op_fallocate(Call& call) {
  const auto* asked = call.in<fuse_fallocate_in>();
  if (asked == nullptr) return fail(call, EINVAL), Handled::yes;
  fuse_fallocate_in changed = *asked;
  // A loop device punches holes for zeros and discards, which a full disk could not fill again.
  if ((changed.mode & FALLOC_FL_PUNCH_HOLE) != 0 &&
      (options.reserved >> call.session->volume() & 1))
    changed.mode = FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE;
  const fuse_fallocate_in* in = &changed;
  constexpr uint32_t known = FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;
  if ((in->mode & ~known) != 0) return fail(call, EOPNOTSUPP), Handled::yes;
  FileRef f;
  if (const int error = file(call.file, f, true); error != 0) {
    return fail(call, error), Handled::yes;
  }
  Room r(log);
  Locks::Hold hold(locks, call.file);
  uint8_t flags = 0;
  if (!flags_of(call.file, flags)) return fail(call, ESTALE), Handled::yes;
  const bool silent = (flags & (id_local | id_unlinked)) != 0;
  const size_t bytes = std::max(record_size(sizeof(AllocateBody)), attributes_room);
  if (!silent && !room(r, call, bytes)) return Handled::no_room;
  const int fd = f->fd.get();
  const bool zeroes = (in->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0;
  Marks::Guard held;
  if ((flags & id_local) == 0) {
    MarkSet touched;
    touched.inode(call.file);
    // Blocks that are only allocated do not change what is read.
    if (zeroes) touched.data(call.file, in->offset, in->offset + in->length);
    if (const int error = guard(touched, held); error != 0) return fail(call, error), Handled::yes;
  }
  struct stat was {};
  if (fstat(fd, &was) != 0) return fail(call, errno), Handled::yes;
  if (fallocate(fd, static_cast<int>(in->mode), static_cast<off_t>(in->offset),
                static_cast<off_t>(in->length)) != 0) {
    const int error = errno;
    struct stat now {};
    // The file may have grown before the disk was full. No record contains that, so it is undone.
    const bool is_longer = fstat(fd, &now) == 0 && now.st_size > was.st_size;
    if (is_longer && ftruncate(fd, was.st_size) != 0) log.local_failed(errno, "ftruncate");
    check_failure(error, "fallocate");
    if (zeroes && !silent && !put_off(call, error) &&
        !record_zeros(call.file, fd, in->offset, in->length)) {
      log.local_failed(EIO, "fallocate");
    }
    // After this error, the kernel goes on showing the mtime that it has cached.
    const timespec times[2] = {{0, UTIME_OMIT}, was.st_mtim};
    futimens(fd, times);
    if (!silent) record_mtime(r, call.file, fd);
    return fail(call, error), Handled::yes;
  }
  Lsn lsn = 0;
  if (!silent) {
    struct stat now {};
    fstat(fd, &now);
    AllocateBody body{};
    body.offset = in->offset;
    body.length = in->length;
    body.mode = in->mode;
    body.mtime = to_time(now.st_mtim);
    const iovec part{&body, sizeof body};
    lsn = append(r, Kind::allocate, 0, call.file, {&part, 1});
  }
  locks.changed(call.file, lsn);
  changes.fetch_add(1, std::memory_order_relaxed);
  held.release();
  hold.unlock();
  // Without a request for the open, the descriptor may or may not have O_SYNC, so whatever changes
  // the content or the size is synced. An earlier process may have extended the file already.
  const bool extends = (in->mode & FALLOC_FL_KEEP_SIZE) == 0 &&
                       (call.again || in->offset + in->length > static_cast<uint64_t>(was.st_size));
  const bool syncs = opens_silently() ? zeroes || extends : (in->fh & O_DSYNC) != 0;
  const Faults* faults = planted_faults();
  if (syncs && (faults == nullptr || !faults->allocate_unsynced)) {
    sync_and_answer(call, call.file, f, false, {});
  } else {
    finish(call, lsn, {});
  }
  return Handled::yes;
}

Handled FileServer::op_lseek(Call& call) {
  const auto* in = call.in<fuse_lseek_in>();
  if (in == nullptr || (in->whence != SEEK_DATA && in->whence != SEEK_HOLE)) {
    return fail(call, EINVAL), Handled::yes;
  }
  FileRef f;
  if (const int error = file(call.file, f); error != 0) return fail(call, error), Handled::yes;
  fuse_lseek_out out{};
  const off_t at = lseek(f->fd.get(), static_cast<off_t>(in->offset), static_cast<int>(in->whence));
  if (at < 0) return fail(call, errno), Handled::yes;
  out.offset = static_cast<uint64_t>(at);
  finish(call, 0, {&out, sizeof out});
  return Handled::yes;
}

}  // namespace holdfast::replica
