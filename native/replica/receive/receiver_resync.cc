#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/clock.h"
#include "replica/receive/receiver.h"
#include "replica/state/watermark_file.h"
#include "replica/view/views.h"
#include "replica/wire/stream_versions.h"

/**
 * The target's side of a resync: how it identifies itself, how the resync begins, what it reports
 * to the source, and how the resync ends.
 */
namespace holdfast::replica {
namespace {

// Most marks in one frame.
constexpr size_t marks_at_once = 2048;
static_assert(sizeof(TouchedBody) + marks_at_once * sizeof(Mark) <= max_control);

Tail tail_of(const ResyncBody& body) {
  return {body.lsn, body.epoch, body.chain};
}

bool same(const Tail& a, const Tail& b) {
  return a.lsn == b.lsn && a.epoch == b.epoch && a.chain == b.chain;
}

void set_history(SuperState& state, const std::vector<EpochStart>& history) {
  std::copy(history.begin(), history.end(), state.history);
  state.history_size = static_cast<uint32_t>(history.size());
}

}  // namespace

/** Copies values of the superblock for readers that do not hold its lock. */
void Receiver::note(const SuperState& state) {
  run_ = state.state == DiskState::inconsistent ? state.resync : 0;
  base_epoch_ = state.base.epoch;
  base_lsn_ = state.base.lsn;
  state_ = state.state;
}

void Receiver::say_welcome(const Tail& tail) {
  const std::lock_guard lock(super_mutex_);
  const SuperState& state = super_.state();
  const bool inconsistent = state.state == DiskState::inconsistent;
  WelcomeBody welcome{};
  welcome.epoch = tail.epoch;
  welcome.durable = tail.lsn;
  welcome.chain = tail.chain;
  if (inconsistent) {
    welcome.resync = state.resync;
    welcome.base_epoch = state.base.epoch;
    welcome.base_lsn = state.base.lsn;
  }
  welcome.node = options_.node;
  welcome.state = static_cast<uint32_t>(state.state);
  if (was_primary(state)) welcome.flags |= welcome_was_primary;
  if (marks_lost_) welcome.flags |= welcome_marks_lost;
  if (changed_ && !marks_lost_) welcome.flags |= welcome_marks_lost | welcome_changed;
  const uint32_t version = version_for(hello_);
  if (version != hello_.version) welcome.flags |= version << version_shift;
  const bool asked = options_.watermarks != nullptr && (hello_.flags & hello_watermarks) != 0;
  if (asked) welcome.flags |= welcome_watermarks;
  welcome.history = state.history_size;
  std::vector<uint8_t> body(sizeof welcome + welcome.history * sizeof(EpochStart));
  std::memcpy(body.data(), &welcome, sizeof welcome);
  std::memcpy(body.data() + sizeof welcome, state.history, body.size() - sizeof welcome);
  if (asked) {
    const Watermarks watermarks = options_.watermarks->latest();
    const auto* bytes = reinterpret_cast<const uint8_t*>(&watermarks);
    body.insert(body.end(), bytes, bytes + sizeof watermarks);
  }
  channel_->post(Frame::welcome, body.data(), body.size());
}

/** Notes that this copy takes the records of the connected primary from here on. */
void Receiver::follow_primary() {
  begun_ = true;
  if (options_.watermarks != nullptr && (hello_.flags & hello_watermarks) == 0)
    options_.watermarks->forget_others();
}

/** Handles the frame `watermark`. Returns false if it is invalid or not expected. */
bool Receiver::take_watermark() {
  WatermarkBody body;
  if (options_.watermarks == nullptr || !channel_->body(body)) return false;
  // A copy that is still being brought back may lack some of what both servers once had.
  const Position shared = state_ == DiskState::in_sync ? body.shared : Position();
  options_.watermarks->receive({hello_.node, body.sent}, shared);
  return true;
}

/** Adopts the epochs that the primary sent as this copy's history. */
void Receiver::take_history(SuperState& state, Lsn before) const {
  if (!history_.empty()) {
    set_history(state, history_);
  } else if (state.history_size == 0 ||
             state.history[state.history_size - 1].epoch < hello_.epoch) {
    add_epoch(state, {hello_.epoch, before, hello_.node, 0});
  }
}

/**
 * Begins to report to the source. What the source says it has received may have come from an
 * earlier process. This process has applied the journal again, after a loss of power perhaps to
 * different files, and the source knows nothing of what was reported then. So the first connection
 * of a process gets all reports.
 */
void Receiver::begin_reports() {
  reports_.begin(reports_begun_ ? hello_.applied : 0);
  reports_begun_ = true;
}

/**
 * Prepares for the first records of a connection, outside a resync or in the middle of one. They
 * continue where this copy ends. Returns false if that is not possible.
 */
bool Receiver::begin_records() {
  if (unfit_) return false;
  const Lsn before = journal_.end().tail.lsn;
  if (state_ == DiskState::inconsistent) {
    // The source may have begun an epoch meanwhile. That must be saved before a record of it is
    // accepted.
    if (!history_.empty() && save_origin(options_.folder, history_) != 0) return false;
    begin_reports();
    events_.event("resync", {{"state", "started"}, {"run", run_.load()}, {"kind", "resume"}});
  } else {
    const std::lock_guard lock(super_mutex_);
    SuperState next = super_.state();
    take_history(next, before);
    if (next.state == DiskState::none) next.state = DiskState::in_sync;
    if (super_.save(next) != 0) return false;
    note(next);
  }
  follow_primary();
  return true;
}

/**
 * Makes an outdated copy in sync once it has everything that the primary had when it connected.
 * This applies only if the primary acknowledges nothing without this copy.
 */
void Receiver::catch_up() {
  const bool alone = !history_.empty() && history_.back().alone != 0;
  if (state_ != DiskState::outdated || !begun_ || catching_up_ || alone) return;
  if (journal_.end().tail.lsn < hello_.last) return;
  const std::lock_guard lock(super_mutex_);
  SuperState next = super_.state();
  next.state = DiskState::in_sync;
  next.base = {};
  next.resync = 0;
  if (super_.save(next) != 0) return;
  note(next);
  events_.event("insync", {{"run", 0}, {"lsn", durable_.load()}, {"epoch", next.epoch}});
}

/** Handles the frame `resync`. Returns false if it is invalid or not expected. */
bool Receiver::take_resync() {
  if (!channel_->body(asked_) || asked_.run == 0 || asked_.epoch > hello_.epoch) return false;
  if (begun_ || stage_ != Stage::none) return false;
  if (asked_.rejoin == static_cast<uint32_t>(Rejoin::catch_up)) return begin_catching_up();
  if (options_.resync == nullptr || options_.folder.empty()) return false;
  stage_ = Stage::resting;
  // The applier may be saving a large file for a view that the resync would end anyway.
  if (options_.views != nullptr) options_.views->end(ViewEnd::resync);
  feed_.rest();
  return true;
}

/**
 * Continues with the records where this copy ends. Until `synced`, the primary acknowledges without
 * this copy.
 */
bool Receiver::begin_catching_up() {
  const Tail at = journal_.end().tail;
  if (unfit_ || state_ == DiskState::inconsistent || !same(tail_of(asked_), at)) return false;
  {
    const std::lock_guard lock(super_mutex_);
    SuperState next = super_.state();
    take_history(next, at.lsn);
    if (next.state != DiskState::outdated) next.base = at;
    next.state = DiskState::outdated;
    next.base_state = 0;
    if (super_.save(next) != 0) return false;
    note(next);
  }
  follow_primary();
  catching_up_ = true;
  told_applied_ = 0;
  channel_->post(Frame::ready, ReadyBody{asked_.run, asked_.lsn});
  events_.event("resync", {{"state", "started"}, {"run", asked_.run}, {"kind", "catch_up"}});
  return true;
}

/**
 * Takes the next step of a resync that is beginning. During a resync, acknowledges what was
 * applied, because the source waits for that.
 */
void Receiver::go_on() {
  if (channel_ == nullptr || failed_) return;
  if (stage_ == Stage::resting) {
    // An earlier connection may have asked for this pause, and records may have arrived since.
    if (!feed_.resting() || feed_.freed() != journal_.end().cursor) return;
    const int error = begin_resync();
    if (error != 0) {
      events_.warning("a resync cannot begin on this copy", error);
      return leave(Leave::apply, error);
    }
    if (failed_) return;
  }
  if (stage_ == Stage::telling) tell_touched();
  catch_up();
  if (!begun_ || stage_ != Stage::none || state_ == DiskState::in_sync) return;
  if (applied_ != told_applied_ && !channel_->sending()) acknowledge(journal_.end().tail.lsn);
}

/**
 * Begins the resync. Everything received so far is applied and covered by a checkpoint, and
 * nobody is using the files or the journal.
 *
 * If this is cut short before the superblock is saved, the copy is as it was. Its checkpoint is
 * the end of the journal, so the journal is not searched for records, and it does not matter that
 * its first block is zeros. Leftovers in the state folder are removed at the next start, unless
 * they belong to an earlier run that is still under way.
 *
 * If it is cut short after that, the copy is in a resync that has received no record yet. The
 * journal's first block is zeros, so nothing in it follows the tail. The undo log is there, and
 * the source announces the resync again.
 */
int Receiver::begin_resync() {
  SuperState next;
  {
    const std::lock_guard lock(super_mutex_);
    next = super_.state();
  }
  const bool anew = next.state != DiskState::inconsistent;
  int error = options_.resync->prepare(anew);
  if (error == 0) error = save_origin(options_.folder, history_);
  if (error == 0 && anew) error = reports_.clear();
  if (error != 0) return error;
  if (anew) {
    next.base = journal_.end().tail;
    next.base_state = static_cast<uint32_t>(next.state);
  }
  next.state = DiskState::inconsistent;
  next.resync = asked_.run;
  next.checkpoint = {0, tail_of(asked_)};
  error = journal_.reset(next.checkpoint.tail);
  if (error != 0) return fail(Leave::journal, error, "journal"), 0;
  {
    const std::lock_guard lock(super_mutex_);
    error = super_.save(next);
  }
  if (error != 0) return fail(Leave::journal, error, "super"), 0;
  note(next);
  unfit_ = false;
  ended_ = false;
  error = target_.begin_resync(next.checkpoint);
  if (error != 0) return fail(Leave::apply, error, "resync"), 0;
  intake_.clear();
  received_ = durable_ = applied_ = asked_.lsn;
  told_received_ = told_applied_ = asked_.lsn;
  begin_reports();
  feed_.restart(next.checkpoint);
  touched_ = was_primary(next) || changed_ ? options_.resync->touched() : Marked();
  touched_at_ = 0;
  stage_ = Stage::telling;
  events_.event("resync", {{"state", "started"},
                           {"run", asked_.run},
                           {"kind", name_of(static_cast<Rejoin>(asked_.rejoin))}});
  return 0;
}

/**
 * Passes the waiting records on without the journal, or lets them wait until gaps are closed
 * (gaps.h). Returns false if they are to be written instead.
 */
bool Receiver::bypass_journal() {
  if (intake_.sealed()) {
    full_ = gaps_.any() && !planted(&Faults::synced_behind_gap);
    return full_;
  }
  // The order matters, because `synced` clears `ended_` after it has changed the state.
  const bool in_resync = !ended_ && state_ == DiskState::inconsistent;
  if (!in_resync && !planted(&Faults::gap_after_synced)) return false;
  if (!intake_.is_bulk() || !gaps_.pay_off(feed_.checkpoint_ns())) return false;
  full_ = gaps_.full();
  if (full_) return true;
  journal_.free_to(feed_.freed());
  const JournalPoint at = journal_.end();
  if (!intake_.bypass()) return false;
  gaps_.add(at, journal_.end(), boot_ns());
  return true;
}

/** Acknowledges what checkpoints have made durable, and asks for the next one if it is due. */
void Receiver::close_gaps() {
  if (!gaps_.any() || failed_) return;
  gaps_.close_to(feed_.freed());
  const JournalPoint end = journal_.end();
  const Lsn durable = gaps_.durable(end.tail.lsn);
  if (durable_.exchange(durable) != durable) {
    acknowledge(durable);
    wake();  // a batch or a caller may have been waiting for this
  }
  const bool awaited = full_ || channel_ == nullptr || barrier_ > durable;
  const uint64_t due = gaps_.take_due(applied_, end.cursor, awaited, boot_ns());
  if (due != 0) feed_.close_gaps(due);
}

/**
 * Reports what only this copy may have changed, if it was a primary that was not stopped in order
 * or if others changed its files. Then sends `ready`.
 */
void Receiver::tell_touched() {
  const std::vector<Mark>& marks = touched_.marks;
  const bool any = touched_.everything || touched_.first_new != 0 || !marks.empty();
  while (any && !channel_->sending() && touched_at_ <= marks.size()) {
    const size_t count = std::min(marks.size() - touched_at_, marks_at_once);
    TouchedBody head{};
    head.run = asked_.run;
    // For each frame with this number, the source goes through all of its files.
    head.first_new = touched_at_ == 0 ? touched_.first_new : 0;
    head.count = static_cast<uint32_t>(count);
    head.everything = touched_.everything ? 1 : 0;
    std::vector<uint8_t> body(sizeof head + count * sizeof(Mark));
    std::memcpy(body.data(), &head, sizeof head);
    if (count > 0) {
      std::memcpy(body.data() + sizeof head, marks.data() + touched_at_, count * sizeof(Mark));
    }
    if (channel_->post(Frame::touched, body.data(), body.size()) == Io::closed) return;
    touched_at_ += count;
    if (touched_at_ == marks.size()) touched_at_++;  // that was the last frame
  }
  if (any && touched_at_ <= marks.size()) return;  // continued when the socket has room
  channel_->post(Frame::ready, ReadyBody{asked_.run, asked_.lsn});
  touched_ = {};
  stage_ = Stage::none;
  follow_primary();
}

void Receiver::report(Lsn lsn, Frame type, std::span<const uint8_t> body) {
  if (state_ != DiskState::inconsistent) return send(type, body.data(), body.size());
  reports_.add(lsn, type, body);
}

/**
 * Sends the reports that the source has not received on this connection. Returns true if all of
 * them are on their way.
 */
bool Receiver::tell_reports() {
  if (state_ != DiskState::inconsistent) return true;
  if (reports_.take_lost()) {
    channel_->post(Frame::touched, TouchedBody{run_, 0, 0, 1});
  }
  Report report;
  while (!channel_->sending()) {
    if (!reports_.next(report)) return true;
    if (channel_->post(report.type, report.body.data(), report.body.size()) == Io::closed) {
      return false;
    }
  }
  return !reports_.more();
}

/**
 * Completes the resync: `synced` was applied, and everything before it is durable in the files.
 * From here on this copy is the same as its source, including the history. If this is cut short
 * before the superblock is saved, `synced` is applied again. After that, leftovers in the state
 * folder are removed at the next start.
 */
int Receiver::synced(const Record& record, const JournalPoint& end) {
  bool counts = false;
  {
    const std::lock_guard lock(super_mutex_);
    const int error = save_synced(super_, options_.folder, record, end, options_.resync, counts);
    if (error != 0 || !counts) return error;
    note(super_.state());
    // Whatever else this copy had is gone, so a primary that connects again need not compare it.
    marks_lost_ = changed_ = false;
  }
  ended_ = false;
  // The file may be gone already.
  const int error = reports_.clear();
  if (error != 0) events_.warning("the reports of a resync that is over stay", error);
  events_.event(
      "insync",
      {{"run", record.synced.run}, {"lsn", record.head.lsn}, {"epoch", record.synced.epoch}});
  const ReadyBody whole{record.synced.run, record.head.lsn};
  send(Frame::whole, &whole, sizeof whole);
  return 0;
}

int Receiver::no_way_back() {
  const std::lock_guard lock(super_mutex_);
  SuperState next = super_.state();
  const auto base = static_cast<DiskState>(next.base_state);
  if (next.state != DiskState::inconsistent) return EINVAL;
  // Foreign content has no history to go back to.
  if (base == DiskState::failed || base == DiskState::none) return 0;
  next.base_state = static_cast<uint32_t>(DiskState::failed);
  if (const int error = super_.save(next); error != 0) return error;
  events_.warning("there is no room for this resync: this copy can no longer be taken back");
  return 0;
}

/** Restores what this copy was, because the resync cannot continue here. */
void Receiver::take_back() {
  feed_.stop();
  const int error = options_.resync->take_back();
  note(super_.state());
  if (error != 0) {
    events_.warning("this copy cannot be taken back to what it was: it stays inconsistent", error);
  }
}

}  // namespace holdfast::replica
