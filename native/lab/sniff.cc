// Watches the clients' side of the network and counts which servers answer. If two servers answer
// the same SYN, this shows it, even if the client's network stack hides the second answer. It also
// counts the SYNs that nobody answers, which a busy client cannot tell from those answered late.

#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <deque>
#include <unordered_map>
#include <unordered_set>

#include "lab/commands.h"
#include "lab/util.h"

namespace holdfast::lab {
namespace {

// The number of flows remembered between two marks. 2,000 new connections per second fill it in two
// minutes. Any further flows are counted as `forgotten`, and a test that needs exact results
// asserts that this is 0.
constexpr size_t flows_max = 262144;
constexpr size_t examples_max = 8;
// How long a SYN may wait for its answer. TCP repeats it after a second, and the answer to that
// copy must not count for the first one.
constexpr uint64_t syn_patience_us = 900'000;

using Mac = uint64_t;

Mac mac_of(const uint8_t* bytes) {
  Mac mac = 0;
  for (int i = 0; i < 6; i++) mac = mac << 8 | bytes[i];
  return mac;
}

std::string mac_text(Mac mac) {
  char text[18];
  std::snprintf(text, sizeof text, "%02x:%02x:%02x:%02x:%02x:%02x",
                static_cast<unsigned>(mac >> 40 & 255), static_cast<unsigned>(mac >> 32 & 255),
                static_cast<unsigned>(mac >> 24 & 255), static_cast<unsigned>(mac >> 16 & 255),
                static_cast<unsigned>(mac >> 8 & 255), static_cast<unsigned>(mac & 255));
  return text;
}

// Identifies a flow by its addresses and ports, and for TCP also by the acknowledged sequence
// number, so that each SYN should have exactly one answer.
std::string flow_key(const uint8_t* addresses, size_t length, const uint8_t* ports, uint32_t ack) {
  std::string key(reinterpret_cast<const char*>(addresses), length);
  key.append(reinterpret_cast<const char*>(ports), 4);
  key.append(reinterpret_cast<const char*>(&ack), sizeof ack);
  return key;
}

// Returns the key of the segment that answers a SYN: it travels the other way, and acknowledges the
// next sequence number.
std::string answer_key(const uint8_t* addresses, size_t length, const uint8_t* syn) {
  uint8_t reversed[32];
  uint8_t ports[4];
  std::rotate_copy(addresses, addresses + length / 2, addresses + length, reversed);
  std::rotate_copy(syn, syn + 2, syn + 4, ports);
  uint32_t sequence = 0;
  std::memcpy(&sequence, syn + 4, sizeof sequence);
  return flow_key(reversed, length, ports, htonl(ntohl(sequence) + 1));
}

// The SYNs of the clients that are waiting for an answer, by the key of that answer.
class OpenSyns {
 public:
  void sent(const std::string& key, uint64_t at_us) {
    if (keys_.insert(key).second) recent_.emplace_back(at_us, key);
  }
  void answered(const std::string& key) { keys_.erase(key); }
  // Forgets the SYNs whose time is up, and returns how many of them had no answer.
  uint64_t expire(uint64_t at_us) {
    uint64_t unanswered = 0;
    while (!recent_.empty() && recent_.front().first + syn_patience_us <= at_us) {
      unanswered += keys_.erase(recent_.front().second);
      recent_.pop_front();
    }
    return unanswered;
  }

 private:
  std::unordered_set<std::string> keys_;
  std::deque<std::pair<uint64_t, std::string>> recent_;
};

class Sniffer {
 public:
  explicit Sniffer(Fd fd) : fd_(std::move(fd)) {}
  [[nodiscard]] bool obey();
  void take_batch();
  int fd() const { return fd_.get(); }

 private:
  void take(const uint8_t* frame, size_t length);
  void note_answer(Mac from) {
    if (to_us_) last_us_by_mac_[from] = at_us_;
  }
  void take_tcp(Mac from, const uint8_t* addresses, size_t size, const uint8_t* tcp);
  void note_arp(Mac from, const uint8_t* arp);
  std::string stats();
  void clear();

