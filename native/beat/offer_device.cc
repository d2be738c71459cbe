#include "beat/offer_device.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/ioctl.h>

#include <cerrno>
#include <cstdio>

namespace holdfast::beat {
namespace {

constexpr char name[] = "holdfast0";
/**
 * The near end of the IPv4 entries. It is link-local, from a range that no host gives itself (RFC
 * 3927, 2.1). With a real address here, each withdrawal would look like the loss of that address.
 */
constexpr uint8_t placeholder[] = {169, 254, 255, 72};

void set_ipv6(const char* setting, char digit) {
  char path[64];
  snprintf(path, sizeof path, "/proc/sys/net/ipv6/conf/%s/%s", name, setting);
  const Fd file(open(path, O_WRONLY | O_CLOEXEC));
  // If this fails and matters, the first IPv6 entry fails too, and is reported.
  [[maybe_unused]] const ssize_t written = write(file.get(), &digit, 1);
}

Message<ifaddrmsg> entry(uint16_t type, uint16_t flags, int index, const SocketAddress& to) {
  Message<ifaddrmsg> message(type, flags);
  const auto device = static_cast<uint32_t>(index);
  if (to.plain.sa_family == AF_INET) {
    // With this scope, the placeholder is never chosen as a source.
    message.body() = {AF_INET, 32, 0, RT_SCOPE_HOST, device};
    message.attribute(IFA_LOCAL, placeholder, sizeof placeholder);
    message.attribute(IFA_ADDRESS, &to.v4.sin_addr, sizeof to.v4.sin_addr);
  } else {
    // FRR 8.4 misses the removal of an IPv6 address with a peer, and would announce it for ever.
    message.body() = {AF_INET6, 128, IFA_F_NODAD, RT_SCOPE_UNIVERSE, device};
    message.attribute(IFA_LOCAL, &to.v6.sin6_addr, sizeof to.v6.sin6_addr);
  }
  return message;
}

}  // namespace

int OfferDevice::prepare() {
  if (tun_.valid() && netlink_.index_of(name).value != index_) close();
  const int error = tun_.valid() ? 0 : create();
  return error != 0 ? error : set_up();
}

int OfferDevice::create() {
  Fd tun(open("/dev/net/tun", O_RDWR | O_CLOEXEC));
  ifreq request{};
  std::memcpy(request.ifr_name, name, sizeof name);
  // A device that exists already is persistent or foreign, so it would outlive this process.
  request.ifr_flags = static_cast<short>(IFF_TUN | IFF_NO_PI | IFF_TUN_EXCL);
  if (!tun.valid() || ioctl(tun.get(), TUNSETIFF, &request) != 0) return errno;
  const Result<int> index = netlink_.index_of(name);
  if (!index.ok()) return index.error;
  index_ = index.value;
  tun_ = std::move(tun);
  set_ipv6("addr_gen_mode", '1');  // no link-local address
  set_ipv6("disable_ipv6", '0');
  return 0;
}

int OfferDevice::set_up() {
  Message<ifinfomsg> message(RTM_SETLINK, 0);
  message.body().ifi_index = index_;
  message.body().ifi_flags = IFF_UP;
  message.body().ifi_change = IFF_UP | IFF_MULTICAST;
  return netlink_.request(message.header(), "RTM_SETLINK").error;
}

int OfferDevice::renew(const SocketAddress& address, uint32_t lifetime_s) {
  if (const int error = prepare(); error != 0) return error;
  auto message = entry(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, index_, address);
  // It is deprecated from the beginning, which keeps IPv6 from choosing it as a source.
  const ifa_cacheinfo life{0, lifetime_s, 0, 0};
  message.attribute(IFA_CACHEINFO, &life, sizeof life);
  const int error = netlink_.request(message.header(), "RTM_NEWADDR").error;
  if (address.plain.sa_family == AF_INET6) delete_local_route(address.v6.sin6_addr);
  return error;
}

/** The kernel may add this route a moment after the address. The next renewal then deletes it. */
void OfferDevice::delete_local_route(const in6_addr& address) {
  Message<rtmsg> message(RTM_DELROUTE, 0);
  message.body().rtm_family = AF_INET6;
  message.body().rtm_dst_len = 128;
  message.body().rtm_table = RT_TABLE_LOCAL;
  message.attribute(RTA_DST, &address, sizeof address);
  message.attribute(RTA_OIF, &index_, sizeof index_);
  netlink_.request(message.header(), "RTM_DELROUTE");
}

void OfferDevice::withdraw(const SocketAddress& address) {
  if (!tun_.valid()) return;
  // If this fails, the entry is gone already, or expires.
  netlink_.request(entry(RTM_DELADDR, 0, index_, address).header(), "RTM_DELADDR");
}

}  // namespace holdfast::beat
