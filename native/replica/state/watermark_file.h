#pragma once
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "common/fd.h"
#include "replica/wire/events.h"
#include "replica/wire/watermarks.h"

namespace holdfast::replica {

/**
 * Keeps a server's watermarks in the file `watermarks`, one sector that is overwritten each time.
 * A thread of its own saves them, so no acknowledgement waits for that. A missing or damaged file
 * counts as one with all watermarks at 0. All methods may be called from any thread.
 */
class WatermarkFile {
 public:
  /** If `paced`, it pauses after each save. A secondary needs no pace, because its primary has one.
   */
  WatermarkFile(const std::string& folder, Events& events, bool paced);
  /** Saves the last changes. */
  ~WatermarkFile();

  /** Deletes the file, which must not be open. Returns 0 or errno. */
  static int remove(const std::string& folder);
  static Watermarks read(const std::string& folder);

  /** Returns the latest watermarks, which may not be durable yet. */
  Watermarks latest() const;
  /** Returns the durable watermarks. Only these may be told to a copy that will save them. */
  Watermarks saved() const;
  /** Returns a number that is never 0, and grows with each save. */
  uint64_t version() const { return version_.load(); }
  /** Signals this eventfd after each save. */
  void subscribe(int bell);
  /** Saves the latest watermarks at once. A failure is reported, and the save is tried again. */
  void flush();

  /** Notes that this copy becomes the primary's, with everything up to `at`. */
  void promote(Position at);
  /** Notes what a copy has acknowledged. `shared` means that it is the peer, and in sync. */
  void acknowledge(const Watermark& copy, bool shared);
  /** Notes what the primary has saved. */
  void receive(const Watermark& primary, Position shared);
  /** Notes that the primary of `epoch` has refused a copy, and that this server is one of the two.
   */
  void refuse(uint64_t epoch);
  /** Forgets what is known about other servers, because the primary keeps no watermarks. */
  void forget_others();

 private:
  template <typename Change>
  void update(Change change);
  void run();
  int write(const Watermarks& watermarks);

  const std::string path_;
  Events& events_;
  const bool paced_;

  std::mutex write_mutex_;  // guards the next two; taken before mutex_
  Fd fd_;
  bool failing_ = false;

  mutable std::mutex mutex_;  // never held during a write
  std::condition_variable changed_;
  Watermarks latest_, saved_;
  std::vector<Fd> bells_;
  bool idle_ = false;  // the thread waits for a change
  bool stopping_ = false;
  std::atomic<uint64_t> version_{1};
  std::thread thread_;
};

}  // namespace holdfast::replica
