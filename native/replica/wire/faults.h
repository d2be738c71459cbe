#pragma once

/**
 * Bugs that tests plant to check that the test suite finds them. They cannot be enabled in the
 * product, where `planted_faults` returns nullptr.
 */
namespace holdfast::replica {

struct Faults {
  bool ack_without_peer = false;      // the primary acknowledges before the peer has the change
  bool ack_before_durable = false;    // the secondary acknowledges before its journal is written
  bool skip_journal_check = false;    // recovery accepts records that do not follow the last one
  bool reorder_apply = false;         // two changes to one file are applied in reverse order
  bool skip_displacement = false;     // a replay deletes a displaced file instead of keeping it
  bool outside_links_unseen = false;  // st_nlink is taken for the number of replicated names
  bool new_link_uncounted = false;    // a file with outside links gains a name that is not counted
  bool folder_stays = false;          // a replay does not defer a move of a folder into itself
  bool lose_mtime = false;            // mtimes are not set at the end of a batch
  bool source_by_mtime = false;       // after a fork, the primary's copy is taken as the source
  bool bitmap_cleared_early = false;  // data counts as clean before the copy is in sync
  bool undo_skipped = false;          // a resync changes data that is not in the undo log
  bool lose_append_offset = false;    // an append is sent as a write at offset 0
  bool old_over_new = false;          // a resync reads a piece without locking its file
  bool mark_after_write = false;      // the primary changes a file before its mark is durable
  bool divert_forgets = false;        // changes diverted from a distant copy do not become dirty
  bool marks_forget_distant = false;  // marks are removed though a distant copy still needs them
  bool distant_ends_early = false;    // a distant copy's resync ends while something is dirty
  bool changes_unseen = false;        // files changed while no engine ran are not looked for
  bool sync_skips_disk = false;       // the primary confirms a sync without flushing its own disk
  bool allocate_unsynced = false;     // fallocate ignores O_SYNC
  bool journal_skips_record = false;  // the first record of a batch is left out of the journal
  bool checkpoint_ahead = false;      // a checkpoint frees records that have not been applied
  bool gap_acknowledged = false;      // records behind a gap in the journal count as durable
  bool welcome_behind_gap = false;    // a new connection continues behind such a gap
  bool synced_behind_gap = false;     // a resync ends behind such a gap
  bool gap_after_synced = false;      // large writes bypass the journal after the resync too
  bool unchecked = false;             // invariants do not stop the other bugs (upheld.h)
  bool seal_ignored = false;          // any journal on another device is taken for the right one
};

/**
 * Returns the faults that the environment names. Defined only in the test executable
 * (faults_planted.cc).
 */
[[gnu::weak]] const Faults* faults_of_environment();

/** Returns the faults planted in this process, or nullptr in the product. */
inline const Faults* planted_faults() {
  return faults_of_environment == nullptr ? nullptr : faults_of_environment();
}

}  // namespace holdfast::replica
