/** The metrics of a node for Prometheus. */
import { type EngineStatus, engineStatus } from '../../native/engine-status.ts';
import type { BeatStats } from '../../native/beat.ts';
import type { FloatStatus } from '../../contract/float.ts';
import type { FarmDevice } from '../network/device.ts';
import { silencesBeyond } from '../../core/peers/false-suspicions.ts';
import type {
  Agent,
  DetectionStatus,
  DistantStatus,
  ModuleStatus,
  NodeStatus,
  AutomaticStatus,
  ReplicaStatus,
} from '../../contract/agent.ts';
import type { Protection } from '../../contract/protection.ts';
import { writeBackup } from './backup-metrics.ts';
import { MetricsPage } from '../../system/prometheus-format.ts';
import type { NodeContext } from '../node-parts.ts';
import { writeRelease } from '../../machine/running-release.ts';
import { countsOf } from '../history/sampling.ts';

export interface NodeMetrics {
  readonly status: NodeStatus;
  readonly beat: BeatStats;
  readonly detection: DetectionStatus;
  readonly channel: Readonly<Record<string, number>>;
  readonly devices: readonly FarmDevice[];
}

/** Returns all metrics of a running agent. */
export function agentMetrics(
  agent: Pick<Agent, 'status' | 'detection'>,
  parts: NodeContext,
): string {
  const status = agent.status();
  const page = new MetricsPage();
  parts.moreMetrics(page, status);
  const figures = { beat: parts.beat.stats(), channel: parts.channel.stats() };
  const devices = parts.fabric.devices();
  return writeNodeMetrics({ status, detection: agent.detection(), ...figures, devices }, page);
}

/** Returns the metrics page of a node. Names have the form holdfast_<part>_<what>_<unit>. */
export function writeNodeMetrics(node: NodeMetrics, page = new MetricsPage()): string {
  writeAgent(page, node);
  for (const module of node.status.modules) writeModule(page, module);
  writeBeat(page, node);
  writeDetection(page, node.detection);
  const { connected = 0, incoming = 0, queued_bytes: queued = 0, ...outcomes } = node.channel;
  page.gauge('holdfast_peer_channel_connected', 'Connections to other agents.', connected);
  page.gauge('holdfast_peer_channel_incoming', 'Connections from other agents.', incoming);
  page.gauge('holdfast_peer_channel_queued_bytes', 'Bytes that wait to be sent to them.', queued);
  for (const [what, value] of Object.entries(outcomes)) {
    const help = 'Connections and messages between the agents, by outcome.';
    page.counter('holdfast_peer_channel_total', help, value, { what });
  }
  for (const device of node.devices) {
    const { reasons, rules } = device.counters();
    for (const [reason, packets] of Object.entries(reasons)) {
      page.counter(
        'holdfast_filter_packets_total',
        'Packets to virtual IPs, by outcome.',
        packets,
        {
          device: device.name,
          reason,
        },
      );
    }
    for (const [rule, { accepted, dropped }] of rules.entries()) {
      const labels = { device: device.name, rule: String(rule) };
      page.counter('holdfast_filter_rule_packets_total', 'Packets by rule.', accepted, {
        ...labels,
        verdict: 'accepted',
      });
      page.counter('holdfast_filter_rule_packets_total', 'Packets by rule.', dropped, {
        ...labels,
        verdict: 'dropped',
      });
    }
  }
  return page.text();
}

function writeAgent(page: MetricsPage, { status, beat }: NodeMetrics): void {
  page.gauge('holdfast_build_info', 'Always 1; the labels show the versions and the server.', 1, {
    version: status.version,
    nodejs: process.versions.node,
    server: status.node,
  });
  writeRelease(page, status.release);
  page.gauge('holdfast_start_time_seconds', 'When the agent started.', status.startedWallMs / 1000);
  const restarted = 'How often holdfastd has restarted the agent.';
  page.counter('holdfast_agent_restarts_total', restarted, beat.agentRestarts);
  page.gauge('holdfast_alerts', 'Open alerts.', status.alerts.length);
  for (const { id, severity, sinceWallMs } of status.alerts) {
    page.gauge('holdfast_alert_open', 'Always 1; one for each open alert.', 1, { id, severity });
    const name = 'holdfast_alert_since_timestamp_seconds';
    page.gauge(name, 'When the alert was raised.', sinceWallMs / 1000, { id, severity });
  }
}

