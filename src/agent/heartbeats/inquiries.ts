/**
 * Asks the agents of servers whose heartbeats have fallen silent whether they are dead, as core/peers/inquiry.ts
 * decides. To the farms, an answer looks like a heartbeat. Mirrors do not need this, because the register
 * already prevents two servers from serving.
 */
import * as z from 'zod';
import { maskHas } from '../../core/farm/bits.ts';
import {
  hears,
  inquiryDeadline,
  type InquiryEffect,
  type InquiryEvent,
  inquiryInit,
  type InquiryMessage,
  type InquiryModule,
  type InquiryState,
  inquiryStep,
  type PeerReport,
} from '../../core/peers/inquiry.ts';
import type { FarmTiming } from '../../core/farm/types.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import type { PeerModule } from '../peers/peers.ts';

const counter = z.int().min(0);

const messageSchema = z.union([
  z.object({ kind: z.literal('ask'), atMs: z.number() }),
  z.object({
    kind: z.literal('here'),
    atMs: z.number(),
    hears: z.boolean(),
    boot: z.bigint(),
    modules: z
      .array(
        z.object({ key: counter, flags: counter, viewEpoch: counter, viewMembers: z.bigint() }),
      )
      .max(32),
  }),
]);

/** Returns a question or an answer from a peer, or null if the message is neither. */
export function parseInquiry(value: unknown): InquiryMessage | null {
  const parsed = messageSchema.safeParse(value);
  return parsed.success ? parsed.data : null;
}

/** What heartbeats, or an agent instead of them, report about a node. */
export type Heard =
  | PeerReport
  | ({ readonly kind: 'module'; readonly node: number; readonly key: number } & PeerModule);

export interface InquiryPorts {
  readonly nowMs: () => number;
  readonly timing: () => FarmTiming;
  readonly channel: Pick<PeerChannel, 'send' | 'connected' | 'renew'>;
  /** Returns whether this peer understands questions. Older versions do not. */
  readonly understands: (node: number) => boolean;
  /** Number of this boot of holdfastd, and what its heartbeats announce about the modules. */
  readonly boot: () => bigint;
  readonly announced: () => readonly InquiryModule[];
  /**
   * Resolves when the heartbeat thread has proved that it is running, and its pending events have
   * been handled.
   */
  readonly beating: () => Promise<void>;
  /** Returns what a peer's heartbeats last reported about its modules, by their keys. */
  readonly modulesOf: (node: number) => ReadonlyMap<number, PeerModule>;
  /** Called with the peers that can be reached only through their agents. */
  readonly onSpoken: (nodes: bigint) => void;
  /** Called with news that did not come from heartbeats. */
  readonly onNews: (news: readonly Heard[]) => void;
}

/**
 * If nobody answers on an open connection for this long, the connection dates from before the
 * silence.
 */
const staleMs = 200;
/** Minimum time between two attempts to replace the connection to a peer. */
const renewMs = 2000;

export class Inquiries {
  readonly #ports: InquiryPorts;
  #state: InquiryState;
  #timer: NodeJS.Timeout | undefined;
  readonly #renewedMs = new Map<number, number>();
  /** Keys of the modules that a peer's agent has reported on. */
  readonly #keys = new Map<number, ReadonlySet<number>>();
  /** The time of the latest unanswered question from each peer. */
  readonly #unanswered = new Map<number, number>();

  constructor(ports: InquiryPorts) {
    this.#ports = ports;
    this.#state = inquiryInit(ports.timing());
  }

