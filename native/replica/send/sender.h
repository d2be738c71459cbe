#pragma once
#include <atomic>
#include <memory>

#include "common/fd.h"
#include "replica/send/counters.h"
#include "replica/send/waits.h"
#include "replica/state/ring.h"
#include "replica/wire/channel.h"

namespace holdfast::replica {

/**
 * Sends the ring's records over a link's connection. A thread that has something to send does so
 * itself, together with whatever others have queued meanwhile. Only one thread has the *turn* to
 * send at a time. Any thread may call the methods, unless they say otherwise.
 */
class Sender {
 public:
  /** Waits for the turn and keeps it, so that nothing is sent while this object exists. */
  class Turn {
   public:
    explicit Turn(Sender& sender);
    ~Turn() { sender_.sending_.store(false); }
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

   private:
    Sender& sender_;
  };

  /** `wake` is the eventfd that makes the link's thread call `kick`. */
  Sender(Ring& ring, LinkCounters& counters, const Fd& wake)
      : ring_(ring), counters_(counters), wake_(wake) {}

  /** Creates the timer, before anything else is called. Returns false, with errno set, if it
   * cannot. */
  bool open();
  /** Returns the LSN of the last record that was handed to the connection. */
  Lsn sent() const { return sent_.load(); }
  /** Makes a barrier follow the record `lsn`, so that the peer acknowledges it. */
  void want_barrier(Lsn lsn) { raise_to(barrier_wanted_, lsn); }
  /** Sends what is waiting, or leaves that to the thread that has the turn. */
  void send() {
    asked_.store(true);
    kick();
  }
  /** See Link::push. Without `may_send`, the link's thread always does the sending. */
  void push(bool may_send);
  /** Ends the connection, if there is one. */
  void shut(const Turn&);

  // Only the link's thread may call the rest.
  /** Returns the connection, or null if there is none. */
  Channel* channel() const { return channel_.get(); }
  bool streaming() const { return streaming_; }
  /**
   * Sends a control frame, and then the records that wait. The frame may flush what a full socket
   * had left over, and nobody would then wait for that socket in order to continue.
   */
  template <typename... Body>
  void post(Frame type, const Body&... body) {
    channel_->post(type, body...);
    send();
  }
  /** Takes a new connection. No records are sent on it until `begin_stream`. */
  void attach(const Turn&, std::unique_ptr<Channel> channel);
  /** Makes records continue at `cursor`. The peer has everything up to `has`. */
  void begin_stream(uint64_t cursor, Lsn has);
  /** Gives up the connection and returns it, or null if there was none. */
  std::unique_ptr<Channel> detach();
  /** Returns the timerfd of `push`. When it expires, call `timer_expired`. */
  int timer() const { return timer_.get(); }
  void timer_expired() { timer_set_.exchange(false); }
  /** Notes that the socket has room again. */
  void writable() { writable_.store(true); }
  /** Makes the next `kick` send. */
  void ask() { asked_.store(true); }
  /** Sends if that was asked for. */
  void kick();

 private:
  enum class Sent { all, some, blocked, closed };
  Sent send_some();
  void wake();

  Ring& ring_;
  LinkCounters& counters_;
  const Fd& wake_;
  Fd timer_;

  // A thread sets `asked_` before it tries to take `sending_`, both with sequential consistency. So
  // either it gets `sending_`, or the current holder sees `asked_` after releasing it.
  std::atomic<bool> asked_{false};
  std::atomic<bool> sending_{false};  // some thread has the turn

  // Guarded by the turn. Only the link's thread writes these two, so it may read them at any time.
  std::unique_ptr<Channel> channel_;
  bool streaming_ = false;
  // Guarded by the turn. The atomics may be read without it.
  Lsn barrier_sent_ = 0;
  std::atomic<uint64_t> cursor_{0};
  std::atomic<Lsn> sent_{0};

  // Written by any thread.
  std::atomic<Lsn> barrier_wanted_{0};
  std::atomic<bool> timer_set_{false};
  std::atomic<bool> writable_{false};  // the link's thread saw POLLOUT
};

}  // namespace holdfast::replica
