/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Definitions shared by the tunnel's BPF programs and their loader. The maps are never pinned, so
 * only tunnel_probe is seen by other versions.
 */
#ifndef HOLDFAST_TUNNEL_ABI_H
#define HOLDFAST_TUNNEL_ABI_H

#include "farm_abi.h"

/* An IPv6 address, or an IPv4 address in the form ::ffff:a.b.c.d. */
struct tunnel_addr {
  __u32 words[4];
};

struct tunnel_ends {
  struct tunnel_addr local;
  struct tunnel_addr remote;
};

struct tunnel_settings {
  __u32 vni;
  /* The destination MAC of all frames in the tunnel. Like the VNI, it derives from a secret. */
  __u8 token[6];
  __u8 unused[2];
  struct tunnel_ends to[FARM_NODES]; /* all zero for a node that cannot be reached */
};

/* Another server on one network. Its key is its address there. */
struct tunnel_path {
  struct tunnel_ends ends;
  __u32 node;
  __u32 echoed[2]; /* the last rounds in which a small and a full probe have come back */
};

/* The network card of a VIP. Its key is the VIP. */
struct tunnel_card {
  __u32 index;
  __u8 mac[6];
  __u8 unused[2];
};

/* The EtherType that IEEE 802 reserves for local use. */
#define TUNNEL_PROBE_TYPE 0x88b5

/* Follows the Ethernet header. src/native/tunnel.ts writes it. */
struct tunnel_probe {
  __u32 round;
  __u8 is_full;
  __u8 is_echo;
  __u8 unused[2];
};

#endif
