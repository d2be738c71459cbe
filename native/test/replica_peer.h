#pragma once
#include <sys/eventfd.h>

#include <array>
#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/clock.h"
#include "replica/send/link.h"
#include "replica/wire/channel.h"
#include "replica_memory.h"
#include "replica_scratch.h"

/**
 * Both ends of a stream for tests: a link with its own memory, and a peer that keeps the records in
 * memory and behaves as the test requires.
 */
namespace holdfast::replica::test {

/**
 * Test certificates, created once: the files ca.pem, NAME.pem and NAME.key for the servers a and b
 * of one cluster, and for x, which belongs to another cluster.
 */
class Certificates {
 public:
  static const Certificates& get();
  TlsFiles of(const std::string& name, const std::string& ca = "ca") const {
    return {folder_.at(name + ".pem"), folder_.at(name + ".key"), folder_.at(ca + ".pem")};
  }

 private:
  Certificates();
  Scratch folder_;
};

/** Waits until a Waiter is called. */
class Call {
 public:
  Waiter waiter();
  /**
   * Returns the error that the waiter was called with, or -1 if it was not called within a minute.
   */
  int await();
  bool called() const { return done_.load(); }
  /** Runs on the thread that calls the waiter. */
  std::function<void()> then;

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::atomic<bool> done_{false};
  int error_ = 0;
};

class EventList final : public Events {
 public:
  using Events::event;
  void event(std::string_view name, std::span<const Field> fields) override;
  /**
   * Returns true once an event with that text ("peer state=lost") has occurred so many times, or
   * false after a minute.
   */
  bool await(const std::string& text, size_t times = 1);
  size_t count(const std::string& text);

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> list_;
};

class Peer {
 public:
  /**
   * With at_once, everything received is durable and acknowledged at once. With silent, it is
   * durable but not acknowledged.
   */
  enum class Acks { at_barrier, receipt_only, none, at_once, silent };

  explicit Peer(const std::string& certificate = "b");
  ~Peer();
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  const std::string& address() const { return address_; }
  /**
   * Makes the peer start with everything up to `tail`, and with these epochs. Call this before
   * anyone connects.
   */
  void begin(const Tail& tail, std::vector<EpochStart> epochs);
  /** How the peer acknowledges records. This remains the same after a reconnect. */
  std::atomic<Acks> acks{Acks::at_barrier};
  /** While this is set, the peer reads nothing. */
  std::atomic<bool> deaf{false};
  /** If this is not 0, the peer refuses each hello for this reason. */
  std::atomic<uint32_t> refuse{0};
  /**
   * Called on the peer's thread after the welcome, for each connection, and replaces the normal
   * work.
   */
  std::function<void(Channel&)> instead;
  /** Changes the content of the welcome, to simulate a peer that reports something false. */
  std::function<void(WelcomeBody&)> welcome;
  /** The epochs that the peer knows. When it follows a primary, the primary's replace them. */
  std::vector<EpochStart> history;
  /** The marks that the peer reports in `touched` when a resync begins. */
  std::vector<Mark> touched;
  /** Called for each record. `forgives` is set during a resync that states what is dirty. */
  std::function<void(const Record&, bool forgives)> taken;
  /** While this is set, the peer does not answer `resync`. */
  std::atomic<bool> slow{false};
  /**
   * If this is set, the peer sends `ready` and acknowledges records, but never reports that its
   * copy is whole.
   */
  std::atomic<bool> never_whole{false};
  /**
   * If this is set, the peer becomes whole once but loses the connection before it can report it.
   */
  std::atomic<bool> whole_unheard{false};

  /**
   * Ends the connection. Records that were received but are not durable are lost, as in a crash.
   */
  void crash();
  /** Sends a frame on the current connection. */
  void say(Frame type, const void* body, size_t size);
  Lsn durable() const { return durable_.load(); }
  Lsn received() const { return received_.load(); }
  /** Waits for up to a minute until the peer has received `lsn`. */
  bool await_received(Lsn lsn);
  bool await_connection(uint64_t number);
  bool await_left();
  uint64_t connections() const { return connections_.load(); }
  /** Returns the number of records that did not follow the previous one or were malformed. */
  uint64_t wrong() const { return wrong_.load(); }
  /** Returns the content of the last `resync` frame. resyncs() returns how many arrived. */
  ResyncBody resync();
  uint64_t resyncs() const { return resyncs_.load(); }
  bool await_whole();
  /** Returns to the copy from before the resync, as if an undo had taken place. */
  void take_back();

 private:
  void run();
  void serve(Channel& channel);
  bool take_hello(Channel& channel);
  void send_welcome(Channel& channel);
  bool take_resync(Channel& channel);
  bool take_records(Channel& channel);
  void make_durable(Channel& channel);

  TlsIdentity identity_;
  Fd listener_;
  Fd stop_;
  std::string address_;
  std::thread thread_;
  std::mutex mutex_;
  std::condition_variable changed_;
  Channel* channel_ = nullptr;
  Tail received_tail_, durable_tail_, base_;
  std::vector<EpochStart> told_;
  ResyncBody resync_{};
  uint64_t run_ = 0;  // number of the current resync
  Lsn synced_ = 0;
  DiskState state_ = DiskState::in_sync;
  bool whole_ = false;
  std::atomic<uint64_t> resyncs_{0};
  std::vector<uint8_t> pending_;
  std::atomic<Lsn> received_{0}, durable_{0};
  std::atomic<uint64_t> connections_{0}, wrong_{0};
  std::atomic<bool> stopping_{false}, left_{false};
};

/** A primary with its ring, superblock and link. */
struct Primary {
  explicit Primary(uint64_t ring_size = 4 * min_ring);
  LinkOptions options(const std::string& peer) const;
  /** Reserves room, waiting if necessary, and appends a check record of `size` bytes. */
  Lsn add(size_t size);
  /** Requests a sync up to `lsn` and waits for it. */
  int sync(Lsn lsn);

  Scratch folder;
  Memory memory;
  Ring ring;
  Super super;
  EventList events;
  Faults faults;
  Link link;
};

}  // namespace holdfast::replica::test
