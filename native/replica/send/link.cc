#include "replica/send/link.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstring>

#include "common/clock.h"
#include "replica/state/watermark_file.h"

// What the server's threads call, and saving the superblock.

namespace holdfast::replica {

Link::Link(Ring& ring, Super& super, Events& events, const Faults* faults)
    : ring_(ring), events_(events), faults_(faults), standing_(super, ring) {}

Link::~Link() {
  stop(0);
}

Result<bool> Link::start(const LinkOptions& options) {
  options_ = options;
  route_.set({options.peer, options.from});
  if (!ring_.intact() || options.volumes > max_root) return Result<bool>::failure(EINVAL, "ring");
  const Result<bool> identity = identity_.open_patiently(options.tls);
  if (!identity.ok()) return identity;
  wake_ = Fd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  abort_ = Fd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!wake_.valid() || !abort_.valid() || !sender_.open()) {
    return Result<bool>::failure(errno, "eventfd");
  }
  if (options.watermarks != nullptr) options.watermarks->subscribe(wake_.get());
  last_.store(ring_.last().lsn);
  standing_.restore(options);
  const Lsn freed = ring_.before_first().lsn;
  callers_.peer_has(freed, freed, false);
  const SuperState state = standing_.saved(SuperLock(standing_.super_mutex()));
  if (options.rejoining != nullptr) {
    run_.restore(standing_.left() ? 0 : state.resync);
    ring_.set_dropped([this](const Record& record) { options_.rejoining->touch(record); });
    options.rejoining->follows(!standing_.left());
  }
  lost_since_ns_ = boot_ns();
  if (options.distant) distant_.restore(standing_.left(), state.base.lsn, lost_since_ns_);
  stopping_.store(false);
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "hf-link");
  return Result<bool>::success(true);
}

bool Link::stop(int64_t drain_ms) {
  if (!thread_.joinable()) return callers_.durable() >= last();
  struct Drain {
    std::mutex mutex;
    std::condition_variable changed;
    bool over = false;
  };
  if (drain_ms > 0 && !standing_.alone() && !standing_.held()) {
    // Shared with the waiter, which may outlive this wait.
    auto* drain = new std::shared_ptr<Drain>(std::make_shared<Drain>());
    const std::shared_ptr<Drain> mine = *drain;
    const Waiter waiter{[](void* context, uint64_t, int) {
                          auto* shared = static_cast<std::shared_ptr<Drain>*>(context);
                          const std::lock_guard lock((*shared)->mutex);
                          (*shared)->over = true;
                          (*shared)->changed.notify_all();
                        },
                        drain, 0};
    sender_.want_barrier(last());
    std::unique_lock lock(mine->mutex);
    if (!wait_for(Level::durable, last(), waiter)) {
      mine->changed.wait_for(lock, std::chrono::milliseconds(drain_ms), [&] { return mine->over; });
    }
    lock.unlock();
    stopping_.store(true);
    eventfd_write(abort_.get(), 1);
    thread_.join();  // also calls back everyone who is still waiting
    delete drain;
  } else {
    stopping_.store(true);
    eventfd_write(abort_.get(), 1);
    thread_.join();
  }
  return !standing_.left() && callers_.durable() >= last();
}

bool Link::settle(Lsn& since) {
  since = standing_.dirty_since();
  if (!standing_.left() && !distant_.overrun() && callers_.durable() >= last()) return true;
  if (options_.rejoining == nullptr) return false;
  if (run_.stated()) options_.rejoining->own_marks();
  ring_.for_each(standing_.left() ? 0 : callers_.durable(),
                 [this](const Record& record) { options_.rejoining->touch(record); });
  return false;
}

void Link::serving() {
  serving_.store(true);
}

void Link::give_up(int64_t ms) {
  callers_.give_up(boot_ns() - ms * ns_per_ms);
}

void Link::ask_checkpoint() {
  checkpoint_asked_.store(true);
  wake();
}

void Link::readdress(const Route::Ends& ends) {
  if (!route_.set(ends)) return;
  at_once_.store(true);
  wake();
}

