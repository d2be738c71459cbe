#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstring>
#include <mutex>
#include <thread>

#include "common/clock.h"
#include "replica/apply/reserve.h"
#include "replica/apply/target.h"
#include "replica/files/scan.h"
#include "replica/receive/receiver.h"
#include "replica/state/watermark_file.h"
#include "replica/view/view.h"
#include "replica/view/views.h"
#include "replica/worker/applying.h"
#include "replica/worker/copy_mark.h"
#include "replica/worker/journal_place.h"
#include "replica/worker/link_status.h"
#include "replica/worker/mirror.h"
#include "replica/worker/returning.h"
#include "replica/worker/viewing.h"
#include "replica/worker/volumes.h"

/** role=second: the directories are read-only and get the primary's changes. */
namespace holdfast::replica {

namespace {

constexpr size_t max_open_files = 4096;
// A copy that had no room is opened again after the first pause, which then doubles each time.
constexpr std::chrono::seconds look_each{1}, first_pause{2}, longest_pause{60};
// How long to wait for ended views to close their files. A takeover may be waiting too.
constexpr std::chrono::milliseconds views_limit{200};

bool lacks_room(const Failure& failure) {
  return failure.code == "ENOSPC" || failure.code == "EDQUOT";
}

class SecondRole final : public Role {
 public:
  SecondRole(RoleContext context, const OpenLine& line)
      : context_(context),
        line_(line),
        volumes_(context_, line_),
        tree_(ids_, max_open_files),
        returning_(context_, line_, volumes_, tree_, ids_),
        listen_(line.addresses.listen) {}
  ~SecondRole() override {
    views_->end(ViewEnd::stop);
    stop_looking();
    (void)stop_receiving();
  }

  Failure open() override;
  Failure close(Leaving how) override;
  void status(Line& line) const override;
  Failure readdress(const Addresses& addresses) override;
  void ask_checkpoint() override {
    const std::lock_guard lock(mutex_);
    if (receiver_ && !beginning_) receiver_->ask_checkpoint();
  }
  Failure cut(uint32_t ms) override {
    const std::lock_guard lock(mutex_);
    if (receiver_ && !beginning_) receiver_->cut(ms);
    return {};
  }
  Failure view(const Request& request, Fd& client);

 private:
  Failure discard();
  Failure begin_history();
  Failure take_changes();
  ApplyingHooks hooks();
  Failure start_receiving();
  Failure stop_receiving();
  void look_for_room();
  void stop_looking();
  bool begin_again(const ForeignChanges* changes = nullptr);
  bool compare(const ForeignChanges& changes);
  void wait_for_room(const Failure& failure);
  void show(Line& line) const;

  RoleContext context_;
  const OpenLine line_;
  Volumes volumes_;
  const std::shared_ptr<Ids> own_ids_ = context_.take_ids();
  Ids& ids_ = *own_ids_;
  Tree tree_;
  Returning returning_;
  std::string listen_;  // changed with mutex_ held, and never while beginning_
  Super super_;
  std::optional<WatermarkFile> watermarks_;
  bool fullsync_ = line_.fullsync;
  bool fresh_ = false;
  Tail fresh_tail_;
  bool was_primary_ = false;  // it was primary and was not stopped in order
  bool marks_lost_ = false;
  bool foreign_ = false;  // content without a history
  bool changed_ = false;  // others changed files while no engine ran; its marks say which
  const std::shared_ptr<Views> views_ = std::make_shared<Views>();
  std::unique_ptr<TargetFiles> files_;
  std::unique_ptr<Applying> applying_;
  std::unique_ptr<Receiver> receiver_;
  std::atomic<bool> receiving_{false};
  std::atomic<bool> waiting_{false};  // waits for room before it can begin

