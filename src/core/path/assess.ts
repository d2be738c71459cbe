/**
 * Judges one round of probes. Networks differ in what they allow, so it matters what has worked
 * before: a router that has never answered a ping says nothing, but one that stops answering does.
 */
import { type CodedReason, reason } from '../../messages/reason.ts';
import {
  type PathEvidence,
  type PathState,
  pathStates,
  pingPort,
  type PortResult,
  type Round,
  type UdpPort,
} from './types.ts';

/** What has worked at least once under the present configuration. */
export interface Proven {
  readonly address: boolean;
  readonly ports: ReadonlySet<number>;
  readonly requests: ReadonlySet<number>;
  readonly routers: ReadonlySet<string>;
}

export const nothingProven: Proven = {
  address: false,
  ports: new Set(),
  requests: new Set(),
  routers: new Set(),
};

type Finding = readonly [PathState, CodedReason];
type Names = Readonly<Record<'node' | 'addr' | 'observer', string>>;
type Seen = NonNullable<Round['observation']>;

export const isOpen = ({ outcome }: PortResult): boolean =>
  outcome !== 'silent' && outcome !== 'refused';

export const isFailure = (state: PathState): boolean => state === 'failed' || state === 'partial';

/** Returns whether a connection was accepted, but its request failed. */
export const isFailedRequest = ({ reason: why }: PathEvidence): boolean =>
  why.code === 'HF-PATH-002' || why.code === 'HF-PATH-036';

export function provenAfter(before: Proven, { observation, routers }: Round): Proven {
  const { way, ports = [] } = observation ?? {};
  const answered = ports.filter(({ outcome }) => outcome === 'answered');
  const echoing = (routers ?? []).filter(({ outcome }) => outcome === 'answered');
  return {
    address: before.address || way === 'direct' || way === 'router',
    ports: new Set([...before.ports, ...ports.filter(isOpen).map(({ port }) => port)]),
    requests: new Set([...before.requests, ...answered.map(({ port }) => port)]),
    routers: new Set([...before.routers, ...echoing.map(({ router }) => router)]),
  };
}

export function assess(round: Round, proven: Proven): PathEvidence {
  const observed = observerFinding(round, proven);
  const rank = ([state]: Finding): number => pathStates.indexOf(state);
  const [state, why] = routerFindings(round, proven, observed[0] === 'answered').reduce(
    (worst, one) => (rank(one) > rank(worst) ? one : worst),
    observed,
  );
  return { addr: round.addr, state, reason: why };
}

export const isRouted = ({ routers }: Round): boolean =>
  routers?.some(({ outcome }) => outcome === 'answered') ?? false;

function observerFinding(round: Round, proven: Proven): Finding {
  const { node, addr, farmMac, observation: seen, seemsServed } = round;
  const unobserved = (why: CodedReason): Finding => [
    'unobserved',
    reason('HF-PATH-006', { node, addr, reason: why }),
  ];
  if (seen === null) return unobserved(reason('noObserver'));
  const { observer, way, stranger } = seen;
  if (way === 'blind') return unobserved(reason('observerBlind', { observer }));
  if (round.carrier !== undefined) return carrierFinding(round, seen, proven);
  if (stranger !== null) return ['partial', reason('HF-PATH-003', { addr, mac: stranger })];
  if (way === 'undelivered' && farmMac !== null)
    return ['failed', reason('HF-AGENT-026', { addr, node, mac: farmMac })];
  // A router may answer ARP in the server's place, which alone proves nothing.
  if (
    way === 'undelivered' &&
    seen.ports.every(({ port }) => port === pingPort) &&
    !proven.ports.has(pingPort)
  )
    return unobserved(reason('observerBlind', { observer }));
  if (way !== 'unresolved') return portFinding(round, seen, proven);
  if (!proven.address && (isRouted(round) || seemsServed))
    return unobserved(reason('observerBlind', { observer }));
  return [isRouted(round) ? 'partial' : 'failed', reason('HF-AGENT-027', { addr, node })];
}

/** Without ARP, nothing but an answer shows the way, and that may come from another machine. */
function carrierFinding(round: Round, seen: Seen, proven: Proven): Finding {
  const { node, addr, carrier = '', hasArrived } = round;
  const { observer, ports } = seen;
  const names = { node, addr, observer, carrier };
  if (round.isErratic) return ['doubtful', reason('HF-PATH-037', names)];
  const isSilent = ports.every(({ outcome }) => outcome === 'silent');
  const hasPort = ports.some(({ port }) => port !== pingPort);
  const hasReply = round.udpPorts?.some(({ outcome }) => outcome === 'answered');
  if (!hasPort && isSilent && !hasReply && !proven.ports.has(pingPort))
    return ['unobserved', reason('HF-PATH-033', names)];
  const [state, why] = portFinding(round, seen, proven);
  if (state === 'unobserved') return [state, why];
  const isAnonymous = carrier === 'proxy' && hasArrived === undefined;
  // Nothing shows which member of a farm the proxy has tried, or whether it has reached any.
  if (isAnonymous && why.code === 'HF-PATH-002') return [state, { ...why, code: 'HF-PATH-036' }];
  if (state !== 'answered') {
    const isLost = hasArrived === undefined ? isSilent : !hasArrived;
    return [state, isLost ? reason('HF-PATH-030', names) : why];
  }
  if (hasArrived === false) {
    // A proxy for HTTP chooses no server until it gets a request.
    const isCertain = carrier !== 'proxy' || why.code === 'probeAnswered';
    return [isCertain ? 'partial' : 'doubtful', reason('HF-PATH-031', names)];
  }
  return [state, isAnonymous ? reason('probeProxied', names) : why];
}

