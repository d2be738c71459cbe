#include "link/tap.h"

#include <linux/filter.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <sys/socket.h>

#include <cerrno>
#include <span>

#include "common/probe_mark.h"

namespace holdfast::link {
namespace {

template <typename T>
bool set_option(const Fd& fd, int level, int name, const T& value) {
  return setsockopt(fd.get(), level, name, &value, sizeof value) == 0;
}

bool attach(const Fd& fd, std::span<sock_filter> program) {
  const sock_fprog whole{static_cast<uint16_t>(program.size()), program.data()};
  return set_option(fd, SOL_SOCKET, SO_ATTACH_FILTER, whole);
}

}  // namespace

Result<Fd> reserve_port(int ip_version, uint16_t& port) {
  Fd fd(socket(ip_version == 4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return Result<Fd>::failure(errno, "socket");
  sock_filter drop[] = {BPF_STMT(BPF_RET | BPF_K, 0)};
  if (!attach(fd, drop) || !set_option(fd, SOL_SOCKET, SO_MARK, FARM_PROBE_MARK)) {
    return Result<Fd>::failure(errno, "setsockopt");
  }
  // The port is at the same place in the addresses of both families.
  sockaddr_in6 address{};
  socklen_t size = sizeof address;
  if (listen(fd.get(), 0) != 0 ||
      getsockname(fd.get(), reinterpret_cast<sockaddr*>(&address), &size) != 0) {
    return Result<Fd>::failure(errno, "listen");
  }
  port = ntohs(address.sin6_port);
  return Result<Fd>::success(std::move(fd));
}

Result<Fd> open_tap(int index, uint16_t port) {
  constexpr uint16_t byte = BPF_LD | BPF_B | BPF_ABS;
  constexpr uint16_t half = BPF_LD | BPF_H | BPF_ABS;
  constexpr uint16_t equals = BPF_JMP | BPF_JEQ | BPF_K;
  constexpr uint32_t after_ip4 = ETH_HLEN + 20;
  constexpr uint32_t after_ip6 = ETH_HLEN + 40;
  sock_filter program[] = {
      /* 0 */ BPF_STMT(half, 12),
      /* 1 */ BPF_JUMP(equals, ETHERTYPE_ARP, 18, 0),
      /* 2 */ BPF_JUMP(equals, ETHERTYPE_IP, 0, 7),
      /* 3 */ BPF_STMT(byte, ETH_HLEN + 9),
      /* 4 */ BPF_JUMP(equals, IPPROTO_TCP, 0, 2),
      /* 5 */ BPF_STMT(half, after_ip4 + 2),
      /* 6 */ BPF_JUMP(equals, port, 13, 14),
      /* 7 */ BPF_JUMP(equals, IPPROTO_ICMP, 0, 13),
      /* 8 */ BPF_STMT(byte, after_ip4),
      /* 9 */ BPF_JUMP(equals, ICMP_ECHOREPLY, 10, 11),
      /* 10 */ BPF_JUMP(equals, ETHERTYPE_IPV6, 0, 10),
      /* 11 */ BPF_STMT(byte, ETH_HLEN + 6),
      /* 12 */ BPF_JUMP(equals, IPPROTO_TCP, 0, 2),
      /* 13 */ BPF_STMT(half, after_ip6 + 2),
      /* 14 */ BPF_JUMP(equals, port, 5, 6),
      /* 15 */ BPF_JUMP(equals, IPPROTO_ICMPV6, 0, 5),
      /* 16 */ BPF_STMT(byte, after_ip6),
      /* 17 */ BPF_JUMP(equals, ICMP6_ECHO_REPLY, 2, 0),
      /* 18 */ BPF_JUMP(equals, ND_NEIGHBOR_SOLICIT, 1, 0),
      /* 19 */ BPF_JUMP(equals, ND_NEIGHBOR_ADVERT, 0, 1),
      /* 20 */ BPF_STMT(BPF_RET | BPF_K, frame_max),
      /* 21 */ BPF_STMT(BPF_RET | BPF_K, 0),
  };
  Fd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd.valid()) return Result<Fd>::failure(errno, "socket");
  if (!attach(fd, program) || !set_option(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)) {
    return Result<Fd>::failure(errno, "setsockopt");
  }
  sockaddr_ll address{};
  address.sll_family = AF_PACKET;
  address.sll_protocol = htons(ETH_P_ALL);
  address.sll_ifindex = index;
  if (bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    return Result<Fd>::failure(errno, "bind");
  }
  return Result<Fd>::success(std::move(fd));
}

}  // namespace holdfast::link