  /** Adapts to the timing and the nodes of another cluster.xml. */
  setCluster(nodes: ReadonlySet<number>): void {
    const peers = Object.entries(this.#state.peers).filter(([node]) => nodes.has(Number(node)));
    const timing = this.#ports.timing();
    this.#state = { ...this.#state, timing, peers: Object.fromEntries(peers) };
    this.#tell({ kind: 'tick' });
  }

  /** Handles a heartbeat event. Returns what the farms should learn from it. */
  onHeartbeats(event: Heard & { readonly kind: 'peer' }): readonly Heard[] {
    return this.#step(event);
  }

  onMessage(from: number, message: InquiryMessage): void {
    this.#tell({ kind: 'message', from, message });
  }

  /** Called when the announcements in this node's heartbeats have changed. */
  onAnnounced(): void {
    this.#tell({ kind: 'announced' });
  }

  /** Returns whether this peer can be reached only through its agent. */
  isSpokenWith(node: number): boolean {
    return maskHas(this.#state.spoken, node);
  }

  /**
   * Returns what farms know about a peer from its agent instead of its heartbeats, for a farm that
   * is starting. Returns null if there is nothing.
   */
  saidBy(node: number): readonly Heard[] | null {
    const { told, modules } = this.#state.peers[node] ?? { told: null, modules: [] };
    if (told === null || !(this.isSpokenWith(node) || told.hears === true)) return null;
    const said = modules.map((module): Heard => ({ kind: 'module', node, ...module }));
    return [...said, { kind: 'peer', node, ...told }];
  }

  #tell(event: InquiryEvent): void {
    const news = this.#step(event);
    if (news.length > 0) this.#ports.onNews(news);
  }

  #step(event: InquiryEvent): readonly Heard[] {
    const [state, effects] = inquiryStep(this.#state, event, this.#ports.nowMs());
    this.#state = state;
    const news = effects.flatMap((effect) => this.#perform(effect));
    this.#arm();
    return news;
  }

  #perform(effect: InquiryEffect): readonly Heard[] {
    const { modulesOf, onSpoken } = this.#ports;
    switch (effect.kind) {
      case 'ask':
        this.#ask(effect.to, effect.atMs);
        return [];
      case 'answer':
        if (this.#unanswered.size === 0) void this.#ports.beating().then(() => this.#answer());
        this.#unanswered.set(effect.to, effect.atMs);
        return [];
      case 'modules': {
        const { node, modules } = effect;
        const said = new Map(modules.map(({ key, ...module }) => [key, module]));
        return this.#modules(node, said);
      }
      case 'back':
        return this.#modules(effect.node, modulesOf(effect.node));
      case 'peer':
        return [effect];
      case 'spoken':
        onSpoken(effect.nodes);
        return [];
    }
  }

  /**
   * Returns news of each known module of the node, including modules that the node does not mention
   * any more.
   */
  #modules(node: number, said: ReadonlyMap<number, PeerModule>): readonly Heard[] {
    const before = this.#keys.get(node) ?? new Set();
    const keys = new Set([...before, ...this.#ports.modulesOf(node).keys(), ...said.keys()]);
    this.#keys.set(node, keys);
    const ended: PeerModule = { flags: 0, viewEpoch: 0, viewMembers: 0n };
    return [...keys].map((key) => ({ kind: 'module', node, key, ...(said.get(key) ?? ended) }));
  }

  #answer(): void {
    const { channel, boot, announced } = this.#ports;
    for (const [to, atMs] of this.#unanswered) {
      const said = { hears: hears(this.#state, to), boot: boot(), modules: announced() };
      channel.send(to, { kind: 'inquiry', message: { kind: 'here', atMs, ...said } });
    }
    this.#unanswered.clear();
  }

  #ask(node: number, atMs: number): void {
    const { channel, understands } = this.#ports;
    if (!channel.connected(node)) return;
    const { provenMs, sinceMs } = this.#state.peers[node] ?? { provenMs: null, sinceMs: atMs };
    const isStale = provenMs === null && atMs - sinceMs >= staleMs;
    if (isStale && atMs - (this.#renewedMs.get(node) ?? -renewMs) >= renewMs) {
      // The peer's address may have changed, which TCP takes a long time to notice.
      this.#renewedMs.set(node, atMs);
      channel.renew(node);
    } else if (understands(node)) {
      channel.send(node, { kind: 'inquiry', message: { kind: 'ask', atMs } });
    }
  }

  #arm(): void {
    clearTimeout(this.#timer);
    const nowMs = this.#ports.nowMs();
    const deadline = inquiryDeadline(this.#state, nowMs);
    if (deadline === null) return;
    const tick = () => this.#tell({ kind: 'tick' });
    this.#timer = setTimeout(tick, Math.max(1, Math.ceil(deadline - nowMs))).unref();
  }
}
