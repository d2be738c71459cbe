/**
 * Decides on which of several network cards an address is. All cards are connected to the same network, and the
 * first one is preferred.
 *
 * Invariants
 * 1. The address leaves a card without a link at once, if another card has one.
 * 2. It leaves a card with a link for another one only if the gateway answers there and not here. A gateway that
 *    is silent on all cards moves nothing.
 * 3. It returns to a preferred card only after that card has been good without interruption for `returnMs`. A
 *    card whose link comes and goes therefore causes a single move.
 *
 * The code is pure: the time arrives with the events.
 */

/** How long a preferred card must have been good before the address returns to it. */
export const returnMs = 60_000;
/**
 * How long a card must have had its link before the address moves there for the sake of the gateway. Otherwise, it
 * would follow a card whose link comes and goes.
 */
export const settledMs = 5000;

export interface Card {
  readonly name: string;
  /** True if the card is there, switched on, and has a carrier. */
  readonly link: boolean;
  /** Since when the card has had its link without interruption, or has had none. */
  readonly linkMs: number;
  /** True if the gateway has last been silent on this card while it answered on another one. */
  readonly deaf: boolean;
  /** Since when the card has had its link, and the gateway did not prefer another card. */
  readonly goodMs: number;
}

/** Why the address is where it is. */
export type CardReason = 'first' | 'link' | 'gateway' | 'return';

export interface CardsState {
  /** The preferred card comes first. */
  readonly cards: readonly Card[];
  /** The position of the card that has the address. */
  readonly at: number;
  readonly reason: CardReason;
}

export type CardsEvent =
  /**
   * The links of all cards, in their order. `broken` has those that were interrupted since the last event, even if
   * they are back.
   */
  | {
      readonly kind: 'links';
      readonly nowMs: number;
      readonly up: readonly boolean[];
      readonly broken: readonly boolean[];
    }
  /**
   * Whether the gateway answers on each card, asked within one round; null if it was not asked there. If it was asked
   * nowhere, there is no gateway.
   */
  | {
      readonly kind: 'gateway';
      readonly nowMs: number;
      readonly answers: readonly (boolean | null)[];
    };

/**
 * Returns the initial state. Cards that have a link count as good since long ago, because a server that has just
 * started knows nothing against them.
 * @param at the card that already has the address, or null if none has
 */
export function initialCards(
  names: readonly string[],
  up: readonly boolean[],
  at: number | null,
  nowMs: number,
): CardsState {
  // If a previous agent has moved the address, the preferred card may have failed just before.
  const sinceMs = at === null ? Number.NEGATIVE_INFINITY : nowMs;
  const cards = names.map((name, n) => {
    const link = up[n] === true;
    return { name, link, linkMs: link ? sinceMs : nowMs, deaf: false, goodMs: sinceMs };
  });
  const first = Math.max(0, up.indexOf(true));
  const reason = (at ?? first) === 0 ? 'first' : 'link';
  return { cards, at: at ?? first, reason };
}

/** Processes an event. If `at` of the state changes, the address must move. */
export function stepCards(state: CardsState, event: CardsEvent): CardsState {
  const cards = event.kind === 'links' ? withLinks(state.cards, event) : heard(state.cards, event);
  const next = { ...state, cards };
  const here = cards[state.at];
  if (here === undefined) return next;
  if (!here.link) {
    const free = cards.findIndex(({ link, deaf }) => link && !deaf);
    const any = cards.findIndex(({ link }) => link);
    return moved(next, free < 0 ? any : free, 'link');
  }
  if (event.kind === 'gateway' && event.answers[state.at] === false) {
    const better = cards.findIndex(
      ({ link, linkMs }, n) =>
        link && event.answers[n] === true && event.nowMs - linkMs >= settledMs,
    );
    if (better >= 0) return moved(next, better, 'gateway');
  }
  const preferred = cards.findIndex(
    ({ link, deaf, goodMs }) => link && !deaf && event.nowMs - goodMs >= returnMs,
  );
  return preferred >= 0 && preferred < state.at ? moved(next, preferred, 'return') : next;
}

function moved(state: CardsState, to: number, reason: CardReason): CardsState {
  return to < 0 || to === state.at ? state : { ...state, at: to, reason };
}

function withLinks(
  cards: readonly Card[],
  { up, broken, nowMs }: Extract<CardsEvent, { kind: 'links' }>,
): readonly Card[] {
  return cards.map((card, n) => {
    const link = up[n] === true;
    const isSame = link === card.link && (!link || broken[n] !== true);
    return isSame ? card : { ...card, link, linkMs: nowMs, goodMs: nowMs };
  });
}

function heard(
  cards: readonly Card[],
  { answers, nowMs }: Extract<CardsEvent, { kind: 'gateway' }>,
): readonly Card[] {
  const isAsked = answers.some((answer) => answer !== null);
  // A gateway that answers nowhere says nothing about the cards.
  if (isAsked && !answers.includes(true)) return cards;
  return cards.map((card, n) => {
    const answer = isAsked ? (answers[n] ?? null) : true;
    if (answer === null) return card;
    if (answer) return card.deaf ? { ...card, deaf: false, goodMs: nowMs } : card;
    return { ...card, deaf: true, goodMs: nowMs };
  });
}
