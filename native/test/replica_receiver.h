#pragma once
#include <doctest/doctest.h>

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>

#include "common/clock.h"
#include "replica/receive/receiver.h"
#include "test/replica_peer.h"
#include "test/replica_world.h"

/** A receiver with its own disk, an applier that the test controls, and a caller. */
namespace holdfast::replica::test {

inline constexpr int64_t patience_ns = 20 * ns_per_s;

/** Keeps the records that it receives. */
class FakeApplier final : public ApplyTarget {
 public:
  bool submit(Batch batch) override;
  bool end_replay() override;
  bool drain() override {
    drained_comparing = compares.load();
    return true;
  }
  void stop_comparing() override { compares = false; }
  Result<JournalPoint> checkpoint() override;
  int begin_resync(const JournalPoint& at) override;

  /** While this is on, submit() does not return. */
  void hold(bool on);
  /** Returns the bytes of each applied record, in order. */
  std::vector<Bytes> records();
  Lsn last();

  Receiver* receiver = nullptr;
  std::atomic<Lsn> fail_at{0};
  std::atomic<bool> ended{false};
  std::atomic<bool> compares{true};
  std::atomic<bool> drained_comparing{false};  // the last drain would have waited for a comparison
  std::atomic<uint64_t> replayed{0};           // number of records before end_replay
  // Records that were malformed or out of order, or an invalid end.
  std::atomic<uint64_t> wrong{0};
  std::atomic<size_t> keep{0};  // number of batches whose memory stays in use

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool held_ = false;
  bool dead_ = false;
  std::vector<Bytes> records_;
  std::deque<Batch> kept_;
  JournalPoint point_;
  bool began_ = false;
};

/** A secondary. Its disk outlives the receiver. */
class Secondary {
 public:
  Secondary();
  ~Secondary() { end(); }

  /** Starts a receiver with the current content of the disk. */
  Result<bool> start(const Faults* faults = nullptr);
  /** Simulates the death of the process: nothing more is applied or saved. */
  void end();
  std::string address() const { return "127.0.0.1:" + std::to_string(receiver->port()); }
  /** Returns the superblock as it is on the disk. */
  SuperState on_disk() const;
  /** Returns the records that a new process would find in the journal. */
  std::vector<Bytes> in_journal() const;

  Scratch folder;
  ReceiverOptions options;
  EventList events;
  std::unique_ptr<Super> super;
  std::unique_ptr<FakeApplier> applier;
  std::unique_ptr<Receiver> receiver;
};

/** A connection to the secondary, like that of a primary. */
class Caller {
 public:
  explicit Caller(const Secondary& secondary, const std::string& certificate = "a");
  HelloBody hello_of(uint64_t epoch, Lsn first, Lsn last) const;
  /** Sends a hello and returns the type of the answer. */
  Frame call(const HelloBody& hello);
  Frame call(uint64_t epoch = 1, Lsn first = 1, Lsn last = 1u << 20) {
    return call(hello_of(epoch, first, last));
  }
  void send(const Bytes& records, Lsn barrier = 0);
  /** Sends the next record, followed by a barrier for it. */
  void sync(Stream& stream, size_t size) {
    const Bytes record = stream.write(size);
    send(record, stream.tail.lsn);
  }
  /**
   * Waits for a frame of that type and ignores others. Returns false if the connection is closed or
   * the time is up.
   */
  bool await(Frame type, int64_t patience = patience_ns);
  /** Waits until records up to `lsn` are acknowledged as durable. */
  bool await_durable(Lsn lsn, int64_t patience = patience_ns);
  bool await_received(Lsn lsn, int64_t patience = patience_ns);
  bool await_closed();

  Channel channel;
  WelcomeBody welcome{};
  std::vector<EpochStart> history;  // the epochs from the welcome
  RefuseBody refused{};
  LeaveBody left{};
  AckBody ack{};

 private:
  const Secondary& secondary_;
  TlsIdentity identity_;
};

}  // namespace holdfast::replica::test
