#include "replica/worker/front.h"

#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include "replica/serve/proto.h"
#include "replica/serve/requests.h"
#include "replica/state/ids_file.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {

namespace {

constexpr int unmount_wait_ms = 2000;

/**
 * With silent opens, some kernels can evict an inode that still has a read under way, and wait for
 * that read. If the thread that reclaims it is the one that serves the read, it waits for ever. An
 * I/O flusher never reclaims inodes, and Linux 6.18.3 has the fix (bd5603eaae0a). The fault and the
 * fix were both backported, so an older version says nothing.
 */
bool is_safe_from_reclaim() {
  utsname system{};
  return prctl(PR_GET_IO_FLUSHER, 0, 0, 0, 0) == 1 ||
         (uname(&system) == 0 && strverscmp(system.release, "6.18.3") >= 0);
}

/** Returns the features of the kernel's FUSE, as `status` names them. */
std::string features_of(uint64_t flags) {
  constexpr struct {
    uint64_t flag;
    const char* name;
  } known[] = {
      {FUSE_PARALLEL_DIROPS, "parallel_directory_operations"},
      {FUSE_DO_READDIRPLUS, "readdirplus"},
      {FUSE_POSIX_ACL, "acl"},
      {FUSE_MAX_PAGES, "large_writes"},
      {FUSE_CACHE_SYMLINKS, "cached_links"},
      {FUSE_HANDLE_KILLPRIV_V2, "killpriv_v2"},
      {FUSE_SETXATTR_EXT, "setxattr_ext"},
      {FUSE_EXPORT_SUPPORT, "export"},
      {FUSE_NO_OPEN_SUPPORT, "silent_opens"},
  };
  std::string list;
  for (const auto& [flag, name] : known) {
    if ((flags & flag) == 0) continue;
    if (!list.empty()) list += ',';
    list += name;
  }
  return list;
}

}  // namespace

Failure Front::open_files() {
  if (Failure failure = volumes_.lock_state(); failure.failed()) return failure;
  const int error = line_.exported ? ids_file::randomise_counter(volumes_.state_path("ids")) : 0;
  if (error != 0) return Failure::of(error, volumes_.state_path("ids"));
  const auto opened = ids_.open(volumes_.state_path("ids"));
  if (!opened.ok()) return Failure::of(opened.error, volumes_.state_path("ids"));
  tree_.protection().note_in(line_.state);
  return volumes_.open(tree_);
}

/**
 * Returns true if the previous worker left a connection for every directory and all its mounts are
 * still there.
 */
bool Front::all_kept() const {
  for (size_t i = 0; i < volumes_.count(); i++)
    if (!context_.store.get(StoreKind::fuse, i).valid() || !volumes_.served(i)) return false;
  return true;
}

/** Creates the server. `anew` means that nothing that an earlier worker had read can be used. */
Failure Front::make_server(Log& log, Marks* marks, bool anew) {
  if (anew) {
    const Result<Fd> made = Requests::make();
    const int error =
        made.ok() ? context_.store.keep(StoreKind::requests, 0, made.value.get()) : made.error;
    if (error != 0) return Failure::of(error, "memory for requests");
  }
  requests_ = context_.store.get(StoreKind::requests, 0);
  ServerOptions options;
  options.requests = requests_.get();
  options.threads = line_.threads;
  options.epoch = id_epoch();
  options.link_counts = link_counts_;
  options.skip = line_.skip;
  options.marks = marks;
  options.exported = line_.exported;
  options.reserved = line_.reserved;
  options.silent_opens = tree_.protection().has_none() && is_safe_from_reclaim();
  options.keep = [this](FileId id, int fd) {
    if (context_.store.keep(StoreKind::open_file, id, fd) != 0) not_kept_.fetch_add(1);
  };
  options.drop = [this](FileId id) { context_.store.drop(StoreKind::open_file, id); };
  options.is_mounted = [this](uint8_t volume) { return volumes_.served(volume); };
  server_ = std::make_unique<Server>(tree_, ids_, log, context_.shared, std::move(options),
                                     context_.events);
  return {};
}

Failure Front::adopt_all() {
  for (size_t i = 0; i < volumes_.count(); i++) {
    const int error =
        server_->adopt(uint8_t(i), volumes_.dir(i).c_str(), context_.store.get(StoreKind::fuse, i));
    if (error == EOPNOTSUPP) return Failure::of(error, "what the last worker had read is unknown");
    if (error != 0) return Failure::of(error, "going on with " + volumes_.dir(i));
  }
  std::vector<std::pair<FileId, Fd>> files;
  context_.store.for_each(StoreKind::open_file,
                          [&](uint64_t key, int) { files.emplace_back(key, Fd()); });
  for (auto& [id, fd] : files) {
    fd = context_.store.get(StoreKind::open_file, id);
    if (fd.valid()) server_->adopt_file(id, std::move(fd));
  }
  return {};
}

