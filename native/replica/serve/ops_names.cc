// Removes, moves and adds names: UNLINK, RMDIR, RENAME, RENAME2, LINK.
//
// From before the request until after the answer, the kernel holds the locks of the directories,
// and of the files that lose or get a name. So what is found here stays the same until the change
// is made.

#include <fcntl.h>
#include <linux/fs.h>

#include <cerrno>
#include <cstdio>

#include "replica/serve/file_server.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

Lsn append_unlink(FileServer& file_server, Room& r, FileId parent, const FileRef& dir,
                  const char* name, FileId id, bool last, bool is_directory, uint64_t* early) {
  struct stat now {};
  fstat(dir->fd.get(), &now);
  UnlinkBody body{};
  body.parent = parent;
  body.parent_mtime = to_time(now.st_mtim);
  body.name_size = static_cast<uint32_t>(std::strlen(name));
  body.is_directory = is_directory ? 1 : 0;
  const iovec parts[] = {{&body, sizeof body}, {const_cast<char*>(name), body.name_size}};
  return file_server.append(r, Kind::unlink, last ? flag_last_name : uint16_t{0}, id, parts, early);
}

/** Returns true if an existing name is not replicated. The file may have others that are. */
bool is_local_name(const Ids& ids, FileId parent, FileId id) {
  return ids.has_flags(id, id_local) || ids.has_flags(parent, id_local);
}

/** Returns what the loss of a name means for its file, as IntentFlags. */
uint64_t loss_of(LinkCount count, bool is_local) {
  if (count.inside == 1) return intent_last_name;
  return !is_local && count.inside - count.local == 1 ? uint64_t{intent_turns_local} : 0;
}

/** Adds the marks for a file that loses a replicated name. */
void touch_loser(MarkSet& touched, FileId id, uint64_t kind) {
  if ((kind & intent_last_name) == 0) touched.inode(id);
  // Its writes will set no marks, and a crash may bring the name back.
  if ((kind & intent_turns_local) != 0) touched.whole(id);
}

/** The two names of a rename, and the files that were found there. */
struct Move {
  FileId from = 0, to = 0;  // directories
  FileRef from_dir, to_dir;
  const char* name = nullptr;
  const char* new_name = nullptr;
  uint32_t flags = 0;
  FileId file = 0;
  FileId replaced = 0;
  struct stat file_now {};
  struct stat replaced_now {};
  uint64_t kind = 0;  // IntentFlags

  bool removes_replicated() const {
    return replaced != 0 && (kind & (intent_replaced_local | intent_exchange)) == 0;
  }
  bool has_records() const { return (kind & intent_local) == 0 || removes_replicated(); }
};

Lsn append_rename(FileServer& file_server, Room& r, const Move& m, Intent* intent) {
  struct stat from {};
  struct stat to {};
  fstat(m.from_dir->fd.get(), &from);
  fstat(m.to_dir->fd.get(), &to);
  RenameBody body{};
  body.parent = m.from;
  body.new_parent = m.to;
  body.replaced = (m.kind & intent_replaced_local) != 0 ? 0 : m.replaced;
  body.parent_mtime = to_time(from.st_mtim);
  body.new_parent_mtime = to_time(to.st_mtim);
  body.name_size = static_cast<uint16_t>(std::strlen(m.name));
  body.new_name_size = static_cast<uint16_t>(std::strlen(m.new_name));
  body.exchange = (m.kind & intent_exchange) != 0 ? 1 : 0;
  const iovec parts[] = {{&body, sizeof body},
                         {const_cast<char*>(m.name), body.name_size},
                         {const_cast<char*>(m.new_name), body.new_name_size}};
  const bool last = (m.kind & intent_last_for_peer) != 0 && body.replaced != 0;
  return file_server.append(r, Kind::rename, last ? flag_last_name : uint16_t{0}, m.file, parts,
                            &intent->lsn);
}

