#include "replica/files/foreign_changes.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "common/clock.h"
#include "replica/files/scan.h"
#include "replica/state/marks_file.h"

namespace holdfast::replica {
namespace {

// Most of the time is spent waiting for a disk, which can serve several requests at once.
constexpr unsigned walkers = 8;
// If more files than this were changed, everything is compared.
constexpr size_t max_changes = 1u << 19;

struct Entry {
  ino_t inode;
  std::string name;
};

/**
 * Lists the names in an open directory by inode number, the order in which a disk reads them
 * fastest.
 */
int read_entries(int folder, std::vector<Entry>& out) {
  struct CloseDir {
    void operator()(DIR* stream) const { closedir(stream); }
  };
  out.clear();
  Fd fd(openat(folder, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const std::unique_ptr<DIR, CloseDir> stream(fd.valid() ? fdopendir(fd.get()) : nullptr);
  if (!stream) return errno;
  (void)fd.release();
  for (;;) {
    errno = 0;
    const dirent* entry = readdir(stream.get());
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") out.push_back({entry->d_ino, std::string(name)});
  }
  std::ranges::sort(out, {}, &Entry::inode);
  return errno;
}

/** What the walk has found. */
struct Found {
  std::vector<IdEntry> changed;
  std::vector<FileId> seen;  // in a survey: all files with an id
  bool met_protected = false;
  bool met_linked = false;
};

class Walk {
 public:
  /** A `survey` finds the files that exist, not those that were changed. */
  Walk(const Tree& tree, const Ids& ids, std::vector<int64_t> since, bool survey)
      : tree_(tree), ids_(ids), since_(std::move(since)), survey_(survey) {}
  /** Returns false if something cannot be read, or if too many files were changed. */
  bool run(Found& out);

  std::unordered_map<FileId, LinkedFile> linked;  // filled by a survey

 private:
  void work();
  int look_into(const IdEntry& folder, std::vector<IdEntry>& inside, Found& found);
  int look_at(const IdEntry& folder, int fd, const std::string& name, dev_t device,
              std::vector<IdEntry>& inside, Found& found);
  bool is_changed(const timespec& ctime, uint8_t volume) const {
    return ctime.tv_sec * ns_per_s + ctime.tv_nsec >= since_[volume];
  }

  const Tree& tree_;
  const Ids& ids_;
  const std::vector<int64_t> since_;
  const bool survey_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<IdEntry> folders_;
  size_t busy_ = 0;
  bool failed_ = false;
  Found found_;
};

bool is_root(const IdEntry& folder) {
  return folder.id != 0 && folder.id <= max_root;
}

int Walk::look_at(const IdEntry& folder, int fd, const std::string& name, dev_t device,
                  std::vector<IdEntry>& inside, Found& found) {
  struct statx file;
  if (statx(fd, name.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE | STATX_CTIME | STATX_NLINK, &file) !=
      0)
    return errno;
  if (makedev(file.stx_dev_major, file.stx_dev_minor) != device) return 0;
  if ((file.stx_attributes & (STATX_ATTR_APPEND | STATX_ATTR_IMMUTABLE)) != 0)
    found.met_protected = true;
  const bool is_linked = !S_ISDIR(file.stx_mode) && file.stx_nlink > 1;
  if (is_linked) found.met_linked = true;
  const bool changed =
      !survey_ && is_changed({file.stx_ctime.tv_sec, file.stx_ctime.tv_nsec}, folder.volume);
  if (!survey_ && !changed && !S_ISDIR(file.stx_mode)) return 0;
  IdEntry entry;
  struct stat now;
  if (const int error = Tree::identify(fd, name.c_str(), entry.handle, now); error != 0) {
    return error;
  }
  entry.type = now.st_mode & S_IFMT;
  entry.volume = folder.volume;
  entry.flags = folder.flags & id_local;
  // A new file has no id, but its directory counts as changed. A new directory is searched anyway,
  // because a file with an id may have been moved into it.
  const FileId id = ids_.find(folder.volume, entry.handle);
  if (id != 0 && ids_.get(id, entry)) {
    if (survey_) found.seen.push_back(id);
    const bool is_local = (entry.flags & id_local) != 0;
    const bool is_in_local = (folder.flags & id_local) != 0;
    if (changed && !is_local) found.changed.push_back(entry);
    // A new link may make the file replicated, and this name with it (scan.h).
    if (changed && is_local && is_linked && !is_in_local && folder.id != 0)
      found.changed.push_back(folder);
    if (survey_ && is_linked) {
      const std::lock_guard lock(mutex_);
      LinkCount& count =
          linked.try_emplace(id, LinkedFile{{}, file.stx_nlink, name}).first->second.count;
      count.inside++;
      if (is_in_local && !is_local) count.local++;
    }
  }
  if (S_ISDIR(now.st_mode)) inside.push_back(entry);
  return 0;
}

/** Looks at everything in a directory. Returns 0 or errno. */
int Walk::look_into(const IdEntry& folder, std::vector<IdEntry>& inside, Found& found) {
  const auto opened = tree_.open_entry(folder);
  if (!opened.ok()) return opened.error == ESTALE ? 0 : opened.error;
  const int fd = opened.value->fd.get();
  struct stat own;
  std::vector<Entry> entries;
  if (fstat(fd, &own) != 0) return errno;
  if (is_root(folder) && !survey_ && is_changed(own.st_ctim, folder.volume)) {
    found.changed.push_back(folder);
  }
  if (const int error = read_entries(fd, entries); error != 0) return error;
  for (const Entry& each : entries) {
    // The orphanage is searched too, because it contains files that wait for a name.
    const bool own_name = is_internal_name(each.name) && each.name != orphanage_name;
    if (is_root(folder) && own_name) continue;
    const int error = look_at(folder, fd, each.name, own.st_dev, inside, found);
    if (error != 0 && error != ENOENT) return error;
  }
  return 0;
}

void Walk::work() {
  Found found;
  std::vector<IdEntry> inside;
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return !folders_.empty() || busy_ == 0; });
    if (folders_.empty()) break;
    const IdEntry folder = folders_.front();
    folders_.pop_front();
    busy_++;
    lock.unlock();
    inside.clear();
    const int error = look_into(folder, inside, found);
    lock.lock();
    busy_--;
    failed_ = failed_ || error != 0 || found.changed.size() > max_changes;
    folders_.insert(folders_.end(), inside.begin(), inside.end());
    if (failed_) folders_.clear();
    changed_.notify_all();
  }
  found_.changed.insert(found_.changed.end(), found.changed.begin(), found.changed.end());
  found_.met_protected = found_.met_protected || found.met_protected;
  found_.met_linked = found_.met_linked || found.met_linked;
  found_.seen.insert(found_.seen.end(), found.seen.begin(), found.seen.end());
}

bool Walk::run(Found& out) {
  for (size_t volume = 0; volume < tree_.volumes(); volume++) {
    IdEntry root;
    if (ids_.get(volume + 1, root)) folders_.push_back(root);
  }
  std::vector<std::thread> threads;
  for (unsigned i = 0; i < walkers; i++) threads.emplace_back([this] { work(); });
  for (std::thread& thread : threads) thread.join();
  out = std::move(found_);
  return !failed_;
}

}  // namespace

