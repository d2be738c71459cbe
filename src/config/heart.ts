/** Reads the part of userconfig.xml that defines how the two servers of a mirror monitor each other. */
import {
  type MirrorPace,
  type MirrorProfile,
  paceOfProfile,
  paceOfSuspect,
  timingFaults,
} from '../core/mirror/timing.ts';
import { childrenOf, type Fields } from './fields.ts';
import type { ClusterConfig, DefaultPrim, HeartbeatConfig, HeartConfig } from './model.ts';
import { suggestion } from './suggest.ts';
import type { Element } from './xml.ts';

/**
 * Returns true if mirrors decide themselves which server is primary, and false if they are manual
 * mirrors.
 */
export function hasArbiter({ arbiter }: ClusterConfig): boolean {
  return arbiter !== null && arbiter.type !== 'operator';
}

/** Reads `<heart>`. If it is missing or names no network, the mirror uses all of them. */
export function readHeart(service: Element, fields: Fields, cluster: ClusterConfig): HeartConfig {
  const heart = fields.child(service, 'heart');
  for (const [attribute, reason] of [
    ['port', 'heartbeats of all modules use the port of cluster.xml'],
    ['permanent_arp', 'no neighbour entry is made permanent'],
  ] as const) {
    if (fields.given(heart, attribute)) ignored(heart, attribute, reason, fields);
  }
  if (hasArbiter(cluster)) {
    for (const element of [heart, ...childrenOf(heart, 'heartbeat')]) {
      for (const attribute of ['pulse', 'timeout']) {
        if (fields.given(element, attribute)) {
          ignored(element, attribute, 'timing and suspect of <heart> decide', fields);
        }
      }
    }
  }
  const pulseMs = fields.msWithin(heart, 'pulse', [10, '10ms'], [60_000, '1m']);
  const timeoutMs = timeoutOf(heart, pulseMs, fields);
  const named = childrenOf(heart, 'heartbeat');
  if (named.length === 0) {
    const heartbeats = onAllNetworks(cluster, { pulseMs, timeoutMs, line: heart.line });
    return { heartbeats, ...readPace(heart, fields, cluster) };
  }
  const idents = new Map<string, number>();
  const heartbeats = named.flatMap((element): HeartbeatConfig[] => {
    const name = lanName(element, fields, cluster);
    if (name === null) return [];
    const ident = fields.given(element, 'ident') ? fields.text(element, 'ident') : name;
    const first = idents.get(ident);
    if (first !== undefined) {
      const values = { element: 'heartbeat', name: ident, first };
      fields.problems.error('HF-CONFIG-068', element.line, values);
    } else idents.set(ident, element.line);
    const own = fields.given(element, 'pulse')
      ? fields.msWithin(element, 'pulse', [10, '10ms'], [60_000, '1m'])
      : pulseMs;
    const isOwn = fields.given(element, 'timeout') || own !== pulseMs;
    const limit = fields.given(element, 'timeout') ? element : heart;
    return [
      {
        lan: name,
        ident,
        pulseMs: own,
        timeoutMs: isOwn ? timeoutOf(limit, own, fields) : timeoutMs,
        line: element.line,
      },
    ];
  });
  return { heartbeats, ...readPace(heart, fields, cluster) };
}

/**
 * Returns heartbeats on all networks. The replication uses a network that connects only two servers,
 * if possible not the one for commands, which often carries the traffic of clients.
 */
function onAllNetworks(
  { lans }: ClusterConfig,
  common: Pick<HeartbeatConfig, 'pulseMs' | 'timeoutMs' | 'line'>,
): HeartbeatConfig[] {
  const pairs = lans.filter(({ nodes }) => nodes.length === 2);
  const flow =
    lans.find(({ name }) => name === 'flow') ??
    pairs.find(({ command }) => !command) ??
    pairs[0] ??
    lans[0];
  return lans.map((lan) => ({
    lan: lan.name,
    ident: lan === flow ? 'flow' : lan.name,
    ...common,
  }));
}

function timeoutOf(element: Element, pulseMs: number, fields: Fields): number {
  const ms = fields.msWithin(element, 'timeout', [100, '100ms'], [600_000, '10m']);
  if (ms <= pulseMs && !fields.bad(element)) {
    fields.problems.error('HF-CONFIG-111', fields.line(element, 'timeout'), {
      timeout: ms,
      pulse: pulseMs,
    });
  }
  return ms;
}

