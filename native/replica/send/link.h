#pragma once
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/attention.h"
#include "replica/send/callers.h"
#include "replica/send/counters.h"
#include "replica/send/distant_copy.h"
#include "replica/send/flow_control.h"
#include "replica/send/options.h"
#include "replica/send/peer_space.h"
#include "replica/send/rejoin.h"
#include "replica/send/resync_run.h"
#include "replica/send/route.h"
#include "replica/send/sender.h"
#include "replica/send/standing.h"
#include "replica/send/status.h"
#include "replica/state/lineage.h"
#include "replica/state/ring.h"
#include "replica/state/super.h"
#include "replica/wire/channel.h"
#include "replica/wire/events.h"
#include "replica/wire/faults.h"
#include "replica/wire/log.h"

/**
 * The primary's side of the stream. A thread that has something to send does so itself, together
 * with whatever others have queued meanwhile. The link's own thread receives, reconnects and
 * calls back the waiters.
 *
 * Nothing is acknowledged without the peer unless the superblock durably says that the peer is
 * not required (after `alone`, or because the peer left after a failure).
 *
 * lineage.h decides how a returning peer is brought up to date. The peer *follows* if the ring
 * has everything that it may lack. Otherwise it is in a *run*, which is one resync (resync.h),
 * until the record `synced`. Before that record is appended, the superblock says that nothing is
 * acknowledged without the peer.
 *
 * A *distant* copy (link_distant.cc) has its own link, ring and superblock, and nothing ever
 * waits for it. If its ring has no room for a change, the files concerned become dirty.
 */
namespace holdfast::replica {

class Link final : public Log {
 public:
  /**
   * All arguments must outlive the link. Between `start` and `stop`, only the link may save the
   * superblock.
   */
  Link(Ring& ring, Super& super, Events& events, const Faults* faults = nullptr);
  ~Link() override;
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  /**
   * Starts to connect. Fails with the errors of TlsIdentity::open, with EINVAL if the ring is not
   * usable, or with an errno such as EMFILE if there are no descriptors left.
   */
  Result<bool> start(const LinkOptions& options);
  /**
   * Stops the link: waits up to `drain_ms` for the peer to have everything, sends LEAVE and joins
   * the thread. Returns true if the peer has everything durably. Anyone still waiting gets EIO.
   */
  bool stop(int64_t drain_ms);

  /**
   * Lets this server go on without the peer from `epoch` on. Returns 0 once the superblock that
   * allows it is durable; all waiters are then released. Returns EINVAL if the epoch is older than
   * the current one, or the errno of saving the superblock. After an error nothing has changed.
   */
  int alone(uint64_t epoch);
  /**
   * Begins an epoch under which the rules are no less strict: the peer is waited for as before. The
   * connection is made again, so that the peer learns of the epoch and refuses any older one from
   * then on. Returns 0, also for the current epoch, or the same errors as `alone`.
   */
  int joined(uint64_t epoch);
  /** Reports that the directories are being served. From then on, dirty data can be stated. */
  void serving();
  /**
   * Makes everything dirty that the peer lacks, for a primary that will continue as another
   * process. Call it after `stop`. Returns true if the peer follows and nothing is dirty. `since`
   * is the LSN after which all changes are dirty.
   */
  bool settle(Lsn& since);
  /** Connects again at once if these are not the present ends. Writes wait for that long. */
  void readdress(const Route::Ends& ends);
  /** Drops the connection and does not reconnect for `ms`. */
  void cut(int64_t ms);
  /**
   * Fails all waits for the peer that have lasted `ms` or longer with EIO. This acknowledges
   * nothing.
   */
  void give_up(int64_t ms);
  /** Asks the peer to work off its backlog now. `status` shows how far it has got. */
  void ask_checkpoint();

  // For a distant copy only.
  /**
   * Takes a change that has the LSN `main` in the main stream. Appends it or, if the ring has no
   * room, makes what it touches dirty. Never waits for the copy. Calls must come one at a time, in
   * the order of the changes.
   */
  void offer(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload, Lsn main);
  /** Notes that no change is under way and that the main stream is at `main`. */
  void reached(Lsn main);
  /** Begins a new epoch of the primary. Returns 0 once the superblock durably says so. */
  int begin_epoch(uint64_t epoch);
  /**
   * Returns true if `stop` need not wait for the copy, because it has everything, is not connected
   * or does not follow.
   */
  bool need_not_wait() const;
  /** Makes the thread begin to finish, before `stop` is called. */
  void begin_stop();

  LinkStatus status() const;
  /**
   * LSN up to which the peer has applied everything. Whatever it reported before that has been
   * passed on. May be called from any thread.
   */
  Lsn applied() const { return applied_.load(); }
  /** Returns a number that identifies the present connection, or 0 if there is none. */
  uint64_t connection() const { return connected_.load() ? counters_.connects.value() : 0; }
  uint64_t ring_used() const { return ring_.used(); }
  uint64_t ring_size() const { return ring_.size(); }
  /** See ResyncStream. */
  int64_t change_p99_ns() const { return options_.change_p99_ns ? options_.change_p99_ns() : 0; }

  bool reserve(size_t bytes, const Waiter& ready) override;
  void release(size_t bytes) override;
  uint64_t allowed_rate() const override;
  Lsn append(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload) override {
    return append_noting(kind, flags, file, payload, nullptr);
  }
  Lsn append_noting(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload,
                    uint64_t* early) override;
  Lsn last() const override { return last_.load(std::memory_order_acquire); }
  /**
   * Sends soon: at once if much is waiting, otherwise within `push_delay`. So a sync that follows
   * directly sends the change and the barrier together, and a run of small writes costs one system
   * call.
   */
  void push() override;
  bool sync(Lsn lsn, const Waiter& waiter) override;
  void expect_sync(Lsn lsn) override;
  bool strict() const override;
  bool receipt(Lsn lsn, const Waiter& waiter) override;
  bool peer_space(uint32_t volume, uint64_t& blocks, uint64_t& free_blocks, uint32_t& block_size,
                  uint64_t& files, uint64_t& free_files) override;
  /** Reports the event `local_failed` and saves the state `failed` in the superblock. */
  void local_failed(int error, const char* call) override;

