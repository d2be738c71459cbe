/** Exchanges the evidence about modules, and the accepted risks, with the other servers. */
import * as z from 'zod';
import type { PeerChannel } from '../../contract/agent.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { pathStates } from '../../core/path/types.ts';
import type { Condition, InspectionResult, Standing } from '../../core/protection/types.ts';
import type { CodedReason } from '../../messages/reason.ts';
import { within } from '../../system/time-limit.ts';
import { dataUse, datedProof } from '../drill/proof-file.ts';
import { type Decision, Decisions } from './acceptances.ts';

/** What a server tells the others about one of its modules. */
export interface Report {
  readonly condition: Condition;
  readonly inspection: InspectionResult | null;
  readonly isOutdated: boolean;
  readonly lastDrill: DrillReport | null;
  /** Its last rehearsal, and the last live drill that it knows. An older server sends only `lastDrill`. */
  readonly lastDrills?: readonly DrillReport[] | undefined;
  readonly standing?: Standing | undefined;
}

const [text, flag, number] = [z.string(), z.boolean(), z.number()];
const reason: z.ZodType<CodedReason> = z.lazy(() =>
  z.object({ code: text, values: z.record(text, z.union([text, number, flag, reason])) }),
);
const condition = z.object({
  state: text,
  readiness: text,
  serves: flag,
  draining: flag,
  groups: z.array(text),
  failover: flag,
  maintenance: flag,
  obstacle: reason.nullable(),
  arbiterFault: text.nullable(),
  probeFailed: flag.default(false),
  paths: z
    .array(z.object({ addr: text, state: z.enum(pathStates).catch('doubtful'), reason }))
    .optional(),
  moveDoubts: z.array(reason).optional(),
  failedChecks: z.array(text).optional(),
  alerts: z.array(z.object({ topic: text, message: text, endangers: flag.optional() })),
});
const stocks = z.array(
  z.object({ word: z.enum(['needs', 'has']), kind: text, names: z.array(text) }),
);
const inspection = z.object({
  wallMs: number,
  findings: z.array(z.object({ reason, blocksSwap: flag })),
  traits: z.array(
    z.object({
      key: reason.optional(),
      name: text,
      value: text,
      modifiedWallMs: number.optional(),
      blocksSwap: flag,
    }),
  ),
  equivalent: z.array(text).optional(),
  stocks: stocks.optional(),
  inForce: stocks.optional(),
  scope: text.optional(),
  architecture: text.optional(),
  packages: z.array(text).optional(),
  isPartial: flag.optional(),
  use: dataUse.optional(),
  coverage: text.optional(),
  failure: text.nullable(),
});
const drill = z.looseObject({
  module: text,
  kind: z.enum(['rehearsal', 'live']),
  node: text,
  beganWallMs: number,
  endedWallMs: number,
  orderMs: number.optional(),
  outcome: z.enum(['passed', 'failed', 'interrupted']),
  recoveryMs: number.nullable(),
  reason: reason.nullable(),
  log: z.array(text),
});
const report: z.ZodType<Report> = z.object({
  condition,
  inspection: inspection.nullable(),
  isOutdated: flag,
  lastDrill: drill.nullable(),
  lastDrills: z.array(drill).optional(),
  standing: z
    .object({ proof: datedProof.extend({ isCurrent: flag }).nullable(), lack: reason.nullable() })
    .optional(),
});
const Message = z.discriminatedUnion('what', [
  // A report that cannot be read must not leave the previous one in force.
  z.object({ what: z.literal('report'), module: text, report: report.nullable().catch(null) }),
  z.object({ what: z.literal('decisions'), decisions: Decisions }),
  z.object({ what: z.literal('inspect'), module: text, id: number, onlyProbe: flag.optional() }),
  z.object({ what: z.literal('inspected'), id: number }),
]);
type Message = z.infer<typeof Message>;

export interface ReportPorts {
  readonly channel: Pick<PeerChannel, 'send' | 'onMessage' | 'onConnection'>;
  readonly nowMs: () => number;
  readonly onChange: () => void;
  readonly onDecisions: (decisions: readonly Decision[]) => void;
  /** Inspects a module on this server, and publishes the result. Never rejects. */
  readonly onInspect: (module: string, onlyProbe?: boolean) => Promise<void>;
}

