/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Decides which server answers a packet, and what to do if it is not this one. The cheapest checks
 * come first: a packet for another server costs a rule match, a hash and reading one byte.
 */
#ifndef HOLDFAST_FARM_DECIDE_BPF_H
#define HOLDFAST_FARM_DECIDE_BPF_H

static __always_inline bool farm_lease_live(const struct farm_config* c, __u32 vip) {
  __u32 slot = c->vips[vip & (FARM_VIPS - 1)].lease_slot;
  __u64* until = bpf_map_lookup_elem(&leases, &slot);
  return until && bpf_ktime_get_boot_ns() < *(volatile __u64*)until;
}

/* How long a socket stays in TIME_WAIT (TCP_TIMEWAIT_LEN). */
#define FARM_TIME_WAIT_NS 60000000000ull

/*
 * For a packet that matches a socket in TIME_WAIT, returns whether the client has used the port
 * again, for a connection with another server. A SYN or new data shows that, and the packets after
 * it belong to the same connection. Until then, the socket may still wait for the client's FIN.
 */
__attribute__((noinline)) bool farm_port_reused(const struct farm_flow* f, __u64 time_wait_ns) {
  if (!f) return false;
  struct farm_noted_key key = farm_noted_key_of(f);
  key.proto = 0; /* distinguishes this entry from those of farm_note */
  __u64 now = bpf_ktime_get_boot_ns();
  if (f->meta.kind == FARM_PLAIN && f->meta.tcp_flags & (FARM_SYN | FARM_PSH)) {
    bpf_map_update_elem(&noted, &key, &now, BPF_ANY);
    return true;
  }
  __u64* since = bpf_map_lookup_elem(&noted, &key);
  return since && now < *since + time_wait_ns;
}

/* Long enough for a client to send its FIN again, also after a loss. */
#define FARM_FIN_AGAIN_NS 10000000000ull

/*
 * In directed mode, a new owner may have a socket in TIME_WAIT for a port that the client has since
 * used with a holder, and may never see a SYN or data of that connection. Returns whether a packet
 * that matches such a socket should go to the holder. The socket needs nothing but the client's
 * FIN. If that comes again, it was for the holder, so the two get it in turn.
 */
__attribute__((noinline)) bool farm_may_be_held(const struct farm_flow* f) {
  if (!f || f->meta.kind != FARM_PLAIN) return false;
  if (!(f->meta.tcp_flags & FARM_FIN)) return true;
  struct farm_noted_key key = farm_noted_key_of(f);
  key.proto = 1; /* distinguishes this entry from those above, and from those of farm_note */
  __u64 now = bpf_ktime_get_boot_ns();
  __u64* since = bpf_map_lookup_elem(&noted, &key);
  if (since && now < *since + FARM_FIN_AGAIN_NS) {
    bpf_map_delete_elem(&noted, &key);
    return true;
  }
  bpf_map_update_elem(&noted, &key, &now, BPF_ANY);
  return false;
}

/* Like farm_has_connection, but only for local sockets. */
static __always_inline __u8 farm_has_socket(void* ctx, void* data, void* end, __u32 l3,
                                            const struct farm_flow* f, __u8 reason, bool* closed) {
  struct bpf_sock_tuple tuple = {};
  __u32 size = farm_tuple_of(f, f->sport, &tuple);
  struct bpf_sock* sk = bpf_skc_lookup_tcp(ctx, &tuple, size, BPF_F_CURRENT_NETNS, 0);
  if (!sk) return 0;
  __u8 found = reason;
  if (sk->state == BPF_TCP_LISTEN) {
    found = 0;
    struct tcphdr* tcp = farm_at(data, end, f->l4, sizeof(*tcp));
    /* An IPv4 and a TCP header together are as long as this IPv6 header (40 bytes). */
    struct ipv6hdr* ip = farm_at(data, end, l3, sizeof(*ip));
    if (f->meta.kind == FARM_PLAIN && tcp && ip) {
      long bad = f->meta.family == 4
                     ? bpf_tcp_check_syncookie(sk, ip, sizeof(struct iphdr), tcp, sizeof(*tcp))
                     : bpf_tcp_check_syncookie(sk, ip, sizeof(*ip), tcp, sizeof(*tcp));
      if (!bad) found = FARM_REASON_accepted_cookie;
    }
  } else if (sk->state == BPF_TCP_TIME_WAIT) {
    bpf_sk_release(sk);
    *closed = !farm_port_reused(f, FARM_TIME_WAIT_NS);
    return *closed ? found : 0;
  }
  bpf_sk_release(sk);
  return found;
}