function writeModule(page: MetricsPage, module: ModuleStatus): void {
  const labels = { module: module.name };
  const ready = module.readiness === 'Ready' ? 1 : 0;
  page.gauge('holdfast_module_state', 'Always 1; the labels show the state.', 1, {
    ...labels,
    state: module.state,
    readiness: module.readiness,
  });
  page.gauge('holdfast_module_ready', '1 while the module is Ready.', ready, labels);
  page.gauge(
    'holdfast_module_loops',
    'Automatic actions within loop_interval.',
    module.loopCount,
    labels,
  );
  const { farm, pair, replica, protection } = module;
  if (protection !== undefined) writeProtection(page, module.name, protection);
  if (replica !== null) writeReplica(page, module.name, replica);
  if (pair !== null) writePair(page, module.name, pair);
  if (module.backup !== undefined) writeBackup(page, module.name, module.backup);
  if (module.float !== undefined) writeFloat(page, module.name, module.float);
  if (farm === null) return;
  page.gauge('holdfast_farm_view_epoch', 'Number of the view in force.', farm.viewEpoch, labels);
  page.gauge('holdfast_farm_members', 'Members of the view.', farm.members.length, labels);
  for (const group of farm.groups) {
    const byGroup = { ...labels, group: group.name };
    page.gauge(
      'holdfast_farm_buckets',
      'Buckets that this node owns, of 4096.',
      group.buckets,
      byGroup,
    );
    page.gauge(
      'holdfast_farm_holding',
      'Buckets kept for old connections.',
      group.holding,
      byGroup,
    );
    page.gauge('holdfast_farm_power', 'Power of this node.', group.power, byGroup);
  }
}

function writeFloat(page: MetricsPage, module: string, float: FloatStatus): void {
  for (const role of ['holder', 'standby', 'unfit']) {
    const help = '1 for the role of this node: holder, standby or unfit; 0 for the others.';
    page.gauge('holdfast_float_role', help, Number(role === float.role), { module, role });
  }
  page.gauge('holdfast_float_priority', 'Priority of this node.', float.priority, { module });
  for (const { name: track, state } of float.tracks) {
    const labels = { module, track };
    page.gauge('holdfast_float_track_up', '1 if the track is up.', Number(state === 'up'), labels);
  }
}

function writeProtection(page: MetricsPage, module: string, protection: Protection): void {
  for (const verdict of ['protected', 'atRisk', 'down']) {
    const help = '1 for the present verdict: protected, atRisk or down; 0 for the others.';
    page.gauge('holdfast_module_verdict', help, Number(verdict === protection.verdict), {
      module,
      verdict,
    });
  }
  for (const accepted of [false, true]) {
    const { length } = protection.risks.filter((risk) => risk.accepted === accepted);
    const labels = { module, accepted: String(accepted) };
    page.gauge('holdfast_module_risks', 'Number of risks of the module.', length, labels);
  }
}

/** Writes the metrics of an automatic mirror. */
function writePair(page: MetricsPage, module: string, pair: AutomaticStatus): void {
  const labels = { module };
  const { role, record, promised, arbiter, lease, peer, failover, vip } = pair;
  const gauge = (name: string, help: string, value: number): void =>
    page.gauge(`holdfast_mirror_${name}`, help, value, labels);
  gauge('primary', '1 while this server is primary.', Number(role === 'primary'));
  gauge('record_epoch', "Epoch of the arbiter's record, as known here.", record?.epoch ?? 0);
  gauge('promised_epoch', 'Data of an older epoch is neither accepted nor served.', promised);
  const copies = record?.inSync.length ?? 0;
  gauge('in_sync_servers', 'Servers that have every acknowledged change.', copies);
  gauge(
    'arbiter_answers',
    '0 while the arbiter is silent or cannot be used.',
    Number(isWell(arbiter)),
  );
  gauge('lease_held', '1 while the virtual IP may answer here.', Number(lease.held));
  gauge('vip_open', '1 while the virtual IP is open here.', Number(vip?.open === true));
  gauge('peer_heard', '1 while both servers hear each other.', Number(peer.reach === 'both'));
  gauge('failover', '1 while this server may take over.', Number(failover));
}

const isWell = ({ state }: AutomaticStatus['arbiter']): boolean =>
  state === 'ok' || state === 'unknown';

