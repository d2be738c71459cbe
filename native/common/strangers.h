#pragma once
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <map>
#include <vector>

#include "common/fd.h"

namespace holdfast {

/** The connections to a port that have not proved yet that they come from a member. */
class Strangers {
 public:
  /** Accepts a connection and counts it. Returns an invalid descriptor, with errno, on failure. */
  Fd accept(int listener, int64_t deadline_ns) {
    sockaddr_in6 from{};
    socklen_t size = sizeof from;
    Fd socket(
        accept4(listener, reinterpret_cast<sockaddr*>(&from), &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket.valid()) return socket;
    Address address{};
    if (from.sin6_family == AF_INET6) {
      std::memcpy(address.data(), &from.sin6_addr, sizeof(in6_addr));
    } else {
      std::memcpy(address.data(), &reinterpret_cast<sockaddr_in*>(&from)->sin_addr,
                  sizeof(in_addr));
    }
    all_.push_back({socket.get(), address, deadline_ns});
    return socket;
  }

  void forget(int fd) {
    std::erase_if(all_, [&](const Stranger& one) { return one.fd == fd; });
  }

  size_t size() const { return all_.size(); }

  /** Returns a socket whose time is up, or -1. */
  int late(int64_t now_ns) const {
    return !all_.empty() && all_.front().deadline_ns <= now_ns ? all_.front().fd : -1;
  }

  /**
   * Returns the socket to close when the port is full, or -1. It is the oldest one of the address
   * with the most, so that a flood from elsewhere cannot end the handshake of a member.
   */
  int first_to_go() const {
    std::map<Address, size_t> counts;
    for (const Stranger& one : all_) counts[one.address]++;
    const auto found = std::ranges::max_element(
        all_, {}, [&](const Stranger& one) { return counts[one.address]; });
    return found == all_.end() ? -1 : found->fd;
  }

 private:
  using Address = std::array<uint64_t, 2>;
  struct Stranger {
    int fd;
    Address address;
    int64_t deadline_ns;
  };

  std::vector<Stranger> all_;  // oldest first
};

}  // namespace holdfast
