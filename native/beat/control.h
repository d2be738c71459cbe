#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "beat/command.h"
#include "beat/offers.h"
#include "beat/sockets.h"
#include "beat/thread.h"

namespace holdfast::beat {

/**
 * Handles the agent's commands on the main thread: reads frames, opens sockets and the lease map,
 * and publishes complete configurations to the heartbeat thread. A resource that the new
 * configuration no longer uses is closed only after the heartbeat thread has switched to it.
 */
class Control {
 public:
  Control(HeartbeatThread& thread, Offers& offers) : thread_(thread), offers_(offers) {}

  enum class Outcome { more, closed, broken };
  /** Reads the data available on the agent's socket. Returns `broken` if a frame was invalid. */
  Outcome read(int socket);
  /** Discards a partly read frame, because a new agent starts with a new frame. */
  void forget_input() {
    input_.clear();
    has_ordered_ = false;
  }
  /**
   * Tries again to open the sockets and the lease map that could not be opened. Call it every
   * second.
   */
  void retry();
  bool wants_retry() const;
  /** Closes the resources that no thread uses any more. */
  void sweep();
  /** Returns true once after the agent has reported that it is ready. */
  bool take_ready();

 private:
  struct LanSocket {
    SocketAddress local{};
    Fd fd;
    int error = 0;
    bool used = false;
  };
  struct Retired {
    uint64_t generation;
    Fd fd;
    uint64_t* words;
  };

  bool command(CommandType type, const uint8_t* data, size_t size);
  bool configure(const uint8_t* data, size_t size);
  bool parse_lans(const CommandConfigure& head, const uint8_t* data);
  bool order_offers(const uint8_t* data, size_t size);
  void open_sockets();
  void open_map();
  uint64_t* adopt(LeaseMap& used, const LeaseMap& opened);
  void publish();

  HeartbeatThread& thread_;
  Offers& offers_;
  bool has_ordered_ = false;   // the present agent has sent its offers
  bool needs_leases_ = false;  // some offer has depended on a lease
  std::vector<uint8_t> input_;
  Config wanted_;
  std::string map_path_;
  LeaseMap map_;
  LeaseMap standby_;
  std::vector<LanSocket> sockets_;
  std::vector<Retired> retired_;
  uint64_t generation_ = 0;
  bool ready_ = false;
};

}  // namespace holdfast::beat