/** Finds out what the rename means for replication. Returns 0, or the errno that forbids it. */
int classify(const FileServer& file_server, Move& m) {
  uint8_t flags = 0;
  file_server.flags_of(m.file, flags);
  const bool directory = S_ISDIR(m.file_now.st_mode);
  const bool was_local = (flags & id_local) != 0;
  const bool is_local = file_server.is_local(m.to, m.to_dir, m.new_name, directory);
  const bool exchange = (m.flags & RENAME_EXCHANGE) != 0;
  const Ids& ids = file_server.ids;
  const LinkCounts& counts = *file_server.options.link_counts;
  const bool other_local = m.replaced != 0 && is_local_name(ids, m.to, m.replaced);
  // No record could move a name that the peer does not have.
  if (was_local != is_local_name(ids, m.from, m.file)) return EXDEV;
  if (exchange) {
    m.kind |= intent_exchange;
    if (was_local != ids.has_flags(m.replaced, id_local) || was_local != is_local) return EXDEV;
  } else if (m.replaced != 0) {
    m.kind |= loss_of(counts.of(m.replaced, m.replaced_now), other_local);
    if (other_local) m.kind |= intent_replaced_local;
  }
  if (was_local != is_local) {
    // A file can start or stop being replicated only if it has no other name.
    if (directory || counts.of(m.file, m.file_now).inside > 1) return EXDEV;
    m.kind |= is_local ? intent_withdraw : intent_publish;
  } else if (was_local) {
    m.kind |= intent_local;
  }
  return 0;
}

/**
 * Parses the request. Returns false if it is invalid or has an unsupported flag (RENAME_WHITEOUT).
 */
bool parse_move(const Call& call, Move& m) {
  size_t at = 0;
  if (call.head.opcode == FUSE_RENAME2) {
    const auto* in = call.in<fuse_rename2_in>();
    if (in == nullptr) return false;
    m.to = call.session->file_of(in->newdir);
    m.flags = in->flags;
    at = sizeof *in;
  } else {
    const auto* in = call.in<fuse_rename_in>();
    if (in == nullptr) return false;
    m.to = call.session->file_of(in->newdir);
    at = sizeof *in;
  }
  m.from = call.file;
  m.name = call.text(at);
  m.new_name = m.name == nullptr ? nullptr : call.text(at + std::strlen(m.name) + 1);
  return m.new_name != nullptr && (m.flags & ~(RENAME_NOREPLACE | RENAME_EXCHANGE)) == 0;
}

/** Finds the files at both names. Returns 0 or errno. */
int find_both(FileServer& file_server, const Call& call, Move& m) {
  const dev_t device = call.session->device;
  Handle handle;
  int error = file_server.tree.identify(m.from_dir->fd.get(), m.name, handle, m.file_now);
  if (error != 0) return error;
  if (m.file_now.st_dev != device) return EBUSY;
  m.file = file_server.id_of(*call.session, m.from, m.from_dir, m.name, handle, m.file_now);
  if (m.file == 0) return ENOSPC;
  error = file_server.tree.identify(m.to_dir->fd.get(), m.new_name, handle, m.replaced_now);
  if (error == ENOENT) return 0;
  if (error != 0) return error;
  if (m.replaced_now.st_dev != device) return EBUSY;
  m.replaced = file_server.id_of(*call.session, m.to, m.to_dir, m.new_name, handle, m.replaced_now);
  return m.replaced == 0 ? ENOSPC : 0;
}

/** Returns what the rename touches, for the marks. */
MarkSet touched_by(const Move& m) {
  MarkSet touched;
  const bool other = m.replaced != 0 && (m.kind & intent_replaced_local) == 0;
  if ((m.kind & intent_local) != 0 && !other) return touched;
  touched.names(m.from);
  touched.names(m.to);
  if (other) touch_loser(touched, m.replaced, m.kind);
  if ((m.kind & (intent_publish | intent_withdraw)) != 0) {
    // While the file is not replicated, writes to it are not marked.
    touched.inode(m.file);
    touched.whole(m.file);
  }
  return touched;
}

Intent* begin_move(FileServer& file_server, const Call& call, const Move& m) {
  Intent* intent = file_server.intents.begin(FUSE_RENAME2, call.session->volume(), call.unique);
  intent->before[before_file] = m.file;
  intent->before[before_replaced] = m.replaced;
  intent->before[before_flags] =
      m.kind | (S_ISDIR(m.replaced_now.st_mode) ? uint64_t{intent_directory} : 0);
  IntentPlan plan{};
  plan.parent = m.from;
  plan.new_parent = m.to;
  Intents::plan(intent, plan, m.name, m.new_name);
  return intent;
}

}  // namespace

