#include "replica/worker/returning.h"

#include <cerrno>

#include "replica/wire/faults.h"

namespace holdfast::replica {

Failure Returning::find_changes(Tree& tree, Ids& ids) {
  if (context_.resume) return {};
  if (Failure failure = volumes_.protect(); failure.failed()) return failure;
  if (protected_) return {};
  search(tree, ids);
  // The probe comes second, because the search would take it for somebody else's change.
  for (size_t i = 0; i < volumes_.count(); i++)
    if (Failure failure = volumes_.probe(i, tree.root_fd(uint8_t(i))); failure.failed())
      return failure;
  return {};
}

void Returning::search(Tree& tree, Ids& ids) {
  const Faults* planted = planted_faults();
  if (planted != nullptr && planted->changes_unseen) return;
  const auto note = read_attendance(line_.state);
  // Nothing is known about a new copy, or about one that an older version left.
  if (note.error == ENOENT) return;
  if (!note.ok()) {
    context_.events.warning("when this copy was left cannot be read: everything is compared",
                            note.error);
    changes_.marked.everything = true;
    return;
  }
  const Moment now = Moment::now();
  changes_ = find_foreign_changes(
      tree, ids, [&](size_t volume) { return changed_since(note.value, now, volume); });
}

Failure Returning::keep_changes(Lsn lsn) {
  if (!changes_.any()) return {};
  const int error = save_foreign_changes(line_.state, changes_, lsn);
  if (error != 0) return Failure::of(error, "the marks in " + line_.state);
  context_.events.event("changed_meanwhile",
                        {{"files", changes_.files},
                         {"folders", changes_.folders},
                         {"everything", uint64_t(changes_.marked.everything)},
                         {"role", line_.role == RoleKind::prim ? "prim" : "second"}});
  return {};
}

Failure Returning::begin() {
  const int error = attendance_.begin(line_.state, protected_);
  return error == 0 ? Failure{} : Failure::of(error, volumes_.state_path("attended"));
}

void Returning::leave(const Tree& tree) {
  std::vector<int> roots;
  for (size_t i = 0; i < tree.volumes(); i++) roots.push_back(tree.root_fd(uint8_t(i)));
  attendance_.leave(roots);
}

void Returning::left() {
  // If this fails, the time of the last note counts, as after a crash.
  if (const int error = attendance_.end(); error != 0)
    context_.events.warning("when the directories were left cannot be noted", error);
}

}  // namespace holdfast::replica
