/** Counts the frames of one server by flow, in bounded memory. */
import type { Capture, FlowCounts, NeighbourAnswer, TracedFlow } from '../contract/trace.ts';
import { type IpPacket, macAt, type NeighbourPacket, readPacket } from './packet.ts';
import type { Decide } from './replay.ts';

/** The agent has to pass the result on, which these limits keep below 1 MiB. */
export const tallyLimits = { frames: 50_000, flows: 2000, neighbours: 64 } as const;

interface TallyOptions {
  readonly addr: string;
  readonly client: string | null;
  /** The MAC address of the device. */
  readonly mac: string;
  readonly decide: Decide;
}

type FlowEnds = Pick<TracedFlow, 'peer' | 'proto' | 'peerPort' | 'port'>;

export const flowKey = ({ peer, proto, peerPort, port }: FlowEnds): string =>
  `${peer} ${proto} ${peerPort} ${port}`;

const noPackets = (): FlowCounts => ({ packets: 0, syns: 0, data: 0, fins: 0, refusals: 0 });

function count(counts: FlowCounts, packet: IpPacket): void {
  counts.packets++;
  if (packet.isSyn) counts.syns++;
  if (packet.hasData) counts.data++;
  if (packet.isFin) counts.fins++;
  if (packet.isRefusal) counts.refusals++;
}

export class Tally {
  readonly #options: TallyOptions;
  readonly #flows = new Map<string, TracedFlow>();
  /** The sequence number of the last data that left. */
  readonly #sequences = new Map<TracedFlow, number>();
  readonly #askers = new Set<string>();
  readonly #answers = new Map<string, NeighbourAnswer>();
  #hasAsked = false;
  #frames = 0;

  constructor(options: TallyOptions) {
    this.#options = options;
  }

  get isFull(): boolean {
    return this.#frames >= tallyLimits.frames || this.#flows.size >= tallyLimits.flows;
  }

  result(): Pick<Capture, 'flows' | 'hasAsked' | 'askers' | 'answers'> {
    return {
      flows: [...this.#flows.values()],
      hasAsked: this.#hasAsked,
      askers: [...this.#askers],
      answers: [...this.#answers.values()],
    };
  }

  add(frame: Buffer, atMs: number): void {
    this.#frames++;
    const packet = readPacket(frame);
    if (packet === null) return;
    const fromMac = macAt(frame, 6);
    if (packet.kind !== 'ip') return this.#addNeighbour(packet, fromMac);
    const isLeaving = fromMac === this.#options.mac;
    const flow = this.#flowOf(packet, isLeaving, atMs);
    if (flow === null) return;
    if (packet.isFromCaller !== undefined) flow.isOutgoing = packet.isFromCaller === isLeaving;
    if (isLeaving) return this.#addLeaving(flow, packet);
    count(flow.arrived, packet);
    const { reason, forwardedTo } = this.#options.decide(frame);
    flow.decisions[reason] = (flow.decisions[reason] ?? 0) + 1;
    flow.forwardedTo = forwardedTo;
    flow.toMac = macAt(frame, 0);
    flow.lastMs = atMs;
    if (packet.isSyn || packet.hasData) flow.waitingMs ??= atMs;
  }

  #addLeaving(flow: TracedFlow, packet: IpPacket): void {
    count(flow.left, packet);
    const { isSyn, hasData, sequence } = packet;
    if (isSyn || hasData) flow.waitingMs = null;
    if (!hasData || sequence === undefined) return;
    flow.retransmissions = this.#sequences.get(flow) === sequence ? flow.retransmissions + 1 : 0;
    this.#sequences.set(flow, sequence);
  }

  #addNeighbour(packet: NeighbourPacket, fromMac: string): void {
    if (packet.addr !== this.#options.addr) return;
    if (packet.kind === 'answer') {
      const answer = { fromMac, mac: packet.mac, node: null };
      if (this.#answers.size < tallyLimits.neighbours) this.#answers.set(fromMac, answer);
    } else if (fromMac === this.#options.mac) {
      this.#hasAsked = true;
    } else if (this.#askers.size < tallyLimits.neighbours) {
      this.#askers.add(packet.asker);
    }
  }

  /** What this server forwards or sends to the virtual IP is counted where it arrives. */
  #flowOf(packet: IpPacket, isLeaving: boolean, atMs: number): TracedFlow | null {
    const { addr, client } = this.#options;
    const { from, to, fromPort, toPort, proto } = packet;
    const [own, peer] = isLeaving ? [from, to] : [to, from];
    if (own !== addr || (client !== null && peer !== client)) return null;
    const [port, peerPort] = isLeaving ? [fromPort, toPort] : [toPort, fromPort];
    const ends = { peer, proto, peerPort, port: proto === 'icmp' ? 0 : port };
    const key = flowKey(ends);
    const flow = this.#flows.get(key) ?? {
      ...ends,
      isOutgoing: false,
      firstMs: atMs,
      lastMs: atMs,
      waitingMs: null,
      toMac: null,
      forwardedTo: null,
      decisions: {},
      arrived: noPackets(),
      left: noPackets(),
      retransmissions: 0,
    };
    this.#flows.set(key, flow);
    return flow;
  }
}
