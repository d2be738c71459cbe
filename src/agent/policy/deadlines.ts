import { hasArbiter } from '../../config/index.ts';
import type { ClusterConfig, ModuleConfig, TimingProfile } from '../../config/model.ts';
import { askAfterBeats, shortestSuspectMs } from '../../config/silence.ts';
import { type MirrorPace, mirrorTiming, paceOfProfile } from '../../core/mirror/timing.ts';
import { HoldfastError } from '../../errors.ts';
import type { TimingQuery, TimingRow } from '../../contract/timing.ts';

/** Returns how long a peer that is not asked must be silent on all networks to be suspect, in ms. */
export function suspectMs(cluster: ClusterConfig): number {
  return cluster.heartbeatMs * cluster.lostCount;
}

/**
 * Returns the chains of deadlines for a query. An empty query returns the chain of the cluster,
 * which is the only one for farms, and those of all mirrors if there is an arbiter. Throws
 * HF-AGENT-004, or HF-CONFIG-123 if a profile is too fast for the cluster.
 */
export function timingChains(
  cluster: ClusterConfig,
  modules: Iterable<{ readonly hosted: { readonly config: ModuleConfig } | null }>,
  { module, profile }: TimingQuery,
): readonly TimingRow[] {
  const configs = [...modules].flatMap(({ hosted }) => hosted?.config ?? []);
  const named = configs.filter(({ name }) => module === null || name === module);
  if (module !== null && named.length === 0) throw new HoldfastError('HF-AGENT-004', { module });
  if (profile !== null) return profileRows(cluster, profile);
  const inForce = hasArbiter(cluster);
  // For a manual mirror, this is the chain that it would have with an arbiter.
  const mirrors = named.flatMap(({ name, heart }) =>
    heart === null || (module === null && !inForce)
      ? []
      : mirrorRows(cluster, `mirror ${name}${inForce ? '' : ', with an arbiter'}`, heart.pace),
  );
  return module === null || mirrors.length === 0 ? [...timingRows(cluster), ...mirrors] : mirrors;
}

function profileRows(cluster: ClusterConfig, profile: TimingProfile): readonly TimingRow[] {
  const { heartbeatMs, lostCount } = cluster;
  const least = suspectMs(cluster);
  const pace = paceOfProfile(profile, heartbeatMs, least);
  if (pace.suspectMs < least) {
    const values = { suspect: pace.suspectMs, least, pulse: heartbeatMs, count: lostCount };
    throw new HoldfastError('HF-CONFIG-123', values);
  }
  return mirrorRows(cluster, `profile ${profile}`, pace);
}

/** Returns the chain of an automatic mirror. */
export function mirrorRows(
  cluster: ClusterConfig,
  of: string,
  pace: MirrorPace,
): readonly TimingRow[] {
  const timing = mirrorTiming(pace);
  const suspected = pace.heartbeatMs + timing.suspectMs + timing.headStartMs;
  const rows: readonly (readonly [string, number, string])[] = [
    ['heartbeat', pace.heartbeatMs, 'one heartbeat per peer and network (pulse of cluster.xml)'],
    [
      'suspect',
      timing.suspectMs,
      'silence on all networks after which the primary asks to continue alone, and the head start begins',
    ],
    [
      'head start',
      timing.headStartMs,
      'how long the secondary waits before it asks the arbiter, so that the primary wins if only the network failed',
    ],
    [
      'lease',
      timing.leaseMs,
      'how long after the last consent of the secondary the kernel of the primary stops answering for the virtual IP',
    ],
    [
      'room to go alone',
      timing.leaseMs - timing.suspectMs,
      'how long the arbiter may take to let the primary continue alone; if it takes longer, the virtual IP is silent for a moment',
    ],
    [
      'grace',
      timing.graceMs,
      'from the last heartbeat of the former primary until its lease has surely expired; no virtual IP opens earlier',
    ],
    ['ask', timing.askMs, 'how long a starting server waits for an answer from the other one'],
    [
      'agent deadline',
      Math.min(cluster.agentDeadlineMs, timing.leaseMs),
      'an agent that has not responded for this long loses the lease',
    ],
    [
      'worst gap, server lost',
      Math.max(timing.graceMs, suspected),
      'from the failure until the virtual IP may answer on the other server, if its application has started by then (without the time that the arbiter takes)',
    ],
  ];
  return rows.map(([name, ms, meaning]) => ({ of, name, ms, meaning }));
}

/**
 * Returns the chain of deadlines of the cluster, in the order in which they follow a failure.
 * Everything that shows or documents these deadlines takes them from here.
 */
export function timingRows(cluster: ClusterConfig): readonly TimingRow[] {
  const suspect = shortestSuspectMs(cluster);
  const rows = [
    {
      name: 'heartbeat',
      ms: cluster.heartbeatMs,
      meaning: 'one heartbeat per peer and network (pulse)',
    },
    ...suspectRows(cluster),
    {
      name: 'lease',
      ms: cluster.leaseMs,
      meaning: 'how long after its last renewal the kernel stops answering for a virtual IP',
    },
    {
      name: 'lease margin',
      ms: suspect - cluster.leaseMs,
      meaning:
        'how long a dead or paused server has been silent, at least, when the others take over',
    },
    {
      name: 'agent deadline',
      ms: cluster.agentDeadlineMs,
      meaning: 'an agent that has not responded for this long loses its leases and its buckets',
    },
    {
      name: 'worst gap, server lost',
      ms: suspect + cluster.heartbeatMs,
      meaning:
        'from the failure until its clients are given to the others (without the time that this takes)',
    },
  ];
  return rows.map((row) => ({ of: 'cluster', ...row }));
}

/** Returns the rows that say when a server is suspect. */
function suspectRows(cluster: ClusterConfig): readonly Omit<TimingRow, 'of'>[] {
  const { heartbeatMs, askMs } = cluster;
  const ms = shortestSuspectMs(cluster);
  const dead = 'silence on all networks after which a server counts as dead';
  if (askMs === undefined) {
    return [{ name: 'suspect', ms, meaning: `${dead} (pulse × slost_count)` }];
  }
  return [
    {
      name: 'first question',
      ms: heartbeatMs * askAfterBeats,
      meaning: 'silence on all networks after which a server is asked ten times (1.5 × pulse)',
    },
    { name: 'suspect', ms, meaning: `${dead}, if it answers no question (1.5 × pulse + ask)` },
    {
      name: 'stall borne',
      ms: ms - heartbeatMs,
      meaning: `a server that stands still for less than this is never suspect (keepalived bears ${2 * heartbeatMs} ms at this interval)`,
    },
    {
      name: 'suspect, not asked',
      ms: suspectMs(cluster),
      meaning:
        'replaces suspect for a server whose holdfastd is too old to answer, and for a single network (pulse × slost_count)',
    },
  ];
}
