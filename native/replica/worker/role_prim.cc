#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>

#include "replica/apply/reserve.h"
#include "replica/files/scan.h"
#include "replica/send/link.h"
#include "replica/state/marks.h"
#include "replica/state/watermark_file.h"
#include "replica/worker/applying.h"
#include "replica/worker/comparison.h"
#include "replica/worker/copy_mark.h"
#include "replica/worker/distant.h"
#include "replica/worker/front.h"
#include "replica/worker/journal_place.h"
#include "replica/worker/link_status.h"
#include "replica/worker/mirror.h"
#include "replica/worker/outside_links.h"
#include "replica/worker/rejoining.h"
#include "replica/worker/returning.h"

/** role=prim: the directories are mounted and served. Every change goes to the other server. */
namespace holdfast::replica {

namespace {

constexpr int64_t drain_ms = 5000;
/** Together with the farewell, this is less than a second. */
constexpr int64_t distant_drain_ms = 700;

constexpr const char* crashed = "this primary was not stopped in order";
constexpr const char* changed = "files were changed while the module was stopped";

bool same(const Tail& a, const Tail& b) {
  return a.lsn == b.lsn && a.epoch == b.epoch && a.chain == b.chain;
}

class PrimRole final : public Role {
 public:
  PrimRole(RoleContext context, const OpenLine& line)
      : context_(context),
        line_(line),
        front_(context_, line_),
        returning_(context_, line_, front_.volumes(), front_.tree(), front_.ids()),
        distant_(line_, front_, context_.events) {}
  ~PrimRole() override {
    // Their threads call each other, so all of them end first.
    returning_.bypass().stop();
    distant_.stop(0);
    if (link_) link_->stop(0);
    if (marks_) marks_->stop();
  }

  Failure open() override;
  Failure close(Leaving how) override;
  void status(Line& line) const override;
  Failure alone(uint64_t epoch) override;
  Failure joined(uint64_t epoch) override;
  Failure verify() override;
  Failure set_speed(std::string_view name) override;
  Failure readdress(const Addresses& addresses) override {
    link_->readdress(addresses.to_peer());
    distant_.readdress(addresses);
    return {};
  }
  void ask_checkpoint() override { link_->ask_checkpoint(); }
  Failure cut(uint32_t ms) override {
    link_->cut(ms);
    return {};
  }
  Failure give_up(uint32_t ms) override {
    link_->give_up(ms);
    return {};
  }

 private:
  /** How this primary's history begins. */
  struct Beginning {
    Tail tail;          // the history continues after this
    bool scan = false;  // there may be files without an id
    bool left = false;  // the peer may lack more than the ring will have
    Lsn since = 0;      // if so, changes after this LSN are dirty
    MainBegins how = MainBegins::anew;
  };

  Failure take_content();
  Failure check();
  Failure begin_history();
  Failure begin_distant(MainBegins how, const SuperState& main) {
    return distant_.begin(how, main, context_.shared->ring_size);
  }
  Failure leave_resync();
  Failure apply_rest(Beginning& out);
  Failure find_beginning(Beginning& out);
  void after_marks(Beginning& out, const char* why);
  void after_stop(Beginning& out);
  Failure give_ids();
  Failure save_beginning(const Beginning& from);
  Failure save_end();
  Failure open_marks();
  Failure start_link();

