#include "replica/worker/returning.h"

#include <algorithm>
#include <cerrno>

#include "replica/wire/faults.h"
#include "replica/worker/outside_links.h"

namespace holdfast::replica {

Failure Returning::find_changes() {
  const bool unguarded = context_.resume && !volumes_.all_guarded();
  if (Failure failure = volumes_.protect(); failure.failed()) return failure;
  if (context_.resume) {
    // The application is waiting, so this search runs beside it.
    if (const auto since = bypass_.noted()) bypass_.missed(*since);
    if (unguarded) bypass_.missed(read_attendance(line_.state).value.wall_ns);
  }
  if (protected_) return {};
  bypass_.look();
  search();
  // A primary does this later, when its files have their ids and their final names.
  if (line_.role != RoleKind::prim) find_outside_links(context_, line_, tree_, ids_, nullptr);
  // The probe comes second, because the search would take it for somebody else's change.
  for (size_t i = 0; i < volumes_.count(); i++)
    if (Failure failure = volumes_.probe(i, tree_.root_fd(uint8_t(i))); failure.failed())
      return failure;
  return {};
}

void Returning::search() {
  const Faults* planted = planted_faults();
  if (planted != nullptr && planted->changes_unseen) return;
  const auto note = read_attendance(line_.state);
  if (!note.ok()) suspect_outside_links(line_.state);
  // Nothing is known about a new copy, or about one that an older version left.
  if (note.error == ENOENT) return tree_.protection().searched(may_have_protected(tree_, ids_));
  if (!note.ok()) {
    context_.events.warning("when this copy was left cannot be read: everything is compared",
                            note.error);
    changes_.marked.everything = true;
    return tree_.protection().searched(true);
  }
  const Moment now = Moment::now();
  const int64_t exposed = bypass_.noted().value_or(INT64_MAX);
  take(find_foreign_changes(tree_, ids_, [&](size_t volume) {
    return std::min(exposed, changed_since(note.value, now, volume));
  }));
  tree_.protection().searched(changes_.met_protected);
}

void Returning::take(const ForeignChanges& changes) {
  changes_ = changes;
  // The watch does not look at the links of the files that it reports.
  if (changes_.met_linked || begun_) suspect_outside_links(line_.state);
  forget_moved_files(tree_, ids_, changes_);
}

Failure Returning::keep_changes(Lsn lsn) {
  if (!changes_.any()) return {};
  const int error = save_foreign_changes(line_.state, changes_, lsn);
  if (error != 0) return Failure::of(error, "the marks in " + line_.state);
  // The watch reports what it finds itself.
  if (begun_) return {};
  context_.events.event("changed_meanwhile",
                        {{"files", changes_.files},
                         {"folders", changes_.folders},
                         {"everything", uint64_t(changes_.marked.everything)},
                         {"role", line_.role == RoleKind::prim ? "prim" : "second"}});
  return {};
}

Failure Returning::begin() {
  begun_ = true;
  const int error = attendance_.begin(line_.state, protected_);
  return error == 0 ? Failure{} : Failure::of(error, volumes_.state_path("attended"));
}

void Returning::status(Line& line) const {
  if (!begun_) return;
  bypass_.status(line);
  std::string roots;
  for (size_t i = 0; i < tree_.volumes(); i++)
    roots += (i == 0 ? "" : ",") + std::to_string(tree_.root_fd(uint8_t(i)));
  line.add("root_fds", roots);
}

Failure Returning::leave(Leaving how) {
  std::vector<int> roots;
  for (size_t i = 0; i < tree_.volumes(); i++) roots.push_back(tree_.root_fd(uint8_t(i)));
  attendance_.leave(roots);
  // If this fails, the time of the last note counts, as after a crash.
  if (const int error = attendance_.end(); error != 0)
    context_.events.warning("when the directories were left cannot be noted", error);
  else
    bypass_.finish();
  const Failure failure = volumes_.leave(how);
  volumes_.forget();
  return failure;
}

}  // namespace holdfast::replica
