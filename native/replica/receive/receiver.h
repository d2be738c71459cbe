#pragma once
#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/attention.h"
#include "common/fd.h"
#include "replica/apply/reports.h"
#include "replica/apply/reserve.h"
#include "replica/apply/target.h"
#include "replica/receive/feed.h"
#include "replica/receive/gaps.h"
#include "replica/receive/intake.h"
#include "replica/state/lineage.h"
#include "replica/state/super.h"
#include "replica/wire/channel.h"
#include "replica/wire/events.h"
#include "replica/wire/faults.h"

/**
 * The secondary's side of the stream. One thread receives, writes the journal and acknowledges,
 * so that no switch between threads is needed from the socket to the disk and to the answer.
 * Another thread accepts connections and identifies the callers. The feed's thread passes the
 * records to the applier.
 *
 * If the records of a source do not continue where this copy ends, a resync begins
 * (receiver_resync.cc). The copy first applies everything that it has. From then on it is
 * `inconsistent`, and its journal starts again after the position that the source names, until
 * the record `synced` has been applied.
 */
namespace holdfast::replica {

class WatermarkFile;

struct ReceiverOptions {
  std::string listen;  // "ADDR:PORT"
  TlsFiles tls;
  uint8_t set[16] = {};
  uint32_t node = 0;
  std::vector<int> volumes;  // roots of the directories (not owned), for their free space
  std::string journal;       // path
  uint64_t journal_bytes = 256u << 20;
  /** If not null, the journal is discarded, and the history continues after this. */
  const Tail* fresh = nullptr;
  /** This copy needs a resync, and accepts no records without one. */
  bool unfit = false;
  bool marks_lost = false;          // it is not known what else this copy may have
  bool changed = false;             // others changed files while it was stopped; see its marks
  std::string folder;               // the state folder; empty = no resync
  ResyncSide* resync = nullptr;     // null = no resync
  int64_t send_timeout_ms = 30000;  // a primary that is silent for this long is disconnected
  int64_t group_ms = 5;             // records that no barrier asks for are written after this time
  FeedOptions feed;
  WatermarkFile* watermarks = nullptr;  // null = none are kept
  Views* views = nullptr;               // null = there are none
};

/** What `status` shows. */
struct ReceiverStatus {
  bool connected = false, failed = false, replaying = false, direct = false;
  DiskState state = DiskState::none;
  uint64_t resync = 0;                     // number of the resync under way, 0 = none
  uint64_t base_epoch = 0;                 // see SuperState::base (super.h)
  Lsn base_lsn = 0;                        // see SuperState::base (super.h)
  uint64_t reports = 0, reports_kept = 0;  // to the source, in this resync
  uint32_t peer_node = 0;
  uint64_t epoch = 0;
  Lsn received = 0, durable = 0, applied = 0;
  BacklogBody backlog{};
  uint64_t journal_full = 0;  // number of waits
  uint64_t writes = 0, written_bytes = 0, barriers = 0, acks = 0;
  uint64_t connects = 0, refusals = 0, protocol_errors = 0, checkpoints = 0, read_back_bytes = 0;
  int64_t write_last_ns = 0, write_most_ns = 0;  // the last journal write, and the longest one
  uint64_t write_total_us = 0;
};

class Receiver {
 public:
  /**
   * All arguments must outlive the receiver. From `start` until `promote` or `stop`, only the
   * receiver may save `super`.
   */
  Receiver(Super& super, Events& events, ApplyTarget& target, const Faults* faults = nullptr);
  ~Receiver();
  Receiver(const Receiver&) = delete;
  Receiver& operator=(const Receiver&) = delete;

  /**
   * Recovers the journal from the superblock's checkpoint on, has it applied again, and listens.
   * From then on this copy acknowledges records, even while earlier ones are still to be applied.
   * Fails with the errors of the journal, of the TLS files or of listening, or with EBADMSG if the
   * journal that the superblock refers to is missing.
   */
  Result<bool> start(const ReceiverOptions& options);

