#include "link/frames.h"
#include "test/fuzz/input.h"

/**
 * Reads arbitrary frames as answers to ARP and neighbour discovery: unchanged, and as damaged
 * announcements with further options and a valid checksum.
 */
using namespace holdfast::link;
using namespace holdfast::fuzzing;

namespace {

void check(std::span<const uint8_t> bytes, const Address& address) {
  // The copy has exactly this size, so that a read beyond its end is detected.
  const std::vector<uint8_t> frame(bytes.begin(), bytes.end());
  const auto claim = claimant(frame.data(), frame.size(), address);
  const auto answer = answerer(frame.data(), frame.size(), address, address);
  must(!answer || answer == claim, "every answer is a claim");
  const auto contains = [&](const uint8_t* part, size_t size) {
    return memmem(frame.data(), frame.size(), part, size) != nullptr;
  };
  if (!claim) return;
  must(contains(claim->data(), claim->size()), "the MAC comes from the frame");
  must(contains(address.bytes.data(), address.size()), "a claim names the address");
}

void correct_checksum(std::vector<uint8_t>& frame) {
  constexpr size_t ip6 = 14, body = ip6 + 40;
  const size_t length = std::min<size_t>(frame[ip6 + 4] << 8 | frame[ip6 + 5], frame.size() - body);
  frame[body + 2] = frame[body + 3] = 0;
  const uint16_t sum = icmp6_checksum(&frame[ip6], &frame[body], length);
  frame[body + 2] = static_cast<uint8_t>(sum >> 8);
  frame[body + 3] = static_cast<uint8_t>(sum);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr Mac mac = {2, 0, 0, 0, 0, 1};
  for (const bool is_ip6 : {false, true}) {
    const Address address = parse_address(is_ip6 ? "2001:db8::1" : "192.0.2.1");
    check({data, size}, address);
    Input input(data, size);
    const Frame valid = (is_ip6 ? unsolicited_na : gratuitous_arp)(mac, mac, address, true);
    std::vector<uint8_t> frame(valid.bytes, valid.bytes + valid.size);
    const size_t cut = input.take<uint8_t>();
    damage(frame, input);
    for (const uint8_t byte : input.bytes(size)) frame.push_back(byte);
    if (is_ip6) correct_checksum(frame);
    check(frame, address);
    check({frame.data(), std::min(cut, frame.size())}, address);
  }
  return 0;
}