const profiles = ['default', 'fast', 'vm', 'wan'] as const satisfies readonly [
  MirrorProfile,
  ...MirrorProfile[],
];

const paceMinMs = 100;
const paceMaxMs = 600_000;

/**
 * Reads the timing profile, and `suspect` and `lease`, which override it. The heartbeat interval is
 * that of the cluster.
 */
function readPace(
  heart: Element,
  fields: Fields,
  cluster: ClusterConfig,
): Pick<HeartConfig, 'timing' | 'pace'> {
  const timing = fields.oneOf(heart, 'timing', profiles);
  const { heartbeatMs, lostCount } = cluster;
  const given = (attribute: string) => fields.given(heart, attribute);
  const within = (attribute: string) =>
    fields.msWithin(heart, attribute, [paceMinMs, '100ms'], [paceMaxMs, '10m']);
  const derived = given('suspect')
    ? paceOfSuspect(heartbeatMs, within('suspect'))
    : paceOfProfile(timing, heartbeatMs, heartbeatMs * lostCount);
  const pace = given('lease') ? { ...derived, leaseMs: within('lease') } : derived;
  const { suspectMs, leaseMs } = pace;
  const isWithin = Math.min(suspectMs, leaseMs) >= paceMinMs && suspectMs <= paceMaxMs;
  if (isWithin && !fields.bad(heart)) checkPace(heart, pace, fields, cluster);
  return { timing, pace };
}

function checkPace(heart: Element, pace: MirrorPace, fields: Fields, cluster: ClusterConfig): void {
  const named = ['suspect', 'lease', 'timing'].find((attribute) => fields.given(heart, attribute));
  // Manual mirrors do not use this timing, so it is checked only if it is given.
  if (named === undefined && !hasArbiter(cluster)) return;
  const line = fields.line(heart, named ?? 'timing');
  const { heartbeatMs, lostCount } = cluster;
  const least = heartbeatMs * lostCount;
  if (pace.suspectMs < least) {
    const values = { suspect: pace.suspectMs, least, pulse: heartbeatMs, count: lostCount };
    fields.problems.error('HF-CONFIG-123', line, values);
    return;
  }
  for (const { text } of timingFaults(pace)) {
    fields.problems.error('HF-CONFIG-124', line, { reason: text });
  }
}

/**
 * Reads `defaultprim` of `<service>`. `servers` are the two servers of the mirror, if they are
 * known.
 */
export function readDefaultPrim(
  service: Element,
  servers: readonly number[],
  fields: Fields,
  cluster: ClusterConfig,
): DefaultPrim {
  const name = fields.text(service, 'defaultprim');
  if (name === 'alone' || name === 'lastprim' || fields.bad(service)) {
    return name === 'lastprim' ? name : 'alone';
  }
  const line = fields.line(service, 'defaultprim');
  const node = cluster.nodes.find((one) => one.name === name)?.id;
  if (node === undefined) {
    const known = ['alone', 'lastprim', ...cluster.nodes.map((one) => one.name)];
    const values = {
      name,
      suggestion: suggestion(name, known),
      allowed: known.slice(2).join(', '),
    };
    fields.problems.error('HF-CONFIG-125', line, values);
    return 'alone';
  }
  if (servers.length === 2 && !servers.includes(node)) {
    fields.problems.error('HF-CONFIG-126', line, { name });
  }
  return { node };
}

/**
 * Returns the network that an element names. Returns null and reports an error if cluster.xml does
 * not have it.
 */
export function lanName(
  element: Element,
  fields: Fields,
  cluster: ClusterConfig,
  attribute = 'name',
): string | null {
  const { problems } = fields;
  if (!fields.given(element, attribute)) {
    if (!fields.bad(element)) {
      problems.error('HF-CONFIG-112', element.line, { element: element.name });
    }
    return null;
  }
  const name = fields.text(element, attribute);
  const known = cluster.lans.map((lan) => lan.name);
  if (known.includes(name)) return name;
  problems.error('HF-CONFIG-064', fields.line(element, attribute), {
    name,
    suggestion: suggestion(name, known),
    allowed: known.join(', '),
  });
  return null;
}

/** Warns that an attribute has no effect here, and why. */
export function ignored(element: Element, attribute: string, reason: string, fields: Fields): void {
  const values = { attribute, element: element.name, reason };
  fields.problems.warning('HF-CONFIG-049', fields.line(element, attribute), values);
}
