/** Draws the conclusions of a trace from what the servers have seen. */
import type {
  ServerTrace,
  TracedFlow,
  TraceEvidence,
  TraceFinding,
  TraceReport,
} from '../contract/trace.ts';
import { type ErrorCode, type ErrorValues, HoldfastError } from '../errors.ts';
import { answerMs, type Fate, fateOf, hasWatched, usesXdp } from './fate.ts';
import { flowKey } from './tally.ts';
import { decisionText, groupBy, shortList, serviceText } from './words.ts';

type Level = TraceFinding['level'];

const outcomes = ['fault', 'unknown', 'answered'] as const;
const levels: readonly Level[] = [...outcomes, 'note'];

const fates: Readonly<Record<Fate['kind'], readonly [Level, ErrorCode]>> = {
  answered: ['answered', 'HF-TRACE-010'],
  refused: ['fault', 'HF-TRACE-011'],
  silent: ['fault', 'HF-TRACE-012'],
  unacknowledged: ['fault', 'HF-TRACE-013'],
  stalled: ['fault', 'HF-TRACE-014'],
  asymmetric: ['unknown', 'HF-TRACE-015'],
  misdirected: ['fault', 'HF-TRACE-016'],
  noRule: ['fault', 'HF-TRACE-017'],
  dropped: ['fault', 'HF-TRACE-018'],
  undelivered: ['fault', 'HF-TRACE-019'],
  unseen: ['unknown', 'HF-TRACE-020'],
  wrongMac: ['fault', 'HF-TRACE-021'],
};

function found<Code extends ErrorCode>(
  level: Level,
  code: Code,
  values?: ErrorValues<Code>,
): TraceFinding {
  return { level, ...new HoldfastError(code, values).toRecord() };
}

/** The servers probe the address, and ping from it. That says nothing about the clients. */
export const isClusterFlow = (flow: TracedFlow, { client, clusterAddrs }: TraceEvidence): boolean =>
  flow.isOutgoing || (flow.peer !== client && clusterAddrs.includes(flow.peer));

export function conclude(evidence: TraceEvidence): TraceReport {
  const { servers, untraced } = evidence;
  const [first] = servers;
  const findings = [
    ...(first ? [...addressFindings(evidence, first), ...flowFindings(evidence, first)] : []),
    ...servers.flatMap((server) => [
      ...serverFindings(server),
      ...counterFindings(server, servers),
    ]),
    ...untraced.map(({ node, error }): TraceFinding => {
      return { ...error, level: 'unknown', message: `${node} was not traced: ${error.message}` };
    }),
  ].sort((a, b) => levels.indexOf(a.level) - levels.indexOf(b.level));
  const outcome = outcomes.find((one) => one === findings[0]?.level) ?? 'unknown';
  return { outcome, findings, ...evidence };
}

function flowFindings(evidence: TraceEvidence, { module, mode }: ServerTrace): TraceFinding[] {
  const all = evidence.servers.flatMap((server) =>
    (server.capture?.flows ?? []).map((flow) => ({ server, flow })),
  );
  const flows = groupBy(all, ({ flow }) => flowKey(flow)).filter(
    (sightings) => !sightings.some(({ flow }) => isClusterFlow(flow, evidence)),
  );
  if (flows.length === 0) {
    const who = evidence.client ?? 'a client';
    const flooding =
      mode === 'vmac_invisible' ? " The switch must also flood the farm's MAC address." : '';
    return [found('unknown', 'HF-TRACE-035', { who, flooding })];
  }
  const judged = flows.flatMap((sightings) => {
    const [{ flow }] = sightings;
    const fate = fateOf(sightings, evidence);
    return fate === null ? [] : [{ fate, peer: flow.peer, service: serviceText(flow) }];
  });
  if (judged.length === 0) return [found('unknown', 'HF-TRACE-036')];
  // All ports share a finding, so that a port scan does not fill the screen.
  return groupBy(judged, ({ fate }) => JSON.stringify(fate))
    .sort((a, b) => b.length - a.length)
    .map((group) => {
      const [{ fate }] = group;
      const who = shortList(group.map(({ peer }) => peer));
      const service = shortList(
        group.map((one) => one.service),
        3,
      );
      const finding = found(...fates[fate.kind], { ...fate, who, service, module });
      const share = judged.length > 1 ? ` (${group.length} of ${judged.length} flows)` : '';
      return { ...finding, message: finding.message + share };
    });
}

