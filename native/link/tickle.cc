#include "link/tickle.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/random.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "common/fd.h"
#include "link/frames.h"

namespace holdfast::link {
namespace {

/**
 * Linux's connection tracking neither accepts nor translates an ACK outside the window, but lets a
 * SYN-ACK pass. The second segment thus reaches clients behind such a firewall or NAT.
 */
constexpr uint8_t kinds[] = {TH_ACK, TH_SYN | TH_ACK};

union Endpoint {
  sockaddr_in6 six;
  sockaddr_in four;
  sockaddr any;
};

Endpoint endpoint_of(uint8_t family, const uint8_t* bytes) {
  Endpoint at{};
  at.any.sa_family = family;
  if (family == AF_INET) {
    std::memcpy(&at.four.sin_addr, bytes, sizeof at.four.sin_addr);
  } else {
    std::memcpy(&at.six.sin6_addr, bytes, sizeof at.six.sin6_addr);
  }
  return at;
}

}  // namespace

Result<int> tickle(const Address& address, std::span<const uint8_t> list) {
  // The kernel routes what a raw socket sends, and the packet filter holds it back without a lease.
  const Fd raw(socket(address.family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP));
  if (!raw.valid()) return Result<int>::failure(errno, "socket");
  const Endpoint from = endpoint_of(address.family, address.bytes.data());
  if (bind(raw.get(), &from.any, sizeof from) != 0) return Result<int>::failure(errno, "bind");

  tcphdr segment{};
  // A client ignores a number that happens to lie in its window, so each call draws another one.
  if (getrandom(&segment.th_seq, sizeof segment.th_seq, GRND_INSECURE) < 0) {
    return Result<int>::failure(errno, "getrandom");
  }
  segment.th_ack = segment.th_seq;
  segment.th_off = sizeof segment / 4;
  segment.th_win = htons(1024);
  const std::span bytes(reinterpret_cast<const uint8_t*>(&segment), sizeof segment);

  const size_t size = address.size();
  int count = 0;
  for (; list.size() >= size + 4; list = list.subspan(size + 4)) {
    const Endpoint to = endpoint_of(address.family, list.data());
    std::memcpy(&segment.th_dport, &list[size], 2);
    std::memcpy(&segment.th_sport, &list[size + 2], 2);
    bool sent = false;
    for (const uint8_t flags : kinds) {
      segment.th_flags = flags;
      segment.th_sum = 0;
      segment.th_sum =
          htons(checksum({address.bytes.data(), size}, list.first(size), IPPROTO_TCP, bytes));
      // A client to which there is no route must not keep the others waiting.
      sent |= sendto(raw.get(), &segment, sizeof segment, 0, &to.any, sizeof to) > 0;
    }
    count += sent;
  }
  return Result<int>::success(count);
}

}  // namespace holdfast::link