/*
 * Returns whether this kernel knows the TCP connection: `reason` or another reason to accept the
 * packet, or 0 if it does not. The kernel's own tables are the only connection state. LISTEN
 * sockets only count if the packet has a SYN cookie that this kernel created. `closed` is set if
 * the connection that counts is in TIME_WAIT.
 */
static __always_inline __u8 farm_has_connection(void* ctx, const bool tc, void* data, void* end,
                                                __u32 l3, const struct farm_flow* f, __u8 reason,
                                                bool* closed) {
  __u8 found = farm_has_socket(ctx, data, end, l3, f, reason, closed);
  if (found) return found;
  __u32 tracked = farm_tracked(ctx, tc, f);
  if (tracked != FARM_TRACKED_TIME_WAIT) return tracked == FARM_TRACKED_OPEN ? reason : 0;
  *closed = !farm_port_reused(f, FARM_TRACKED_TIME_WAIT_NS);
  return *closed ? reason : 0;
}

static __always_inline void farm_fragment_key_of(struct farm_fragment_key* key,
                                                 const struct farm_flow* f) {
  __builtin_memcpy(key->src, f->src, 16);
  __builtin_memcpy(key->dst, f->dst, 16);
  key->ident = f->ident;
  key->family = f->meta.family;
}

/*
 * Treats later fragments of a TCP packet like the first one, which contained the ports. However, a
 * fragment that another server forwarded is not forwarded to an owner again, and a fragment of a
 * question is not forwarded at all. Otherwise, two servers that remember each other could forward
 * it forever.
 */
static __always_inline void farm_follow_first(void* data, void* end, const struct farm_flow* f,
                                              struct farm_verdict* v) {
  struct farm_fragment_key key = {};
  farm_fragment_key_of(&key, f);
  struct farm_fragment_fate* fate = bpf_map_lookup_elem(&fragments, &key);
  if (!fate) return farm_drop(v, FARM_REASON_dropped_fragment);
  v->action = fate->action;
  v->node = fate->node;
  v->second = fate->second;
  v->reason = FARM_REASON_accepted_fragment;
  if (v->action != FARM_FORWARD) return;
  v->reason = v->second ? FARM_REASON_forwarded_holder : FARM_REASON_forwarded_owner;
  __u8* eth = farm_at(data, end, 0, sizeof(struct ethhdr));
  if (!eth || ((!v->second || f->meta.ttl == 1) && farm_from_peer(f, eth))) {
    farm_drop(v, FARM_REASON_dropped_hop_guard);
  }
}

static __always_inline void farm_remember_first(const struct farm_flow* f,
                                                const struct farm_verdict* v) {
  struct farm_fragment_key key = {};
  farm_fragment_key_of(&key, f);
  struct farm_fragment_fate fate = {.action = v->action, .node = v->node, .second = v->second};
  bpf_map_update_elem(&fragments, &key, &fate, BPF_ANY);
}

/*
 * The fast path for the steady state. It handles whole IPv4 packets without options or VLAN tag,
 * TCP or UDP, to a VIP in invisible mode, if the bucket alone decides. Returns false if the packet
 * must take the normal path, which decides such packets in the same way.
 */
static __always_inline bool farm_shortcut(void* data, void* end, __u32 side,
                                          struct farm_verdict* v) {
  struct ethhdr* eth = data;
  struct iphdr* ip = (void*)(eth + 1);
  struct tcphdr* l4 = (void*)(ip + 1);
  if ((void*)(l4 + 1) > end) return false;
  if (*(__u16*)(data + 12) != bpf_htons(ETH_P_IP) || *(__u8*)ip != 0x45) return false;
  __u32 proto = ip->protocol;
  bool tcp = proto == IPPROTO_TCP;
  if ((ip->frag_off & bpf_htons(0x3fff)) || !(tcp || proto == IPPROTO_UDP)) return false;
  __u64 place = farm_place4(side, ip);
  if (place == FARM_ELSEWHERE) return true;      /* PASS */
  if (place & FARM_PLACE_DIRECTED) return false; /* also true for FARM_NOWHERE */
  __u32 flags = FARM_PLACE_FLAGS(place);
  if (tcp && (l4->doff < 5 || l4->urg_ptr)) return false; /* malformed, or perhaps a probe */
  if (tcp && flags & (FARM_HOLD | FARM_QUIET)) return false;
  if (!tcp && flags == 0 && ip->ttl == 1) return false; /* may be a question */
  if (!tcp && flags & FARM_SESSIONS && farm_has_sessions(side, place)) {
    if ((flags & (FARM_OWN | FARM_QUIET)) != FARM_OWN) return false;
    farm_session_begins4(ip, place, side);
  }
  v->vip = FARM_PLACE_VIP(place);
  v->rule = FARM_PLACE_RULE(place);
  v->action = flags & FARM_OWN ? FARM_ACCEPT : FARM_DROP;
  v->reason = flags & FARM_OWN ? FARM_REASON_accepted_own : FARM_REASON_dropped_foreign;
  return true;
}

