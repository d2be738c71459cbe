/** Has one virtual IP of this server probed again and again, and keeps the evidence. */
import { setTimeout as delay } from 'node:timers/promises';
import type { ModuleConfig } from '../../config/model.ts';
import { probeOf, settleMsOf } from '../../config/probe.ts';
import { replyPortsOf } from '../../config/reply-ports.ts';
import { assess, isFailure, isRouted, nothingProven, provenAfter } from '../../core/path/assess.ts';
import { evidenceOf, noSeries, seriesAfter, settlingCode } from '../../core/path/evidence.ts';
import {
  type Carrier,
  type PathEvidence,
  pingPort,
  type Round,
  type UdpPort,
} from '../../core/path/types.ts';
import { reason } from '../../messages/reason.ts';
import { listeningSockets } from '../../system/sockets.ts';
import type { ServedVip } from '../network/served-vips.ts';
import { Arrivals } from './arrivals.ts';
import { Carriage } from './carriage.ts';
import { hasRequest, udpPortsAt } from './datagrams.ts';
import { Handshakes } from './handshakes.ts';
import type { Lookout } from './lookout.ts';
import { portsMax, type ProbeOrder, requestMsMax } from './orders.ts';
import { isShared, type PortFacts, targetsOf, usesUdp } from './targets.ts';

export interface WatchPorts {
  readonly node: string;
  readonly addr: string;
  readonly nowMs: () => number;
  /** Returns null while this server has no clients at the address. */
  readonly served: () => ServedVip | null;
  /** Returns undefined if clients arrive by ARP. */
  readonly carrierOf: (vip: ServedVip) => Carrier | undefined;
  readonly lookout: (vip: ServedVip, carrier: Carrier, ports: readonly number[]) => Lookout;
  readonly macs: (vip: ServedVip) => ProbeOrder['macs'];
  /** With `isAnew`, the listeners are read now. */
  readonly portFacts: (isAnew: boolean) => Promise<Omit<PortFacts, 'proven'>>;
  /** Has another server carry out the order. It begins with the one whose turn it is. */
  readonly observe: (order: ProbeOrder, turn: number) => Promise<Round['observation']>;
  readonly pingRouters: (vip: ServedVip, order: ProbeOrder) => Promise<Round['routers']>;
  readonly hasClients: () => Promise<boolean>;
  /** Takes each result that counts. `isRouted`: the reply of a router has arrived at the address. */
  readonly onResult: (evidence: PathEvidence, isRouted: boolean, isCarried?: boolean) => void;
}

const requestMsMin = 3000;
const confirmAfterMs = 300;
/** Without an observer, each round after a move waits this long for a client. */
const clientMs = 900;
/** What has never worked is tried this rarely, so that the probes do not fill the logs. */
const restMs = 5 * 60_000;
/** Time servers limit the rate of a client, so a UDP port that has replied is left alone this long. */
const replyValidMs = 10_000;

export class AddressWatch {
  readonly #config: ModuleConfig;
  readonly #ports: WatchPorts;
  #arrivals = new Arrivals();
  #carriage: Carriage;
  readonly #handshakes = new Handshakes();
  #proven = nothingProven;
  #series = noSeries;
  /** The ports that are left alone for a while, or get only a handshake. */
  readonly #resting = new Map<number, { readonly isOpen: boolean; readonly untilMs: number }>();
  /** Until when the last reply of each UDP port counts. */
  readonly #replied = new Map<number, number>();
  #turn = 0;
  /** Changes with each move, so that a probe from before it is ignored. */
  #spell = 0;
  #isAdopted: boolean;
  #running: Promise<void> | null = null;

  /** `isAdopted`: the address was already served when this agent started. */
  constructor(config: ModuleConfig, isAdopted: boolean, ports: WatchPorts) {
    this.#config = config;
    this.#isAdopted = isAdopted;
    this.#ports = ports;
    this.#carriage = new Carriage(!isAdopted);
  }

