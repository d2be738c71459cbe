#pragma once
#include <sys/stat.h>

#include <mutex>
#include <unordered_map>

#include "replica/wire/record.h"

namespace holdfast::replica {

/** How many names a file has in its replicated directory. */
struct LinkCount {
  nlink_t inside = 0;
  nlink_t local = 0;  // how many of them a replicated file has in folders that are not replicated
};

/**
 * Tells the primary when a file loses its last name. st_nlink cannot do that for a file with links
 * that the peer does not have, so the names of such files are counted here (outside_links.h).
 */
class LinkCounts {
 public:
  LinkCount of(FileId id, const struct stat& now) const {
    if (S_ISDIR(now.st_mode) || now.st_nlink == 1) return {1, 0};
    const std::lock_guard lock(mutex_);
    const auto found = counts_.find(id);
    return found != counts_.end() ? found->second : LinkCount{now.st_nlink, 0};
  }

  void set(FileId id, LinkCount count) {
    const std::lock_guard lock(mutex_);
    counts_[id] = count;
  }

  bool empty() const {
    const std::lock_guard lock(mutex_);
    return counts_.empty();
  }

  void added(FileId id) {
    change(id, [](LinkCount& count) { count.inside++; });
  }

  void removed(FileId id, bool is_local) {
    change(id, [&](LinkCount& count) {
      count.inside--;
      if (is_local && count.local > 0) count.local--;
      // The file is no longer replicated.
      if (count.local == count.inside) count.local = 0;
    });
  }

  /** Takes a count that was made while names could change, and may therefore be too low. */
  void raise(FileId id, LinkCount seen) {
    change(id, [&](LinkCount& count) {
      if (seen.inside > count.inside) count = seen;
    });
  }

 private:
  void change(FileId id, const auto& how) {
    const std::lock_guard lock(mutex_);
    const auto found = counts_.find(id);
    if (found == counts_.end()) return;
    how(found->second);
    if (found->second.inside == 0) counts_.erase(found);
  }

  mutable std::mutex mutex_;
  std::unordered_map<FileId, LinkCount> counts_;
};

}  // namespace holdfast::replica