  Fd fd_;
  CommandReader commands_;
  std::unordered_map<std::string, Mac> flows_;
  std::unordered_set<std::string> ended_;  // connections that have had a FIN from their server
  OpenSyns open_syns_;                     // kept across marks
  std::unordered_map<Mac, uint64_t> syn_acks_by_mac_;
  std::unordered_map<Mac, uint64_t> udp_by_mac_;
  std::unordered_map<Mac, uint64_t> arp_by_mac_;
  std::unordered_map<std::string, std::unordered_map<Mac, uint64_t>> arp_by_address_;
  // When the newest SYN-ACK or datagram from each server to this end arrived.
  std::unordered_map<Mac, uint64_t> last_us_by_mac_;
  // For the current frame: its arrival time, based on the kernel's timestamp, and whether it is
  // addressed to this end or comes from it.
  uint64_t at_us_ = 0;
  bool to_us_ = false;
  bool from_us_ = false;
  std::vector<std::string> examples_;
  uint64_t syn_acks_ = 0;
  uint64_t repeated_ = 0;
  uint64_t doubles_ = 0;
  uint64_t unanswered_ = 0;
  uint64_t resets_ = 0;
  uint64_t late_resets_ = 0;  // resets of connections that had already ended
  uint64_t udp_ = 0;
  uint64_t forgotten_ = 0;
  uint64_t lost_ = 0;
};

void Sniffer::clear() {
  flows_.clear();
  syn_acks_by_mac_.clear();
  udp_by_mac_.clear();
  arp_by_mac_.clear();
  arp_by_address_.clear();
  last_us_by_mac_.clear();
  examples_.clear();
  syn_acks_ = repeated_ = doubles_ = resets_ = late_resets_ = udp_ = forgotten_ = lost_ = 0;
  unanswered_ = 0;
}

void Sniffer::take_tcp(Mac from, const uint8_t* addresses, size_t size, const uint8_t* tcp) {
  uint8_t flags = tcp[13];
  if (from_us_) {
    if ((flags & TH_ACK) == 0) open_syns_.sent(answer_key(addresses, size, tcp), at_us_);
    return;
  }
  uint32_t ack = 0;
  std::memcpy(&ack, tcp + 8, sizeof ack);
  const std::string flow = flow_key(addresses, size, tcp, ack);
  open_syns_.answered(flow);
  // If both ends close at the same time, the last acknowledgement may be answered by a reset.
  // Nothing is lost in that case.
  const std::string connection = flow_key(addresses, size, tcp, 0);
  if ((flags & TH_RST) != 0) (ended_.count(connection) != 0 ? late_resets_ : resets_)++;
  if ((flags & TH_FIN) != 0 && ended_.size() < flows_max) ended_.insert(connection);
  if ((flags & (TH_SYN | TH_ACK | TH_RST)) != (TH_SYN | TH_ACK)) return;
  ended_.erase(connection);
  syn_acks_++;
  syn_acks_by_mac_[from]++;
  note_answer(from);
  if (flows_.size() >= flows_max) {
    forgotten_++;
    return;
  }
  auto [found, fresh] = flows_.try_emplace(flow, from);
  if (fresh) return;
  if (found->second == from) {
    repeated_++;
    return;
  }
  doubles_++;
  if (examples_.size() >= examples_max) return;
  uint16_t port = 0;
  std::memcpy(&port, tcp + 2, sizeof port);
  examples_.push_back("client port " + std::to_string(ntohs(port)) + " answered by " +
                      mac_text(found->second) + " and " + mac_text(from));
}

void Sniffer::note_arp(Mac from, const uint8_t* arp) {
  // Operation 2 is a reply (RFC 826).
  if (arp[6] != 0 || arp[7] != 2) return;
  arp_by_mac_[from]++;
  char claimed[INET_ADDRSTRLEN];
  arp_by_address_[inet_ntop(AF_INET, arp + 14, claimed, sizeof claimed)][from]++;
}

void Sniffer::take(const uint8_t* frame, size_t length) {
  if (length < 14 + 28) return;
  Mac from = mac_of(frame + 6);
  auto type = static_cast<uint16_t>(frame[12] << 8 | frame[13]);
  const uint8_t* ip = frame + 14;
  if (type == ETHERTYPE_ARP) return note_arp(from, ip);
  size_t head = 0;
  size_t addresses = 0;
  size_t size = 0;
  uint8_t proto = 0;
  if (type == ETHERTYPE_IP) {
    if ((ip[6] & 0x1f) != 0 || ip[7] != 0) return;
    head = static_cast<size_t>(ip[0] & 15) * 4;
    addresses = 12;
    size = 8;
    proto = ip[9];
  } else if (type == ETHERTYPE_IPV6 && length >= 14 + 40) {
    head = 40;
    addresses = 8;
    size = 32;
    proto = ip[6];
  }
  if (proto == IPPROTO_TCP && length >= 14 + head + 20) {
    take_tcp(from, ip + addresses, size, ip + head);
  } else if (proto == IPPROTO_UDP) {
    udp_++;
    udp_by_mac_[from]++;
    note_answer(from);
  }
}

uint64_t micros(const timespec& time) {
  return static_cast<uint64_t>(time.tv_sec) * 1000000 + static_cast<uint64_t>(time.tv_nsec) / 1000;
}

// Returns the arrival time of a frame on CLOCK_BOOTTIME. The kernel's timestamps are in wall time.
uint64_t arrival_us(msghdr& message) {
  uint64_t now = now_us();
  for (cmsghdr* part = CMSG_FIRSTHDR(&message); part != nullptr;
       part = CMSG_NXTHDR(&message, part)) {
    if (part->cmsg_level != SOL_SOCKET || part->cmsg_type != SCM_TIMESTAMPNS) continue;
    timespec stamp{};
    timespec wall{};
    std::memcpy(&stamp, CMSG_DATA(part), sizeof stamp);
    clock_gettime(CLOCK_REALTIME, &wall);
    return micros(wall) > micros(stamp) ? now - (micros(wall) - micros(stamp)) : now;
  }
  return now;
}

void Sniffer::take_batch() {
  uint8_t frame[256];
  alignas(cmsghdr) char control[128];
  for (int i = 0; i < 512; i++) {
    sockaddr_ll from{};
    iovec data{frame, sizeof frame};
    msghdr message{};
    message.msg_name = &from;
    message.msg_namelen = sizeof from;
    message.msg_iov = &data;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;
    const uint64_t asked_us = now_us();
    ssize_t got = recvmsg(fd_.get(), &message, 0);
    // Time advances only as far as the frames have been read, in case this program is late.
    at_us_ = got > 0 ? arrival_us(message) : asked_us;
    unanswered_ += open_syns_.expire(at_us_);
    if (got <= 0) return;
    to_us_ = from.sll_pkttype == PACKET_HOST;
    from_us_ = from.sll_pkttype == PACKET_OUTGOING;
    take(frame, static_cast<size_t>(got));
  }
}

std::string counts(const std::unordered_map<Mac, uint64_t>& map) {
  std::string out = "{";
  for (const auto& [mac, count] : map) {
    if (out.size() > 1) out += ",";
    out += quote(mac_text(mac)) + ":" + std::to_string(count);
  }
  return out + "}";
}

std::string Sniffer::stats() {
  tpacket_stats kernel{};
  socklen_t size = sizeof kernel;
  // Reading the statistics resets them in the kernel.
  if (getsockopt(fd_.get(), SOL_PACKET, PACKET_STATISTICS, &kernel, &size) == 0) {
    lost_ += kernel.tp_drops;
  }
  std::string examples;
  for (const std::string& example : examples_) {
    examples += (examples.empty() ? "" : ",") + quote(example);
  }
  std::string claims;
  for (const auto& [address, senders] : arp_by_address_) {
    claims += (claims.empty() ? "" : ",") + quote(address) + ":" + counts(senders);
  }
  return "\"at_us\":" + std::to_string(now_us()) +
         ",\"last_us_by_mac\":" + counts(last_us_by_mac_) +
         ",\"syn_acks\":" + std::to_string(syn_acks_) +
         ",\"repeated\":" + std::to_string(repeated_) + ",\"doubles\":" + std::to_string(doubles_) +
         ",\"unanswered\":" + std::to_string(unanswered_) +
         ",\"resets\":" + std::to_string(resets_) +
         ",\"late_resets\":" + std::to_string(late_resets_) + ",\"udp\":" + std::to_string(udp_) +
         ",\"forgotten\":" + std::to_string(forgotten_) + ",\"lost\":" + std::to_string(lost_) +
         ",\"syn_acks_by_mac\":" + counts(syn_acks_by_mac_) +
         ",\"udp_by_mac\":" + counts(udp_by_mac_) + ",\"arp_by_mac\":" + counts(arp_by_mac_) +
         ",\"arp_by_address\":{" + claims + "},\"examples\":[" + examples + "]}";
}

bool Sniffer::obey() {
  std::vector<Command> list;
  bool open = commands_.read(list);
  for (const Command& command : list) {
    write_line("{\"re\":" + quote(command.id) + "," + stats());
    if (command.verb == "mark") clear();
    if (command.verb == "stop") return false;
  }
  return open;
}

// Attaches a kernel filter that accepts ARP, UDP, and TCP with SYN, FIN or RST, but only SYNs among
// the outgoing frames. It does not recognise IPv6 packets with extension headers.
void attach_filter(int fd) {
  constexpr auto packet_type = static_cast<uint32_t>(SKF_AD_OFF + SKF_AD_PKTTYPE);
  sock_filter code[] = {
      /* 0 */ {BPF_LD | BPF_H | BPF_ABS, 0, 0, 12},
      /* 1 */ {BPF_JMP | BPF_JEQ | BPF_K, 14, 0, ETHERTYPE_ARP},
      /* 2 */ {BPF_JMP | BPF_JEQ | BPF_K, 7, 0, ETHERTYPE_IPV6},
      /* 3 */ {BPF_JMP | BPF_JEQ | BPF_K, 0, 15, ETHERTYPE_IP},
      /* 4 */ {BPF_LD | BPF_B | BPF_ABS, 0, 0, 23},
      /* 5 */ {BPF_JMP | BPF_JEQ | BPF_K, 10, 0, IPPROTO_UDP},
      /* 6 */ {BPF_JMP | BPF_JEQ | BPF_K, 0, 12, IPPROTO_TCP},
      /* 7 */ {BPF_LDX | BPF_B | BPF_MSH, 0, 0, 14},
      /* 8 */ {BPF_LD | BPF_B | BPF_IND, 0, 0, 14 + 13},
      /* 9 */ {BPF_JMP | BPF_JA, 0, 0, 4},
      /* 10, IPv6 */ {BPF_LD | BPF_B | BPF_ABS, 0, 0, 20},
      /* 11 */ {BPF_JMP | BPF_JEQ | BPF_K, 4, 0, IPPROTO_UDP},
      /* 12 */ {BPF_JMP | BPF_JEQ | BPF_K, 0, 6, IPPROTO_TCP},
      /* 13 */ {BPF_LD | BPF_B | BPF_ABS, 0, 0, 14 + 40 + 13},
      /* 14, flags */ {BPF_JMP | BPF_JSET | BPF_K, 3, 0, TH_SYN},
      /* 15 */ {BPF_JMP | BPF_JSET | BPF_K, 0, 3, TH_FIN | TH_RST},
      /* 16, direction */ {BPF_LD | BPF_W | BPF_ABS, 0, 0, packet_type},
      /* 17 */ {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, PACKET_OUTGOING},
      /* 18 */ {BPF_RET | BPF_K, 0, 0, 256},
      /* 19 */ {BPF_RET | BPF_K, 0, 0, 0},
  };
  sock_fprog program{sizeof code / sizeof code[0], code};
  require(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0, "filter");
}

Fd open_capture(const std::string& device) {
  Fd fd(socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  require(fd.valid(), "packet socket");
  int on = 1;
  int bytes = 32 << 20;
  attach_filter(fd.get());
  setsockopt(fd.get(), SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof on);
  setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes);
  sockaddr_ll address{};
  address.sll_family = AF_PACKET;
  address.sll_protocol = htons(ETH_P_ALL);
  address.sll_ifindex = static_cast<int>(if_nametoindex(device.c_str()));
  require(address.sll_ifindex != 0, "device " + device);
  require(bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0, "bind");
  return fd;
}

}  // namespace

// lab_tool sniff DEVICE
// Answers the commands `stats`, `mark` (returns the figures and starts counting again) and `stop`.
int run_sniff(const Args& args) {
  if (args.size() != 1) die("usage: sniff DEVICE");
  Sniffer sniffer(open_capture(args[0]));
  while (true) {
    pollfd wait[2] = {{sniffer.fd(), POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    if (poll(wait, 2, -1) < 0 && errno != EINTR) die("poll", errno);
    sniffer.take_batch();
    if (wait[1].revents != 0 && !sniffer.obey()) return 0;
  }
}

}  // namespace holdfast::lab
