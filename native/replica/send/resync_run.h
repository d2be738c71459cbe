#pragma once
#include <atomic>
#include <cstdint>

#include "common/invariant.h"
#include "replica/state/lineage.h"
#include "replica/wire/frames.h"
#include "replica/wire/record.h"

namespace holdfast::replica {

/**
 * How far the resync of a link's peer has got:
 *
 *   announced --ready--> stating --all stated--> ended (`synced` is appended) --whole--> none
 *
 * The end of a connection interrupts the first two stages. The run keeps its number, so that the
 * next connection can resume it. Only the link's thread may call the methods, unless they say
 * otherwise; before that thread starts and after it has ended, the link's owner takes its place.
 */
class ResyncRun {
 public:
  /** Takes over the run that the previous process had ended, if `number` is not 0. */
  void restore(uint64_t number) {
    number_.store(number);
    ended_before_ = number != 0;
  }

  /** Returns the run that the peer is in, or was in last, or 0. May be called from any thread. */
  uint64_t number() const { return number_.load(); }
  /** May be called from any thread. */
  Rejoin kind() const { return kind_.load(); }
  void set_kind(Rejoin kind) { kind_.store(kind); }
  /** Returns true if the ring has everything that the peer lacks, so that nothing is stated. */
  bool catches_up() const { return kind() == Rejoin::catch_up; }

  /** Notes a run that the peer is not ready for yet. Its records continue after `tail`. */
  void announce(uint64_t number, const Tail& tail) {
    INVARIANT(number != 0 && announced_ == 0 && !stating_);
    announced_ = number;
    announced_tail_ = tail;
  }
  const Tail& announced_tail() const { return announced_tail_; }
  /** Returns the announced run if there is one, otherwise `number()`. */
  uint64_t newest() const { return announced_ != 0 ? announced_ : number(); }
  bool awaits(const ReadyBody& ready) const {
    return announced_ != 0 && ready.run == announced_ && ready.lsn == announced_tail_.lsn;
  }
  /** Begins the announced run, because the peer is ready. */
  void begin() {
    INVARIANT(announced_ != 0 && !stating_);
    number_.store(announced_);
    announced_ = 0;
    synced_ = 0;
    ended_before_ = false;
    if (catches_up()) stated_ = false;
    stating_ = true;
  }
  /** Continues on a new connection without an announcement. `resumes`: the peer is in this run. */
  void continue_on(bool resumes, bool states) {
    INVARIANT(announced_ == 0 && !stating_);
    stating_ = states;
    ends_again_ = resumes && ended_before_;
  }

  bool under_way() const { return stating_ || announced_ != 0; }
  bool stating() const { return stating_; }
  /**
   * Returns true while the ring must keep what the peer has not applied, because the peer may still
   * report that it lacks the files concerned.
   */
  bool keeps_unapplied() const { return stating_ && !catches_up(); }
  /** Begins a round of stating. A run has another round if more has become dirty by its end. */
  void begin_round() {
    INVARIANT(stating_);
    all_stated_.store(false);
    failed_.store(false);
    end_wanted_ns_ = 0;
    if (!catches_up()) stated_ = true;
  }
  /** Returns true if something was stated in this run, and is therefore not dirty any more. */
  bool stated() const { return stated_; }
  void forget_stated() { stated_ = false; }
  /** The resync's thread calls one of these two at the end of a round. */
  void round_done() { all_stated_.store(true); }
  void round_failed() { failed_.store(true); }
  bool failed() const { return failed_.load(); }
  bool take_failure() { return failed_.exchange(false); }
  /** Returns true if the peer may be asked what it has applied: at most once in `pause_ns`. */
  bool may_ask(int64_t now_ns, int64_t pause_ns) {
    if (now_ns - asked_ns_ < pause_ns) return false;
    asked_ns_ = now_ns;
    return true;
  }
  void interrupt() {
    stating_ = false;
    announced_ = 0;
    end_wanted_ns_ = 0;
    all_stated_.store(false);
  }

  /** Returns for how long the run has been ready to end, or a negative value if it is not. */
  int64_t ready_for_ns(int64_t now_ns) {
    if (!stating_ || !all_stated_.load()) return -1;
    if (end_wanted_ns_ == 0) end_wanted_ns_ = now_ns;
    return now_ns - end_wanted_ns_;
  }
  void put_off_end(int64_t until_ns) { end_wanted_ns_ = until_ns; }
  /** Notes that the record `synced` was appended with this LSN. */
  void end(Lsn synced) {
    INVARIANT(synced != 0);
    synced_ = synced;
    stating_ = false;
  }
  /** Returns the LSN of the record that ended the run, or 0. */
  Lsn synced() const { return synced_; }
  /** Returns true if this process or the previous one has ended the run. */
  bool ended() const { return synced_ != 0 || ended_before_; }
  /** Returns true if a peer that has everything up to `durable` has the end of the run. */
  bool ends_by(Lsn durable) const { return synced_ != 0 && durable >= synced_; }
  /** Returns true if the peer is still in a run that the previous process had ended. */
  bool ends_again() const { return ends_again_; }
  void ended_again() {
    INVARIANT(ends_again_);
    synced_ = 0;  // the peer may say `whole` because of the earlier record
    ends_again_ = false;
  }
  /** Forgets the run, because the peer's copy is whole. Returns its number. */
  uint64_t finish() {
    stated_ = false;
    synced_ = 0;
    return number_.exchange(0);
  }

 private:
  // Written only by the link's thread; `status` reads them.
  std::atomic<uint64_t> number_{0};
  std::atomic<Rejoin> kind_{Rejoin::catch_up};

  // Set by the resync's thread, and cleared by the link's thread.
  std::atomic<bool> all_stated_{false};
  std::atomic<bool> failed_{false};

  // Used only by the link's thread.
  uint64_t announced_ = 0;
  Tail announced_tail_;
  bool stated_ = false;
  bool stating_ = false;
  Lsn synced_ = 0;
  bool ended_before_ = false;  // the previous process had already ended the run
  bool ends_again_ = false;
  int64_t asked_ns_ = 0;       // when the peer was last asked what it has applied
  int64_t end_wanted_ns_ = 0;  // when everything had been stated, 0 = not yet
};

}  // namespace holdfast::replica