/** Writes the metrics of a mirror, except those that the engine does not report in its role. */
function writeReplica(page: MetricsPage, module: string, replica: ReplicaStatus): void {
  const labels = { module };
  const engine = engineStatus(replica.engine);
  const gauge = (name: string, help: string, value?: number | boolean, scale = 1): void => {
    if (value !== undefined)
      page.gauge(`holdfast_replica_${name}`, help, Number(value) * scale, labels);
  };
  const counter = (name: string, help: string, value?: number): void => {
    if (value !== undefined) page.counter(`holdfast_replica_${name}_total`, help, value, labels);
  };
  page.gauge(
    'holdfast_replica_peer_connected',
    '1 while the peer is connected.',
    replica.peerState === 'connected' ? 1 : 0,
    labels,
  );
  page.gauge(
    'holdfast_replica_alone',
    '1 while the primary acknowledges without its peer.',
    replica.alone ? 1 : 0,
    labels,
  );
  page.gauge('holdfast_replica_epoch', 'Highest epoch known here.', replica.epoch, labels);
  gauge('last_lsn', 'Last change.', engine.last);
  gauge('acknowledged_lsn', 'Last change that is durable on the secondary.', engine.durable);
  gauge('applied_lsn', "Last change that is in the secondary's directories.", engine.applied);
  const lag = (engine.last ?? Number.NaN) - (engine.durable ?? Number.NaN);
  if (replica.role === 'prim' && !Number.isNaN(lag)) {
    const help = 'Changes that are not durable on the secondary yet.';
    page.gauge('holdfast_replica_lag_changes', help, Math.max(0, lag), labels);
  }
  gauge('ring_bytes', 'Changes in memory that the secondary may not have.', engine.ringUsed);
  gauge('ring_size_bytes', 'Size of that memory.', engine.ringSize);
  gauge(
    'journal_bytes',
    'Changes in the journal that are not in the directories.',
    engine.journalUsed,
  );
  gauge(
    'backlog_bytes',
    'What the secondary must apply and sync before a takeover.',
    engine.backlogBytes,
  );
  gauge(
    'takeover_seconds',
    'Estimated time that this backlog adds to a takeover; absent while unknown.',
    engine.takeoverMs,
    1e-3,
  );
  counter(
    'throttled',
    'Requests that were delayed because the secondary was behind.',
    engine.throttled,
  );
  gauge(
    'sync_p50_seconds',
    'Median time that synchronous writes wait for the secondary, since the engine started.',
    engine.syncP50Us,
    1e-6,
  );
  gauge(
    'sync_p99_seconds',
    '99th percentile of the time that synchronous writes wait, since the engine started.',
    engine.syncP99Us,
    1e-6,
  );
  writeSyncTimes(page, module, engine);
  gauge('in_sync', '1 while the other copy has every acknowledged change.', engine.insync);
  gauge('dirty_bytes', 'Data that the other copy lacks.', engine.dirtyBytes);
  gauge('dirty_files', 'Files that are incomplete in the other copy.', engine.dirtyFiles);
  gauge(
    'resync_run',
    'Number of the current resynchronisation; 0 if there is none.',
    engine.resync,
  );
  gauge('resync_sent_bytes', 'Sent by this resynchronisation.', engine.resyncSent);
  gauge('resync_read_bytes', 'Read from files by this resynchronisation.', engine.resyncRead);
  gauge('resync_left_bytes', 'Data that it still has to send.', engine.resyncLeft);
  gauge('resync_bytes_per_second', 'Its rate during the last seconds.', engine.resyncRate);
  gauge(
    'resync_left_seconds',
    'Time that it will probably still take; 0 while unknown.',
    engine.resyncSecondsLeft,
  );
  gauge('undo_bytes', 'Data kept for undoing an unfinished resynchronisation.', engine.undoBytes);
  counter('mark_writes', 'Marks written to disk before a change.', engine.markWrites);
  counter('syncs', 'Synchronous writes that waited for the secondary.', engine.syncs);
  counter('sent_bytes', 'Bytes sent to the secondary.', engine.bytesSent);
  counter('worker_restarts', 'Restarts of the engine.', engine.restarts);
  for (const copy of replica.distant) writeDistant(page, { module, node: copy.node }, copy);
}

/**
 * The bounds of the histogram of synchronous writes are 2^16 ns (66 us) to 2^34 ns (17 s). The engine counts in four
 * buckets for each power of two (native/common/times.h), so other bounds would not be exact.
 */
const syncPowers = Array.from({ length: 19 }, (_, at) => 16 + at);

function writeSyncTimes(page: MetricsPage, module: string, engine: EngineStatus): void {
  const totalUs = engine.syncTotalUs;
  if (totalUs === undefined) return;
  const counts = [...countsOf(engine.syncCounts ?? '')];
  const below = (power: number): number =>
    counts.reduce((sum, [bucket, count]) => (bucket < 4 * power ? sum + count : sum), 0);
  page.histogram(
    'holdfast_replica_sync_duration_seconds',
    'Time that synchronous writes wait for the secondary.',
    {
      buckets: syncPowers.map((power) => [2 ** power / 1e9, below(power)]),
      count: below(Infinity),
      sum: totalUs / 1e6,
    },
    { module },
  );
}