interface Peer {
  /** Null until it has greeted. */
  understands: boolean | null;
  readonly heard: Map<string, { readonly report: Report; readonly atMs: number }>;
  /** The last message that it was sent about each module. The empty name stands for the decisions. */
  readonly told: Map<string, string>;
  readonly waiting: Map<number, () => void>;
}

export class Reports {
  readonly #ports: ReportPorts;
  readonly #peers = new Map<number, Peer>();
  #lastId = 0;

  /** Create it before any server connects, because it needs their greetings. */
  constructor(ports: ReportPorts) {
    this.#ports = ports;
    ports.channel.onConnection((node, connected) => {
      const { told, heard, waiting } = this.#peer(node);
      told.clear();
      // The greeting on the next connection makes the peer send its reports again.
      if (!connected) heard.clear();
      if (!connected) for (const resolve of waiting.values()) resolve();
      ports.onChange();
    });
    ports.channel.onMessage((from, message) => {
      const { kind, protection } = (message ?? {}) as Record<string, unknown>;
      if (kind === 'protection') this.#take(from, Message.safeParse(message).data);
      if (kind !== 'hello') return;
      const peer = this.#peer(from);
      peer.understands = protection === true;
      if (!peer.understands) peer.heard.clear();
      // The names stay, so that the peer still learns of a module that has just been uninstalled.
      for (const name of peer.told.keys()) peer.told.set(name, '');
      ports.onChange();
    });
  }

  isOlder(node: number): boolean {
    return this.#peer(node).understands === false;
  }

  heard(node: number, module: string) {
    return this.#peer(node).heard.get(module);
  }

  /** Sends each server what it does not know yet. */
  publish(own: ReadonlyMap<string, Report>, decisions: readonly Decision[]): void {
    const peers = [...this.#peers].filter(([, { understands }]) => understands === true);
    const tell = (name: string, message: Message): void => {
      const json = JSON.stringify(message);
      for (const [node, { told }] of peers) {
        if (told.get(name) !== json && this.#send(node, message)) told.set(name, json);
      }
    };
    if (decisions.length > 0) tell('', { what: 'decisions', decisions });
    for (const [module, one] of own) tell(module, { what: 'report', module, report: one });
    for (const [node, { told }] of peers) {
      for (const module of told.keys()) {
        if (module === '' || own.has(module)) continue;
        if (this.#send(node, { what: 'report', module, report: null })) told.delete(module);
      }
    }
  }

  /** Resolves when a server has inspected a module and has sent its report, or after this time. */
  async ask(node: number, module: string, limitMs: number, onlyProbe = false): Promise<void> {
    const { understands, waiting } = this.#peer(node);
    const id = ++this.#lastId;
    if (understands !== true || !this.#send(node, { what: 'inspect', module, id, onlyProbe }))
      return;
    await within(limitMs, new Promise<void>((resolve) => waiting.set(id, resolve)), () => null);
    waiting.delete(id);
  }

  #take(from: number, message: Message | undefined): void {
    if (message === undefined) return;
    const { nowMs, onChange, onDecisions, onInspect } = this.#ports;
    const { heard, waiting } = this.#peer(from);
    switch (message.what) {
      case 'report':
        if (message.report === null) heard.delete(message.module);
        else heard.set(message.module, { report: message.report, atMs: nowMs() });
        return onChange();
      case 'decisions':
        return onDecisions(message.decisions);
      case 'inspect':
        return void onInspect(message.module, message.onlyProbe).then(() =>
          this.#send(from, { what: 'inspected', id: message.id }),
        );
      case 'inspected':
        return waiting.get(message.id)?.();
    }
  }

  #send(node: number, message: Message): boolean {
    return this.#ports.channel.send(node, { kind: 'protection', ...message });
  }

  #peer(node: number): Peer {
    let peer = this.#peers.get(node);
    if (peer === undefined) {
      peer = { understands: null, heard: new Map(), told: new Map(), waiting: new Map() };
      this.#peers.set(node, peer);
    }
    return peer;
  }
}
