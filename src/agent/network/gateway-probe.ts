/**
 * Asks whether a gateway answers on a network card. All modules share the questions: each of them occupies a thread
 * until it is answered, so they are asked one at a time, and an answer is valid for a moment.
 */
import { isIPv4 } from 'node:net';
import type { Link } from '../../native/link.ts';

/** Within this time, a gateway is asked three times. */
const askMs = 1000;
/** For how long an answer is valid. */
const validMs = 900;

export class Gateways {
  readonly #link: Pick<Link, 'ask' | 'probe' | 'addresses'>;
  readonly #nowMs: () => number;
  readonly #known = new Map<string, { atMs: number; readonly answer: Promise<boolean> }>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(link: Pick<Link, 'ask' | 'probe' | 'addresses'>, nowMs: () => number) {
    this.#link = link;
    this.#nowMs = nowMs;
  }

  /**
   * Resolves to whether the gateway answers each card, or null for cards that are not asked. All questions belong to
   * one moment: if the gateway is silent on the first card asked, but not on another one, it is asked there again.
   * @param at the position of the card to ask first
   */
  async round(
    gateway: string,
    cards: readonly (string | null)[],
    at: number,
  ): Promise<readonly (boolean | null)[]> {
    const answers: (boolean | null)[] = cards.map(() => null);
    const order = [at, ...cards.keys()].filter((n, place, all) => all.indexOf(n) === place);
    for (const n of order) {
      const card = cards[n] ?? null;
      // oxlint-disable-next-line no-await-in-loop
      if (card !== null) answers[n] = await this.#answers(card, gateway, false);
    }
    const here = cards[at] ?? null;
    if (here !== null && answers[at] === false && answers.includes(true)) {
      answers[at] = await this.#answers(here, gateway, true);
    }
    return answers;
  }

  #answers(card: string, gateway: string, again: boolean): Promise<boolean> {
    const key = `${card} ${gateway}`;
    const known = this.#known.get(key);
    if (known !== undefined && !again && this.#nowMs() - known.atMs < validMs) return known.answer;
    const answer = this.#last.then(() => this.#ask(card, gateway));
    this.#last = answer;
    const entry = { atMs: Number.POSITIVE_INFINITY, answer };
    this.#known.set(key, entry);
    void answer.then(() => {
      entry.atMs = this.#nowMs();
    });
    return answer;
  }

  async #ask(card: string, gateway: string): Promise<boolean> {
    try {
      const from = this.#senderOn(card, gateway);
      if (from === null) return (await this.#link.probe(card, gateway, askMs)) !== null;
      return (await this.#link.ask(card, from, gateway, askMs)) !== null;
    } catch {
      return false;
    }
  }

  /**
   * Returns an address that belongs only to this card, so that the gateway does not learn a wrong card for another
   * one. For IPv4, it is that of an ARP probe (RFC 5227).
   */
  #senderOn(card: string, gateway: string): string | null {
    if (isIPv4(gateway)) return '0.0.0.0';
    const own = this.#link.addresses().find(({ device, addr }) => {
      return device === card && addr.startsWith('fe80:');
    });
    return own?.addr ?? null;
  }
}