Failure Front::mount_all() {
  if (Failure failure = volumes_.protect(); failure.failed()) return failure;
  for (size_t i = 0; i < volumes_.count(); i++) {
    Fd kept;
    const std::string label = volumes_.selinux_context(i);
    const int error = server_->mount(uint8_t(i), volumes_.dir(i).c_str(), kept, label);
    if (error != 0) {
      const std::string with = label.empty() ? "" : " with the SELinux context " + label;
      return Failure::of(error, "mounting over " + volumes_.dir(i) + with);
    }
    if (const int lost = context_.store.keep(StoreKind::fuse, i, kept.get()); lost != 0)
      return Failure::of(lost, "keeping the mount of " + volumes_.dir(i));
  }
  return {};
}

/** Ends mounts of a previous worker that nobody can serve any more. */
Failure Front::end_old_mounts(const char* why) {
  bool any = false;
  for (size_t i = 0; i < volumes_.count(); i++) {
    const auto mount = mount_at(volumes_.dir(i));
    if (!mount || !volumes_.served(i)) continue;
    any = true;
    (void)abort_fuse(mount->device_minor);  // closing the last descriptor would do the same
    if (Failure failure = volumes_.end_serving(i); failure.failed()) return failure;
  }
  context_.store.drop_all(StoreKind::fuse);
  context_.store.drop_all(StoreKind::open_file);
  context_.store.drop_all(StoreKind::requests);
  if (any)
    context_.events.event("warning", {{"text",
                                       "the directories are mounted anew: what was under "
                                       "way or open in them got errors"},
                                      {"reason", why}});
  return {};
}

Failure Front::serve(Log& log, Marks* marks) {
  Failure failure;
  if (const int error = tree_.protection().restore(tree_, ids_); error != 0) {
    context_.events.warning("append-only and immutable files have not got these flags back", error);
  }
  bool mounted_new = !context_.resume || !all_kept();
  if (mounted_new) {
    failure = end_old_mounts("nothing was kept of them");
    if (failure.failed()) return failure;
  }
  failure = make_server(log, marks, mounted_new);
  if (failure.failed()) return failure;
  if (!mounted_new) {
    failure = adopt_all();
    if (failure.failed()) {
      server_->stop(false);
      server_.reset();
      failure = end_old_mounts(failure.text.c_str());
      if (!failure.failed()) failure = make_server(log, marks, true);
      if (failure.failed()) return failure;
      mounted_new = true;
    }
  }
  if (mounted_new) failure = mount_all();
  if (!failure.failed()) {
    const int error = server_->start();
    if (error != 0) failure = Failure::of(error, "serving the directories");
  }
  if (failure.failed()) {
    (void)stop();
    return failure;
  }
  serving_ = server_.get();
  return {};
}

Failure Front::stop() {
  serving_ = nullptr;
  if (server_) server_->stop(true, unmount_wait_ms);
  Failure failure;
  for (size_t i = 0; i < volumes_.count(); i++) {
    // The server has unmounted its own mounts. Remove any that it did not know of.
    const Failure one = volumes_.end_serving(i);
    if (one.failed()) failure = one;
  }
  context_.store.drop_all(StoreKind::fuse);
  context_.store.drop_all(StoreKind::open_file);
  context_.store.drop_all(StoreKind::requests);
  return failure;
}

void Front::check_mounts() {
  const auto mounts = read_mounts();
  for (size_t i = 0; mounts.ok() && i < volumes_.count(); i++) {
    const auto serves = [&](const MountInfo& mount) {
      return mount.point == volumes_.dir(i) && mount.type == "fuse.holdfast";
    };
    if (std::ranges::none_of(mounts.value, serves)) server_->unmounted(uint8_t(i));
  }
}

int64_t Front::change_p99_ns() const {
  const Server* server = serving_.load();
  return server == nullptr ? 0 : server->change_p99_ns();
}

uint64_t Front::requests() const {
  const Server* server = serving_.load();
  return server == nullptr ? 0 : server->status().requests;
}

void Front::status(Line& line) const {
  line.add("files", ids_.count()).add("not_kept", not_kept_.load());
  const Server* server = serving_.load();
  if (server == nullptr) return;
  const ServerStatus now = server->status();
  line.add("fuse_minor", uint64_t(now.minor)).add("max_write", uint64_t(now.max_write));
  line.add("resend", uint64_t(now.resend)).add("fuse_features", features_of(now.flags));
  line.add("requests", now.requests).add("changes", now.changes).add("again", now.again);
  line.add("finished", now.finished).add("parked", now.parked).add("parked_now", now.parked_now);
  line.add("throttled", now.throttled);
  line.add("shared_syncs", uint64_t{0});  // deprecated
  line.add("sync_failures", now.sync_failures).add("mounts_gone", now.mounts_gone);
  line.add("disk_wait_ms", now.disk_wait_ms);
  line.add("write_total_us", now.write_total_us).add("disk_total_us", now.disk_total_us);
  if (const std::optional<Shortage> shortage = server->shortage()) {
    line.add("enospc_ago_ms", shortage->ago_ms);
    line.add("disk_size", shortage->size).add("disk_free", shortage->free);
    if (shortage->peer_free) line.add("peer_disk_free", *shortage->peer_free);
  }
}

}  // namespace holdfast::replica