 private:
  using Level = Callers::Level;
  using Wait = Callers::Wait;

  // link.cc: what the server's threads call, and saving the superblock
  bool wait_for(Level level, Lsn lsn, const Waiter& waiter);
  int save_alone(uint64_t epoch);
  void peer_status(LinkStatus& out) const;
  void wake();

  // link_greet.cc: connecting, and finding out what the peer needs
  /** The result of `greet`. */
  struct Greeting {
    uint64_t epoch = 0;  // epoch that was sent in `hello`
    WelcomeBody welcome{};
    Decision decision;
    bool follows = false;  // records continue at once
    uint64_t cursor = 0;   // if so: ring position of the next record
    // if not: number of the announced resync, and the tail where it continues
    uint64_t run = 0;
    Tail tail;
  };
  void connect(int64_t now_ns);
  bool greet(Channel& channel, Greeting& greeting, int64_t deadline_ns);
  bool await_welcome(Channel& channel, Lineage& peer, WelcomeBody& welcome, int64_t deadline_ns);
  bool plan(Channel& channel, const Lineage& peer, Greeting& greeting);
  void refine(Decision& decision, bool in_ring) const;
  bool announce(Channel& channel, const Lineage& peer, Greeting& greeting);
  bool is_news(const std::string& refusal);
  void refused(const char* reason);
  void refused(Channel& channel, const Decision& decision);
  void adopt(std::unique_ptr<Channel> channel, const Greeting& greeting);
  void begin_stream(uint64_t cursor, Lsn has);

  // link_rejoin.cc: the course of a resync
  int peer_left();
  bool take_touched(std::span<const uint8_t> body);
  bool take_ready(const ReadyBody& ready);
  bool take_whole(const ReadyBody& whole);
  void begin_stating();
  void interrupt();
  void try_end(int64_t now_ns);
  int end_run();
  void end_again();
  void append_synced(const AppendLock& lock, const SyncedBody& body);
  void send_synced();
  void is_whole();
  void ask_applied(int64_t now_ns);

  // link_watermarks.cc
  void raise_watermark();
  void tell_watermarks();

  // link_distant.cc
  void settle_overrun();
  Tail empty_ring(bool forgives);
  void set_forgives(bool forgives);
  void touch_unapplied();
  int end_distant_run();
  void note(int64_t now_ns);
  bool says_lost() const { return options_.distant || !standing_.alone(); }

  // link_thread.cc: the link's own thread
  void run();
  void idle(int64_t until_ns);
  void drop();
  void farewell();
  void release_ring();
  void notice_alone();
  void serve();
  bool stalled(int64_t now_ns);
  void say_lost(int64_t now_ns);
  bool take_frames();
  bool take_frame(const FrameHead& head);
  void take_differs(std::span<const uint8_t> body);
  bool take_resync_frame(const FrameHead& head);
  bool take_ack(const AckBody& ack);
  void take_leave(const LeaveBody& leave);
  void free_ring();
  void finish();

  // These do not change while the link's thread runs.
  Ring& ring_;
  Events& events_;
  const Faults* faults_;
  LinkOptions options_;
  TlsIdentity identity_;
  std::thread thread_;
  Fd wake_;   // eventfd: wakes the link's thread
  Fd abort_;  // eventfd: the same, and cancels an attempt to connect

  // The parts. Each says what guards its fields, and guards.h has the order of the locks.
  LinkCounters counters_;
  Route route_;
  Standing standing_;
  Callers callers_{ring_, standing_};
  Sender sender_{ring_, counters_, wake_};
  ResyncRun run_;
  DistantCopy distant_{ring_, faults_};  // idle unless `options_.distant` is set
  PeerSpace space_;
  FlowControl flow_;

  std::atomic<Lsn> last_{0};  // written with the append lock held

  // Written by any thread.
  std::atomic<bool> stopping_{false};
  std::atomic<bool> serving_{false};
  std::atomic<int64_t> cut_until_ns_{0};
  std::atomic<bool> at_once_{false};  // the connection was closed on purpose, so reconnect at once
  std::atomic<bool> failed_said_{false};
  std::atomic<bool> checkpoint_asked_{false};

  // Written only by the link's thread, and read by any.
  std::atomic<bool> connected_{false};
  std::atomic<bool> peer_whole_{false};  // the peer has reported that its copy is whole
  std::atomic<uint32_t> peer_node_{0};
  std::atomic<Lsn> applied_{0};
  std::atomic<const char*> refused_now_{""};

  // Used only by the link's thread.
  int64_t heard_ns_ = 0;
  Attention attention_;  // polls briefly for the next acknowledgement instead of sleeping
  uint64_t sends_seen_ = 0;
  int64_t lost_since_ns_ = 0;
  bool lost_said_ = false;
  int64_t backoff_ns_ = 0;
  int64_t next_try_ns_ = 0;
  const char* refused_here_ = "";  // why the current attempt was refused
  std::string refused_said_;
  bool save_failed_said_ = false;
  bool peer_failed_ = false;  // the peer failed and must not become primary; this is not saved yet
  bool alone_noticed_ = false;
  bool exchanges_watermarks_ = false;
  uint64_t watermarks_told_ = 0;  // their version, on this connection
  int64_t progress_ns_ = 0;       // when the peer last made room in the ring
};

}  // namespace holdfast::replica
