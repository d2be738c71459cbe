/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Communication between servers: frames that are forwarded to their owner, and questions to servers
 * that may have a connection. See "Hops" and "Questions" in docs/internals/filter.md.
 */
#ifndef HOLDFAST_FARM_ASK_BPF_H
#define HOLDFAST_FARM_ASK_BPF_H

/* Returns the id of the other server that has this MAC, or FARM_NONE. */
__attribute__((noinline)) __u32 farm_peer_of(__u32 side, __u64 mac) {
  const struct farm_config* c = &farm.config[side & 1];
  if (FARM_IS_TUNNEL_MAC(mac)) return FARM_TUNNEL_NODE(mac);
  for (__u32 i = 0; i < FARM_NODES; i++) {
    if (*(const __u64*)&c->macs[i] == mac) return i == c->me ? FARM_NONE : i;
  }
  return FARM_NONE;
}

static __always_inline bool farm_is_tunnelled(const struct farm_config* c, __u64 vip) {
  FARM_IN_REGISTER(vip); /* keeps the mask here, as in farm_count */
  return c->vips[vip & (FARM_VIPS - 1)].tunnelled;
}

/* Returns whether frames of this place can be sent to another server. */
static __always_inline bool farm_can_send(const struct farm_config* c, __u64 place, __u32 to) {
  return c->macs[to].known || farm_is_tunnelled(c, FARM_PLACE_VIP(place));
}

static __always_inline void farm_drop(struct farm_verdict* v, __u8 reason) {
  v->action = FARM_DROP;
  v->reason = reason;
}

static __always_inline void farm_accept(struct farm_verdict* v, __u8 reason) {
  v->action = FARM_ACCEPT;
  v->reason = reason;
}

static __always_inline __u64 farm_mac_at(const __u8* p) {
  return (__u64) * (const __u16*)p | (__u64) * (const __u16*)(p + 2) << 16 |
         (__u64) * (const __u16*)(p + 4) << 32;
}

static __always_inline bool farm_from_peer(const struct farm_flow* f, const __u8* eth) {
  return farm_peer_of(f->meta.side, farm_mac_at(eth + 6) | 1ull << 48) != FARM_NONE;
}

/*
 * Forwards the frame to the bucket's owner (directed mode, or a relayed SYN), or, if `second`,
 * sends it as a question to the next server that may have the socket. A frame whose source MAC is
 * another server's has already been forwarded, and is never forwarded to an owner again. See "Hops"
 * in docs/internals/filter.md.
 */
static __always_inline void farm_forward(const struct farm_config* c, void* data, void* end,
                                         const struct farm_flow* f, __u64 place, bool second,
                                         struct farm_verdict* v) {
  __u8* eth = farm_at(data, end, 0, sizeof(struct ethhdr));
  if (!eth) return farm_drop(v, FARM_REASON_dropped_malformed);
  if (!second && farm_from_peer(f, eth)) return farm_drop(v, FARM_REASON_dropped_hop_guard);
  __u32 table = FARM_PLACE_TABLE(place);
  __u32 bucket = FARM_PLACE_BUCKET(place);
  __u32 to = second ? c->holder[table][bucket] : c->owner[table][bucket];
  if (to >= FARM_NODES || to == c->me) {
    return farm_drop(v, second ? FARM_REASON_dropped_quiet : FARM_REASON_dropped_foreign);
  }
  if (!farm_can_send(c, place, to)) return farm_drop(v, FARM_REASON_dropped_no_mac);
  v->action = FARM_FORWARD;
  v->reason = second ? FARM_REASON_forwarded_holder : FARM_REASON_forwarded_owner;
  v->node = to;
  v->second = second;
  v->view = c->view[table];
}

/*
 * Returns whether this server accepts a SYN for a bucket that changes hands, although it does not
 * own it. In invisible mode, all servers have seen the SYN, so only the owner may decide who gets
 * it. In directed mode, no other server has a copy, so either of the two may accept it.
 */
