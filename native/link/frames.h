#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "link/address.h"

namespace holdfast::link {

/**
 * An Ethernet frame that is ready to be sent. The largest one built here is a neighbour
 * advertisement of 86 bytes.
 */
struct Frame {
  uint8_t bytes[96] = {};
  size_t size = 0;
};

/**
 * Builds a gratuitous ARP (the "announcement" of RFC 5227; RFC 5944, 4.6), whose sender and target
 * protocol address are both `address`. The frame's Ethernet source is `device`, not `mac`, so that
 * switches never learn a port for a farm MAC. `reply` selects the operation, because some equipment
 * only accepts one of the two.
 */
Frame gratuitous_arp(const Mac& device, const Mac& mac, const Address& address, bool reply);

/**
 * Builds an ARP probe (RFC 5227, 2.1.1), which asks for `address` without claiming an address
 * itself.
 */
Frame arp_probe(const Mac& device, const Address& address);

/**
 * Builds an ARP request for `target` with the sender `from` at `device`. The host that has `target`
 * learns the sender's address from the request (RFC 826, "Packet Reception") and answers to it.
 */
Frame arp_question(const Mac& device, const Address& from, const Address& target);

/**
 * Builds an unsolicited neighbour advertisement to all nodes (RFC 4861, 7.2.6), with the Override
 * flag, without the Solicited flag, and with the target's link-layer address.
 */
Frame unsolicited_na(const Mac& device, const Mac& mac, const Address& address, bool router);

/**
 * Builds a neighbour solicitation from ::, as used for duplicate address detection (RFC 4862,
 * 5.4.2).
 */
Frame ns_probe(const Mac& device, const Address& address);

/**
 * Builds a neighbour solicitation for `target` from `from`, with the source link-layer address (RFC
 * 4861, 4.3).
 */
Frame ns_question(const Mac& device, const Address& from, const Address& target);

/**
 * Returns the MAC that claims `address` in this frame. In an ARP packet with `address` as the
 * sender, this is the sender's MAC. In a neighbour advertisement for `address`, it is the target
 * link-layer address, or else the source MAC. Returns nothing for all other frames, including
 * malformed ones.
 */
std::optional<Mac> claimant(const uint8_t* frame, size_t size, const Address& address);

/**
 * Like claimant(), but only accepts a frame that answers a request from `asker`: an ARP reply, or a
 * neighbour advertisement sent to it.
 */
std::optional<Mac> answerer(const uint8_t* frame, size_t size, const Address& address,
                            const Address& asker);

/** Returns the checksum of `body` with the pseudo-header of IPv4 or IPv6 (RFC 9293, 3.1). */
uint16_t checksum(std::span<const uint8_t> from, std::span<const uint8_t> to, uint8_t protocol,
                  std::span<const uint8_t> body);

/**
 * Returns the ICMPv6 checksum, including the pseudo-header (RFC 8200, 8.1), of the `size` bytes in
 * `body`.
 */
uint16_t icmp6_checksum(const uint8_t* ip6, const uint8_t* body, size_t size);

}  // namespace holdfast::link