  ReserveKeeper reserve_;
  std::thread looking_;
  mutable std::mutex mutex_;  // guards closing_ and beginning_; never held for long
  std::condition_variable wake_;
  bool closing_ = false;
  bool beginning_ = false;  // begin_again is replacing the receiver and what belongs to it
};

/**
 * Gives up what this copy acknowledged alone (`discard`). Its history then says that it
 * acknowledged nothing alone, so it can be rolled back. It also becomes outdated, so that it is not
 * made primary by mistake. Like a primary that was not stopped in order, it has changes that its
 * marks cover, and no others.
 */
Failure SecondRole::discard() {
  SuperState next = super_.state();
  bool alone = false;
  for (uint32_t i = 0; i < next.history_size; i++) {
    alone = alone || next.history[i].alone != 0;
    next.history[i].alone = 0;
  }
  if (next.state == DiskState::inconsistent || next.state == DiskState::none || !alone) {
    context_.events.warning("nothing to discard: this copy acknowledged nothing alone");
    return {};
  }
  if (next.role == uint32_t(RoleKind::second)) next.last = next.checkpoint.tail;
  if (next.state != DiskState::failed) next.state = DiskState::outdated;
  next.base = next.last;
  next.base_state = 0;
  next.role = uint32_t(RoleKind::prim);
  next.clean = 0;
  const int error = super_.save(next);
  return error == 0 ? Failure{} : Failure::of(error, volumes_.state_path("super"));
}

/** Finds where this copy's history continues. */
Failure SecondRole::begin_history() {
  const SuperState& state = super_.state();
  if (state.state == DiskState::inconsistent) {
    if (state.resync == 0) {
      // Taking the resync back was begun earlier, after a failure or by the operator.
      const auto back = take_back(tree_, ids_, super_, line_.state, line_.journal, context_.events);
      if (!back.ok()) return Failure::of(back.error, std::string("taking back: ") + back.call);
    }
  }
  if (state.state == DiskState::inconsistent) {
    if (state.role == uint32_t(RoleKind::prim)) was_primary_ = true;
  } else if (state.role == uint32_t(RoleKind::prim)) {
    // If it was stopped in order with changes that its peer lacked, it still has them.
    was_primary_ = state.clean == 0 || state.base_state != 0;
    fresh_ = true;
    fresh_tail_ = state.last;
    ids_.forget_opens();
  } else if (state.state == DiskState::failed) {
    // Everything will be compared. Until then this may be the only copy with what it acknowledged.
    fresh_ = true;
    const auto end =
        apply_journal(tree_, ids_, super_, line_.state, line_.journal, context_.events);
    fresh_tail_ = end.ok() ? end.value : state.checkpoint.tail;
  } else if (state.role != uint32_t(RoleKind::second)) {
    for (size_t i = 0; i < volumes_.count(); i++) {
      const auto empty = is_empty(tree_, uint8_t(i));
      if (!empty.ok()) return Failure::of(empty.error, volumes_.dir(i));
      if (empty.value) continue;
      if (!fullsync_)
        return Failure::of("CONTENT", volumes_.dir(i) +
                                          " is not empty: a new secondary begins "
                                          "with empty directories");
      foreign_ = true;
    }
    fresh_ = true;
  } else if (state.state == DiskState::none) {
    foreign_ = true;  // a `fullsync` whose resync has not begun yet
  }
  const bool was_failed =
      state.state == DiskState::inconsistent && state.base_state == uint32_t(DiskState::failed);
  const auto marked = Marks::read(line_.state);
  changed_ = !was_primary_ && !foreign_ && (!marked.ok() || marked.value.generations > 0);
  marks_lost_ = state.state == DiskState::failed || was_failed || foreign_ ||
                (was_primary_ && touched_by_primary(line_.state, ids_).everything);
  SuperState next = state;
  memcpy(next.set, line_.set, sizeof next.set);
  next.node = line_.node;
  // A copy that was found unfit stays so when it is opened again.
  if (next.state == DiskState::none && !foreign_) next.state = DiskState::in_sync;
  next.epoch = std::max(state.epoch, line_.epoch);
  if (was_primary_) next.clean = 0;
  const int error = super_.save(next);
  return error == 0 ? Failure{} : Failure::of(error, volumes_.state_path("super"));
}

/**
 * Saves what others have changed since an engine left this copy, so that a resync brings it in
 * line. These marks are kept until a resync has ended. So if the end of an earlier one is already
 * in the journal, that one is completed first.
 */
Failure SecondRole::take_changes() {
  if (returning_.found() && super_.state().state == DiskState::inconsistent) {
    const auto ended = resync_ended(super_, volumes_.state_path("journal"), line_.journal);
    if (!ended.ok()) return Failure::of(ended.error, volumes_.state_path("journal"));
    if (ended.value) {
      const auto end =
          apply_journal(tree_, ids_, super_, line_.state, line_.journal, context_.events);
      if (!end.ok()) return Failure::of(end.error, std::string("ending the resync: ") + end.call);
    } else if (super_.state().resync != 0) {
      // The source believes that it knows what this copy lacks. A new number makes it ask again.
      SuperState next = super_.state();
      next.resync = random_run();
      if (const int error = super_.save(next); error != 0)
        return Failure::of(error, volumes_.state_path("super"));
    }
  }
  const SuperState& state = super_.state();
  if (state.role == uint32_t(RoleKind::prim)) return returning_.keep_changes(state.last.lsn);
  // The marks do not cover what is in the journal, so they count from its end on. After a crash
  // that end is not known, but the journal cannot have more records than this.
  const uint64_t most = state.clean != 0 ? 0 : line_.journal / sizeof(RecordHead);
  return returning_.keep_changes(state.checkpoint.tail.lsn + most);
}

/** Returns the applier's hooks. They run on its thread, and only while the receiver exists. */
ApplyingHooks SecondRole::hooks() {
  ApplyingHooks hooks;
  hooks.applied = [this](Lsn lsn) { receiver_->applied(lsn); };
  hooks.replayed = [this](Lsn lsn) { receiver_->replayed(lsn); };
  hooks.failed = [this](const ApplyFailure& failure) {
    context_.events.event("warning", {{"text", "a change cannot be applied"},
                                      {"lsn", failure.lsn},
                                      {"file", failure.file},
                                      {"kind", failure.kind},
                                      {"errno", failure.error},
                                      {"call", failure.call}});
    receiver_->apply_failed(failure.error, failure.call);
  };
  hooks.checked = [this](const CheckResult& result) {
    receiver_->report(result.lsn, Frame::differs,
                      {reinterpret_cast<const uint8_t*>(&result), sizeof result});
  };
  hooks.missing = [this](const Missing& what, Lsn lsn) {
    if (what.to == 0) return receiver_->report(lsn, Frame::missing, missing_frame(what));
    // Data that had no room is reported as different.
    CheckResult lacks{};
    lacks.kind = static_cast<uint32_t>(Check::data);
    lacks.error = ENOSPC;
    lacks.run = receiver_->status().resync;
    lacks.file = what.file;
    lacks.lsn = lsn;
    lacks.offset = what.from / leaf_size * leaf_size;
    for (; lacks.offset < what.to; lacks.offset += leaf_size) {
      receiver_->report(lsn, Frame::differs,
                        {reinterpret_cast<const uint8_t*>(&lacks), sizeof lacks});
    }
  };
  hooks.synced = [this](const Record& record, const JournalPoint& end) {
    return receiver_->synced(record, end);
  };
  return hooks;
}

Failure SecondRole::start_receiving() {
  files_ = std::make_unique<TargetFiles>(tree_, ids_, super_, line_.state, line_.journal,
                                         context_.events);
  if (const int error = files_->start(); error != 0)
    return Failure::of(error, volumes_.state_path("undo"));
  const bool inconsistent = super_.state().state == DiskState::inconsistent;
  const bool unfit = !inconsistent && (was_primary_ || marks_lost_ || foreign_ || changed_);
  ApplyingOptions how;
  how.mode = inconsistent ? ApplyMode::resync : ApplyMode::replay;
  how.files = files_.get();
  how.views = views_.get();
  how.keep_orphans = unfit;
  applying_ = std::make_unique<Applying>(tree_, ids_, hooks(), std::move(how));
  files_->on_stop([this] { applying_->stop(); });
  files_->on_no_way_back([this] { return receiver_->no_way_back(); });
  receiver_ = std::make_unique<Receiver>(super_, context_.events, *applying_, planted_faults());
  ReceiverOptions options;
  options.listen = listen_;
  options.tls = {line_.cert, line_.key, line_.ca};
  memcpy(options.set, line_.set, sizeof options.set);
  options.node = line_.node;
  for (size_t i = 0; i < volumes_.count(); i++)
    options.volumes.push_back(tree_.root_fd(uint8_t(i)));
  options.journal = volumes_.state_path("journal");
  options.journal_bytes = line_.journal;
  // Checkpoints must begin well before the primary slows down, at half of the journal.
  options.feed.checkpoint_bytes = std::min(options.feed.checkpoint_bytes, line_.journal / 4);
  options.fresh = fresh_ ? &fresh_tail_ : nullptr;
  options.send_timeout_ms = line_.sendtimeout_ms;
  options.unfit = unfit;
  options.marks_lost = marks_lost_;
  options.changed = changed_;
  options.folder = line_.state;
  options.resync = files_.get();
  options.views = views_.get();
  options.watermarks = &*watermarks_;
  const JournalPoint from = fresh_ ? JournalPoint{0, fresh_tail_} : super_.state().checkpoint;
  if (const int error = applying_->start(from); error != 0)
    return Failure::of(error, "starting to apply");
  const auto started = receiver_->start(options);
  if (!started.ok())
    return Failure::of(started.error, std::string("starting to receive: ") + started.call);
  receiving_ = true;
  waiting_ = false;
  return {};
}

Failure SecondRole::open() {
  if (Failure failure = volumes_.lock_state(); failure.failed()) return failure;
  const auto opened = super_.open(volumes_.state_path("super"));
  if (!opened.ok()) return Failure::of(opened.error, volumes_.state_path("super"));
  if (Failure failure = check_super(super_.state(), line_, context_.resume); failure.failed()) {
    // A previous worker already had this role, perhaps with a copy that still counts as a
    // primary's.
    if (!context_.resume || failure.code != "EPOCH") return failure;
  }
  // After a restore, no marks say how the copies differ, and their FileIds may be ambiguous.
  if (!context_.resume && line_.discard && WatermarkFile::read(line_.state).conflict != 0) {
    if (Failure failure = look_at_directories(line_.state, line_.dirs, false); failure.failed())
      return failure;
    fullsync_ = true;
  }
  // Only once: a worker that resumes with this line finds it done.
  if (!context_.resume && fullsync_) {
    // An order that is refused must not cost the copy its history.
    if (Failure failure = check_journal_folder(line_.journaldir, line_.dirs); failure.failed())
      return failure;
    if (const int error = forget_copy(super_, line_.state); error != 0)
      return Failure::of(error, "forgetting the copy in " + line_.state);
  } else if (!context_.resume && line_.discard) {
    if (Failure failure = discard(); failure.failed()) return failure;
  }
  if (Failure failure = place_journal(super_, line_, context_); failure.failed()) return failure;
  watermarks_.emplace(line_.state, context_.events, false);
  const auto ids = ids_.open(volumes_.state_path("ids"));
  if (!ids.ok()) return Failure::of(ids.error, volumes_.state_path("ids"));
  returning_.look_at_mounts();
  tree_.protection().note_in(line_.state);
  if (Failure failure = volumes_.open(tree_); failure.failed()) return failure;
  if (Failure failure = returning_.find_changes(); failure.failed()) return failure;
  if (Failure failure = take_changes(); failure.failed()) return failure;
  // A copy that has no room to begin is opened anyway, and begins when there is some. If the copy
  // is new, the operator gets the error at once.
  const bool is_new = super_.state().state == DiskState::none;
  const auto refused = [&](const Failure& failure) {
    return failure.failed() && (is_new || !lacks_room(failure));
  };
  Failure begun = begin_history();
  if (refused(begun)) return begun;
  if (Failure failure = returning_.begin(); failure.failed()) return failure;
  reserve_.start(tree_);
  if (!begun.failed()) begun = start_receiving();
  if (refused(begun)) return begun;
  if (begun.failed()) wait_for_room(begun);
  looking_ = std::thread([this] { look_for_room(); });
  returning_.bypass().start(
      {[this](const auto& changes, const auto&) { return compare(changes); }});
  context_.events.event("role", {{"role", "second"}, {"epoch", super_.state().epoch}});
  return {};
}

Failure SecondRole::readdress(const Addresses& addresses) {
  const std::lock_guard lock(mutex_);
  if (addresses.listen == listen_) return {};
  if (beginning_) return Failure::of(EBUSY, "the copy is being opened again");
  const int error = receiving_ ? receiver_->listen_at(addresses.listen) : 0;
  if (error != 0) return Failure::of(error, "listening on " + addresses.listen);
  listen_ = addresses.listen;
  return {};
}

Failure SecondRole::view(const Request& request, Fd& client) {
  ViewOptions options;
  if (Failure wrong = parse_view(request, options); wrong.failed()) return wrong;
  const std::lock_guard lock(mutex_);
  if (beginning_ || !receiving_ || !receiver_->is_in_sync())
    return Failure::of("STATE", "the copy is not in sync");
  const ReceiverStatus now = receiver_->status();
  options.lsn = std::max(now.received, now.durable);
  const auto view = std::make_shared<View>(tree_, own_ids_, options);
  if (!views_->add(view)) return Failure::of("BUSY", "too many views are open");
  // In this order, a resync that begins right now is either seen here or ends the view itself.
  if (!receiver_->is_in_sync()) view->end(ViewEnd::resync);
  applying_->pin_views();
  Line ok("ok");
  ok.add("time_ms", uint64_t(wall_ns() / ns_per_ms)).add("epoch", now.epoch);
  ok.add("peer", now.connected ? "connected" : "lost");
  for (size_t i = 0; i < volumes_.count(); i++) {
    // The client sees only the guard, which forbids more than the real mount does.
    struct statvfs real {};
    fstatvfs(tree_.root_fd(uint8_t(i)), &real);
    ok.add("dir", volumes_.dir(i)).add("flags", real.f_flag & (ST_NOSUID | ST_NOEXEC));
  }
  for (const std::string& context : line_.contexts) ok.add("context", context);
  serve_view(views_, view, std::move(client), std::move(ok));
  return {};
}

Failure SecondRole::stop_receiving() {
  Failure failure;
  if (receiving_.exchange(false)) {
    const auto tail = receiver_->stop();
    if (!tail.ok())
      failure = Failure::of(tail.error, std::string("the last checkpoint: ") + tail.call);
  }
  if (applying_) applying_->stop();
  return failure;
}

/**
 * Lets a copy that had no room for a change recover by itself. First it tries to apply its journal.
 * If that does not fit, the copy counts as failed and needs a resync, which removes files before it
 * writes.
 */
void SecondRole::look_for_room() {
  std::chrono::seconds pause = first_pause;
  std::unique_lock lock(mutex_);
  const auto closing = [this] { return closing_; };
  while (!wake_.wait_for(lock, look_each, closing)) {
    if (beginning_) continue;
    if (receiving_ && !receiver_->short_of_room()) {
      if (receiver_->status().state == DiskState::in_sync) pause = first_pause;
      continue;
    }
    if (wake_.wait_for(lock, pause, closing)) return;
    pause = std::min(2 * pause, longest_pause);
    if (beginning_) continue;
    beginning_ = waiting_ = true;
    lock.unlock();
    begin_again();
    lock.lock();
    beginning_ = false;
  }
}

/** Has files compared that others have changed. A resync that is under way may end first. */
bool SecondRole::compare(const ForeignChanges& changes) {
  std::unique_lock lock(mutex_);
  if (beginning_ || !receiving_) return false;
  if (const auto now = receiver_->status(); now.state == DiskState::inconsistent && !now.failed)
    return false;
  beginning_ = true;
  lock.unlock();
  const bool saved = begin_again(&changes);
  lock.lock();
  beginning_ = false;
  return saved;
}

/** Does what `open` does, for directories that are mounted already. Returns true if it succeeds. */
bool SecondRole::begin_again(const ForeignChanges* changes) {
  views_->free(ViewEnd::resync, views_limit);
  (void)stop_receiving();
  receiver_.reset();
  applying_.reset();
  files_.reset();
  fresh_ = was_primary_ = marks_lost_ = foreign_ = changed_ = false;
  if (changes != nullptr) returning_.take(*changes);
  Failure failure = changes != nullptr ? take_changes() : Failure{};
  if (!failure.failed()) failure = begin_history();
  if (!failure.failed()) failure = start_receiving();
  if (failure.failed()) wait_for_room(failure);
  return !failure.failed();
}

void SecondRole::wait_for_room(const Failure& failure) {
  waiting_ = true;
  context_.events.event(
      "warning", {{"text", "a copy that had no room cannot go on yet"}, {"reason", failure.text}});
}

void SecondRole::stop_looking() {
  returning_.bypass().stop();
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  wake_.notify_all();
  if (looking_.joinable()) looking_.join();
}

Failure SecondRole::close(Leaving how) {
  views_->end(how == Leaving::to_next_role ? ViewEnd::takeover : ViewEnd::stop);
  stop_looking();
  reserve_.stop();
  Failure failure = stop_receiving();
  if (how == Leaving::to_next_role && !failure.failed() && !returning_.bypass().exposed()) {
    returning_.hand_over();
    volumes_.hand_over();
    context_.handed_ids = own_ids_;
    return {};
  }
  if (const int error = tree_.protection().restore(tree_, ids_); error != 0) {
    context_.events.warning("append-only and immutable files have not got these flags back", error);
  }
  // The disk may be unmounted next.
  if (how != Leaving::to_next_role) views_->free(ViewEnd::stop, views_limit);
  const Failure left = returning_.leave(how);
  return failure.failed() ? failure : left;
}

void SecondRole::status(Line& line) const {
  line.add("role", "second").add("files", ids_.count());
  returning_.status(line);
  const Views::Usage views = views_->usage();
  line.add("views", views.lasting).add("view_bytes", views.bytes).add("view_memory", views.memory);
  const std::lock_guard lock(mutex_);
  if (!beginning_ && !waiting_) return show(line);
  // It is beginning again, which may take as long as applying its journal, or waits to do so.
  line.add("peer", "lost");
  if (waiting_) line.add("failed", uint64_t(1)).add("state", name_of(DiskState::failed));
}

void SecondRole::show(Line& line) const {
  if (!receiving_) return;
  const ReceiverStatus now = receiver_->status();
  const ApplierCounters applied = applying_->counters();
  line.add("peer", now.connected ? "connected" : "lost");
  line.add("peer_node", uint64_t(now.peer_node)).add("epoch", now.epoch);
  line.add("failed", uint64_t(now.failed)).add("replaying", uint64_t(now.replaying));
  line.add("direct", uint64_t(now.direct));
  line.add("state", name_of(now.state)).add("resync", now.resync);
  if (now.state == DiskState::inconsistent) {
    const UndoStatus undo = files_->undo().status();
    line.add("base_epoch", now.base_epoch).add("base_lsn", now.base_lsn);
    line.add("undo_bytes", undo.bytes).add("missing", now.reports);
  }
  line.add("quarantined", files_->quarantined());
  line.add("last", now.received).add("received", now.received).add("durable", now.durable);
  line.add("applied", now.applied);
  line.add("journal_used", now.backlog.bytes).add("journal_size", now.backlog.journal_size);
  replica::show(now.backlog, line);
  line.add("journal_full", now.journal_full).add("writes", now.writes);
  line.add("written_bytes", now.written_bytes).add("barriers", now.barriers);
  line.add("acks", now.acks).add("connects", now.connects).add("refusals", now.refusals);
  line.add("protocol_errors", now.protocol_errors).add("checkpoints", now.checkpoints);
  line.add("read_back_bytes", now.read_back_bytes);
  line.add("write_last_us", uint64_t(now.write_last_ns / 1000));
  line.add("write_most_us", uint64_t(now.write_most_ns / 1000));
  line.add("write_total_us", now.write_total_us);
  line.add("records", applied.records).add("applied_bytes", applied.bytes);
  line.add("displaced", applied.displaced).add("skipped", applied.skipped);
  line.add("differences", applied.differences).add("left_out", applied.left_out);
}

}  // namespace

Failure view_second(Role& role, const Request& request, Fd& client) {
  return static_cast<SecondRole&>(role).view(request, client);
}

std::unique_ptr<Role> make_second_role(RoleContext context, const OpenLine& line) {
  return std::make_unique<SecondRole>(context, line);
}

}  // namespace holdfast::replica