void Link::cut(int64_t ms) {
  cut_until_ns_.store(boot_ns() + ms * ns_per_ms);
  sender_.shut(Sender::Turn(sender_));
  eventfd_write(abort_.get(), 1);
}

/** Saves in the superblock that this side goes on without the other, then lets it. */
int Link::save_alone(uint64_t epoch) {
  const std::lock_guard super_lock(standing_.super_mutex());
  const std::lock_guard append_lock(standing_.append_mutex());
  if (epoch < standing_.epoch()) return EINVAL;
  if (standing_.alone() && epoch == standing_.epoch()) return 0;
  const bool followed = !standing_.left();
  const Lsn since = standing_.dirty_since();
  const int error = standing_.save_alone(super_lock, append_lock, epoch, since);
  if (error != 0) return error;
  if (options_.rejoining != nullptr) options_.rejoining->follows(false);
  // A peer that followed must not get records of the new epoch before it learns that it does not
  // follow any more. A peer in a resync knows that already.
  const Sender::Turn turn(sender_);
  if (followed) sender_.shut(turn);
  standing_.go_alone(super_lock, append_lock, epoch, since);
  return 0;
}

int Link::alone(uint64_t epoch) {
  const int error = save_alone(epoch);
  if (error == 0) eventfd_write(abort_.get(), 1);
  return error;
}

int Link::joined(uint64_t epoch) {
  {
    const std::lock_guard super_lock(standing_.super_mutex());
    const std::lock_guard append_lock(standing_.append_mutex());
    if (epoch < standing_.epoch()) return EINVAL;
    if (epoch == standing_.epoch()) return 0;
    const int error = standing_.save_epoch(super_lock, append_lock, epoch, standing_.alone());
    if (error != 0) return error;
    // The peer refuses records of a later epoch than the one it was told when the connection began.
    const Sender::Turn turn(sender_);
    sender_.shut(turn);
    standing_.enter_epoch(super_lock, append_lock, epoch);
    at_once_.store(true);
  }
  eventfd_write(abort_.get(), 1);
  return 0;
}

bool Link::reserve(size_t bytes, const Waiter& ready) {
  const Wait wait = callers_.wait_for_room(bytes, ready);
  if (wait == Wait::over) return true;
  if (wait == Wait::refused) {
    counters_.overflows.add();
    ready.done(ready.context, ready.argument, ENOMEM);
    return false;
  }
  // Acknowledgements make room, so the peer is asked for one.
  sender_.want_barrier(last());
  sender_.send();
  return false;
}

void Link::release(size_t bytes) {
  ring_.release(bytes);
  if (callers_.offer_room()) wake();
}

uint64_t Link::allowed_rate() const {
  // Only a peer that follows sets the pace. A resync has its own (resync_pace.h).
  if (!connected_.load() || standing_.alone() || standing_.left() || standing_.held()) return 0;
  return flow_.allowed_rate(ring_.used(), boot_ns());
}

Lsn Link::append_noting(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload,
                        uint64_t* early) {
  Lsn lsn;
  {
    const std::lock_guard lock(standing_.append_mutex());
    lsn = ring_.append(kind, flags, file, payload, standing_.epoch(), early);
    last_.store(lsn, std::memory_order_release);
  }
  // While this server is alone, the new record may be dropped to make room, unlike its reservation.
  if (standing_.alone() && callers_.offer_room()) wake();
  return lsn;
}

bool Link::wait_for(Level level, Lsn lsn, const Waiter& waiter) {
  if (callers_.reached(level, lsn)) return true;
  if (faults_ != nullptr && faults_->ack_without_peer) return true;
  const Wait wait = callers_.wait_for_peer(level, lsn, waiter, stopping_);
  if (wait == Wait::over) return true;
  if (wait == Wait::refused) {
    counters_.overflows.add();
    waiter.done(waiter.context, waiter.argument, stopping_.load() ? EIO : ENOMEM);
    return false;
  }
  sender_.send();
  return false;
}