  get evidence(): PathEvidence {
    const { intervalMs } = probeOf(this.#config);
    return evidenceOf(this.#series, this.#ports, intervalMs, this.#ports.nowMs());
  }

  /** Discards the evidence, because the address has come or gone. */
  moved(): void {
    this.#spell += 1;
    this.#series = noSeries;
    this.#isAdopted = false;
    this.#resting.clear();
    this.#replied.clear();
    this.#arrivals = new Arrivals();
    this.#carriage = new Carriage(true);
  }

  /** Resolves when there is a new result that counts, or when the address has gone. */
  probe(): Promise<void> {
    return (this.#running ??= this.#settle().finally(() => (this.#running = null)));
  }

  async #settle(): Promise<void> {
    const { served, nowMs, hasClients, onResult } = this.#ports;
    for (let vip = served(); vip !== null; vip = served()) {
      const spell = this.#spell;
      const round = await this.#round(vip);
      let evidence = assess(round, this.#proven);
      if (evidence.state !== 'answered') {
        this.#turn += 1;
        const excused = assess({ ...round, seemsServed: true }, this.#proven);
        const matters = excused.state !== evidence.state;
        if (matters && (this.#isAdopted || (await hasClients()))) evidence = excused;
      }
      if (await this.#arrivals.contradict(evidence, nowMs()))
        evidence = { ...evidence, state: 'doubtful' };
      if (spell !== this.#spell) continue;
      const wasSettling = this.#carriage.isSettling;
      this.#learn(round, evidence);
      const { node, addr, carrier } = round;
      if (carrier && this.#carriage.isSettling) {
        const why = reason(settlingCode, { node, addr, carrier });
        const pending = { addr, state: 'pending', reason: why } as const;
        this.#series = { ...noSeries, settled: { evidence: pending, atMs: nowMs() } };
        return onResult(evidence, false, true);
      }
      // The first failure that counts needs its confirmation, like any other.
      if (wasSettling) this.#series = { ...this.#series, settled: null };
      this.#series = seriesAfter(this.#series, evidence, nowMs());
      if (this.#series.suspected === null)
        return onResult(
          evidence,
          isRouted(round) || this.#carriage.isReached,
          carrier !== undefined,
        );
      await delay(confirmAfterMs);
    }
    this.moved();
  }

  async #round(vip: ServedVip): Promise<Round> {
    const { node, addr, nowMs, portFacts, macs, pingRouters } = this.#ports;
    const carrier = this.#ports.carrierOf(vip);
    const facts = {
      ...(await portFacts(this.#series.suspected !== null)),
      proven: this.#proven.ports,
    };
    const targets = targetsOf(this.#config, addr, facts);
    const ports = targets.flatMap(({ port, request, isRequired }) => {
      const bucket = vip.bucketFor('tcp', port);
      const rest = this.#resting.get(port);
      if (bucket === null) return [];
      const least = carrier === 'proxy' ? this.#carriage.requestFor(port, nowMs()) : null;
      // A proxy for HTTP passes on nothing but a request, so even one that is declined is repeated.
      if (rest === undefined || nowMs() >= rest.untilMs || (least && rest.isOpen))
        return { port, bucket, request: request ?? least };
      return rest.isOpen || isRequired ? { port, bucket, request: null } : [];
    });
    const pingBucket = ports.length === 0 ? vip.bucketFor('icmp') : null;
    if (pingBucket !== null) ports.push({ port: pingPort, bucket: pingBucket, request: null });
    const timeoutMs = Math.max(requestMsMin, ...targets.map((one) => one.timeoutMs));
    // With this variable, the inspections check that the firewalls admit the datagrams.
    const hasUdpPort = this.#config.user?.vars['UDP_PORT'] !== undefined;
    const sockets = hasUdpPort && pingBucket !== null ? await listeningSockets(['udp']) : [];
    const udp = udpPortsAt(addr, facts.application, sockets, replyPortsOf(this.#config))
      .filter(({ port }) => vip.bucketFor('udp', port) !== null)
      .map((one) => ({ ...one, hasReplied: nowMs() < (this.#replied.get(one.port) ?? 0) }));
    const due = udp.filter(({ port, hasReplied }) => hasRequest(port) && !hasReplied);
    const order = {
      ...(due.length > 0 && { datagrams: due.map(({ port }) => port) }),
      ...(carrier && { carrier }),
      addr,
      macs: macs(vip),
      arpBucket: vip.bucketFor('arp'),
      ports: ports.slice(0, portsMax),
      timeoutMs: Math.min(timeoutMs, requestMsMax),
    };
    const [{ observation, hasArrived }, routers, isErratic] = await Promise.all([
      this.#observe(vip, order, facts),
      probeOf(this.#config).pingsRouters ? pingRouters(vip, order) : null,
      this.#isErratic(order),
    ]);
    const required = targets.filter((one) => one.isRequired).map(({ port }) => port);
    return {
      node,
      addr,
      carrier,
      hasArrived,
      isErratic,
      farmMac: vip.farmMac,
      required,
      observation,
      routers,
      usesUdp: hasUdpPort || usesUdp(this.#config, facts),
      udpPorts: udp.map(({ hasReplied, ...one }): UdpPort => {
        const result = observation?.datagrams?.find(({ port }) => port === one.port);
        return { ...one, outcome: hasReplied ? 'answered' : (result?.outcome ?? null) };
      }),
      seemsServed: false,
    };
  }

  /** Looks closer, beside the usual probe, while the members of a farm fail to reach it through its proxy. */
  async #isErratic(order: ProbeOrder): Promise<boolean> {
    const { observe, nowMs } = this.#ports;
    const { suspected, settled } = this.#series;
    const { state = 'pending' } = suspected ?? settled?.evidence ?? {};
    const isByMember = isShared(this.#config) && probeOf(this.#config).observer === null;
    if (order.carrier !== 'proxy' || !isByMember || !(isFailure(state) || state === 'doubtful'))
      return false;
    return this.#handshakes.areErratic(order, (bare) => observe(bare, this.#turn), nowMs());
  }

  /** Has the order carried out. Without ARP, also looks whether its packets come to this server. */
  async #observe(
    vip: ServedVip,
    order: ProbeOrder,
    facts: PortFacts,
  ): Promise<Pick<Round, 'observation' | 'hasArrived'>> {
    const { observe, nowMs } = this.#ports;
    const { addr, carrier } = order;
    if (carrier === undefined) return { observation: await observe(order, this.#turn) };
    const carriage = this.#carriage;
    // A proxy may have other ports than the application, and chooses any member of a farm.
    const { probe: _probe, ...plain } = this.#config;
    const behind = carrier === 'proxy' ? targetsOf(plain, addr, facts) : [];
    const ports = [...order.ports, ...behind].flatMap(({ port }) =>
      port === pingPort ? [] : port,
    );
    const canTell = ports.length > 0 && !(carrier === 'proxy' && isShared(this.#config));
    const lookout = canTell ? this.#ports.lookout(vip, carrier, ports) : null;
    try {
      const observation = await observe(order, this.#turn);
      if (observation === null && carriage.isSettling) await delay(clientMs);
      return {
        observation,
        hasArrived: carriage.arrival(order, observation, lookout?.hasSeen, nowMs()),
      };
    } finally {
      lookout?.close();
    }
  }

  #learn(round: Round, evidence: PathEvidence): void {
    const settleMs = settleMsOf(this.#config, round.carrier === 'route');
    if (round.carrier) this.#carriage.learn(round, evidence, settleMs, this.#ports.nowMs());
    this.#proven = provenAfter(this.#proven, round);
    if (evidence.state !== 'answered') return;
    for (const { port, outcome } of round.observation?.datagrams ?? [])
      if (outcome === 'answered') this.#replied.set(port, this.#ports.nowMs() + replyValidMs);
    const untilMs = this.#ports.nowMs() + restMs;
    for (const { port, outcome } of round.observation?.ports ?? []) {
      if (outcome === 'declined' || outcome === 'silent')
        this.#resting.set(port, { isOpen: outcome === 'declined', untilMs });
    }
  }
}
