/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Finds the place of a packet: its rule, table and bucket. Also defines the verdict, which other
 * files fill in.
 */
#ifndef HOLDFAST_FARM_PLACE_BPF_H
#define HOLDFAST_FARM_PLACE_BPF_H

enum farm_action { FARM_PASS, FARM_ACCEPT, FARM_DROP, FARM_FORWARD, FARM_ANSWER, FARM_TUNNEL };

struct farm_verdict {
  __u8 action;
  __u8 reason;
  __u8 rule; /* FARM_NONE if no rule matched */
  __u8 vip;
  __u8 node;   /* FARM_FORWARD: the receiving server */
  __u8 second; /* FARM_FORWARD: send the frame as a question */
  __u16 view;  /* view to put into the question */
};

/*
 * The place of a flow, packed into one word: bucket | table << 12 | flags << 16 | rule << 24 | vip
 * << 32 | directed mode << 40 | dynamic port << 41.
 */
#define FARM_PLACE_BUCKET(p) ((p) & (FARM_BUCKETS - 1))
#define FARM_PLACE_TABLE(p) (((p) >> 12) & (FARM_TABLES - 1))
#define FARM_PLACE_FLAGS(p) (((p) >> 16) & 0xff)
#define FARM_PLACE_RULE(p) (((p) >> 24) & 0xff)
#define FARM_PLACE_VIP(p) (((p) >> 32) & (FARM_VIPS - 1))
#define FARM_PLACE_DIRECTED (1ull << 40)
#define FARM_PLACE_DYNAMIC (1ull << 41)
#define FARM_NOWHERE (~0ull)   /* to a VIP, but no rule matches */
#define FARM_ELSEWHERE (~1ull) /* not to a VIP */

/* A rule's proto, hash, table and index in one word. */
#define FARM_RULE_HASH(word) (((word) >> 8) & 0xff)
#define FARM_RULE_TABLE(word) (((word) >> 16) & 0xff)
#define FARM_RULE_INDEX(word) ((word) >> 24)
#define FARM_NO_RULE 0u /* unambiguous, since no rule has protocol 0 */

/*
 * Returns the word of the first rule for this VIP, protocol and port (for any port, if `portless`).
 * The word is read from memory, so that the verifier assumes nothing about it and checks the
 * following code once instead of once per rule.
 */
static __always_inline __u32 farm_rule_of(const struct farm_config* c, __u32 vip, __u8 proto,
                                          __u16 port, bool portless) {
  __u32 count = c->rule_count;
  for (__u32 i = 0; i < FARM_RULES && i < count; i++) {
    const struct farm_rule* r = &c->rules[i];
    __u32 word = *(const __u32*)&r->proto;
    if ((__u8)word != proto || !(r->vip_mask & (1u << vip))) continue;
    if (portless || (port >= r->port_low && port <= r->port_high)) return word;
  }
  return FARM_NO_RULE;
}

static __always_inline __u64 farm_pack_place(const struct farm_config* c, __u32 side, __u32 vip,
                                             __u32 rule, __u32 table, __u32 bucket) {
  table &= FARM_TABLES - 1;
  __u32 flags = c->flags[table][bucket];
  __u64 place = bucket | (table << 12) | ((__u64)rule << 24) | ((__u64)vip << 32) |
                ((__u64)c->vips[vip].mode << 40);
  if (flags & (FARM_HEIR | FARM_BOUND)) {
    flags = farm_standby_flags(side, vip, table, bucket, flags) & 0xff;
  }
  return place | flags << 16;
}

static __always_inline __u32 farm_hash_of(const struct farm_config* c, const struct farm_flow* f,
                                          __u16 extra) {
  return f->meta.family == 4 ? farm_bucket4(c->hash_key, f->src[0], extra)
                             : farm_bucket6(c->hash_key, f->src, extra);
}

__attribute__((noinline)) bool farm_has_proof(const struct farm_flow* f) {
  if (!f) return false;
  return (f->tag >> 16 & (FARM_BUCKETS - 1)) == farm_hash_of(&farm.config[f->meta.side & 1], f, 0);
}

static __always_inline bool farm_is_probe(const struct farm_flow* f) {
  return (f->tag & FARM_PROBE_TAG_MASK) == FARM_PROBE_TAG && farm_has_proof(f);
}