void Link::wake() {
  eventfd_write(wake_.get(), 1);
}

void Link::push() {
  if (options_.distant && !connected_.load()) return;
  // A thread that makes a change does no work for a distant copy.
  sender_.push(!options_.distant);
}

bool Link::sync(Lsn lsn, const Waiter& waiter) {
  const Level level = options_.second ? Level::received : Level::durable;
  if (callers_.reached(level, lsn)) return true;
  sender_.want_barrier(lsn);
  return wait_for(level, lsn, waiter);
}

void Link::expect_sync(Lsn lsn) {
  if (standing_.alone()) return;
  sender_.want_barrier(lsn);
  sender_.send();
}

bool Link::strict() const {
  return options_.strict && !standing_.alone();
}

bool Link::receipt(Lsn lsn, const Waiter& waiter) {
  return wait_for(Level::received, lsn, waiter);
}

bool Link::peer_space(uint32_t volume, uint64_t& blocks, uint64_t& free_blocks,
                      uint32_t& block_size, uint64_t& files, uint64_t& free_files) {
  const std::optional<SpaceBody> known = space_.of(volume);
  if (!known || standing_.alone()) return false;
  const SpaceBody& space = *known;
  blocks = space.blocks;
  free_blocks = space.free_blocks;
  block_size = space.block_size;
  files = space.files;
  free_files = space.free_files;
  return true;
}

void Link::local_failed(int error, const char* call) {
  if (failed_said_.exchange(true)) return;
  events_.event("local_failed", {{"errno", error}, {"call", call}});
  const std::lock_guard lock(standing_.super_mutex());
  const int failed = standing_.save_failed(lock);
  if (failed != 0) events_.warning("the superblock cannot be written", failed);
}

/**
 * Holds the lock under which `alone` saves. So everything reported here is either from before that
 * save or belongs to the new epoch.
 */
void Link::peer_status(LinkStatus& out) const {
  const std::lock_guard lock(standing_.super_mutex());
  const SuperState& state = standing_.saved(lock);
  for (uint32_t i = 0; i < state.history_size; i++) {
    const EpochStart& start = state.history[i];
    if (start.alone != 0 && start.primary == options_.node) out.permit = start.epoch;
  }
  out.own_failed = state.state == DiskState::failed;
  out.alone = standing_.alone();
  if (!connected_.load()) return;
  // Read before the rest, because it becomes 0 only once the peer has said that it is whole.
  const bool ends = run_.number() != 0;
  const bool whole = !standing_.held() && peer_whole_.load();
  const bool lacks = standing_.left() || out.alone || (!whole && !ends);
  out.peer_copy = lacks ? "resync" : whole ? "in_sync" : "caught_up";
}

LinkStatus Link::status() const {
  LinkStatus out;
  out.connected = connected_.load();
  out.in_sync = out.connected && !standing_.left() && !standing_.held();
  out.run = standing_.left() || standing_.held() ? run_.number() : 0;
  out.kind = name_of(run_.kind());
  // Not for a distant copy: nobody asks for this, and the lock may be held by a save to a disk that
  // hangs.
  if (!options_.distant) {
    out.history = standing_.history();
    peer_status(out);
  }
  out.epoch = standing_.epoch();
  out.peer_node = peer_node_.load();
  out.last = last();
  out.sent = sender_.sent();
  out.received = callers_.received();
  out.durable = callers_.durable();
  out.applied = applied_.load();
  out.ring_used = ring_.used();
  out.ring_size = ring_.size();
  out.ring_full = ring_.turned_away();
  out.backlog = flow_.backlog();
  out.allowed_rate = allowed_rate();
  counters_.show(out);
  callers_.show(options_.second ? Level::received : Level::durable, out);
  out.refused = refused_now_.load();
  out.diverted = distant_.diverted();
  out.lag_ns = options_.distant ? distant_.lag_ns(callers_.durable()) : 0;
  return out;
}

}  // namespace holdfast::replica