  RoleContext context_;
  const OpenLine line_;
  Front front_;
  Returning returning_;
  std::optional<WatermarkFile> watermarks_;
  DistantCopies distant_;
  Super super_;
  std::unique_ptr<Ring> ring_;
  std::unique_ptr<Rejoiner> rejoiner_;
  std::unique_ptr<Marks> marks_;
  std::unique_ptr<Link> link_;
  std::atomic<Link*> linked_{nullptr};
  std::unique_ptr<Comparison> comparison_;
  ReserveKeeper reserve_;
};

/** Checks whether the superblock allows this server to be the primary with this line. */
Failure PrimRole::check() {
  const SuperState& state = super_.state();
  if (Failure failure = check_super(state, line_, context_.resume); failure.failed()) {
    // With the end of the resync in its journal, the copy is whole.
    if (failure.code != "STATE" || state.state != DiskState::inconsistent) return failure;
    const auto ended = resync_ended(super_, front_.volumes().state_path("journal"), line_.journal);
    if (!ended.ok() || !ended.value) return failure;
  }
  if (context_.resume && state.role == uint32_t(RoleKind::prim)) return {};
  const bool fresh = state.state == DiskState::none;
  const bool again = state.role == uint32_t(RoleKind::prim) && state.clean != 0;
  if (line_.epoch == state.epoch && !fresh && !again)
    return Failure::of("EPOCH",
                       "a primary that was not stopped in order, or was a secondary, "
                       "needs a new epoch");
  return {};
}

/** Continues the history elsewhere, because files here and the peer's journal may have records
 * after the tail that nobody knows of. What the marks cover is dirty. */
void PrimRole::after_marks(Beginning& out, const char* why) {
  const SuperState& state = super_.state();
  out.tail = {out.tail.lsn + unclean_jump, out.tail.epoch, random_chain()};
  out.scan = out.left = true;
  const auto marked = Marks::read(line_.state);
  rejoiner_->own_marks();
  // A primary always has marks. If there are none, everything must be compared.
  if (marked.ok() && marked.value.generations == 0) rejoiner_->compare_all();
  out.since = marked.ok() ? marked.value.since : 0;
  if (state.role == uint32_t(RoleKind::prim) && state.base_state != 0)
    out.since = std::min(out.since, state.base.lsn);
  context_.events.warning(std::string(why) + ": its peer is made equal");
}

/** Continues after an orderly stop as primary, which saved what the peer lacked then. */
void PrimRole::after_stop(Beginning& out) {
  const SuperState& state = super_.state();
  out.tail = state.last;
  if (state.base_state == 0) return;
  out.left = true;
  out.since = state.base.lsn;
  if (const int error = rejoiner_->load(); error != 0) {
    context_.events.warning("what changed while this primary was alone cannot be read", error);
    rejoiner_->own_marks();
  }
}

/** Completes the resync if the journal has the end of it, or else takes it back. */
Failure PrimRole::leave_resync() {
  const auto end = apply_journal(front_.tree(), front_.ids(), super_, line_.state, line_.journal,
                                 context_.events);
  if (end.ok()) return {};
  if (end.error != EUCLEAN || super_.state().state != DiskState::inconsistent)
    return Failure::of(end.error, std::string("ending the resync: ") + end.call);
  const auto back =
      take_back(front_.tree(), front_.ids(), super_, line_.state, line_.journal, context_.events);
  return back.ok() ? Failure{}
                   : Failure::of(back.error, std::string("taking the resync back: ") + back.call);
}

/** Applies the journal, which has what this server acknowledged as a secondary. */
Failure PrimRole::apply_rest(Beginning& out) {
  const auto end = apply_journal(front_.tree(), front_.ids(), super_, line_.state, line_.journal,
                                 context_.events);
  if (!end.ok()) {
    if (super_.state().state != DiskState::failed)
      return Failure::of(end.error, std::string("applying the journal: ") + end.call);
    context_.events.warning("of a copy that had failed, what its journal has is given up by force",
                            end.error);
  }
  set_orphans_aside(front_.tree(), front_.ids(), super_, context_.events);
  out.tail = end.ok() ? end.value : super_.state().checkpoint.tail;
  watermarks_->promote(Position::of(out.tail));
  if (Failure failure = returning_.keep_changes(out.tail.lsn); failure.failed()) return failure;
  // The server was once a primary and was never brought in line, or others changed its files.
  const auto marked = Marks::read(line_.state);
  if (!marked.ok() || marked.value.generations > 0 || marked.value.everything)
    after_marks(out, returning_.found() ? changed : crashed);
  return {};
}

/** Finds where this primary's history continues, and brings the files to that state. */
Failure PrimRole::find_beginning(Beginning& out) {
  const SuperState& state = super_.state();
  if (state.state == DiskState::inconsistent) {
    if (Failure failure = leave_resync(); failure.failed()) return failure;
  }
  const bool was_second = state.role == uint32_t(RoleKind::second);
  Failure failure = was_second ? apply_rest(out) : returning_.keep_changes(state.last.lsn);
  if (failure.failed()) return failure;
  if (!was_second && state.state == DiskState::none) {
    bool empty = true;
    for (size_t i = 0; i < front_.volumes().count(); i++) {
      const auto one = is_empty(front_.tree(), uint8_t(i));
      if (!one.ok()) return Failure::of(one.error, front_.volumes().dir(i));
      empty = empty && one.value;
    }
    // A secondary begins empty, with chain 0. Content that it lacks must not look the same.
    out.tail = {0, 0, empty ? 0 : random_chain()};
    out.scan = !empty;
  } else if (!was_second && state.clean != 0) {
    out.how = returning_.found() ? MainBegins::changed : MainBegins::stopped;
    after_stop(out);
    if (returning_.found()) after_marks(out, changed);
  } else if (!was_second) {
    out.how = MainBegins::crashed;
    out.tail = state.last;
    after_marks(out, crashed);
  }
  if (state.state == DiskState::failed) {
    // The copy may not have what its history says.
    out.tail = {out.tail.lsn + unclean_jump, out.tail.epoch, random_chain()};
    out.scan = out.left = true;
    // It is not known what it lacks, and the marks of the next process will not tell either.
    out.since = out.tail.lsn;
    rejoiner_->compare_all();
  }
  // The operator has chosen content that no history describes, whatever the other copies have.
  if (line_.force && !is_whole(state.state)) watermarks_->promote({line_.epoch, 0});
  return out.scan ? give_ids() : Failure{};
}

Failure PrimRole::give_ids() {
  Skip skip;
  for (const std::string& rule : line_.skip) {
    if (const int error = skip.add(rule); error != 0) return Failure::of(error, "skip");
  }
  const auto found = scan_ids(front_.tree(), front_.ids(), line_.epoch, skip);
  if (!found.ok()) return Failure::of(found.error, "giving ids to the files");
  const int error = front_.ids().sync();
  return error == 0 ? Failure{} : Failure::of(error, front_.volumes().state_path("ids"));
}

/** Sets up the ring and the superblock for this epoch. */
Failure PrimRole::begin_history() {
  ring_ = std::make_unique<Ring>(context_.shared, context_.arena);
  rejoiner_ =
      std::make_unique<Rejoiner>(front_.tree(), front_.ids(), context_.events,
                                 uint32_t(front_.volumes().count()), line_.state, line_.resyncrate);
  const SuperState old = super_.state();
  // If the superblock is clean, the previous worker died before it saved one for this role.
  if (context_.resume && old.role == uint32_t(RoleKind::prim) && old.clean == 0 &&
      ring_->intact() &&
      (context_.shared->role == uint32_t(RoleKind::prim) || same(ring_->last(), old.last))) {
    // Only the worker that died knew what was dirty, but the marks cover it.
    if (old.base_state != 0) rejoiner_->own_marks();
    if (Failure failure = begin_distant(MainBegins::crashed, old); failure.failed()) return failure;
    if (Failure failure = open_marks(); failure.failed()) return failure;
    return distant_.save_beginning(old);
  }
  Beginning from;
  if (Failure failure = find_beginning(from); failure.failed()) return failure;
  if (Failure failure = begin_distant(from.how, old); failure.failed()) return failure;
  ring_->reset(from.tail);
  // Before the superblock says that this is a primary, because a primary must have marks.
  if (Failure failure = open_marks(); failure.failed()) return failure;
  if (old.state == DiskState::failed) {
    // After the next superblock, only the marks tell a later process to compare everything.
    const int error = marks_->give_up();
    if (error != 0) return Failure::of(error, "the marks in " + line_.state);
  }
  if (Failure failure = save_beginning(from); failure.failed()) return failure;
  return distant_.save_beginning(super_.state());
}

Failure PrimRole::save_beginning(const Beginning& from) {
  const SuperState& old = super_.state();
  SuperState next = old;
  memcpy(next.set, line_.set, sizeof next.set);
  next.node = line_.node;
  // A failed copy stays failed when a worker resumes, but not if the operator forces its use.
  const bool forced = line_.force && !context_.resume;
  if (next.state == DiskState::outdated && forced)
    context_.events.warning("this copy was outdated and is the primary's by force");
  if (next.state == DiskState::failed && forced)
    context_.events.warning("this copy had failed and is the primary's by force");
  if (next.state != DiskState::failed || forced) next.state = DiskState::in_sync;
  next.role = uint32_t(RoleKind::prim);
  next.clean = 0;
  next.last = from.tail;
  next.base = {from.since, 0, 0};
  next.base_state = from.left ? 1 : 0;
  next.resync = 0;
  if (line_.epoch > old.epoch) {
    next.epoch = line_.epoch;
    next.required_peer = 1;
    add_epoch(next, {line_.epoch, from.tail.lsn, line_.node, 0});
  }
  const int error = super_.save(next);
  return error == 0 ? Failure{} : Failure::of(error, front_.volumes().state_path("super"));
}

Failure PrimRole::open_marks() {
  MarksOptions options;
  options.epoch = front_.id_epoch();
  options.generation_marks = line_.marks;
  options.last = [this] { return ring_->last().lsn; };
  options.sync = [this] {
    const int error = front_.tree().sync_all();
    Link* link = linked_.load();
    if (error != 0 && link != nullptr) link->local_failed(error, "syncfs");
    return error != 0 ? error : front_.ids().sync();
  };
  options.copies = 1 + distant_.count();
  options.faults = planted_faults();
  marks_ = std::make_unique<Marks>(front_.ids(), options);
  // Keep all marks until the links say whether the copies follow.
  for (uint32_t copy = 0; copy < options.copies; copy++) marks_->keep(true, copy);
  rejoiner_->set_marks(marks_.get());
  const auto opened = marks_->open(line_.state);
  return opened.ok() ? Failure{} : Failure::of(opened.error, "the marks in " + line_.state);
}

Failure PrimRole::start_link() {
  LinkOptions options;
  options.peer = line_.addresses.peer;
  options.from = line_.addresses.to_peer().from;
  options.tls = {line_.cert, line_.key, line_.ca};
  options.strict = line_.strict;
  options.second = line_.async_second;
  options.send_timeout_ms = line_.sendtimeout_ms;
  options.lock_timeout_ms = line_.locktimeout_ms;
  memcpy(options.set, line_.set, sizeof options.set);
  options.node = line_.node;
  options.volumes = uint32_t(front_.volumes().count());
  options.epoch = line_.epoch;
  options.decided = line_.decided;
  options.watermarks = &*watermarks_;
  link_ = std::make_unique<Link>(*ring_, super_, context_.events, planted_faults());
  comparison_ =
      std::make_unique<Comparison>(front_.tree(), front_.ids(), *link_, context_.events, line_.dirs,
                                   Comparison::Sources{[this] { return link_->connection(); },
                                                       [this] { return front_.requests(); }});
  options.differs = [this](std::span<const uint8_t> body) { comparison_->found(body); };
  options.peer_has = [this](Lsn durable) { marks_->peer_has(durable); };
  options.rejoining = rejoiner_.get();
  options.change_p99_ns = [this] { return front_.change_p99_ns(); };
  const auto started = link_->start(options);
  if (!started.ok()) {
    // It does not know what the peer lacks, so the end of this role must not ask it.
    comparison_.reset();
    link_.reset();
    return Failure::of(started.error, std::string("the link: ") + started.call);
  }
  if (distant_.any()) {
    Failure failure = distant_.start(*link_, options, *marks_);
    if (failure.failed()) return failure;
  }
  linked_ = link_.get();
  return {};
}

/**
 * By force, this server becomes primary with whatever is in its directories, even if its copy was
 * in other ones (after restoring a backup, for example). Its history then starts again.
 */
Failure PrimRole::take_content() {
  if (Failure failure = check_set(super_.state(), line_, false); failure.failed()) return failure;
  const auto look = [this](bool force) {
    return look_at_directories(line_.state, line_.dirs, force);
  };
  if (look(false).code != "VOLUME") return {};
  if (Failure failure = look(true); failure.failed()) return failure;
  context_.events.warning("other directories than those of this copy are the primary's by force");
  const int error = forget_copy(super_, line_.state);
  return error == 0 ? Failure{} : Failure::of(error, "forgetting the copy in " + line_.state);
}

Failure PrimRole::open() {
  if (Failure failure = front_.volumes().lock_state(); failure.failed()) return failure;
  const auto opened = super_.open(front_.volumes().state_path("super"));
  if (!opened.ok()) return Failure::of(opened.error, front_.volumes().state_path("super"));
  if (Failure failure = refuse_links_between(line_.state, line_.dirs); failure.failed())
    return failure;
  if (line_.force && !context_.resume) {
    if (Failure failure = take_content(); failure.failed()) return failure;
  }
  returning_.look_at_mounts();
  if (Failure failure = front_.open_files(); failure.failed()) return failure;
  if (Failure failure = check_set(super_.state(), line_, context_.resume); failure.failed())
    return failure;
  if (Failure failure = place_journal(super_, line_, context_); failure.failed()) return failure;
  if (Failure failure = check(); failure.failed()) return failure;
  if (Failure failure = returning_.find_changes(); failure.failed()) return failure;
  watermarks_.emplace(line_.state, context_.events, true);
  if (Failure failure = begin_history(); failure.failed()) return failure;
  find_outside_links(context_, line_, front_.tree(), front_.ids(), &front_.link_counts());
  if (Failure failure = returning_.begin(); failure.failed()) return failure;
  reserve_.start(front_.tree());
  if (Failure failure = start_link(); failure.failed()) return failure;
  Log& log = distant_.any() ? distant_.log() : *link_;
  if (Failure failure = front_.serve(log, marks_.get()); failure.failed()) return failure;
  rejoiner_->attach(*link_, front_.locks());
  link_->serving();
  distant_.attach(front_.locks());
  returning_.bypass().start(distant_.bypass_hooks(front_, *rejoiner_, *link_));
  context_.events.event("role", {{"role", "prim"}, {"epoch", super_.state().epoch}});
  return {};
}

Failure PrimRole::close(Leaving how) {
  if (comparison_) comparison_->stop();
  reserve_.stop();
  returning_.bypass().stop();
  Failure failure = front_.stop();
  linked_ = nullptr;
  // Without a connection there is nothing to wait for.
  const bool drains = link_ && link_->status().connected;
  const bool whole = link_ && link_->stop(drains ? drain_ms : 0);
  distant_.stop(distant_drain_ms);
  if (marks_) marks_->stop();
  if (link_ && !whole && super_.state().required_peer != 0)
    context_.events.warning("stopped while the peer did not have everything");
  if (ring_ && link_ && super_.state().role == uint32_t(RoleKind::prim)) {
    if (const Failure end = save_end(); end.failed()) failure = end;
  }
  const Failure left = returning_.leave(how);
  return failure.failed() ? failure : left;
}

/** Saves the superblock of an orderly stop, and what the peer lacks then. */
Failure PrimRole::save_end() {
  if (front_.bypassed()) {
    // No record and no mark covers what was written there. Mark everything, as after a crash.
    const int error = marks_->give_up();
    return error == 0 ? Failure{} : Failure::of(error, "the marks in " + line_.state);
  }
  SuperState last = super_.state();
  Lsn since = 0;
  const bool follows = link_->settle(since);
  last.last = ring_->last();
  last.base = {follows ? 0 : since, 0, 0};
  last.base_state = follows ? 0 : 1;
  last.clean = 1;
  int error = front_.tree().sync_all();
  if (error == 0) error = front_.ids().sync();
  // Saved before the superblock refers to it. If that fails, the marks count instead.
  if (error == 0 && !follows) error = rejoiner_->save();
  // Before the marks are deleted, because they cover what a distant copy lacks.
  if (error == 0) distant_.save_end(last.last);
  if (error == 0) error = super_.save(last);
  // This server cannot have anything that the peer lacks.
  if (error == 0 && follows) (void)marks_->clear();
  return error == 0 ? Failure{} : Failure::of(error, "the last superblock");
}

Failure PrimRole::alone(uint64_t epoch) {
  const int error = link_->alone(epoch);
  if (error == 0) distant_.begin_epoch(epoch);
  if (error == EINVAL) return Failure::of("EPOCH", "the epoch is older than the present one");
  return error == 0 ? Failure{} : Failure::of(error, "the superblock");
}

Failure PrimRole::joined(uint64_t epoch) {
  const int error = link_->joined(epoch);
  if (error == 0) distant_.begin_epoch(epoch);
  if (error == EINVAL) return Failure::of("EPOCH", "the epoch is older than the present one");
  return error == 0 ? Failure{} : Failure::of(error, "the superblock");
}

Failure PrimRole::verify() {
  if (!link_->status().connected) return Failure::of("PEER", "the secondary is not connected");
  return comparison_->start(front_.locks());
}

Failure PrimRole::set_speed(std::string_view name) {
  const auto* found = std::ranges::find(speed_names, name);
  if (found == std::end(speed_names))
    return Failure::of(EINVAL, "no such speed: " + std::string(name));
  const auto speed = static_cast<Speed>(found - speed_names);
  rejoiner_->set_speed(speed);
  distant_.set_speed(speed);
  return {};
}

void PrimRole::status(Line& line) const {
  line.add("role", "prim");
  front_.status(line);
  returning_.status(line);
  const Link* link = linked_.load();
  if (link == nullptr) return;
  comparison_->status(line);
  show(link->status(), line);
  rejoiner_->status(line);
  std::optional<Speed> speed = rejoiner_->speed();
  if (!speed) speed = distant_.speed();
  line.add("resync_speed", speed ? speed_names[size_t(*speed)] : "none");
  distant_.status(line);
  const MarksStatus marks = marks_->status();
  line.add("marks", marks.marks).add("mark_writes", marks.writes);
  line.add("mark_generations", marks.generations);
  line.add("marks_everything", uint64_t(marks.everything));
}

}  // namespace

std::unique_ptr<Role> make_prim_role(RoleContext context, const OpenLine& line) {
  return std::make_unique<PrimRole>(context, line);
}

}  // namespace holdfast::replica
