/** Tells the servers of a test which others they reach, as the channel between agents does. */
import type { PeerChannel } from '../../../src/contract/agent.ts';

type Listener = Parameters<PeerChannel['onConnection']>[0];

export class Network {
  readonly #away = new Set<string>();
  readonly #listeners: { me: string; idOf: (name: string) => number; listener: Listener }[] = [];

  /** Returns the view of one server. */
  channel(
    me: string,
    idOf: (name: string) => number,
  ): Pick<PeerChannel, 'connected' | 'onConnection'> {
    return {
      connected: (id) => !this.#away.has(me) && ![...this.#away].some((name) => idOf(name) === id),
      onConnection: (listener) => void this.#listeners.push({ me, idOf, listener }),
    };
  }

  /** Cuts one server off from all others. */
  cut(name: string): void {
    this.#away.add(name);
  }

  /** Connects it again, which both sides notice. */
  heal(name: string): void {
    this.#away.delete(name);
    for (const { me, idOf, listener } of this.#listeners)
      if (me !== name) listener(idOf(name), true);
  }
}