/* Decides on an IP packet to a VIP. */
static __always_inline void farm_decide(void* ctx, const bool tc, void* data, void* end, __u32 l3,
                                        const struct farm_flow* f, struct farm_verdict* v) {
  const struct farm_config* c = &farm.config[f->meta.side & 1];
  bool directed = c->vips[f->meta.vip & (FARM_VIPS - 1)].mode == FARM_DIRECTED;
  if (directed) {
    __u8* eth = farm_at(data, end, 0, sizeof(struct ethhdr));
    if (!eth || farm_mac_at(eth) != farm_mac_at(c->mac)) {
      return farm_drop(v, FARM_REASON_dropped_not_mine);
    }
  }
  bool tcp = f->meta.proto == IPPROTO_TCP;
  if (tcp && f->meta.fragment == FARM_LATER && f->meta.kind == FARM_PLAIN)
    return farm_follow_first(data, end, f, v);
  __u64 place = farm_place(f);
  if (place == FARM_NOWHERE) return farm_drop(v, FARM_REASON_dropped_no_rule);
  v->rule = FARM_PLACE_RULE(place);
  __u32 flags = FARM_PLACE_FLAGS(place);
  if (f->meta.proto == IPPROTO_UDP && f->meta.fragment == FARM_WHOLE &&
      farm_has_sessions(f->meta.side, place)) {
    return farm_decide_session(c, data, end, f, place, v);
  }
  if (f->meta.proto == IPPROTO_UDP && flags == 0 && farm_is_question(c, data, end, f)) {
    return farm_pass_on(c, f, place, v);
  }
  bool second = false;
  bool question = false;
  bool forwards = directed;
  bool closed = false;
  bool fresh = !tcp || (f->meta.kind == FARM_PLAIN &&
                        (f->meta.tcp_flags & (FARM_SYN | FARM_ACK)) == FARM_SYN);
  if (fresh && place & FARM_PLACE_DYNAMIC && flags & (FARM_OWN | FARM_HOLD)) {
    return farm_decide_dynamic(ctx, c, data, end, f, place, v);
  }
  if (fresh || (flags & (FARM_OWN | FARM_QUIET)) == FARM_OWN) {
    if (flags & FARM_OWN) {
      farm_accept(v, FARM_REASON_accepted_own);
    } else if (tcp && flags & FARM_HOLD) {
      /* The SYN is for the owner. The lookup only notes whether it reuses a port. */
      farm_has_connection(ctx, tc, data, end, l3, f, 0, &closed);
      if (farm_takes_relayed(c, data, end, f, place)) farm_accept(v, FARM_REASON_accepted_relayed);
      if (flags & FARM_RELAY) forwards = true;
    }
  } else if (flags & (FARM_OWN | FARM_HOLD)) {
    second = flags & FARM_OWN;
    __u8 found = farm_has_connection(
        ctx, tc, data, end, l3, f, second ? FARM_REASON_accepted_quiet : FARM_REASON_accepted_hold,
        &closed);
    if (found == FARM_REASON_accepted_cookie) farm_note(f);
    question = farm_is_question(c, data, end, f);
    if (question) {
      farm_answer(c, data, end, f, place, found, v);
    } else if (found && !(closed && second && directed && farm_may_be_held(f))) {
      farm_accept(v, found);
    }
  }
  if (v->action != FARM_ACCEPT && !question) {
    farm_drop(v, second ? FARM_REASON_dropped_quiet : FARM_REASON_dropped_foreign);
    if (second ? !farm_noted(f) : forwards) {
      farm_forward(c, data, end, f, place, second, v);
      /* With the tag of another view, the holder takes the packet if it can, but resets nothing. */
      if (closed) v->view ^= 0x8000;
      if (second && !directed && v->action == FARM_FORWARD) farm_note(f);
    }
  }
  if (tcp && f->meta.fragment == FARM_FIRST && v->action != FARM_DROP) farm_remember_first(f, v);
}

#endif
