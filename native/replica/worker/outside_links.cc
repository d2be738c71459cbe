#include "replica/worker/outside_links.h"

#include <fcntl.h>
#include <fts.h>
#include <unistd.h>

#include <map>

#include "common/clock.h"
#include "replica/files/foreign_changes.h"
#include "replica/files/scan.h"
#include "replica/wire/faults.h"

namespace holdfast::replica {
namespace {

std::string none_note(const std::string& state) {
  return state + "/no-outside-links";
}

/** Calls `each(path, attributes)` for the files below a directory, until it returns false. */
void each_file(std::string dir, const auto& each) {
  char* const roots[] = {dir.data(), nullptr};
  FTS* const walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, nullptr);
  if (walk == nullptr) return;
  while (FTSENT* at = fts_read(walk)) {
    const bool is_file =
        at->fts_info == FTS_F || at->fts_info == FTS_SL || at->fts_info == FTS_DEFAULT;
    if (at->fts_level == 1 && is_internal_name(at->fts_name)) {
      fts_set(walk, at, FTS_SKIP);
    } else if (is_file && !each(at->fts_path, *at->fts_statp)) {
      break;
    }
  }
  fts_close(walk);
}

}  // namespace

void suspect_outside_links(const std::string& state) {
  unlink(none_note(state).c_str());
}

void find_outside_links(const RoleContext& context, const OpenLine& line, Tree& tree, Ids& ids,
                        LinkCounts* counts) {
  const Faults* planted = planted_faults();
  if (planted != nullptr && planted->outside_links_unseen) return;
  if (access(none_note(line.state).c_str(), F_OK) == 0) return;
  const auto survey = survey_files(tree, ids);
  if (!survey) return context.events.warning("the directories cannot be searched for hard links");
  // A worker that resumes may still have to finish the removal of a name.
  const bool is_settled = !context.resume;
  for (const IdEntry& entry : survey->absent) {
    // A replay still needs the entries of removed files and folders.
    if (!is_settled || entry.type == S_IFDIR || (entry.flags & id_unlinked) != 0) continue;
    tree.drop(entry.id);
    ids.erase(entry.id);
  }
  std::string example;
  uint64_t files = 0;
  for (auto [id, file] : survey->linked) {
    if (file.count.inside - file.count.local == file.links) continue;
    if (files++ == 0) example = file.name;
    ids.set_flags(id, id_linked_outside, 0);
    if (counts == nullptr) continue;
    if (file.count.local == file.count.inside) {
      // Its last replicated name was removed by a resync, or by a worker that then died.
      ids.set_flags(id, id_local, 0);
      file.count.local = 0;
    }
    counts->set(id, file.count);
  }
  if (!is_settled) return;
  if (files == 0) {
    const Fd made(open(none_note(line.state).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    return;
  }
  context.events.warning(
      "files such as \"" + example + "\" (" + std::to_string(files) +
      " in all) have hard links that are not replicated: do not write through those");
}

bool count_links_again(const Tree& tree, const Ids& ids, LinkCounts& counts) {
  if (counts.empty()) return true;
  const auto survey = survey_files(tree, ids);
  if (!survey) return false;
  for (const auto& [id, file] : survey->linked) counts.raise(id, file.count);
  return true;
}

Failure refuse_links_between(const std::string& state, const std::vector<std::string>& dirs,
                             int64_t until_ns) {
  if (dirs.size() < 2 || access((state + "/ids").c_str(), F_OK) == 0) return {};
  std::map<std::pair<dev_t, ino_t>, std::string> earlier, own;
  Failure failure;
  for (const std::string& dir : dirs) {
    each_file(dir, [&](const char* path, const struct stat& file) {
      if (boot_ns() > until_ns) return false;
      if (file.st_nlink == 1) return true;
      const auto other = earlier.find({file.st_dev, file.st_ino});
      if (other != earlier.end()) {
        failure = Failure::of("LINKS", "two replicated directories share a file: " + other->second +
                                           " and " + path + " are hard links");
      }
      own.try_emplace({file.st_dev, file.st_ino}, path);
      return !failure.failed();
    });
    if (failure.failed()) break;
    earlier.merge(own);
  }
  return failure;
}

}  // namespace holdfast::replica
