/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Definitions shared by the filter's BPF program and its loader: the layout of the mapped
 * configuration, the limits and the counters. src/native/filter-abi.ts mirrors them, and a test
 * compares the two.
 *
 * Hosts are little-endian (checked at build time). Addresses and ports are in network order.
 */
#ifndef HOLDFAST_FARM_ABI_H
#define HOLDFAST_FARM_ABI_H

#include <linux/types.h>

#define FARM_MAGIC 0x4d524146u /* "FARM" */
#define FARM_ABI 7u

#define FARM_BUCKETS 4096u
#define FARM_TABLES 16u
#define FARM_RULES 64u
#define FARM_VIPS 32u
#define FARM_NODES 64u
#define FARM_LEASES 64u
/* Number of entries in the map that remembers where the first fragment of each TCP packet went. */
#define FARM_FRAGMENTS 1024u
/* Number of entries in the map of connections about which not to ask other servers again yet. */
#define FARM_NOTED 4096u
/* Number of entries in the maps of UDP sessions: established ones, and new ones. */
#define FARM_LASTING 65536u
#define FARM_FLEETING 16384u
#define FARM_REASONS_TEXT 1024u
/* Stands for "no node", "no table" or "no rule". */
#define FARM_NONE 255u

/*
 * A path probe names its bucket by a tag of 32 bits: FARM_PROBE_TAG | proof << 16 | bucket. The
 * proof is the bucket of the packet's source address, which only the cluster's key reveals.
 */
#define FARM_PROBE_TAG 0xf000b000u
#define FARM_PROBE_TAG_MASK 0xf000f000u

/*
 * Between the filter and the tunnel, node n has the MAC 06:68:66:76:78:n, here as a little-endian
 * word. It never appears on a cable, and needs no knowledge of the other server's cards.
 */
#define FARM_TUNNEL_MAC(node) (0x7876666806ull | (__u64)(node) << 40)
#define FARM_IS_TUNNEL_MAC(mac) (((mac)&0xffffffffffull) == FARM_TUNNEL_MAC(0))
#define FARM_TUNNEL_NODE(mac) ((mac) >> 40 & (FARM_NODES - 1))

/* Flags of a bucket on this node. */
#define FARM_OWN 1u
#define FARM_HOLD 2u
/* With FARM_HOLD but without FARM_OWN: this node is the next owner, and accepts relayed SYNs. */
#define FARM_QUIET 4u
/* UDP sessions stay with their server, as TCP connections do. */
#define FARM_SESSIONS 8u
/* This node inherits the bucket if its owner is lost. The bucket has no other flag. */
#define FARM_HEIR 16u
/* An own bucket that is not answered while a promise under another view lasts... */
#define FARM_BOUND 32u
/* ...unless that view is farm_config.pledged, in which this node owned or inherited it. */
#define FARM_KEPT 64u
/* A held bucket whose SYNs this node relays to farm_config.owner. */
#define FARM_RELAY 128u

/* Values of farm_vip.mode. */
#define FARM_INVISIBLE 0u
#define FARM_DIRECTED 1u

/* Values of farm_rule.hash. */
#define FARM_ON_ADDR 0u
#define FARM_ON_PORT 1u
#define FARM_ON_IPID 2u

struct farm_vip {
  __u8 farm_mac[6]; /* answered by ARP and ND: the farm MAC; in directed mode, this node's */
  __u8 mode;
  __u8 lease_slot;
  __u8 arp_table;  /* table that decides who answers ARP and ND; FARM_NONE: all live nodes */
  __u8 echo_table; /* table for ICMP that matches no rule; FARM_NONE: drop it */
  __u8 any_proto;  /* 1: echo_table also decides about all other protocols */
  /* 1: echo_table also decides about TCP that matches no rule (farm_dynamic.bpf.h). */
  __u8 dynamic_ports;
  __u8 tunnelled; /* 1: frames for other servers go through the tunnel (tunnel.bpf.c) */
  __u8 unused[3];
};

/* The first matching rule decides. The last four bytes are read as one word. */
struct farm_rule {
  __u32 vip_mask; /* bit n = farm_config.vips[n] */
  __u16 port_low; /* host order */
  __u16 port_high;
  __u8 proto; /* IPPROTO_TCP, IPPROTO_UDP, IPPROTO_ICMP (which also stands for ICMPv6) */
  __u8 hash;
  __u8 table;
  __u8 index; /* index of this rule, set by the loader */
};

struct farm_mac {
  __u8 mac[6];
  __u8 known;
  __u8 unused;
};

/*
 * One complete configuration. The tables have one array per field, so that a packet for another
 * server only touches one byte of one bucket.
 */
struct farm_config {
  __u64 hash_key[2];
  __u8 mac[6]; /* MAC of the device */
  __u8 me;
  __u8 vip_count;
  __u8 rule_count;
  __u8 table_count;
  __u16 tunnel_mtu;   /* the largest packet of a client that fits into the tunnel; 0: no tunnel */
  __u32 tunnel_index; /* its device */
  __u32 vip4[FARM_VIPS];    /* 0 if the VIP is IPv6 */
  __u64 vip6[FARM_VIPS][2]; /* 0 if the VIP is IPv4 */
  struct farm_vip vips[FARM_VIPS];
  struct farm_rule rules[FARM_RULES];
  struct farm_mac macs[FARM_NODES];
  /*
   * Identifies a table across configurations, and the period during which this server has been in
   * the farm. UDP sessions that it remembers are valid as long as this value does not change. 0
   * means that it remembers none.
   */
  __u64 stay[FARM_TABLES];
  __u16 view[FARM_TABLES];    /* tag of the view; servers with the same view have equal tags */
  __u16 pledged[FARM_TABLES]; /* tag of the last view under which this server could vote */
  __u8 flags[FARM_TABLES][FARM_BUCKETS];
  __u8 owner[FARM_TABLES][FARM_BUCKETS];
  __u8 holder[FARM_TABLES][FARM_BUCKETS]; /* the next server that may have the socket */
};

