#include "beat/health_port.h"

#include <sys/socket.h>

#include <cerrno>
#include <string_view>

#include "beat/sockets.h"
#include "common/clock.h"

namespace holdfast::beat {
namespace {

// Without a body, the same reply is right for every method.
constexpr std::string_view reply =
    "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n";
constexpr int64_t client_ns = 5 * ns_per_s;
constexpr int backlog = 1024;

void set(const Fd& socket, int level, int option, int value) {
  setsockopt(socket.get(), level, option, &value, sizeof value);
}

}  // namespace

int HealthPort::reserve() {
  if (socket_.valid()) return 0;
  const bool v6 = address_.plain.sa_family == AF_INET6;
  Fd made(socket(address_.plain.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!made.valid()) {
    const bool is_all = v6 && IN6_IS_ADDR_UNSPECIFIED(&address_.v6.sin6_addr);
    if (errno != EAFNOSUPPORT || !is_all) return errno;
    // This kernel has no IPv6.
    address_.v4 = {AF_INET, address_.v6.sin6_port, {}, {}};
    return reserve();
  }
  if (v6) set(made, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  // The address may be a virtual IP that is on another server.
  set(made, IPPROTO_IP, IP_FREEBIND, 1);
  // Ended connections must not keep this socket from the port, but it must keep others from it.
  set(made, SOL_SOCKET, SO_REUSEADDR, 1);
  if (bind(made.get(), &address_.plain, address_size(address_)) != 0) return errno;
  set(made, SOL_SOCKET, SO_REUSEADDR, 0);
  socket_ = std::move(made);
  deadline_.attach(socket_.get());
  return 0;
}

int HealthPort::open(int64_t until) {
  if (const int error = reserve(); error != 0) return error;
  deadline_.set(until);
  if (listens_) return 0;
  set(socket_, SOL_SOCKET, SO_REUSEADDR, 1);
  listens_ = listen(socket_.get(), backlog) == 0;
  if (listens_) return 0;
  const int error = errno;
  socket_.reset();
  return error;
}

void HealthPort::close() {
  if (!std::exchange(listens_, false)) return;
  set(socket_, SOL_SOCKET, SO_REUSEADDR, 0);
  shutdown(socket_.get(), SHUT_RD);
  // The connections share the deadline, and still have to say goodbye.
  deadline_.set(INT64_MAX);
  clients_.clear();
}

void HealthPort::watch(std::vector<pollfd>& polled) const {
  polled.push_back({socket_.get(), POLLIN, 0});
  for (const Client& client : clients_) polled.push_back({client.socket.get(), POLLIN, 0});
}

void HealthPort::serve(int64_t now, size_t room) {
  // Even in a flood, each connection stays for several turns.
  for (size_t count = 0; count <= room / 8; count++) {
    Fd accepted(accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!accepted.valid()) {
      // Somebody has destroyed the listener, as `ss -K` does. The next open() listens again.
      if (errno == EINVAL) listens_ = false;
      break;
    }
    clients_.push_back({std::move(accepted), now + client_ns});
  }
  for (Client& client : clients_) {
    if (!advance(client)) client.until = 0;
  }
  std::erase_if(clients_, [&](const Client& client) { return client.until <= now; });
  while (clients_.size() > room) clients_.pop_front();
}

/**
 * Reading goes on until the client closes, because closing with unread data would send a reset.
 * Returns false once the connection has ended.
 */
bool HealthPort::advance(Client& client) {
  uint8_t data[2048];
  const ssize_t size = recv(client.socket.get(), data, sizeof data, 0);
  if (size <= 0) return size < 0 && errno == EAGAIN;
  if (client.request.take({data, static_cast<size_t>(size)})) {
    send(client.socket.get(), reply.data(), reply.size(), MSG_NOSIGNAL);
    shutdown(client.socket.get(), SHUT_WR);
  }
  return true;
}

}  // namespace holdfast::beat
