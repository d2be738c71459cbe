/** Sends the messages that a lost or stranded server has written but not delivered. */
import type { Other } from './compose.ts';
import type { Envelope } from './forms.ts';
import type { Message } from './message.ts';

interface Taken {
  readonly from: number;
  readonly envelope: Envelope;
  /** The channels that have not received it yet. */
  readonly lacking: Set<string>;
  /** True once its server is back, and speaks for itself again. */
  isReturned: boolean;
}

/** Enough for all that 63 lost servers have said. */
const takenMax = 63 * 40;

export const isAway = ({ isLost, word }: Other): boolean => isLost || word.isStranded === true;

export class Relay {
  /** By the id of the message. */
  readonly #taken = new Map<string, Taken>();

  /**
   * Returns the messages that this server has to take over now. That falls to the lowest number that can deliver.
   * @param isOwn returns true for the key of a shared alert about which this server speaks for itself
   */
  take(me: number, others: readonly Other[], isOwn: (key: string) => boolean): readonly Envelope[] {
    if (others.some((other) => !isAway(other) && other.id < me)) return [];
    const fresh: Envelope[] = [];
    for (const { id: from, word, isLost } of others.filter(isAway)) {
      for (const waiting of word.waiting) {
        const { id, key } = waiting.message;
        if (this.#taken.has(id)) continue;
        const envelope: Envelope = { ...waiting, origin: 'relayed' };
        this.#taken.set(id, { from, envelope, lacking: new Set(waiting.to), isReturned: false });
        if (!isLost || !isOwn(key)) fresh.push(envelope);
      }
    }
    for (const id of [...this.#taken.keys()].slice(0, -takenMax)) this.#taken.delete(id);
    return fresh;
  }

  delivered(channel: string, { id }: Message): void {
    this.#taken.get(id)?.lacking.delete(channel);
  }

  /** Returns the ids of the messages that their own server need not send any more. */
  done(): readonly string[] {
    return [...this.#taken].filter(([, { lacking }]) => lacking.size === 0).map(([id]) => id);
  }

  /**
   * Hands back to a server that has spoken again. Returns the ids of the messages that must not be sent from here any
   * more. If it was only cut off, it may have sent an end before this server delivered the begin; `ends` repeats those.
   */
  giveBack(
    { id: from, word }: Other,
    wallMs: number,
  ): { readonly ids: readonly string[]; readonly ends: readonly Envelope[] } {
    const own = [...this.#taken.values()].filter((one) => one.from === from && !one.isReturned);
    const known = [
      ...word.sent.map(({ fact }) => fact),
      ...word.waiting.map(({ message }) => message),
    ];
    const last = new Map<string, Envelope>();
    for (const one of own) {
      one.isReturned = true;
      // It is taken again if its server cannot deliver it after all, so that no later message overtakes it.
      if (one.lacking.size > 0) this.#taken.delete(one.envelope.message.id);
      const to = one.envelope.to.filter((channel) => !one.lacking.has(channel));
      if (to.length > 0) last.set(one.envelope.message.key, { ...one.envelope, to });
    }
    const ends = [...last.values()]
      .filter(({ message }) => message.kind !== 'end' && message.kind !== 'notice')
      .filter(({ message }) => !known.some(({ key }) => key === message.key))
      .map(
        ({ message, ...rest }): Envelope => ({
          ...rest,
          origin: 'extra',
          message: {
            ...message,
            id: `${message.id}.end`,
            kind: 'end',
            story: [],
            hint: '',
            wallMs,
          },
        }),
      );
    return { ids: own.map(({ envelope }) => envelope.message.id), ends };
  }
}
