/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Keeps UDP sessions on their server while buckets move, as with TCP connections. The kernel has no
 * sockets for them, so the owner of a bucket remembers which clients have sent datagrams to it. If
 * a bucket has just moved, its new owner asks the holders about any session that it does not know.
 * If no holder knows it, the last one returns the question, and the session counts as new. See "UDP
 * sessions" in docs/internals/filter.md.
 */
#ifndef HOLDFAST_FARM_SESSION_BPF_H
#define HOLDFAST_FARM_SESSION_BPF_H

/*
 * In invisible mode, the owner asks about every datagram of an unknown session for this long. An
 * answer takes less time, and the first datagrams of a new client must not be lost. After that, it
 * does not ask again until FARM_NOTED_NS has passed.
 */
#define FARM_ASKING_NS 5000000ull

/*
 * Handles a datagram of this session and returns whether the session belongs to this server. If
 * `begins` is set, an unknown session starts here.
 */
__attribute__((noinline)) __u32 farm_session_met(const struct farm_session_key* of, __u64 place,
                                                 __u32 side, __u32 begins) {
  if (!of) return 0;
  /* Linux 6.1 does not accept the pointer argument of a global function as the key of a map. */
  const struct farm_session_key key = *of;
  __u64 now = bpf_ktime_get_boot_ns();
  __u32 since = farm.since[side & 1][FARM_PLACE_TABLE(place)][FARM_PLACE_BUCKET(place)];
  struct farm_session* known = bpf_map_lookup_elem(&lasting, &key);
  bool lasts = known;
  if (!known) known = bpf_map_lookup_elem(&fleeting, &key);
  struct farm_session anew = {.first_ns = now, .last_ns = now};
  if (!known) {
    if (begins) bpf_map_update_elem(&fleeting, &key, &anew, BPF_ANY);
    return begins;
  }
  if (!farm_session_lives(known, now, since)) {
    if (begins) *known = anew;
    return begins;
  }
  known->last_ns = now;
  if (!lasts && now - known->first_ns >= FARM_SESSION_LASTS_NS) {
    anew.first_ns = known->first_ns;
    bpf_map_update_elem(&lasting, &key, &anew, BPF_ANY);
    bpf_map_delete_elem(&fleeting, &key);
  }
  return 1;
}

static __always_inline bool farm_session_is_mine(const struct farm_flow* f, __u64 place,
                                                 bool begins) {
  struct farm_session_key key = {.sport = f->sport, .dport = f->dport};
  __builtin_memcpy(key.src, f->src, 16);
  __builtin_memcpy(key.dst, f->dst, 16);
  return farm_session_met(&key, place, f->meta.side, begins);
}

/* Does the same for a whole IPv4 datagram without IP options at the owner of its bucket. */
static __always_inline void farm_session_begins4(const struct iphdr* ip, __u64 place, __u32 side) {
  const struct farm_ports* ports = (const void*)(ip + 1);
  struct farm_session_key key = {
      .src = {ip->saddr}, .dst = {ip->daddr}, .sport = ports->source, .dport = ports->dest};
  farm_session_met(&key, place, side, true);
}

/* Returns whether this rule keeps each client on one server. */
static __always_inline bool farm_has_sessions(__u32 side, __u64 place) {
  const struct farm_config* c = &farm.config[side & 1];
  return (FARM_PLACE_FLAGS(place) & FARM_SESSIONS) &&
         c->rules[FARM_PLACE_RULE(place) & (FARM_RULES - 1)].hash != FARM_ON_IPID;
}

static __always_inline bool farm_may_ask(const struct farm_flow* f) {
  struct farm_noted_key key = farm_noted_key_of(f);
  __u64* since = bpf_map_lookup_elem(&noted, &key);
  __u64 age = since ? bpf_ktime_get_boot_ns() - *since : FARM_NOTED_NS;
  if (age >= FARM_NOTED_NS) farm_note(f);
  return age >= FARM_NOTED_NS || age < FARM_ASKING_NS;
}