function portFinding(round: Round, { observer, ports }: Seen, proven: Proven): Finding {
  const { node, addr, required, seemsServed } = round;
  const names = { node, addr, observer };
  const hasWorked = (one: PortResult): boolean =>
    (isOpen(one) ? proven.requests : proven.ports).has(one.port);
  // A health page is often allowed only from the server itself.
  const isGood = (one: PortResult): boolean =>
    isOpen(one) && one.outcome !== 'failed' && !(one.outcome === 'declined' && hasWorked(one));
  const good = ports.filter(isGood);
  const bad = ports.filter((one) => !isGood(one));
  const isRequired = ({ port }: PortResult): boolean => required.includes(port);
  const certain = bad.find((one) => hasWorked(one) || (isRequired(one) && !seemsServed));
  if (certain !== undefined) {
    const isPartial = good.length > 0 || certain.port === pingPort;
    return [isPartial ? 'partial' : 'failed', portFault(certain, names)];
  }
  const doubted = bad.find(
    (one) => isRequired(one) || isOpen(one) || (good.length === 0 && one.port !== pingPort),
  );
  if (doubted !== undefined) return ['doubtful', portFault(doubted, names)];
  const {
    port = pingPort,
    outcome,
    detail = '',
  } = good.find((one) => one.outcome === 'answered') ?? good[0] ?? {};
  if (port === pingPort && round.usesUdp) return udpFinding(round, names);
  if (port === pingPort) return ['answered', reason('probeReached', names)];
  if (outcome !== 'answered') return ['answered', reason('probeAccepted', { ...names, port })];
  return ['answered', reason('probeAnswered', { ...names, port, request: detail })];
}

/** A reply is the best evidence. Without a known request, the socket must rule out a wrong source. */
function udpFinding({ udpPorts = [] }: Round, names: Names): Finding {
  const having = (outcome: UdpPort['outcome']) => udpPorts.find((one) => one.outcome === outcome);
  const [wrong, answered, unasked] = [having('misaddressed'), having('answered'), having(null)];
  if (wrong) return ['doubtful', reason('HF-PATH-020', { ...names, port: wrong.port })];
  if (answered) return ['answered', reason('probeDatagram', { ...names, port: answered.port })];
  if (unasked && udpPorts.every(({ outcome, hasRightSource }) => !outcome && hasRightSource))
    return ['answered', reason('probeListening', { ...names, port: unasked.port })];
  return ['unobserved', reason('HF-PATH-013', names)];
}

function portFault({ port, outcome, detail }: PortResult, names: Names): CodedReason {
  if (port === pingPort) return reason('HF-PATH-012', names);
  if (outcome !== 'silent' && outcome !== 'refused')
    return reason('HF-PATH-002', { ...names, port, reason: detail });
  const why = outcome === 'silent' ? reason('probeSilent') : reason('probeRefused');
  return reason('HF-PATH-001', { ...names, port, reason: why });
}

function routerFindings(round: Round, proven: Proven, isAnswered: boolean): readonly Finding[] {
  const { node, addr, routers, seemsServed, carrier } = round;
  if (routers === null) return [];
  const lost = (router: string, why: CodedReason) =>
    reason('HF-PATH-005', { node, addr, router, reason: why });
  // A server that has lost its routes receives requests, and cannot answer them.
  if (routers.length === 0)
    return [...proven.routers].map((one) => ['partial', lost(one, reason('routeGone'))]);
  return routers.flatMap(({ router, isDefault, outcome }): Finding[] => {
    const hasWorked = proven.routers.has(router);
    if (outcome === 'answered') return [];
    if (outcome === 'misled') {
      // The gateway of a cloud may answer only a server's own address.
      if (carrier && !hasWorked) return [];
      const why = carrier
        ? reason('HF-PATH-030', { node, addr, observer: router, carrier })
        : reason('HF-PATH-004', { node, addr, router });
      if (!hasWorked && seemsServed) return [['doubtful', why]];
      return [[isAnswered || isRouted(round) ? 'partial' : 'failed', why]];
    }
    if (outcome === 'quiet')
      return hasWorked ? [['doubtful', lost(router, reason('routerQuiet'))]] : [];
    // The router of a side route may have no clients behind it.
    const isGrave = proven.routers.size > 0 && (isDefault || !isRouted(round));
    return [[isGrave ? 'partial' : 'doubtful', lost(router, reason('routerSilent'))]];
  });
}
