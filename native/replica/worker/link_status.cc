#include "replica/worker/link_status.h"

namespace holdfast::replica {

void show(const LinkStatus& now, Line& line) {
  line.add("peer", now.connected ? "connected" : "lost");
  line.add("alone", uint64_t(now.alone)).add("epoch", now.epoch);
  line.add("insync", uint64_t(now.in_sync)).add("resync", now.run);
  line.add("peer_copy", now.peer_copy).add("permit", now.permit);
  line.add("own_failed", uint64_t(now.own_failed));
  line.add("resync_kind", now.run == 0 ? "" : now.kind).add("history", now.history);
  line.add("peer_node", uint64_t(now.peer_node));
  line.add("last", now.last).add("sent", now.sent).add("received", now.received);
  line.add("durable", now.durable).add("applied", now.applied);
  line.add("ring_used", now.ring_used).add("ring_size", now.ring_size);
  line.add("ring_full", now.ring_full).add("waiters", now.waiters);
  line.add("reservers", now.reservers).add("overflows", now.overflows);
  line.add("bytes_sent", now.bytes_sent).add("records_sent", now.records_sent);
  line.add("sends", now.sends).add("barriers", now.barriers).add("acks", now.acks);
  line.add("connects", now.connects).add("failed_connects", now.failed_connects);
  line.add("refusals", now.refusals).add("protocol_errors", now.protocol_errors);
  line.add("syncs", now.syncs).add("sync_p50_us", uint64_t(now.sync_p50_ns / 1000));
  line.add("sync_p99_us", uint64_t(now.sync_p99_ns / 1000));
  line.add("sync_total_us", now.sync_total_us).add("sync_counts", now.sync_counts);
  line.add("allowed_rate", now.allowed_rate);
  if (now.backlog) show(*now.backlog, line);
}

void show(const BacklogBody& backlog, Line& line) {
  line.add("backlog_bytes", backlog.bytes).add("checkpointed", backlog.checkpointed);
  if (backlog.takeover_ms != unknown_ms) line.add("takeover_ms", backlog.takeover_ms);
}

}  // namespace holdfast::replica