/* Sends the frame as a question to server `to`. Returns false if that server cannot be asked. */
static __always_inline bool farm_ask(const struct farm_config* c, __u64 place, __u32 to,
                                     struct farm_verdict* v) {
  if (to >= FARM_NODES || to == c->me || !farm_can_send(c, place, to)) return false;
  v->action = FARM_FORWARD;
  v->reason = FARM_REASON_forwarded_holder;
  v->node = to;
  v->second = true;
  v->view = c->view[FARM_PLACE_TABLE(place)];
  return true;
}

/*
 * The difference between the tags of two consecutive views of the same leader (see
 * FarmRules.tagOf).
 */
#define FARM_NEXT_VIEW 64

/*
 * Handles a question to a server that no longer holds the bucket, when the owner does not know that
 * yet: passes the question on unchanged. This is done only if the owner is exactly one view behind,
 * because then all servers that pass the question on agree on where it ends.
 */
static __always_inline void farm_pass_on(const struct farm_config* c, const struct farm_flow* f,
                                         __u64 place, struct farm_verdict* v) {
  __u32 table = FARM_PLACE_TABLE(place);
  __u32 next = c->holder[table][FARM_PLACE_BUCKET(place)];
  if (next == FARM_NONE) next = c->owner[table][FARM_PLACE_BUCKET(place)];
  __u16 ahead = c->view[table] - f->ipid;
  if (ahead != FARM_NEXT_VIEW || !farm_ask(c, place, next, v)) {
    return farm_drop(v, FARM_REASON_dropped_quiet);
  }
  v->view = f->ipid;
}

/*
 * Decides on a whole datagram, or an ICMP error about one, in a bucket that this server owns or
 * holds.
 */
static __always_inline void farm_decide_session(const struct farm_config* c, void* data, void* end,
                                                const struct farm_flow* f, __u64 place,
                                                struct farm_verdict* v) {
  __u32 flags = FARM_PLACE_FLAGS(place);
  __u32 table = FARM_PLACE_TABLE(place);
  __u32 bucket = FARM_PLACE_BUCKET(place);
  bool directed = c->vips[f->meta.vip & (FARM_VIPS - 1)].mode == FARM_DIRECTED;
  bool own = flags & FARM_OWN;
  bool steady = own && !(flags & FARM_QUIET);
  bool question = !steady && farm_is_question(c, data, end, f);
  bool agreed = f->ipid == c->view[table];
  __u16 ahead = c->view[table] - f->ipid;
  bool returned = question && own && (agreed || ahead == FARM_NEXT_VIEW);
  /* An ICMP error about a datagram does not start a session. */
  bool begins = (steady || returned) && f->meta.kind == FARM_PLAIN;
  bool mine = farm_session_is_mine(f, place, begins);
  if (steady || returned) return farm_accept(v, FARM_REASON_accepted_own);
  if (mine) {
    if (question && !directed) return farm_drop(v, FARM_REASON_dropped_copy);
    return farm_accept(v, own ? FARM_REASON_accepted_quiet : FARM_REASON_accepted_hold);
  }
  __u32 next = c->holder[table][bucket];
  if (question) {
    if (!agreed || own) return farm_drop(v, FARM_REASON_dropped_quiet);
    if (next == FARM_NONE) next = c->owner[table][bucket];
    if (!farm_ask(c, place, next, v)) farm_drop(v, FARM_REASON_dropped_quiet);
    return;
  }
  if (own) {
    if (!directed && !farm_may_ask(f)) return farm_drop(v, FARM_REASON_dropped_quiet);
    if (farm_ask(c, place, next, v)) return;
    farm_session_is_mine(f, place, f->meta.kind == FARM_PLAIN);
    return farm_accept(v, FARM_REASON_accepted_own);
  }
  farm_drop(v, FARM_REASON_dropped_foreign);
  if (directed) farm_forward(c, data, end, f, place, false, v);
}

#endif
