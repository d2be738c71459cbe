#include <cstdlib>
#include <string_view>

#include "replica/wire/faults.h"
#include "replica/wire/view_faults.h"

/**
 * Linked into holdfast-replica-faulty only. HOLDFAST_FAULTS lists members of Faults, separated by
 * commas. Those of ViewFaults have the prefix `view_`.
 */
namespace holdfast::replica {

namespace {

struct All : Faults, ViewFaults {};

All read_environment() {
  const struct {
    std::string_view name;
    bool All::*fault;
  } known[] = {{"ack_without_peer", &Faults::ack_without_peer},
               {"ack_before_durable", &Faults::ack_before_durable},
               {"skip_journal_check", &Faults::skip_journal_check},
               {"reorder_apply", &Faults::reorder_apply},
               {"skip_displacement", &Faults::skip_displacement},
               {"source_by_mtime", &Faults::source_by_mtime},
               {"bitmap_cleared_early", &Faults::bitmap_cleared_early},
               {"outside_links_unseen", &Faults::outside_links_unseen},
               {"new_link_uncounted", &Faults::new_link_uncounted},
               {"folder_stays", &Faults::folder_stays},
               {"lose_mtime", &Faults::lose_mtime},
               {"lose_append_offset", &Faults::lose_append_offset},
               {"old_over_new", &Faults::old_over_new},
               {"mark_after_write", &Faults::mark_after_write},
               {"divert_forgets", &Faults::divert_forgets},
               {"marks_forget_distant", &Faults::marks_forget_distant},
               {"distant_ends_early", &Faults::distant_ends_early},
               {"changes_unseen", &Faults::changes_unseen},
               {"sync_skips_disk", &Faults::sync_skips_disk},
               {"allocate_unsynced", &Faults::allocate_unsynced},
               {"journal_skips_record", &Faults::journal_skips_record},
               {"checkpoint_ahead", &Faults::checkpoint_ahead},
               {"gap_acknowledged", &Faults::gap_acknowledged},
               {"welcome_behind_gap", &Faults::welcome_behind_gap},
               {"synced_behind_gap", &Faults::synced_behind_gap},
               {"gap_after_synced", &Faults::gap_after_synced},
               {"view_skips_overwrite", &ViewFaults::skips_overwrite},
               {"view_skips_truncation", &ViewFaults::skips_truncation},
               {"view_skips_rename", &ViewFaults::skips_rename},
               {"view_outlasts_resync", &ViewFaults::outlasts_resync},
               {"seal_ignored", &Faults::seal_ignored},
               {"unchecked", &Faults::unchecked},
               {"undo_skipped", &Faults::undo_skipped}};
  All faults;
  const char* text = getenv("HOLDFAST_FAULTS");
  std::string_view left = text == nullptr ? "" : text;
  while (!left.empty()) {
    const size_t comma = left.find(',');
    const std::string_view name = left.substr(0, comma);
    left.remove_prefix(comma == std::string_view::npos ? left.size() : comma + 1);
    bool found = false;
    for (const auto& one : known) {
      if (one.name != name) continue;
      faults.*one.fault = true;
      found = true;
    }
    // With a misspelled name, a test could pass for the wrong reason.
    if (!found) abort();
  }
  return faults;
}

}  // namespace

ViewFaults view_faults_of_environment() {
  return read_environment();
}

const Faults* faults_of_environment() {
  static const Faults faults = read_environment();
  return &faults;
}

}  // namespace holdfast::replica
