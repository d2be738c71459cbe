// Clients that put load on a virtual IP and record exactly what they observe. This is in C++
// because tests pass or fail by the figures: if a JavaScript timer were 200 ms late, the result
// would look like a gap in the cluster's service.
//
// A *request* is one thing that a client wants, and may take several *tries*. If a try gets no
// answer within timeout_us, it is abandoned and the client tries again at once, on a new connection
// (TCP) or with a new datagram (UDP). The gap of a request is the time from its first try to its
// answer.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "lab/util.h"

namespace holdfast::lab {

struct Setup {
  Address server;
  Address first;
  uint32_t count = 0;
  uint64_t interval_us = 0;
  // 0 means that tries have no time limit.
  uint64_t timeout_us = 0;
  uint64_t backoff_us = 0;
  uint64_t stats_us = 0;
  bool keep = false;
  bool icmp = false;
  // Each try opens a connection (tcp) or needs an open one (keep).
  bool connects = false;
};

struct Client {
  enum class Phase : uint8_t { idle, trying, backoff };
  Address source;
  Fd fd;
  Phase phase = Phase::idle;
  // Number of the current socket, so that an event from a closed socket is not attributed to the
  // new one.
  uint32_t generation = 0;
  bool sent = false;
  uint64_t due_us = 0;
  uint64_t first_try_us = 0;
  uint64_t deadline_us = 0;
  int server = -1;
  uint64_t answers = 0;
  uint64_t moves = 0;
  uint64_t last_answer_us = 0;
  uint64_t longest_gap_us = 0;
  std::string in;
  // For UDP: the number of the newest datagram, and which of the last 64 were answered (bit n %
  // 64).
  uint32_t sequence = 0;
  uint64_t answered_bits = 0;
};

// How a try can fail.
enum class Failure : uint8_t { reset, refused, closed, unreachable, timeout };

// Counts gaps by size, with 16 bins per power of two, so that percentiles are accurate to within 6
// %.
class Histogram {
 public:
  void add(uint64_t value);
  uint64_t percentile(double part) const;
  void clear();

 private:
  std::array<uint64_t, 1024> bins_{};
  uint64_t total_ = 0;
};

// The figures since the last mark.
struct Tally {
  uint64_t requests = 0;
  uint64_t tries = 0;
  uint64_t answers = 0;
  std::array<uint64_t, 5> failures{};
  uint64_t doubles = 0;
  uint64_t late = 0;
  uint64_t moves = 0;
  uint64_t local_errors = 0;
  uint64_t longest_gap_us = 0;
  uint32_t longest_gap_client = 0;
  // The greatest delay of the load generator itself, which limits the precision of the gaps.
  uint64_t worst_tick_us = 0;
  std::vector<uint64_t> by_server;
  Histogram gaps;
};

class Load {
 public:
  explicit Load(const Setup& setup);
  virtual ~Load() = default;
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;
  // Runs until it receives the command `stop` or stdin ends.
  void run();

 protected:
  // Starts a try. The client has no socket, or an open one if connections are kept.
  virtual void begin(Client& client, uint64_t now) = 0;
  virtual void ready(Client& client, uint32_t events, uint64_t now) = 0;
  // Called when a try has timed out.
  virtual void give_up(Client& client) = 0;

  // Opens a socket bound to the client's own address and connects it. Returns false on a local
  // error.
  bool open_socket(Client& client, int type, uint64_t now, int protocol = 0);
  void close_socket(Client& client);
  void want(Client& client, uint32_t events);
  void answered(Client& client, const std::string& server, uint64_t now);
  void failed(Client& client, Failure failure, uint64_t now);
  uint32_t index_of(const Client& client) const;

  Setup setup_;
  Tally tally_;

 private:
  void tick(uint64_t now);
  bool obey(uint64_t now);
  void poll_sockets();
  int server_index(const std::string& name);
  std::string stats(uint64_t now) const;
  std::string client_list() const;

  std::vector<Client> clients_;
  std::vector<std::string> servers_;
  CommandReader commands_;
  Fd epoll_;
  std::string mark_ = "start";
  uint64_t marked_us_ = 0;
  uint64_t next_stats_us_ = 0;
  bool paused_ = false;
  size_t turn_ = 0;         // the client that the next tick looks at first
  bool is_behind_ = false;  // whether the last tick may have left clients that are due
};

// Sends HTTP GET requests, with a new connection for each request or one that is kept open.
class TcpLoad : public Load {
 public:
  using Load::Load;

 protected:
  void begin(Client& client, uint64_t now) override;
  void ready(Client& client, uint32_t events, uint64_t now) override;
  void give_up(Client& client) override;

 private:
  void send_request(Client& client, uint64_t now);
  void receive(Client& client, uint64_t now);
};

// Sends the datagram "hf CLIENT SEQUENCE\n" and expects the answer "hf CLIENT SEQUENCE SERVER\n".
// Can also send ICMP echo requests, which the kernel of one of the servers returns unchanged.
class UdpLoad : public Load {
 public:
  using Load::Load;

 protected:
  void begin(Client& client, uint64_t now) override;
  void ready(Client& client, uint32_t events, uint64_t now) override;
  void give_up(Client& client) override;

 private:
  bool open_echo(Client& client, uint64_t now);
  // Returns the number of bytes before the text, which are the ICMP header (RFC 792, RFC 4443).
  size_t head_size() const { return setup_.icmp ? 8 : 0; }
  void take(Client& client, const char* text, uint64_t now);
};

}  // namespace holdfast::lab
