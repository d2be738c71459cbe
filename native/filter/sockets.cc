#include "filter/sockets.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "filter/dump.h"
#include "filter/farm_hash.h"
#include "filter/pins.h"

namespace holdfast::filter {

namespace {

/*
 * The state of half-open sockets: TCP_NEW_SYN_RECV in the kernel's include/net/tcp_states.h, which
 * no libc header defines.
 */
constexpr unsigned tcp_new_syn_recv = 12;
constexpr unsigned every_state = (1u << (tcp_new_syn_recv + 1)) - 2;
/*
 * Excludes TIME_WAIT, because both ends have finished, and a server that closes first has thousands
 * of such sockets for a minute. Sockets that still wait for the client's FIN are reported as
 * FIN_WAIT2 and are included (tw_substate in the kernel's net/ipv4/inet_diag.c).
 */
constexpr unsigned open_states =
    every_state & ~(1u << TCP_LISTEN) & ~(1u << TCP_CLOSE) & ~(1u << TCP_TIME_WAIT);
constexpr unsigned half_open_states = 1u << TCP_SYN_RECV | 1u << tcp_new_syn_recv;
constexpr unsigned closing_states = 1u << TCP_FIN_WAIT1 | 1u << TCP_CLOSING | 1u << TCP_LAST_ACK;

unsigned states_of(WhichSockets which) {
  if (which == WhichSockets::all) return open_states;
  return which == WhichSockets::half_open ? half_open_states : closing_states;
}

bool is_v4_mapped(const uint32_t* a) {
  return a[0] == 0 && a[1] == 0 && a[2] == htonl(0xffff);
}

int vip_of(const farm_config& config, bool v4, const uint32_t* addr) {
  for (unsigned i = 0; i < config.vip_count; i++) {
    if (v4 ? config.vip4[i] == addr[0] && addr[0] != 0
           : memcmp(config.vip6[i], addr, 16) == 0 &&
                 (config.vip6[i][0] | config.vip6[i][1]) != 0) {
      return static_cast<int>(i);
    }
  }
  return -1;
}

void take(const inet_diag_msg& m, const farm_config& config, std::vector<BucketMap>* maps) {
  DiagSocket socket;
  socket.family = m.idiag_family;
  memcpy(socket.local, m.id.idiag_src, 16);
  memcpy(socket.remote, m.id.idiag_dst, 16);
  socket.local_port = m.id.idiag_sport;
  socket.remote_port = m.id.idiag_dport;
  mark_socket(config, socket, maps);
}

/* Returns 0 or an errno. */
int walk_family(int socket, uint8_t family, unsigned states, const farm_config& config,
                std::vector<BucketMap>* maps) {
  inet_diag_req_v2 request{};
  request.sdiag_family = family;
  request.sdiag_protocol = IPPROTO_TCP;
  request.idiag_states = states;
  return dump(socket, SOCK_DIAG_BY_FAMILY, request, [&](std::span<const uint8_t> message) {
    if (message.size() < sizeof(inet_diag_msg)) return false;
    take(*reinterpret_cast<const inet_diag_msg*>(message.data()), config, maps);
    return true;
  });
}

}  // namespace

Fd open_sock_diag(std::string* why) {
  Fd socket = open_netlink(NETLINK_SOCK_DIAG);
  if (!socket.valid()) *why = sentence("cannot open a sock_diag socket", errno);
  return socket;
}

std::optional<BucketPlace> place_of(const farm_config& config, const DiagSocket& socket) {
  bool mapped = socket.family == AF_INET6 && is_v4_mapped(socket.local);
  bool v4 = socket.family == AF_INET || mapped;
  const uint32_t* local = mapped ? socket.local + 3 : socket.local;
  const uint32_t* remote = mapped ? socket.remote + 3 : socket.remote;
  int vip = vip_of(config, v4, local);
  if (vip < 0) return std::nullopt;
  const auto place = [&](unsigned table, uint16_t extra) {
    return BucketPlace{.table = table,
                       .bucket = v4 ? farm_bucket4(config.hash_key, remote[0], extra)
                                    : farm_bucket6(config.hash_key, remote, extra)};
  };
  uint16_t port = ntohs(socket.local_port);
  for (unsigned i = 0; i < config.rule_count; i++) {
    const farm_rule& rule = config.rules[i];
    if (rule.proto != socket.proto || (rule.vip_mask & (1u << vip)) == 0 || port < rule.port_low ||
        port > rule.port_high) {
      continue;
    }
    if (rule.hash == FARM_ON_IPID) return std::nullopt;
    return place(rule.table, rule.hash == FARM_ON_PORT ? socket.remote_port : uint16_t{0});
  }
  const farm_vip& own = config.vips[vip];
  if (socket.proto == IPPROTO_TCP && own.dynamic_ports && own.echo_table < config.table_count) {
    return place(own.echo_table, 0);
  }
  return std::nullopt;
}

void mark(const BucketPlace& place, std::vector<BucketMap>* maps) {
  (*maps)[place.table][place.bucket / 8] |= static_cast<uint8_t>(1u << (place.bucket % 8));
}

bool mark_socket(const farm_config& config, const DiagSocket& socket,
                 std::vector<BucketMap>* maps) {
  const std::optional<BucketPlace> place = place_of(config, socket);
  if (place) mark(*place, maps);
  return place.has_value();
}

bool walk_sockets(int socket, const farm_config& config, WhichSockets which,
                  std::vector<BucketMap>* maps, std::string* why) {
  const unsigned states = states_of(which);
  maps->assign(config.table_count, BucketMap(bucket_map_bytes, 0));
  for (uint8_t family : {uint8_t{AF_INET}, uint8_t{AF_INET6}}) {
    if (int error = walk_family(socket, family, states, config, maps)) {
      if (family == AF_INET6 && error == ENOENT) return true; /* the kernel has no IPv6 */
      *why = sentence("the list of sockets could not be read", error);
      return false;
    }
  }
  return true;
}

}  // namespace holdfast::filter