void FileServer::name_lost(FileId id, uint64_t kind) {
  if ((kind & intent_turns_local) != 0) ids.set_flags(id, id_local, 0);
  if ((kind & intent_last_name) == 0) return;
  ids.set_flags(id, id_unlinked, 0);
  tree.drop(id);
}

Handled FileServer::op_unlink(Call& call) {
  const char* name = call.text(0);
  const bool is_directory = call.head.opcode == FUSE_RMDIR;
  FileRef dir;
  if (name == nullptr) return fail(call, EINVAL), Handled::yes;
  if (const int error = directory(call.file, dir); error != 0) {
    return fail(call, error), Handled::yes;
  }
  const int dirfd = dir->fd.get();
  Handle handle;
  struct stat now {};
  int error = is_hidden(call, call.file, name) ? ENOENT : tree.identify(dirfd, name, handle, now);
  if (error == 0 && now.st_dev != call.session->device) error = EBUSY;
  if (error != 0) return fail(call, error), Handled::yes;
  const FileId id = id_of(*call.session, call.file, dir, name, handle, now);
  if (id == 0) return fail(call, ENOSPC), Handled::yes;
  Room r(log);
  const Locks::Hold hold(locks, call.file, id);
  const bool local = is_local_name(ids, call.file, id);
  if (!local && !room(r, call, record_size(sizeof(UnlinkBody) + std::strlen(name)))) {
    return Handled::no_room;
  }
  const uint64_t loss = loss_of(options.link_counts->of(id, now), local);
  const bool last = loss == intent_last_name;
  Marks::Guard held;
  if (!local) {
    MarkSet touched;
    touched.names(call.file);
    touch_loser(touched, id, loss);
    if (error = guard(touched, held); error != 0) return fail(call, error), Handled::yes;
  }
  Intent* intent = intents.begin(call.head.opcode, call.session->volume(), call.unique);
  intent->before[before_file] = id;
  intent->before[before_flags] =
      (local ? uint64_t{intent_local} : 0) | loss | (is_directory ? uint64_t{intent_directory} : 0);
  IntentPlan plan{};
  plan.parent = call.file;
  Intents::plan(intent, plan, name, {});
  if (last) error = hold_unlinked(id, dirfd, name, is_directory);
  if (error == 0 && unlinkat(dirfd, name, is_directory ? AT_REMOVEDIR : 0) != 0) error = errno;
  if (error != 0) {
    if (last) reappear(id);
    check_failure(error, "unlink");
    return fail(call, error, intent), Handled::yes;
  }
  options.link_counts->removed(id, local);
  name_lost(id, loss);
  Lsn lsn = 0;
  if (!local) {
    lsn = append_unlink(*this, r, call.file, dir, name, id, loss != 0, is_directory, &intent->lsn);
  }
  Intents::done(intent, lsn);
  locks.changed(id, lsn);
  locks.changed(call.file, lsn);
  changes.fetch_add(1, std::memory_order_relaxed);
  finish(call, lsn, {}, intent);
  return Handled::yes;
}

