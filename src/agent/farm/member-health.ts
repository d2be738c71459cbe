/** Lets the members of a farm ask each other for the results of their health checks. */
import * as z from 'zod';
import { type Health, healths } from '../../checkers/fail-open.ts';
import type { ClusterConfig } from '../../config/model.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import { moduleFlag } from '../../native/beat.ts';
import { within } from '../../system/time-limit.ts';
import { moduleKey } from '../network/fabric.ts';
import type { PeerTable } from '../peers/peers.ts';

/** A question has no `health`. An answer has null if no gate that may fail open runs there. */
const Message = z.object({
  kind: z.literal('health'),
  module: z.string(),
  id: z.int(),
  health: z.enum(healths).nullable().optional(),
});

type Channel = Pick<PeerChannel, 'send' | 'onMessage'>;

/** The health gate of a farm on this server. */
export interface Member {
  readonly health: () => Promise<Health | null>;
  /** The reason while it fails open. */
  failsOpen: string | null;
  /** What the other members have answered while it has been failing open. */
  readonly answers: Map<number, Health>;
}

interface Peers {
  readonly me: number;
  readonly cluster: () => ClusterConfig;
  readonly peerTable: PeerTable;
}

/** Returns the other members that accept new clients, as their heartbeats tell. */
export function servingMembers({ me, cluster, peerTable }: Peers, module: string): number[] {
  return cluster().nodes.flatMap(({ id }) => {
    const flags = peerTable.modulesOf(id).get(moduleKey(module))?.flags ?? 0;
    const serves = (flags & (moduleFlag.ready | moduleFlag.draining)) === moduleFlag.ready;
    return serves && id !== me && peerTable.get(id)?.reach !== 'silent' ? [id] : [];
  });
}

export class MemberHealth {
  /** The running gates of this server, by the names of their modules. */
  readonly gates = new Map<string, Member>();
  readonly #channel: Channel;
  readonly #serving: (module: string) => readonly number[];
  readonly #questions = new Map<number, (health: Health | null) => void>();
  #lastId = 0;

  constructor(channel: Channel, serving: (module: string) => readonly number[]) {
    this.#channel = channel;
    this.#serving = serving;
    channel.onMessage((from, message) => {
      if ((message as { kind?: unknown } | null)?.kind === 'health') void this.#hear(from, message);
    });
  }

  /** Returns the best health among the other members. One that is well ends the wait. */
  others(module: string, limitMs: number): Promise<Health> {
    const answers = this.gates.get(module)?.answers;
    return new Promise((resolve) => {
      const all = this.#serving(module).map(async (node) => {
        // A member that serves and does not tell, as during a restart of its agent, is as it was.
        const health = (await this.#ask(node, module, limitMs)) ?? answers?.get(node) ?? 'well';
        answers?.set(node, health);
        if (health === 'well') resolve('well');
        return health;
      });
      void Promise.all(all).then((told) =>
        resolve(told.includes('failing') ? 'failing' : 'absent'),
      );
    });
  }

  #ask(node: number, module: string, limitMs: number): Promise<Health | null> {
    const id = (this.#lastId += 1);
    const answer = new Promise<Health | null>((resolve) => {
      this.#questions.set(id, resolve);
      if (!this.#channel.send(node, { kind: 'health', module, id })) resolve(null);
    });
    return within(limitMs, answer, () => null).finally(() => this.#questions.delete(id));
  }

  async #hear(from: number, message: unknown): Promise<void> {
    const { data } = Message.safeParse(message);
    if (data === undefined) return;
    if (data.health !== undefined) return this.#questions.get(data.id)?.(data.health);
    const health = (await this.gates.get(data.module)?.health()) ?? null;
    this.#channel.send(from, { ...data, health });
  }
}