std::optional<FileSurvey> survey_files(const Tree& tree, const Ids& ids) {
  Found found;
  Walk walk(tree, ids, {}, true);
  if (!walk.run(found)) return {};
  std::ranges::sort(found.seen);
  struct Gone {
    const std::vector<FileId>& seen;
    std::vector<IdEntry> files;
  } gone{found.seen, {}};
  ids.for_each(
      [](void* context, const IdEntry& entry) {
        auto& all = *static_cast<Gone*>(context);
        const bool there = entry.id <= max_root || std::ranges::binary_search(all.seen, entry.id);
        if (!there) all.files.push_back(entry);
        return true;
      },
      &gone);
  return FileSurvey{std::move(gone.files), std::move(walk.linked)};
}

void ForeignChanges::add(const IdEntry& entry) {
  const auto mark = [&](uint32_t region, MarkWhat what) {
    if (!marked.everything) marked.marks.push_back({entry.id, region, static_cast<uint32_t>(what)});
  };
  mark(0, MarkWhat::inode);
  if (entry.type == S_IFREG) mark(mark_whole, MarkWhat::data);
  if (entry.type == S_IFDIR) mark(0, MarkWhat::names);
  (entry.type == S_IFDIR ? folders : files)++;
}

ForeignChanges find_foreign_changes(const Tree& tree, const Ids& ids,
                                    const std::function<int64_t(size_t volume)>& since) {
  std::vector<int64_t> times;
  for (size_t volume = 0; volume < tree.volumes(); volume++) times.push_back(since(volume));
  ForeignChanges out;
  Found found;
  out.marked.everything = !Walk(tree, ids, std::move(times), false).run(found);
  out.met_protected = found.met_protected || out.marked.everything;
  out.met_linked = found.met_linked || out.marked.everything;
  // A file with several names was found once for each name.
  std::ranges::sort(found.changed, {}, &IdEntry::id);
  const auto same = [](const IdEntry& a, const IdEntry& b) { return a.id == b.id; };
  found.changed.erase(std::unique(found.changed.begin(), found.changed.end(), same),
                      found.changed.end());
  for (const IdEntry& entry : found.changed) out.add(entry);
  return out;
}

bool may_have_protected(const Tree& tree, const Ids& ids) {
  return find_foreign_changes(tree, ids, [](size_t) { return INT64_MAX; }).met_protected;
}

void forget_moved_files(Tree& tree, Ids& ids, ForeignChanges& changes) {
  if (changes.folders == 0 && !changes.marked.everything) return;
  if (const auto survey = survey_files(tree, ids)) {
    for (const IdEntry& entry : survey->absent) {
      tree.drop(entry.id);
      ids.erase(entry.id);
    }
    return;
  }
  changes.marked.everything = true;
  changes.marked.marks.clear();
}

int save_foreign_changes(const std::string& folder, const ForeignChanges& changes, Lsn lsn) {
  const auto numbers = list_marks(folder);
  if (!numbers.ok()) return numbers.error;
  const uint64_t number = numbers.value.empty() ? 1 : numbers.value.back() + 1;
  const auto& marks = changes.marked.marks;
  MarkFile file;
  int error = file.make(folder, number, 0, lsn, marks.size());
  if (error == 0) error = file.add(marks);
  if (error == 0 && changes.marked.everything) error = file.add_everything();
  return error;
}

}  // namespace holdfast::replica