/*
 * The kernel does not track UDP connections, so the filter remembers UDP sessions itself. Only the
 * owner of a bucket can start a session. A session ends after some time without packets, as in
 * Linux's conntrack: 30 s, or 120 s once it has lasted for 2 s.
 */
struct farm_session_key {
  __u32 src[4]; /* in network order; IPv4 uses the first word only */
  __u32 dst[4];
  __u16 sport;
  __u16 dport;
};

struct farm_session {
  __u64 first_ns; /* CLOCK_BOOTTIME */
  __u64 last_ns;
};

#define FARM_SESSION_LASTS_NS 2000000000ull
#define FARM_FLEETING_IDLE_NS 30000000000ull
#define FARM_LASTING_IDLE_NS 120000000000ull
/* farm_state.since counts in steps of 17 ms, so that 32 bits last for more than two years. */
#define FARM_SINCE_SHIFT 24
#define FARM_SINCE_NEVER 0xffffffffu

/*
 * Returns whether a session is still valid. `since` is the value for the session's bucket: a
 * session last seen before that may belong to another server by now.
 */
static inline __attribute__((always_inline)) int farm_session_lives(const struct farm_session* s,
                                                                    __u64 now_ns, __u32 since) {
  __u64 idle = s->last_ns - s->first_ns < FARM_SESSION_LASTS_NS ? FARM_FLEETING_IDLE_NS
                                                                : FARM_LASTING_IDLE_NS;
  return (s->last_ns >> FARM_SINCE_SHIFT) > since && now_ns < s->last_ns + idle;
}

/*
 * The last other host that claimed a VIP of directed mode. The BPF program writes this, `at_ns`
 * after `mac`.
 */
struct farm_claim {
  __u64 at_ns; /* CLOCK_BOOTTIME; 0 = no claim */
  __u8 mac[6];
  __u8 unused[2];
};

/* The mapped memory: two configurations, and the word that selects the active one. */
struct farm_state {
  __u32 magic;
  __u32 abi;
  __u64 object_hash; /* hash of the object file of the attached programs */
  __u64 flipped_ns;  /* CLOCK_BOOTTIME of the last flip */
  __u32 side;        /* active configuration (0 or 1); only this changes while programs run */
  __u32 commits;
  /* Why no better hook is used, one sentence per line, for a process that adopts this state. */
  char reasons[FARM_REASONS_TEXT];
  struct farm_config config[2];
  /*
   * For each configuration, table and bucket: since when this server has owned or held it without
   * interruption, as CLOCK_BOOTTIME >> FARM_SINCE_SHIFT. Filled in by the loader.
   */
  __u32 since[2][FARM_TABLES][FARM_BUCKETS];
  /* By the VIP's index in the configuration that was active at that time. */
  struct farm_claim claims[FARM_VIPS];
};

/* X(name, what it counts). The order is part of the ABI, and the names are metric labels. */
#define FARM_REASONS(X)                                                                \
  X(accepted_own, "bucket owned by this server")                                       \
  X(accepted_hold, "bucket moved away, but this server has the socket")                \
  X(accepted_quiet, "bucket just received, and this server has the socket")            \
  X(accepted_cookie, "a valid SYN cookie of this server")                              \
  X(accepted_orphan, "no server has the connection: reset by the stack")               \
  X(accepted_fragment, "later fragment of a TCP packet accepted before")               \
  X(accepted_neighbour, "neighbour resolution answered to the VIP")                    \
  X(dropped_foreign, "another server answers")                                         \
  X(dropped_quiet, "bucket just received, connection unknown, its holder may have it") \
  X(dropped_copy, "asked about a connection that is here: the packet itself came too") \
  X(dropped_no_rule, "traffic to a VIP that no rule names")                            \
  X(dropped_lease, "lease lapsed")                                                     \
  X(dropped_malformed, "header truncated or nonsensical")                              \
  X(dropped_fragment, "later fragment of an unknown TCP packet")                       \
  X(dropped_neighbour, "ARP or ND about a VIP that another server answers")            \
  X(dropped_hop_guard, "forwarded by a server before, not to be forwarded again")      \
  X(dropped_not_mine, "directed mode: frame for another MAC")                          \
  X(dropped_no_mac, "directed mode: MAC of the owner unknown")                         \
  X(forwarded_owner, "sent on to the owner, or to the next one")                       \
  X(forwarded_holder, "connection unknown: the next server that may have it is asked") \
  X(answered_arp, "ARP request answered")                                              \
  X(answered_nd, "neighbour solicitation answered")                                    \
  X(egress_rewritten, "own MAC replaced by the farm MAC in ARP or ND sent")            \
  X(egress_lease, "packet from a VIP held back, lease lapsed")                         \
  X(accepted_relayed, "SYN from another server, while the bucket changes hands")

#define FARM_REASON_ID(name, text) FARM_REASON_##name,
enum farm_reason { FARM_REASONS(FARM_REASON_ID) FARM_REASON_COUNT };
#undef FARM_REASON_ID

/* Each CPU has its own counters. */
struct farm_counters {
  __u64 reasons[FARM_REASON_COUNT];
  struct {
    __u64 accepted;
    __u64 dropped;
  } rules[FARM_RULES];
};

#endif
