/** Finds out where modules serve: from this agent, from the heartbeats, or else by asking the other agents. */
import type { Whereabouts } from '../../checkers/dependency.ts';
import { moduleFlag } from '../../native/beat.ts';
import { unordered } from '../journal/order-context.ts';
import { moduleKey } from '../network/fabric.ts';
import type { NodeContext } from '../node-parts.ts';
import { serves } from '../policy/condition.ts';

type Ports = Pick<
  NodeContext,
  'me' | 'module' | 'cluster' | 'peerTable' | 'remote' | 'journal' | 'nowMs'
>;

const lookMs = 250;
const askMs = 1000;
/** An answer that nobody has renewed for this long says nothing any more. */
const validMs = 3 * askMs;

export class ModuleWhereabouts implements Whereabouts {
  readonly #ports: Ports;
  readonly #listeners = new Set<() => void>();
  /** By server and module: until when it counts as serving, and when it may be asked again. */
  readonly #answers = new Map<string, { untilMs: number; nextMs: number }>();
  #timer: NodeJS.Timeout | undefined;

  constructor(ports: Ports) {
    this.#ports = ports;
    ports.journal.onEvent(({ kind }) => {
      if (kind === 'transition' || kind === 'peer') this.#lookIn(0);
    });
  }

  servesHere(module: string): boolean {
    const status = this.#ports.module(module)?.status();
    if (status === undefined) return false;
    // A primary is Transient for a moment when its secondary fails, which is no reason to stop its followers.
    return status.pair === null ? serves(status) : status.pair.phase === 'prim';
  }

  servesAnywhere(module: string): boolean {
    if (this.servesHere(module)) return true;
    const { cluster, me, peerTable } = this.#ports;
    const heard = cluster().nodes.filter(({ id }) => {
      const peer = peerTable.get(id);
      return id !== me && peer !== undefined && peer.reach !== 'silent' && !peer.hung;
    });
    const flagsOn = (id: number) => peerTable.modulesOf(id).get(moduleKey(module))?.flags ?? 0;
    if (heard.some(({ id }) => (flagsOn(id) & moduleFlag.ready) !== 0)) return true;
    return heard.some(({ name }) => this.#saysSo(name, module));
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    this.#lookIn(0);
    return () => void this.#listeners.delete(listener);
  }

  /** Returns the last answer of another agent, and renews it. For an automatic mirror, the heartbeats are more recent. */
  #saysSo(node: string, module: string): boolean {
    const { nowMs, remote } = this.#ports;
    const key = `${node} ${module}`;
    const answer = this.#answers.get(key) ?? { untilMs: 0, nextMs: 0 };
    this.#answers.set(key, answer);
    if (nowMs() >= answer.nextMs) {
      answer.nextMs = Infinity;
      void Promise.resolve()
        .then(() => remote(node).module(module))
        .then((status) => status.pair === null && serves(status))
        .catch(() => false)
        .then((isServing) => {
          answer.untilMs = isServing ? nowMs() + validMs : 0;
          answer.nextMs = nowMs() + askMs;
        });
    }
    return nowMs() < answer.untilMs;
  }

  #lookIn(ms: number): void {
    clearTimeout(this.#timer);
    if (this.#listeners.size === 0) return;
    const look = (): void => {
      this.#lookIn(lookMs);
      for (const listener of this.#listeners) listener();
    };
    this.#timer = setTimeout(() => unordered(look), ms).unref();
  }
}
