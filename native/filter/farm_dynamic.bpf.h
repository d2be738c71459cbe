/* SPDX-License-Identifier: Apache-2.0 OR GPL-2.0-only
 *
 * Admits connections to ports that the application opens for one client, as passive FTP does. No
 * rule names such a port, and it exists only on the server that has the client's first connection.
 * See "Dynamic ports" in docs/internals/filter.md.
 */
#ifndef HOLDFAST_FARM_DYNAMIC_BPF_H
#define HOLDFAST_FARM_DYNAMIC_BPF_H

/* Some system services, such as name servers, bind a lower port on each address that they find. */
#define FARM_FIRST_DYNAMIC_PORT 1024

/*
 * Returns whether a socket listens on the VIP itself. One that listens on all addresses does not
 * count, because it may belong to any service of the server.
 */
static __always_inline bool farm_has_listener(void* ctx, const struct farm_flow* f) {
  struct bpf_sock_tuple tuple = {};
  /* Without the client's port, no earlier connection can hide the listener. */
  __u32 size = farm_tuple_of(f, 0, &tuple);
  struct bpf_sock* sk = bpf_skc_lookup_tcp(ctx, &tuple, size, BPF_F_CURRENT_NETNS, 0);
  if (!sk) return false;
  /* The compiler must not merge the two reads, which the verifier allows only at fixed offsets. */
  __u32 bound4 = sk->src_ip4;
  __u32 bound6 = sk->src_ip6[0];
  FARM_IN_REGISTER(bound4);
  FARM_IN_REGISTER(bound6);
  bool listens = sk->state == BPF_TCP_LISTEN;
  bpf_sk_release(sk);
  return listens && (f->meta.family == 4 ? bound4 : bound6) != 0;
}

/*
 * Decides on a SYN to a dynamic port, in a bucket that this server owns or holds. Two servers may
 * have opened the same port, so they take turns: first the owner, and then each holder when asked.
 */
static __always_inline void farm_decide_dynamic(void* ctx, const struct farm_config* c, void* data,
                                                void* end, const struct farm_flow* f, __u64 place,
                                                struct farm_verdict* v) {
  __u32 flags = FARM_PLACE_FLAGS(place);
  __u32 table = FARM_PLACE_TABLE(place);
  bool own = flags & FARM_OWN;
  bool question = farm_is_question(c, data, end, f);
  if (!own && !question) {
    farm_drop(v, FARM_REASON_dropped_foreign);
    if (place & FARM_PLACE_DIRECTED) farm_forward(c, data, end, f, place, false, v);
    return;
  }
  farm_drop(v, FARM_REASON_dropped_no_rule);
  if (bpf_ntohs(f->dport) < FARM_FIRST_DYNAMIC_PORT) return;
  if (farm_has_listener(ctx, f)) {
    return farm_accept(v, own ? FARM_REASON_accepted_own : FARM_REASON_accepted_hold);
  }
  if (own ? flags & FARM_QUIET && !question : f->ipid == c->view[table]) {
    farm_ask(c, place, c->holder[table][FARM_PLACE_BUCKET(place)], v);
  }
}

#endif
