#include "link/sockets.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <vector>

#include "common/netlink.h"

namespace holdfast::link {
namespace {

constexpr uint32_t connected =
    ~(uint32_t{1} << TCP_LISTEN | uint32_t{1} << TCP_TIME_WAIT | uint32_t{1} << TCP_CLOSE);

/**
 * Returns whether the socket's local address matches. An IPv6 socket may have an IPv4 address in
 * the form ::ffff:a.b.c.d.
 */
bool is_at(const inet_diag_msg& socket, const Address& address) {
  const void* source = socket.id.idiag_src;
  if (socket.idiag_family == address.family) {
    return std::memcmp(source, address.bytes.data(), address.size()) == 0;
  }
  if (socket.idiag_family != AF_INET6) return false;
  static constexpr uint8_t mapped[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  const auto* bytes = static_cast<const uint8_t*>(source);
  return std::memcmp(bytes, mapped, sizeof mapped) == 0 &&
         std::memcmp(bytes + sizeof mapped, address.bytes.data(), 4) == 0;
}

struct Found {
  /** The index of the socket's local address. */
  size_t at;
  inet_diag_msg socket;
};

Result<int> find(Netlink& diag, const std::vector<Address>& addresses, uint32_t states,
                 std::vector<Found>& found) {
  const auto dump = [&](uint8_t family) {
    Message<inet_diag_req_v2> message(SOCK_DIAG_BY_FAMILY, 0);
    message.body().sdiag_family = family;
    message.body().sdiag_protocol = IPPROTO_TCP;
    message.body().idiag_states = states;
    return diag.dump(message.header(), "SOCK_DIAG_BY_FAMILY", [&](const nlmsghdr* each) {
      if (each->nlmsg_len < NLMSG_LENGTH(sizeof(inet_diag_msg))) return;
      const auto& socket = *static_cast<const inet_diag_msg*>(NLMSG_DATA(each));
      for (size_t at = 0; at < addresses.size(); at++) {
        if (is_at(socket, addresses[at])) found.push_back({at, socket});
      }
    });
  };
  const Result<int> result = dump(AF_INET6);
  const bool has_ip4 = std::any_of(addresses.begin(), addresses.end(),
                                   [](const Address& one) { return one.family == AF_INET; });
  return has_ip4 && (result.ok() || result.error == ENOENT) ? dump(AF_INET) : result;
}

Result<int> destroy(Netlink& diag, const inet_diag_msg& socket) {
  Message<inet_diag_req_v2> message(SOCK_DESTROY, 0);
  message.body().sdiag_family = socket.idiag_family;
  message.body().sdiag_protocol = IPPROTO_TCP;
  message.body().id = socket.id;
  return diag.request(message.header(), "SOCK_DESTROY");
}

/** Returns whether the application has closed the socket, and only its FIN is unacknowledged. */
bool is_ending(const inet_diag_msg& socket) {
  const uint8_t state = socket.idiag_state;
  return (state == TCP_FIN_WAIT1 || state == TCP_LAST_ACK || state == TCP_CLOSING) &&
         socket.idiag_wqueue <= 1;
}

void append(std::vector<uint8_t>& list, const inet_diag_msg& socket, const Address& address) {
  const auto* client = reinterpret_cast<const uint8_t*>(socket.id.idiag_dst);
  if (socket.idiag_family != address.family) client += 12;
  const size_t at = list.size();
  const size_t size = address.size();
  list.resize(at + size + 4);
  std::memcpy(&list[at], client, size);
  std::memcpy(&list[at + size], &socket.id.idiag_dport, 2);
  std::memcpy(&list[at + size + 2], &socket.id.idiag_sport, 2);
}

double thread_ms() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
}

}  // namespace

Result<int> reset_connections(const Address& address) {
  Netlink diag(NETLINK_SOCK_DIAG);
  std::vector<Found> found;
  const Result<int> result = find(diag, {address}, connected, found);
  if (!result.ok()) return result;
  int count = 0;
  for (const Found& one : found) {
    const Result<int> destroyed = destroy(diag, one.socket);
    // ENOENT means that the connection has ended by itself in the meantime.
    if (!destroyed.ok() && destroyed.error != ENOENT) return destroyed;
    if (destroyed.ok()) count++;
  }
  return Result<int>::success(count);
}

Result<Connections> connections(const std::vector<Address>& addresses, bool reset) {
  const double began_ms = thread_ms();
  uint32_t states = 1u << TCP_ESTABLISHED | 1u << TCP_CLOSE_WAIT | 1u << TCP_FIN_WAIT1 |
                    1u << TCP_LAST_ACK | 1u << TCP_CLOSING;
  // A flood of SYNs must not fill the lists. At the end, however, a client whose handshake is cut
  // off believes that it is connected.
  if (reset) states |= 1u << TCP_SYN_RECV;
  Netlink diag(NETLINK_SOCK_DIAG);
  std::vector<Found> found;
  const Result<int> result = find(diag, addresses, states, found);
  if (!result.ok()) return Result<Connections>::failure(result.error, result.call);
  Connections all;
  all.lists.resize(addresses.size());
  for (const auto& [at, socket] : found) {
    const inet_diag_sockid& id = socket.id;
    if (std::memcmp(id.idiag_src, id.idiag_dst, sizeof id.idiag_src) == 0) continue;
    append(all.lists[at], socket, addresses[at]);
    // If the kernel cannot reset connections, the list is needed all the more.
    if (reset && !is_ending(socket) && destroy(diag, socket).ok()) all.reset++;
  }
  all.cpu_ms = thread_ms() - began_ms;
  return Result<Connections>::success(std::move(all));
}

}  // namespace holdfast::link
