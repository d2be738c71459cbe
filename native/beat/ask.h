#pragma once
#include <algorithm>
#include <cstdint>

/**
 * Asking before judging: when a peer gets a question, and when its missing answers make it silent.
 * See "Questions" in docs/internals/heartbeat.md. All times are in ns on this node's clock.
 */
namespace holdfast::beat {

/** The rules of asking. Only tests switch one off, to show that they notice the planted bug. */
struct AskGuards {
  /** Only a peer that says that it asks, and so keeps its leases short, is judged by questions. */
  bool mutual = true;
  /** A peer is silent only after all questions were really sent, however late this thread is. */
  bool whole_burst = true;
  /** A peer is also asked when its echo is old, so that the lease is renewed in time. */
  bool fresh_echo = true;
  /** The echo of a peer that asks limits the lease by the shorter time. */
  bool short_echo = true;
  /** A peer that was heard without a recent echo limits the lease, even if it answers nothing. */
  bool deaf = true;
  /** While a peer does not answer, the lease reaches less than one burst ahead. */
  bool short_steps = true;
};

struct AskTiming {
  /** The number of questions in a burst. */
  static constexpr uint32_t questions = 10;

  int64_t heartbeat;
  int64_t burst;  // from the first question to the verdict

  /** Returns the age of the newest datagram, or of the newest echo, at which questions begin. */
  int64_t patience() const { return heartbeat * 3 / 2; }
  int64_t step() const { return burst / questions; }
  /** Returns the shortest silence after which a peer is suspect. */
  int64_t suspect() const { return patience() + burst; }
};

/** The questions to one peer since it was last heard. */
class Questions {
 public:
  static constexpr int64_t never = INT64_MAX;

  /** Notes a datagram of the peer, which ends the burst. */
  void heard() { unanswered_ = in_burst_ = 0; }

  /**
   * Returns when the next question is due. `heard` is the arrival of the peer's newest datagram,
   * and `echoed` the send time of our newest one that it has echoed, or 0 to disregard echoes.
   */
  int64_t due(const AskTiming& timing, int64_t heard, int64_t echoed) const {
    if (in_burst_ == AskTiming::questions) return never;
    if (in_burst_ > 0) return next_;
    // The burst begins on time, even if a question for an echo has only just been sent.
    const int64_t for_silence = heard + timing.patience();
    const int64_t for_echo = std::max(next_, echoed + timing.patience());
    // After that time, the lease has ended anyway. A peer that stays deaf is not asked for ever.
    const bool helps = echoed > 0 && for_echo < echoed + timing.suspect();
    return helps ? std::min(for_echo, for_silence) : for_silence;
  }

  /** Notes that the question that was due at `due` has been sent. */
  void sent(const AskTiming& timing, int64_t heard, int64_t due, int64_t now) {
    unanswered_++;
    if (now >= heard + timing.patience() && in_burst_++ == 0) began_ = now;
    // A thread that is late catches up, but never sends the questions all at once.
    next_ = std::max(due + timing.step(), now + timing.step() / 2);
  }

  /** Returns from when the peer is silent, or `never` while the burst is incomplete. */
  int64_t verdict_at(const AskTiming& timing) const {
    return in_burst_ < AskTiming::questions ? never : std::max(next_, began_ + timing.burst);
  }

  uint32_t unanswered() const { return unanswered_; }

 private:
  uint32_t unanswered_ = 0;
  uint32_t in_burst_ = 0;  // those of them that were sent after a silence of `patience`
  int64_t began_ = 0;
  int64_t next_ = 0;
};

}  // namespace holdfast::beat