/* A path probe has only one address, so it names a bucket to reach each server in turn. */
static __always_inline __u32 farm_bucket_of(const struct farm_config* c, const struct farm_flow* f,
                                            __u16 extra) {
  __u32 bucket = farm_is_probe(f) ? f->tag : farm_hash_of(c, f, extra);
  FARM_IN_REGISTER(bucket);
  return bucket & (FARM_BUCKETS - 1);
}

/*
 * Returns the place of a flow, or FARM_NOWHERE if no rule matches. This is a separate function so
 * that the verifier checks it once, and not once for each path that leads here.
 *
 * All fragments of a UDP or ICMP packet, including the first, use the first rule for their
 * protocol, whatever its ports, and are hashed by address only. Thus all servers agree on every
 * fragment without remembering anything.
 */
__attribute__((noinline)) __u64 farm_place(const struct farm_flow* f) {
  if (!f) return FARM_NOWHERE;
  const struct farm_config* c = &farm.config[f->meta.side & 1];
  __u32 vip = f->meta.vip & (FARM_VIPS - 1);
  __u8 proto = f->meta.proto;
  bool portless = proto == IPPROTO_ICMP ||
                  (proto == IPPROTO_UDP && f->meta.fragment != FARM_WHOLE) ||
                  f->meta.fragment == FARM_LATER;
  __u32 rule = farm_rule_of(c, vip, proto, bpf_ntohs(f->dport), portless);
  __u16 extra = 0;
  if (rule == FARM_NO_RULE) {
    __u32 table = c->vips[vip].echo_table;
    __u32 any_proto = c->vips[vip].any_proto;
    __u64 dynamic = c->vips[vip].dynamic_ports * FARM_PLACE_DYNAMIC;
    FARM_IN_REGISTER(any_proto); /* reads it here, where the verifier knows the bound of `vip` */
    FARM_IN_REGISTER(dynamic);
    if (proto != IPPROTO_TCP) dynamic = 0;
    if ((proto != IPPROTO_ICMP && !any_proto && !dynamic) || table == FARM_NONE)
      return FARM_NOWHERE;
    return farm_pack_place(c, f->meta.side, vip, FARM_NONE, table, farm_bucket_of(c, f, 0)) |
           dynamic;
  }
  if (FARM_RULE_HASH(rule) == FARM_ON_PORT && !portless) extra = f->sport;
  if (FARM_RULE_HASH(rule) == FARM_ON_IPID) extra = f->ipid;
  /* The counters of a rule tell whether there are clients, so they leave out probes. */
  __u32 index = farm_is_probe(f) ? FARM_NONE : FARM_RULE_INDEX(rule);
  return farm_pack_place(c, f->meta.side, vip, index, FARM_RULE_TABLE(rule),
                         farm_bucket_of(c, f, extra));
}

/*
 * Does the same as farm_place for whole TCP and UDP packets over IPv4 without options, and also
 * looks up the VIP. The caller has checked that `ip` and the ports are within the packet. The
 * fields are read only where they are needed, because keeping them on the stack would delay the
 * hash.
 */
static __always_inline __u64 farm_place4(__u32 side, const struct iphdr* ip) {
#if defined(TARGET_arm64)
  /* Only an address that depends on `side` keeps these loads behind that of `side`. */
  const struct farm_config* c = &farm.config[side & 1];
#else
  /*
   * This branch is always predicted correctly, whereas a multiplication would delay everything
   * after it.
   */
  const struct farm_config* c = side & 1 ? &farm.config[1] : &farm.config[0];
#endif
  FARM_IN_REGISTER(c); /* otherwise, each field access gets its own branch */
  const struct farm_ports* ports = (const void*)(ip + 1);
  __u32 to = ip->daddr;
  __u32 vip = c->vip4[0] == to && to != 0 ? 1 : farm_vip_of4(side, to);
  if (!vip) return FARM_ELSEWHERE;
  vip = (vip - 1) & (FARM_VIPS - 1);
  __u32 rule = farm_rule_of(c, vip, ip->protocol, bpf_ntohs(ports->dest), false);
  if (rule == FARM_NO_RULE) return FARM_NOWHERE;
  __u16 extra = 0;
  if (FARM_RULE_HASH(rule) == FARM_ON_PORT) extra = ports->source;
  if (FARM_RULE_HASH(rule) == FARM_ON_IPID) extra = ip->id;
  return farm_pack_place(c, side, vip, FARM_RULE_INDEX(rule), FARM_RULE_TABLE(rule),
                         farm_bucket4(c->hash_key, ip->saddr, extra));
}

#endif
