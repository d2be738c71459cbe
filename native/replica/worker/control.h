#pragma once
#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "common/fd.h"
#include "common/result.h"
#include "replica/wire/events.h"

/**
 * The control socket. Requests are text lines, `verb key=value …\n`, and are answered by `ok
 * key=value …` or `error CODE text=…`. After `watch`, a client also gets lines `event NAME
 * key=value …`. Values are percent-encoded.
 */
namespace holdfast::replica {

inline constexpr size_t max_line = 60 * 1024;  // fits Shared::resume
inline constexpr size_t max_clients = 32;
inline constexpr size_t max_unread = 1u << 20;  // bytes left unread before a client is dropped
inline constexpr size_t max_events = 4096;      // most events that wait for the control thread
inline constexpr size_t max_unheard = 256;      // most events kept while nobody watches

/** Appends the value, with %, =, 0x7f and all bytes below 0x21 written as %XX. */
void percent_encode(std::string_view value, std::string& out);

/**
 * Returns false if a byte is not encoded that must be, if a % is not followed by two hexadecimal
 * digits, or for %00. No value may contain that, because paths and names end at it.
 */
bool percent_decode(std::string_view text, std::string& out);

struct Request {
  std::string verb;
  std::vector<std::pair<std::string, std::string>> values;
  std::string line;  // as received, without the newline

  /** Returns the first value of that key, or `otherwise`. */
  std::string_view get(std::string_view key, std::string_view otherwise = {}) const;
  bool has(std::string_view key) const;
  std::vector<std::string> all(std::string_view key) const;
};

/** Parses a line. Returns an empty text, or what is wrong with the line. */
std::string parse_request(std::string_view line, Request& out);

/** Builds a line: `ok`, `error CODE` or `event NAME`, then fields. */
class Line {
 public:
  explicit Line(std::string_view start) : text_(start) {}
  Line& add(std::string_view key, std::string_view value);
  Line& add(std::string_view key, uint64_t value) { return add(key, std::to_string(value)); }
  /**
   * Returns an error line. `code` is the name of an errno, such as "EINVAL", or a short name from
   * the registry.
   */
  static std::string error(std::string_view code, std::string_view text);
  /** Does the same with the name of `error` as the code. */
  static std::string error(int error, std::string_view text);
  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

class ControlHandler {
 public:
  virtual ~ControlHandler() = default;
  /**
   * Handles a request on the control thread, so it must not wait. Control::answer must be called
   * once for each request, from here or later from any thread. The client's next request waits
   * until then.
   */
  virtual void request(uint64_t client, Request request) = 0;
};

class Control final : public Events {
 public:
  Control() = default;
  ~Control() override { stop(0); }
  Control(const Control&) = delete;
  Control& operator=(const Control&) = delete;

  /** Takes over the listening socket (non-blocking) and serves it on its own thread. */
  Result<bool> start(Fd listener, ControlHandler& handler);
  /** Ends the thread, after giving the clients up to `flush_ms` to read what was sent to them. */
  void stop(int flush_ms);

  /** Answers that client's request; `line` has no newline. Does nothing if the client is gone. */
  void answer(uint64_t client, std::string line);
  /** Gives up a client's socket instead of answering. Only for ControlHandler::request. */
  Fd hand_over(uint64_t client);

  using Events::event;
  void event(std::string_view name, std::span<const Field> fields) override;
  uint64_t watched() const override { return watched_.load(std::memory_order_relaxed); }
  uint64_t events_lost() const { return events_lost_.load(std::memory_order_relaxed); }
  uint64_t clients_dropped() const { return clients_dropped_.load(std::memory_order_relaxed); }

 private:
  struct Client {
    Fd fd;
    std::string input;
    std::string output;
    bool watches = false;
    bool busy = false;    // its request has not been answered yet
    bool ended = false;   // it will send no more
    uint32_t events = 0;  // the epoll events currently asked for
  };
  struct Outgoing {
    uint64_t client;  // 0 = an event, for all clients that watch
    std::string line;
  };

  void run();
  void accept_all();
  void readable(uint64_t id, Client& client);
  void parse_input(uint64_t id, Client& client);
  void take_queue();
  void tell(const std::string& line);
  void put(Client& client, std::string_view line);
  /**
   * Writes as much as possible and sets which events epoll reports next. Returns false if the
   * client must be dropped.
   */
  bool flush(uint64_t id, Client& client);
  void settle();
  void wake();

  ControlHandler* handler_ = nullptr;
  Fd listener_, epoll_, wake_;
  std::thread thread_;
  std::mutex mutex_;  // guards queue_
  std::deque<Outgoing> queue_;
  std::map<uint64_t, Client> clients_;  // belongs to the control thread
  std::deque<std::string> unheard_;     // events for the first client that watches
  uint64_t next_id_ = 1;
  std::atomic<bool> stopping_{false};
  std::atomic<int> flush_ms_{0};
  std::atomic<uint64_t> watched_{0};
  std::atomic<uint64_t> events_lost_{0};
  std::atomic<uint64_t> clients_dropped_{0};
};

}  // namespace holdfast::replica