Handled FileServer::op_rename(Call& call) {
  Move m;
  if (!parse_move(call, m)) return fail(call, EINVAL), Handled::yes;
  int error = directory(m.from, m.from_dir);
  if (error == 0) error = directory(m.to, m.to_dir);
  if (error == 0 && (is_hidden(call, m.from, m.name) || is_hidden(call, m.to, m.new_name))) {
    error = EPERM;
  }
  if (error != 0) return fail(call, error), Handled::yes;
  if (call.left != nullptr) {
    // The rename itself was made, but the file's content was still being sent.
    const Locks::Hold hold(locks, m.from, m.to, call.left->before[before_file]);
    Room r(log);
    if (!room_blocking(r, 2 * record_size(sizeof(UnlinkBody) + 256))) return Handled::yes;
    const Lsn lsn = rename_records(r, call.left, call.left->before[before_file]);
    if (lsn == no_lsn) return not_published(call, call.left);
    Intents::done(call.left, lsn);
    return finish(call, lsn, {}, call.left), Handled::yes;
  }
  if (error = find_both(*this, call, m); error != 0) return fail(call, error), Handled::yes;
  const int from = m.from_dir->fd.get();
  const int to = m.to_dir->fd.get();
  if (m.file == m.replaced) {
    // These are two names of one file, and POSIX requires that both stay. With flags, the call may
    // fail.
    error = renameat2(from, m.name, to, m.new_name, m.flags) == 0 ? 0 : errno;
    return fail(call, error), Handled::yes;
  }
  Room r(log);
  const Locks::Hold hold(locks, m.from, m.to, m.file, m.replaced);
  if (error = classify(*this, m); error != 0) return fail(call, error), Handled::yes;
  const size_t names = std::strlen(m.name) + std::strlen(m.new_name);
  // Two records are needed if the file stops being replicated and replaces another one.
  const size_t bytes = record_size(sizeof(RenameBody) + names) +
                       record_size(sizeof(UnlinkBody) + names) +
                       record_size(sizeof(CreateBody) + names);
  if (m.has_records() && !room(r, call, bytes)) return Handled::no_room;
  Marks::Guard held;
  if (error = guard(touched_by(m), held); error != 0) return fail(call, error), Handled::yes;
  Intent* intent = begin_move(*this, call, m);
  const bool last = (m.kind & intent_last_name) != 0;
  if (last) error = hold_unlinked(m.replaced, to, m.new_name, S_ISDIR(m.replaced_now.st_mode));
  if (error == 0 && renameat2(from, m.name, to, m.new_name, m.flags) != 0) {
    error = errno;
  }
  if (error != 0) {
    if (last) reappear(m.replaced);
    check_failure(error, "rename");
    return fail(call, error, intent), Handled::yes;
  }
  if (m.replaced != 0 && (m.kind & intent_exchange) == 0) {
    options.link_counts->removed(m.replaced, !m.removes_replicated());
    name_lost(m.replaced, m.kind);
  }
  const Lsn lsn = rename_records(r, intent, m.file);
  if (lsn == no_lsn) return not_published(call, intent);
  Intents::done(intent, lsn);
  locks.changed(m.file, lsn);
  locks.changed(m.from, lsn);
  locks.changed(m.to, lsn);
  if (m.replaced != 0) locks.changed(m.replaced, lsn);
  changes.fetch_add(1, std::memory_order_relaxed);
  finish(call, lsn, {}, intent);
  return Handled::yes;
}

Lsn FileServer::rename_records(Room& r, Intent* intent, FileId id) {
  IntentPlan plan;
  std::string_view names[2];
  Intents::read_plan(*intent, plan, names[0], names[1]);
  const std::string name(names[0]);
  const std::string new_name(names[1]);
  Move m;
  m.from = plan.parent;
  m.to = plan.new_parent;
  m.name = name.c_str();
  m.new_name = new_name.c_str();
  m.file = id;
  m.replaced = intent->before[before_replaced];
  m.kind = intent->before[before_flags];
  if (!m.has_records()) return 0;
  if (directory(m.from, m.from_dir) != 0 || directory(m.to, m.to_dir) != 0) return 0;
  if ((m.kind & (intent_publish | intent_withdraw | intent_local)) == 0) {
    return intent->lsn != 0 ? intent->lsn : append_rename(*this, r, m, intent);
  }
  const bool replaced = m.removes_replicated();
  const bool last = (m.kind & intent_last_for_peer) != 0;
  if ((m.kind & intent_publish) != 0) {
    FileRef f;
    if (const int error = file(id, f); error != 0) {
      log.local_failed(error, "open");
      return no_lsn;
    }
    return publish(id, f, {m.to, m.to_dir, m.new_name, replaced ? m.replaced : 0, last}, intent);
  }
  if (replaced && intent->before[before_unlinked] == 0) {
    append_unlink(*this, r, m.to, m.to_dir, m.new_name, m.replaced, last,
                  (m.kind & intent_directory) != 0, &intent->before[before_unlinked]);
  }
  if ((m.kind & intent_local) != 0) return intent->before[before_unlinked];
  ids.set_flags(id, id_local, 0);
  if (intent->lsn != 0) return intent->lsn;
  return append_unlink(*this, r, m.from, m.from_dir, m.name, id, true, false, &intent->lsn);
}

