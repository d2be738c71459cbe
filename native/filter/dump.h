/* Reads one of the kernel's tables through netlink. */
#pragma once
#include <linux/netlink.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <span>

#include "common/fd.h"

namespace holdfast::filter {

/** If the result is invalid, errno says why. */
inline Fd open_netlink(int protocol) {
  Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol));
  /*
   * The kernel normally answers at once. Without this limit, a stalled dump could block a worker
   * thread forever.
   */
  timeval limit{.tv_sec = 5, .tv_usec = 0};
  if (!socket.valid() ||
      setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) != 0) {
    return {};
  }
  return socket;
}

/**
 * Reads the answer to a request to its end. Returns 0 or an errno.
 * @param take gets the payload of each message, and returns false if it is malformed.
 */
template <typename Take>
int read_answer(int socket, Take take) {
  alignas(nlmsghdr) char buffer[32768];
  for (;;) {
    ssize_t got = recv(socket, buffer, sizeof(buffer), 0);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return got == 0 ? EPIPE : errno;
    auto left = static_cast<unsigned>(got);
    for (auto* h = reinterpret_cast<nlmsghdr*>(buffer); NLMSG_OK(h, left);
         h = NLMSG_NEXT(h, left)) {
      if (h->nlmsg_type == NLMSG_DONE) return 0;
      if (h->nlmsg_type == NLMSG_ERROR) {
        return h->nlmsg_len < NLMSG_LENGTH(sizeof(nlmsgerr))
                   ? EPROTO
                   : -static_cast<const nlmsgerr*>(NLMSG_DATA(h))->error;
      }
      const auto* payload = static_cast<const uint8_t*>(NLMSG_DATA(h));
      if (!take(std::span(payload, h->nlmsg_len - sizeof(nlmsghdr)))) return EPROTO;
    }
  }
}

/** Asks for a dump, and reads it with read_answer. */
template <typename Request, typename Take>
int dump(int socket, uint16_t type, const Request& request, Take take) {
  struct {
    nlmsghdr header;
    Request request;
  } message{{}, request};
  message.header.nlmsg_len = sizeof(message);
  message.header.nlmsg_type = type;
  message.header.nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
  if (send(socket, &message, sizeof(message), 0) < 0) return errno;
  return read_answer(socket, take);
}

}  // namespace holdfast::filter
