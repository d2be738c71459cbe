#pragma once
#include <doctest/doctest.h>
#include <poll.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/clock.h"
#include "replica/receive/receiver.h"
#include "replica/worker/applying.h"
#include "test/replica_peer.h"
#include "test/replica_target.h"
#include "test/replica_world.h"

/**
 * A secondary with real files, which is killed and started as its role would do it, and a primary
 * that the test controls.
 */
namespace holdfast::replica::test {

inline constexpr int64_t patience_ns = 20 * ns_per_s;

/** The server of the secondary. Its disk outlives the process. */
class Returned {
 public:
  explicit Returned(const History& history);
  ~Returned() { kill(); }

  /** Starts a process. Returns 0 or an errno. */
  int start(const Faults* faults = nullptr);
  /** Opens the superblock, the table of ids and the directories, which every role needs. */
  void open_files();
  /** Simulates the death of the process: nothing more is applied or saved. */
  void kill();
  /** Ends the role but keeps the files and the superblock open for another one. */
  void retire();
  /** Returns the content of the superblock. */
  SuperState on_disk() const;
  void change_super(const std::function<void(SuperState&)>& change) const;
  std::string state_file(const char* name) const { return folder.at(std::string("state/") + name); }
  bool has(const char* name) const { return access(state_file(name).c_str(), F_OK) == 0; }
  std::string differences(const History& history) const;
  Picture picture() const { return Picture(*life); }

  Scratch folder;
  ReceiverOptions options;
  EventList events;
  bool unfit = false;
  std::atomic<int64_t> held_until_ns{0};  // until then, the applier stands still after a batch
  std::unique_ptr<Super> super;
  std::unique_ptr<Life> life;
  std::unique_ptr<TargetFiles> files;
  std::unique_ptr<Applying> applying;
  std::unique_ptr<Receiver> receiver;

 private:
  Copy copy_;
};

/** A primary: its history, the stream that it creates from it, and the reports that it receives. */
class Source {
 public:
  Source(uint64_t seed, History::Options options) : history(seed, options) {}

  // Functions for the stream.
  /** Makes `count` changes. The next `flush` sends them. */
  void change(size_t count);
  /** Discards the records that have not been sent, so that the other side lacks them. */
  void forget() { out.clear(), base = stream.tail; }
  void state_inode(FileId id);
  void state_data(FileId id);
  void state_listing(FileId id);
  void state_entry(FileId parent, const std::string& name);
  /** States everything about a file. */
  void state(FileId id);
  void state_everything();
  void synced(uint64_t run);

  // Functions for the connection.
  /** Connects and sends a hello. Returns false if it was refused. */
  bool call(const Returned& to, Lsn applied = 0);
  void begin_resync(uint64_t run, Rejoin kind = Rejoin::dirty);
  /** After a lost connection, continues from the point that the other side has reached. */
  void resume();
  /** Sends the pending records, followed by a barrier. */
  void flush();
  /** Reads one frame. Returns false if the connection is closed or none arrives in time. */
  bool take(int64_t patience = patience_ns);
  bool await(const std::function<bool()>& there);
  /** Continues until nothing that was reported is missing, and everything is applied. */
  bool settle();
  void hang_up() { channel.reset(); }

  History history;
  Stream stream;
  Tail base;                               // the record before `kept`
  std::deque<std::pair<Lsn, Bytes>> kept;  // the ring, beginning after `base`
  std::vector<Bytes> out;                  // records to be sent
  std::vector<EpochStart> epochs{{1, 0, 1, 0}};
  uint32_t hello_flags = 0;

  std::unique_ptr<Channel> channel;
  WelcomeBody welcome{};
  std::vector<EpochStart> told;
  AckBody ack{};
  LeaveBody left{};
  std::vector<Mark> touched;
  std::vector<FileId> first_new;  // of each `touched` frame
  bool everything = false;
  uint64_t ready = 0, whole = 0;  // numbers of resyncs
  Lsn whole_at = 0;
  uint64_t missing = 0;       // number of frames
  std::vector<FileId> lacks;  // reported as missing, but not stated yet
  std::vector<std::pair<FileId, std::string>> lacking_names;

 private:
  void add(const ResyncStream& one);
  void put(const Bytes& record);
  TlsIdentity identity_;
};

}  // namespace holdfast::replica::test