Handled FileServer::op_link(Call& call) {
  const auto* in = call.in<fuse_link_in>();
  const char* name = call.text(sizeof *in);
  if (in == nullptr || name == nullptr) return fail(call, EINVAL), Handled::yes;
  const FileId id = call.session->file_of(in->oldnodeid);
  FileRef dir;
  FileRef f;
  int error = directory(call.file, dir);
  if (error == 0) error = file(id, f);
  if (error == 0 && is_hidden(call, call.file, name)) error = EPERM;
  if (error != 0) return fail(call, error), Handled::yes;
  Room r(log);
  const Locks::Hold hold(locks, call.file, id);
  uint8_t flags = 0;
  if (!flags_of(id, flags)) return fail(call, ESTALE), Handled::yes;
  const bool unnamed = (flags & id_unlinked) != 0;
  const bool local = is_local(call.file, dir, name, false);
  // Either all names of a file are replicated, or none.
  if (!unnamed && ((flags & id_local) != 0) != local) return fail(call, EXDEV), Handled::yes;
  const size_t bytes = record_size(sizeof(CreateBody) + std::strlen(name));
  if (!local && !room(r, call, bytes)) return Handled::no_room;
  Marks::Guard held;
  if (!local || unnamed) {
    MarkSet touched;
    touched.names(call.file);
    touched.inode(id);
    if (unnamed) touched.whole(id);
    if (error = guard(touched, held); error != 0) return fail(call, error), Handled::yes;
  }
  Intent* intent = call.left;
  if (intent == nullptr) {
    // A removed file cannot come back, even if an outside link has kept it alive.
    if (unnamed && (flags & id_linked_outside) != 0) return fail(call, ENOENT), Handled::yes;
    intent = intents.begin(FUSE_LINK, call.session->volume(), call.unique);
    intent->before[before_file] = id;
    intent->before[before_flags] =
        (local ? uint64_t{intent_local} : 0) | (unnamed ? uint64_t{intent_publish} : 0);
    IntentPlan plan{};
    plan.parent = call.file;
    Intents::plan(intent, plan, name, {});
    if (linkat(f->fd.get(), "", dir->fd.get(), name, AT_EMPTY_PATH) != 0) {
      error = errno;
      check_failure(error, "link");
      return fail(call, error, intent), Handled::yes;
    }
    const Faults* planted = planted_faults();
    if (planted == nullptr || !planted->new_link_uncounted) options.link_counts->added(id);
  }
  const Lsn lsn = link_records(r, intent, id, f, call.file, dir, name);
  if (lsn == no_lsn) return not_published(call, intent);
  Intents::done(intent, lsn);
  locks.changed(id, lsn);
  locks.changed(call.file, lsn);
  changes.fetch_add(1, std::memory_order_relaxed);
  struct stat now {};
  fstat(f->fd.get(), &now);
  fuse_entry_out out;
  entry_out(call, id, now, out);
  finish(call, lsn, {&out, sizeof out}, intent);
  return Handled::yes;
}

Lsn FileServer::link_records(Room& r, Intent* intent, FileId id, const FileRef& f, FileId parent,
                             const FileRef& dir, const char* name) {
  const uint64_t kind = intent->before[before_flags];
  Lsn lsn = 0;
  if ((kind & intent_local) != 0) {
    if ((kind & intent_publish) != 0) ids.set_flags(id, id_local, 0);
  } else if ((kind & intent_publish) != 0) {
    lsn = publish(id, f, {parent, dir, name, 0, false}, intent);
    if (lsn == no_lsn) return no_lsn;
  } else if (intent->lsn != 0) {
    lsn = intent->lsn;
  } else {
    struct stat now {};
    fstat(dir->fd.get(), &now);
    LinkBody body{};
    body.parent = parent;
    body.parent_mtime = to_time(now.st_mtim);
    body.name_size = static_cast<uint32_t>(std::strlen(name));
    const iovec parts[] = {{&body, sizeof body}, {const_cast<char*>(name), body.name_size}};
    lsn = append(r, Kind::link, 0, id, parts, &intent->lsn);
  }
  if ((kind & intent_publish) != 0) {
    ids.set_flags(id, 0, id_unlinked);
    reappear(id);
  }
  return lsn;
}

void FileServer::finish_unlink(Room& r, Intent& intent, const FileRef& dir, FileId parent,
                               const char* name) {
  const uint64_t kind = intent.before[before_flags];
  const FileId id = intent.before[before_file];
  const bool last = (kind & intent_last_for_peer) != 0;
  name_lost(id, kind);
  if ((kind & intent_local) != 0 || intent.lsn != 0) return;
  append_unlink(*this, r, parent, dir, name, id, last, (kind & intent_directory) != 0, &intent.lsn);
}

}  // namespace holdfast::replica
