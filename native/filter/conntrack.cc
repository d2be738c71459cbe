#include "filter/conntrack.h"

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netlink.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <initializer_list>

#include "filter/dump.h"
#include "filter/pins.h"

namespace holdfast::filter {

namespace {

using Bytes = std::span<const uint8_t>;

/* Returns the payload of an attribute, which is empty if there is none. */
Bytes attribute(Bytes list, int type) {
  while (list.size() >= sizeof(nlattr)) {
    nlattr header;
    memcpy(&header, list.data(), sizeof(header));
    if (header.nla_len < sizeof(header) || header.nla_len > list.size()) break;
    if ((header.nla_type & NLA_TYPE_MASK) == type) {
      return list.subspan(sizeof(header), header.nla_len - sizeof(header));
    }
    list = list.subspan(std::min<size_t>(NLMSG_ALIGN(header.nla_len), list.size()));
  }
  return {};
}

/* Copies the payload of a nested attribute. Returns false if there is none. */
template <typename T>
bool read(Bytes list, std::initializer_list<int> path, T* value) {
  for (int type : path) list = attribute(list, type);
  if (list.empty() || list.size() > sizeof(T)) return false;
  memcpy(value, list.data(), list.size());
  return true;
}

bool counts(Bytes entry, WhichSockets which) {
  /* The socket of a container has ended with it, so nothing is left to deliver. */
  if (which == WhichSockets::closing) return false;
  uint8_t state = 0;
  if (!read(entry, {CTA_PROTOINFO, CTA_PROTOINFO_TCP, CTA_PROTOINFO_TCP_STATE}, &state)) {
    return false;
  }
  if (state == TCP_CONNTRACK_SYN_SENT || state == TCP_CONNTRACK_SYN_RECV) return true;
  /* A stray packet creates an entry that is "established" although nobody has answered. */
  uint32_t status = 0;
  read(entry, {CTA_STATUS}, &status);
  return which == WhichSockets::all && (ntohl(status) & IPS_SEEN_REPLY) != 0 &&
         state != TCP_CONNTRACK_TIME_WAIT && state != TCP_CONNTRACK_CLOSE;
}

/* Returns the socket that the client believes it is connected to. */
DiagSocket socket_of(Bytes entry, uint8_t family) {
  const Bytes tuple = attribute(entry, CTA_TUPLE_ORIG);
  const bool v4 = family == AF_INET;
  DiagSocket socket{.family = family};
  read(tuple, {CTA_TUPLE_IP, v4 ? CTA_IP_V4_DST : CTA_IP_V6_DST}, &socket.local);
  read(tuple, {CTA_TUPLE_IP, v4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC}, &socket.remote);
  read(tuple, {CTA_TUPLE_PROTO, CTA_PROTO_DST_PORT}, &socket.local_port);
  read(tuple, {CTA_TUPLE_PROTO, CTA_PROTO_SRC_PORT}, &socket.remote_port);
  return socket;
}

constexpr uint16_t ctnetlink = NFNL_SUBSYS_CTNETLINK << 8;

}  // namespace

Fd open_conntrack(std::string* why) {
  Fd socket = open_netlink(NETLINK_NETFILTER);
  const int error = !socket.valid() ? errno
                                    : dump(socket.get(), ctnetlink | IPCTNL_MSG_CT_GET_STATS_CPU,
                                           nfgenmsg{}, [](Bytes) { return true; });
  if (error == 0) return socket;
  *why = sentence("the kernel's connection tracking does not answer", error);
  return {};
}

bool walk_conntrack(int socket, const farm_config& config, WhichSockets which,
                    std::vector<BucketMap>* maps, std::string* why) {
  /* The kernel sends only entries with this status, of both families. */
  const struct {
    nfgenmsg header{};
    nlattr filter{.nla_len = sizeof(nlattr) + sizeof(uint32_t), .nla_type = CTA_STATUS};
    uint32_t status = htonl(IPS_DST_NAT);
  } request;
  const int error = dump(socket, ctnetlink | IPCTNL_MSG_CT_GET, request, [&](Bytes message) {
    if (message.size() < sizeof(nfgenmsg)) return false;
    const uint8_t family = reinterpret_cast<const nfgenmsg*>(message.data())->nfgen_family;
    const Bytes entry = message.subspan(sizeof(nfgenmsg));
    if (counts(entry, which)) mark_socket(config, socket_of(entry, family), maps);
    return true;
  });
  if (error != 0) *why = sentence("the list of tracked connections could not be read", error);
  return error == 0;
}

}  // namespace holdfast::filter