  /**
   * Stops receiving, abandons a comparison, has every change applied and makes a checkpoint.
   * Returns the position of this copy in the history. An error means that the copy is not whole; if
   * that is permanent, the superblock says `failed`.
   */
  Result<Tail> promote();
  /** Does the same, and the superblock then says `clean`. */
  Result<Tail> stop();
  /** Listens on another address from now on, and keeps the connection. Returns 0 or errno. */
  int listen_at(const std::string& address);
  /** Drops the connection and accepts none for `ms`. */
  void cut(int64_t ms);
  void ask_checkpoint() { feed_.ask_checkpoint(); }
  /** Returns true if the files and the journal together are a state that the primary has had. */
  bool is_in_sync() const { return !unfit_ && state_ == DiskState::in_sync && !failed_; }
  /**
   * Returns true if nothing is accepted any more because there was no room for a change. It is
   * worth trying again later.
   */
  bool short_of_room() const { return failed_ && lacks_room(error_); }
  ReceiverStatus status() const;
  /** The port that it listens on. */
  uint16_t port() const { return port_; }

  // What the applier reports, on its own thread.
  void applied(Lsn lsn);
  void replayed(Lsn lsn);
  /**
   * During a resync, keeps a report about the record with this LSN for the source. Otherwise sends
   * it to the primary, if one is connected.
   */
  void report(Lsn lsn, Frame type, std::span<const uint8_t> body);
  /**
   * Saves in the superblock that the record `synced` was applied, that everything before it is
   * durable, and that a replay may begin at `end`. Returns 0 or errno.
   */
  int synced(const Record& record, const JournalPoint& end);
  void apply_failed(int error, const char* call);
  /**
   * Lets the current resync continue without a way back to the old state. Returns 0, or the errno
   * of saving the superblock.
   */
  int no_way_back();
  /** Sends a frame to the primary, if one is connected. May be called from any thread. */
  void send(Frame type, const void* body, size_t size);

 private:
  /** A primary that has called but was not answered by the receiving thread yet. */
  struct Caller {
    std::unique_ptr<Channel> channel;
    HelloBody hello{};
    std::vector<EpochStart> history;
  };
  /** How far the start of a resync has got. */
  enum class Stage { none, resting, telling };

  // receiver.cc
  Result<bool> recover(const ReceiverOptions& options);
  int save_checkpoint(const JournalPoint& point);
  void accept_loop();
  void hear(std::unique_ptr<Channel> channel);
  uint64_t told(Refusal reason) const;
  void refuse(Channel& channel, Refusal reason);
  Result<Tail> end();
  void wake();
  BacklogBody backlog() const;
  bool was_primary(const SuperState& state) const { return state.role == 1 && state.clean == 0; }

  // receiver_stream.cc: the receiving thread
  void run();
  void greet();
  void meet();
  bool fits(const HelloBody& hello, Refusal& reason);
  void receive();
  bool take_frame(const FrameHead& head);
  void write_batch();
  void end_batch();
  bool write_is_due(int64_t now) const;
  /** A planted bug: a barrier is acknowledged at once and does not cause a write. */
  bool early() const { return faults_ != nullptr && faults_->ack_before_durable; }
  void acknowledge(Lsn durable);
  void tell_backlog(bool always);
  void tick(int64_t now);
  void wait(int64_t now);
  void lose(const char* state, int error, const char* reason = "");
  void leave(Leave reason, int error);
  void fail(Leave reason, int error, const char* call);

  // receiver_resync.cc
  void say_welcome(const Tail& tail);
  void follow_primary();
  bool take_watermark();
  void take_history(SuperState& state, Lsn before) const;
  void begin_reports();
  bool begin_records();
  void catch_up();
  bool take_resync();
  bool begin_catching_up();
  void go_on();
  int begin_resync();
  bool planted(bool Faults::*fault) const { return faults_ != nullptr && faults_->*fault; }
  bool bypass_journal();
  void close_gaps();
  void tell_touched();
  bool tell_reports();
  void note(const SuperState& state);
  void take_back();