static __always_inline bool farm_takes_relayed(const struct farm_config* c, void* data, void* end,
                                               const struct farm_flow* f, __u64 place) {
  __u32 flags = FARM_PLACE_FLAGS(place);
  __u8* eth = farm_at(data, end, 0, sizeof(struct ethhdr));
  if (!eth || !(flags & (FARM_QUIET | FARM_RELAY))) return false;
  __u32 from = farm_peer_of(f->meta.side, farm_mac_at(eth + 6) | 1ull << 48);
  if (from == FARM_NONE) return false;
  if (place & FARM_PLACE_DIRECTED) return true;
  return flags & FARM_QUIET && from == c->owner[FARM_PLACE_TABLE(place)][FARM_PLACE_BUCKET(place)];
}

/*
 * Returns whether this frame is a question: another server lacks the socket and asks whether this
 * one has it.
 */
static __always_inline bool farm_is_question(const struct farm_config* c, void* data, void* end,
                                             const struct farm_flow* f) {
  if (f->meta.ttl != 1) return false;
  __u8* eth = farm_at(data, end, 0, sizeof(struct ethhdr));
  return eth && farm_mac_at(eth) == farm_mac_at(c->mac) && farm_from_peer(f, eth);
}

/* Shorter than the time after which a client's TCP retransmits (200 ms, TCP_RTO_MIN). */
#define FARM_NOTED_NS 100000000ull

static __always_inline struct farm_noted_key farm_noted_key_of(const struct farm_flow* f) {
  struct farm_noted_key key = {
      .sport = f->sport, .dport = f->dport, .vip = f->meta.vip, .proto = f->meta.proto};
  __builtin_memcpy(key.src, f->src, 16);
  return key;
}

static __always_inline void farm_note(const struct farm_flow* f) {
  struct farm_noted_key key = farm_noted_key_of(f);
  __u64 now = bpf_ktime_get_boot_ns();
  bpf_map_update_elem(&noted, &key, &now, BPF_ANY);
}

/*
 * Returns whether it is too early to ask other servers about this connection. There are two cases.
 * The holders may have just been asked: in invisible mode, each of them has received the packet
 * anyway, and a question for every packet would send all held traffic twice. Or the connection may
 * have just begun here with a SYN cookie: packets right after the client's ACK may arrive before
 * the stack has created the socket, and they no longer contain the cookie.
 */
static __always_inline bool farm_noted(const struct farm_flow* f) {
  struct farm_noted_key key = farm_noted_key_of(f);
  __u64* since = bpf_map_lookup_elem(&noted, &key);
  return since && bpf_ktime_get_boot_ns() - *since < FARM_NOTED_NS;
}

/*
 * Handles a question from another server. If this server lacks the socket too, it asks the next
 * holder. The last holder knows that no server has the socket, and lets its stack reset the
 * connection. This requires that both servers have the same view, because a server with an older
 * view may not know all holders.
 */
static __always_inline void farm_answer(const struct farm_config* c, void* data, void* end,
                                        const struct farm_flow* f, __u64 place, __u8 found,
                                        struct farm_verdict* v) {
  __u32 table = FARM_PLACE_TABLE(place);
  if (found) {
    if (c->vips[f->meta.vip & (FARM_VIPS - 1)].mode == FARM_DIRECTED) return farm_accept(v, found);
    return farm_drop(v, FARM_REASON_dropped_copy);
  }
  if ((FARM_PLACE_FLAGS(place) & FARM_OWN) || f->ipid != c->view[table]) {
    return farm_drop(v, FARM_REASON_dropped_quiet);
  }
  if (c->holder[table][FARM_PLACE_BUCKET(place)] == FARM_NONE) {
    if (farm_noted(f)) return farm_drop(v, FARM_REASON_dropped_quiet);
    return farm_accept(v, FARM_REASON_accepted_orphan);
  }
  farm_forward(c, data, end, f, place, true, v);
}

#endif
