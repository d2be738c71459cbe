#pragma once
#include <algorithm>
#include <cstdint>

#include "common/clock.h"

namespace holdfast::beat {

/** Why the agent of a release has given way. */
enum class Verdict : uint8_t { none, ended, refused, unexecutable, hung, crashed };

/** How an agent has ended without being asked to. */
enum class Ending : uint8_t { failed, refused, unexecutable, hung };

/**
 * Decides whether the agent of the wanted release has to give way to that of the former one. It has
 * no clock and does no I/O. docs/internals/heartbeat.md gives the rules and their reasons.
 */
class Trial {
 public:
  /** An agent that has been ready for this long has come up for good. */
  static constexpr int64_t probation_ns = 30 * ns_per_s;
  /** The time for a start while the other servers count on this one. */
  static constexpr int64_t short_patience_ns = 4 * ns_per_s;
  /** The time for a start if nothing is gained by haste. */
  static constexpr int64_t long_patience_ns = 30 * ns_per_s;

  /** Gives the wanted release a new chance. `serves` is false if no lease is at stake. */
  void begin(bool serves) {
    patience_ns_ =
        serves ? std::clamp(4 * usual_ns_, short_patience_ns, long_patience_ns) : long_patience_ns;
    verdict_ = Verdict::none;
    strikes_ = 0;
    proven_ = doubted_ = false;
    serves_ = serves;
  }

  /** Notes that an agent is started. Returns true if it must be that of the former release. */
  bool start(bool has_former) {
    has_former_ = has_former;
    if (!has_former) verdict_ = Verdict::none;
    ready_ = false;
    waited_ns_ = ready_ns_ = 0;
    return verdict_ != Verdict::none;
  }

  /** Whether `pass` has to be called for the running agent. */
  bool watches() const { return has_former_ && !proven_ && !(ready_ && gave_way()); }

  /**
   * Lets time pass. `own_ns` is the part of it in which the machine did not hold the agent up.
   * Returns true if the agent hangs and must be killed.
   */
  bool pass(int64_t elapsed_ns, int64_t own_ns, bool confirmed) {
    if (!watches()) return false;
    waited_ns_ = ready_ && confirmed ? 0 : waited_ns_ + own_ns;
    if (!ready_) return waited_ns_ > (gave_way() ? long_patience_ns : patience_ns_);
    ready_ns_ += elapsed_ns;
    proven_ = confirmed && ready_ns_ >= probation_ns;
    return waited_ns_ > patience_ns_ * 3 / 4;
  }

  /**
   * Notes that the agent is ready, after `used_ns` of processor time. Returns true if it is the
   * former one, and its own start has shown that the machine may have been at fault. The wanted
   * release then gets one more chance.
   */
  bool ready(int64_t used_ns = 0) {
    // The first start also waits for the other servers, and one that is not watched is not timed.
    // Their processor time still shows how slow the machine is.
    usual_ns_ = serves_ && watches() ? waited_ns_ : used_ns;
    const bool is_slow = verdict_ == Verdict::hung && waited_ns_ > patience_ns_ / 2;
    ready_ = true;
    waited_ns_ = 0;
    const bool again = gave_way() && (is_slow || doubted_) && !repeated_;
    repeated_ = repeated_ || again;
    return again;
  }

  /** Notes that the agent has ended. Returns false if no other agent is to be started. */
  bool ended(Ending how) {
    // An agent that was ready and exits as "refused" has been shut down by a command.
    if (how == Ending::refused && (ready_ || !has_former_ || proven_)) return false;
    if (!has_former_ || proven_) return true;
    if (gave_way()) return former_ended(how);
    strikes_ += how != Ending::failed ? max_strikes : ready_ ? 1 : 2;
    if (strikes_ >= max_strikes) verdict_ = verdict_of(how);
    return true;
  }

  /** Notes that another release is wanted, which has not had its second chance yet. */
  void change_release() { repeated_ = false; }

  Verdict verdict() const { return verdict_; }
  bool is_ready() const { return ready_; }

 private:
  static constexpr uint32_t max_strikes = 3;

  bool gave_way() const { return verdict_ != Verdict::none; }

  Verdict verdict_of(Ending how) const {
    if (how == Ending::failed) return ready_ ? Verdict::crashed : Verdict::ended;
    if (how == Ending::hung) return Verdict::hung;
    return how == Ending::refused ? Verdict::refused : Verdict::unexecutable;
  }

  /** If the former agent does not come up either, the two take turns. */
  bool former_ended(Ending how) {
    if (ready_) return true;
    if (how == Ending::refused && verdict_ == Verdict::refused) return false;
    begin(false);
    doubted_ = true;
    return true;
  }

  Verdict verdict_ = Verdict::none;
  int64_t patience_ns_ = long_patience_ns;
  int64_t usual_ns_ = 0;   // how long the last agent took to become ready
  int64_t waited_ns_ = 0;  // for the agent to become ready, and then for its next sign of life
  int64_t ready_ns_ = 0;
  uint32_t strikes_ = 0;
  bool has_former_ = false;
  bool serves_ = false;
  bool ready_ = false;
  bool proven_ = false;
  bool doubted_ = false;   // the former agent has failed too
  bool repeated_ = false;  // the wanted release has had its second chance
};

}  // namespace holdfast::beat