/** Writes the metrics of a distant copy, as reported by its primary. */
function writeDistant(
  page: MetricsPage,
  labels: { readonly module: string; readonly node: string },
  copy: DistantStatus,
): void {
  if (copy.state === 'none') return;
  const gauge = (name: string, help: string, value: number): void =>
    page.gauge(`holdfast_replica_distant_${name}`, help, value, labels);
  const counter = (name: string, help: string, value: number): void =>
    page.counter(`holdfast_replica_distant_${name}_total`, help, value, labels);
  gauge('connected', '1 while the distant copy is connected.', Number(copy.state === 'connected'));
  gauge(
    'insync',
    '1 while it is in sync; 0 while it is disconnected or being resynchronised.',
    Number(copy.inSync),
  );
  gauge('lag_bytes', 'Changes that it has not yet stored durably.', copy.lagBytes);
  gauge(
    'lag_seconds',
    'Age of the oldest change that it lacks; 0 if it lacks none.',
    copy.lagMs / 1000,
  );
  gauge('resync_left_bytes', 'Data that it still has to receive.', copy.resync?.leftBytes ?? 0);
  counter('sent_bytes', 'Bytes sent to it.', copy.sentBytes);
  counter('diverted', 'Changes that did not fit into its ring.', copy.diverted);
}

function writeBeat(page: MetricsPage, { beat, status }: NodeMetrics): void {
  const counters = {
    sent: beat.sent,
    received: beat.received,
    bad_mac: beat.badMac,
    replayed: beat.replayed,
    malformed: beat.malformed,
    foreign: beat.foreign,
    unproven: beat.unproven,
    send_errors: beat.sendErrors,
    events_lost: beat.eventsLost,
    leases_renewed: beat.leasesRenewed,
    leases_lapsed: beat.leasesLapsed,
    agent_restarts: beat.agentRestarts,
  };
  for (const [what, value] of Object.entries(counters)) {
    page.counter('holdfast_heartbeat_total', 'Heartbeats and leases, by outcome.', value, { what });
  }
  page.gauge(
    'holdfast_heartbeat_lateness_seconds',
    'Worst lateness of the heartbeat timer.',
    beat.worstLatenessUs / 1e6,
  );
  for (const peer of status.peers) {
    for (const lan of peer.reach === 'self' ? [] : peer.lans) {
      const labels = { peer: peer.node, lan: lan.name };
      page.gauge(
        'holdfast_peer_up',
        '1 while heartbeats of the peer arrive.',
        lan.up ? 1 : 0,
        labels,
      );
      page.gauge('holdfast_peer_rtt_seconds', 'Round trip of heartbeats.', lan.rttUs / 1e6, labels);
    }
  }
}

/**
 * The values of `slost_count` for which silences are counted. They show what a lower or higher
 * setting would do.
 */
const silenceIntervals = [2, 3, 4, 6, 10, 20];
const latenessMs = [1, 10, 100];

function writeDetection(page: MetricsPage, { latenessUs, peers }: DetectionStatus): void {
  for (const over of latenessMs) {
    const late = latenessUs.filter(([us]) => us >= over * 1000);
    page.counter(
      'holdfast_heartbeat_late_total',
      'Wake-ups of the heartbeat thread that were late by more than this.',
      late.reduce((sum, [, count]) => sum + count, 0),
      { over_seconds: String(over / 1000) },
    );
  }
  for (const { node, silences, lans } of peers) {
    page.counter(
      'holdfast_peer_false_suspicions_total',
      'How often the peer was suspected although it had not restarted.',
      silences.suspected,
      { peer: node },
    );
    for (const intervals of silenceIntervals) {
      page.counter(
        'holdfast_peer_silences_total',
        'Silences on all networks for which this slost_count would have suspected the peer.',
        silencesBeyond(silences, intervals),
        { peer: node, slost_count: String(intervals) },
      );
    }
    for (const { name, lost, jitterUs } of lans) {
      const labels = { peer: node, lan: name };
      page.counter('holdfast_peer_heartbeats_lost_total', 'Heartbeats lost.', lost, labels);
      const help = 'Deviation of the transit time of heartbeats from its mean.';
      page.gauge('holdfast_peer_jitter_seconds', help, jitterUs / 1e6, labels);
    }
  }
}
