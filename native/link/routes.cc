#include "link/routes.h"

#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <cerrno>

namespace holdfast::link {
namespace {

/** After the table of the kernel's own addresses (0), and before the main one (32766). */
constexpr uint32_t rule_priority = 4800;

/** Returns a success, unless the error is not one of the two that mean "nothing to do". */
Result<bool> changed(const Result<int>& result, int nothing, int nothing_either) {
  if (result.ok()) return Result<bool>::success(true);
  const bool fine = result.error == nothing || result.error == nothing_either;
  return fine ? Result<bool>::success(false) : Result<bool>::failure(result.error, result.call);
}

/** Returns false if the message is not a unicast route of the wanted table through one device. */
bool route_from(const nlmsghdr* message, uint32_t wanted, Route& route) {
  const auto* info = static_cast<const rtmsg*>(NLMSG_DATA(message));
  if (info->rtm_type != RTN_UNICAST || (info->rtm_flags & RTM_F_CLONED) != 0) return false;
  uint32_t table = info->rtm_table;
  route.prefix = info->rtm_dst_len;
  // A default route has no destination.
  route.to.family = info->rtm_family;
  each_attribute(message, sizeof *info, [&](uint16_t type, const void* value, size_t size) {
    if (type == RTA_DST) route.to = address_from(info->rtm_family, value, size);
    if (type == RTA_GATEWAY) route.gateway = address_from(info->rtm_family, value, size);
    if (type == RTA_OIF && size == sizeof route.index) std::memcpy(&route.index, value, size);
    if (type == RTA_TABLE && size == sizeof table) std::memcpy(&table, value, size);
  });
  return table == wanted && route.index != 0 && route.to.size() != 0;
}

}  // namespace

Result<std::vector<Route>> Routes::list(uint32_t table) {
  std::vector<Route> list;
  for (const int family : {AF_INET, AF_INET6}) {
    Message<rtmsg> message(RTM_GETROUTE, 0);
    message.body().rtm_family = static_cast<uint8_t>(family);
    const Result<int> result =
        netlink_.dump(message.header(), "RTM_GETROUTE", [&](const nlmsghdr* each) {
          Route route;
          if (each->nlmsg_type == RTM_NEWROUTE && route_from(each, table, route))
            list.push_back(route);
        });
    if (!result.ok()) return Result<std::vector<Route>>::failure(result.error, result.call);
  }
  return Result<std::vector<Route>>::success(std::move(list));
}

Result<bool> Routes::change_route(const std::string& device, uint32_t table, const Route& route,
                                  RouteChange change) {
  const bool remove = change == RouteChange::remove;
  const char* call = remove ? "RTM_DELROUTE" : "RTM_NEWROUTE";
  const int flag = change == RouteChange::add ? NLM_F_EXCL : NLM_F_REPLACE;
  Message<rtmsg> message(remove ? RTM_DELROUTE : RTM_NEWROUTE,
                         static_cast<uint16_t>(remove ? 0 : NLM_F_CREATE | flag));
  const Result<int> found = netlink_.index_of(device);
  // The routes of a device end with it.
  if (found.error == ENODEV && remove) return Result<bool>::success(false);
  if (!found.ok()) return Result<bool>::failure(found.error, call);
  const auto index = static_cast<uint32_t>(found.value);
  const bool direct = route.gateway.size() == 0;
  rtmsg& body = message.body();
  body.rtm_family = route.to.family;
  body.rtm_dst_len = route.prefix;
  body.rtm_table = RT_TABLE_UNSPEC;
  body.rtm_protocol = remove ? RTPROT_UNSPEC : RTPROT_STATIC;
  body.rtm_type = RTN_UNICAST;
  body.rtm_scope = remove ? RT_SCOPE_NOWHERE : direct ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  message.attribute(RTA_TABLE, &table, sizeof table);
  message.attribute(RTA_OIF, &index, sizeof index);
  if (route.prefix > 0) message.attribute(RTA_DST, route.to.bytes.data(), route.to.size());
  if (!direct) {
    // The gateway need not be in a network that the kernel knows. For IPv6, the kernel would look
    // for it in the main table, where it may be on another device.
    if (route.to.family == AF_INET) body.rtm_flags = RTNH_F_ONLINK;
    message.attribute(RTA_GATEWAY, route.gateway.bytes.data(), route.gateway.size());
  }
  const Result<int> result = netlink_.request(message.header(), call);
  return remove ? changed(result, ESRCH, ENOENT) : changed(result, EEXIST, EEXIST);
}

Result<bool> Routes::change_rule(const Address& from, uint32_t table, bool add) {
  const char* call = add ? "RTM_NEWRULE" : "RTM_DELRULE";
  Message<fib_rule_hdr> message(add ? RTM_NEWRULE : RTM_DELRULE,
                                static_cast<uint16_t>(add ? NLM_F_CREATE | NLM_F_EXCL : 0));
  message.body().family = from.family;
  message.body().src_len = static_cast<uint8_t>(from.size() * 8);
  message.body().action = FR_ACT_TO_TBL;
  message.attribute(FRA_SRC, from.bytes.data(), from.size());
  message.attribute(FRA_PRIORITY, &rule_priority, sizeof rule_priority);
  message.attribute(FRA_TABLE, &table, sizeof table);
  const Result<int> result = netlink_.request(message.header(), call);
  return add ? changed(result, EEXIST, EEXIST) : changed(result, ENOENT, ESRCH);
}

}  // namespace holdfast::link
