#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/fd.h"
#include "common/result.h"
#include "common/strangers.h"
#include "witness/connection.h"

namespace holdfast::witness {

/** The maximum number of connections, which is enough for 64 nodes in each of 8 clusters. */
inline constexpr size_t connections_max = 512;
/**
 * How many connections may be open without having been admitted, and for how long. After the
 * witness was unavailable, all servers of many clusters connect at the same time.
 */
inline constexpr size_t strangers_max = 256;
inline constexpr int64_t handshake_ms = 5000;
/** How often late strangers, and servers that have left the member list, are disconnected. */
inline constexpr int sweep_ms = 1000;

struct ServerOptions {
  std::string state;   // the state directory
  std::string listen;  // "ADDR:PORT" or "[ADDR6]:PORT"; "[::]:PORT" also accepts IPv4
};

/**
 * The witness, with one thread and one epoll. It answers one question after another, so that each
 * swap is durable before the next question is handled.
 */
class Server {
 public:
  /**
   * Opens the state directory and the listening socket. On failure, returns the errno and the name
   * of the call. EBUSY means that another witness uses the state directory.
   */
  Result<bool> open(const ServerOptions& options);
  /** Serves until SIGTERM or SIGINT (returns 0), or until the disk fails (returns 1). */
  int run();
  /** Returns the port on which it listens, in case port 0 was requested. */
  uint16_t port() const;

 private:
  static const TlsIdentity* choose(void* self, const char* name);

  void accept_one();
  void serve(int fd);
  void drop(int fd, const char* why);
  void note_refusal(const char* why);
  void sweep();

  Clusters clusters_;
  TlsIdentity chooser_;
  Fd listener_;
  Fd signals_;
  Fd epoll_;
  std::map<int, std::unique_ptr<Connection>> connections_;
  Strangers strangers_;
  int64_t swept_ns_ = 0;
  uint64_t refused_ = 0;
  int64_t said_ns_ = 0;
};

}  // namespace holdfast::witness