  Super& super_;
  Events& events_;
  ApplyTarget& target_;
  const Faults* faults_;
  ReceiverOptions options_;
  TlsIdentity identity_;
  Journal journal_;
  Feed feed_;
  Intake intake_;
  Fd listener_, wake_, end_;  // wake_ and end_ are eventfds: there is something to do; stop
  uint16_t port_ = 0;
  std::thread acceptor_, thread_;
  bool started_ = false;
  mutable std::mutex super_mutex_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> orderly_{false};  // stopped by promote or stop
  std::atomic<int64_t> cut_until_ns_{0};

  std::mutex caller_mutex_;
  Caller caller_;
  Fd next_listener_;  // for the accepting thread; guarded by caller_mutex_
  Fd moved_;          // eventfd: there is a next_listener_
  std::mutex channel_mutex_;
  std::shared_ptr<Channel> channel_;  // set only by the receiving thread, with channel_mutex_ held

  // Used only by the receiving thread.
  bool drained_ = true;  // there is nothing more to read at the moment
  bool full_ = false;    // the waiting records need a checkpoint first
  bool receipts_ = false;
  Lsn barrier_ = 0;  // the latest one received
  Lsn told_received_ = 0;
  BacklogBody told_backlog_{};
  int64_t first_ns_ = 0;  // when the oldest waiting record arrived
  struct Batch {
    size_t size = 0;
    int64_t began_ns = 0;
    bool sealed = false;
  };
  Batch batch_;              // the batch that is being written
  Attention attention_;      // polls briefly for the next barrier instead of sleeping
  uint64_t refused_by_ = 0;  // why the primary refused this copy, see told(); 0 = it did not
  int64_t heard_ns_ = 0;
  int64_t tick_ns_ = 0;
  HelloBody hello_{};                // from the connected primary
  std::vector<EpochStart> history_;  // epochs of that primary; empty = it sent none
  bool begun_ = false;               // it has sent records, or this side has sent `ready`
  bool catching_up_ = false;         // this copy is outdated until `synced` arrives
  bool marks_lost_ = false;          // until a resync has ended; guarded by super_mutex_
  bool changed_ = false;             // the same
  Stage stage_ = Stage::none;
  ResyncBody asked_{};
  Marked touched_;
  size_t touched_at_ = 0;
  Lsn told_applied_ = 0;  // an open gap limits what the source hears of it
  Gaps gaps_;

  Reports reports_;
  bool reports_begun_ = false;                     // a connection of this process has got reports
  std::atomic<DiskState> state_{DiskState::none};  // as in the superblock, like the next three
  std::atomic<uint64_t> run_{0}, base_epoch_{0};
  std::atomic<Lsn> base_lsn_{0};
  std::atomic<bool> ended_{false};  // `synced` of this run is in the journal: no way back

  std::atomic<bool> connected_{false}, failed_{false}, replaying_{false};
  std::atomic<bool> unfit_{false};  // only a resync is accepted
  std::atomic<int> error_{0};
  std::atomic<uint64_t> turned_away_{0};  // the last refusal, see told(); 0 while connected
  std::atomic<uint32_t> peer_node_{0};
  std::atomic<uint64_t> epoch_{0};
  std::atomic<Lsn> received_{0}, durable_{0}, applied_{0};
  std::atomic<uint64_t> waits_{0}, writes_{0}, written_bytes_{0}, barriers_{0}, acks_{0};
  std::atomic<uint64_t> connects_{0}, refusals_{0}, protocol_errors_{0};
  std::atomic<int64_t> write_last_ns_{0}, write_most_ns_{0};
  std::atomic<int64_t> write_total_ns_{0};
};

}  // namespace holdfast::replica