function* addressFindings(
  { addr, servers, untraced }: TraceEvidence,
  { module, mode }: ServerTrace,
): Generator<TraceFinding> {
  // The address, or an unknown MAC address, may belong to a server that was not traced.
  const level = untraced.length === 0 ? 'fault' : 'unknown';
  const answers = servers.flatMap(({ capture }) => capture?.answers ?? []);
  const names = new Set<string>();
  for (const group of groupBy(answers, ({ fromMac }) => fromMac)) {
    const [name] = group.flatMap(({ node }) => node ?? []);
    if (name === undefined) yield found(level, 'HF-TRACE-030', { addr, mac: group[0].fromMac });
    else names.add(name);
  }
  if (servers.some(({ hasMoved }) => hasMoved)) return;
  if (mode === 'single' && names.size > 1) {
    yield found('fault', 'HF-TRACE-031', { addr, module, nodes: [...names].sort().join(', ') });
  }
  const holders = servers.filter(({ hasAddress }) => hasAddress);
  if (holders.length === 0) yield found(level, 'HF-TRACE-032', { addr, module });
  for (const holder of holders) {
    const others = servers.filter((one) => one !== holder && one.capture?.hasAsked === true);
    if (others.length === 0 || !others.every((one) => isCutOff(holder, one))) continue;
    const askers = others.map(({ node }) => node).join(', ');
    yield found('fault', 'HF-TRACE-033', { node: holder.node, addr, askers, module });
  }
}

/** A member of a farm answers only its own share of the questions, but it must receive all. */
function isCutOff(holder: ServerTrace, asker: ServerTrace): boolean {
  if (holder.capture === null || asker.capture === null) return false;
  const fromMs = Math.max(holder.capture.fromMs, asker.capture.fromMs);
  if (![holder, asker].every((one) => hasWatched(one, fromMs, fromMs + answerMs))) return false;
  if (holder.mode !== 'single') return !usesXdp(holder) && holder.capture.askers.length === 0;
  return asker.capture.answers.length === 0;
}

/** With XDP, only the counters of the whole device tell of packets that were not accepted. */
function* counterFindings(
  server: ServerTrace,
  all: readonly ServerTrace[],
): Generator<TraceFinding> {
  const { node, module, counters, capture } = server;
  if (!usesXdp(server) || !server.hasAddress || server.hasMoved || capture === null) return;
  for (const name of ['dropped_no_rule', 'dropped_lease']) {
    const [count, reason] = [counters[name], decisionText(name)];
    if (count !== undefined) yield found('note', 'HF-TRACE-037', { node, module, count, reason });
  }
  const hasCounted = Object.keys(counters).some(
    (name) => !/^(answered|egress)_|_neighbour$/.test(name),
  );
  const shouldHaveCounted = ({ peer, arrived, firstMs }: TracedFlow): boolean =>
    arrived.packets > 0 &&
    !server.addrs.includes(peer) &&
    firstMs >= answerMs &&
    firstMs + answerMs <= capture.toMs;
  if (server.mode !== 'vmac_invisible' || hasCounted) return;
  if (all.some((other) => other.capture?.flows.some(shouldHaveCounted))) {
    yield found('fault', 'HF-TRACE-038', { node });
  }
}

function* serverFindings(server: ServerTrace): Generator<TraceFinding> {
  const { node, device, capture } = server;
  if (capture === null) {
    yield found('fault', 'HF-TRACE-034', { node, device });
    return;
  }
  const { isCut, fromMs, toMs, lost, unsaved, replayError } = capture;
  const limit = (level: Level, reason: string) => found(level, 'HF-TRACE-041', { node, reason });
  if (isCut) yield limit('unknown', `it ended after ${((toMs - fromMs) / 1000).toFixed(1)} s`);
  else if (lost > 0) yield limit('unknown', `it missed ${lost} frames`);
  if (unsaved > 0) yield limit('note', `the file lacks its last ${unsaved} frames`);
  if (replayError !== null) yield found('unknown', 'HF-TRACE-042', { node, reason: replayError });
  if (usesXdp(server)) yield found('note', 'HF-TRACE-040', { node });
  if (server.hasMoved) yield found('note', 'HF-TRACE-043', { node });
}
