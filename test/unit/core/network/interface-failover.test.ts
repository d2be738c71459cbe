/** Tests on which network card an address is, with random faults and with planted bugs. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  type CardsEvent,
  type CardsState,
  initialCards,
  returnMs,
  settledMs,
  stepCards,
} from '../../../../src/core/network/interface-failover.ts';
import { Chance } from '../../../../src/sim/kit.ts';
import { firstSeed } from '../../../support/random.ts';

const names = ['eth0', 'eth1', 'eth2'];

/** Feeds events to the machine and keeps the time. */
class World {
  nowMs = 1_000_000;
  readonly moves: string[] = [];
  #up: boolean[];
  #state: CardsState;

  constructor(count = 2) {
    this.#up = Array.from({ length: count }, () => true);
    this.#state = initialCards(names.slice(0, count), this.#up, null, this.nowMs);
  }

  get at(): string {
    return names[this.#state.at] ?? '';
  }

  /** Sets the link of a card. With `unseen`, it is interrupted so briefly that it looks unchanged. */
  link(card: number, up: boolean, unseen = false): void {
    this.#up[card] = up;
    const broken = this.#up.map((_, n) => unseen && n === card);
    this.#take({ kind: 'links', nowMs: this.nowMs, up: [...this.#up], broken });
  }

  gateway(...answers: (boolean | null)[]): void {
    this.#take({ kind: 'gateway', nowMs: this.nowMs, answers });
  }

  /** Lets time pass, with a look at the links every second. */
  wait(ms: number): void {
    for (let left = ms; left > 0; left -= 1000) {
      this.nowMs += Math.min(1000, left);
      this.link(0, this.#up[0] === true);
    }
  }

  #take(event: CardsEvent): void {
    const before = this.at;
    this.#state = stepCards(this.#state, event);
    if (this.at !== before) this.moves.push(`${this.at} ${this.#state.reason}`);
  }
}

describe('an address on two cards', () => {
  test('it leaves a card without a link, and returns after a minute', () => {
    const world = new World();
    world.link(0, false);
    assert.equal(world.at, 'eth1');
    world.link(0, true);
    world.wait(returnMs - 1000);
    assert.equal(world.at, 'eth1');
    world.wait(1000);
    assert.deepEqual(world.moves, ['eth1 link', 'eth0 return']);
  });

  test('ten flaps in a minute cause one move, and the minute begins after the last', () => {
    for (const unseen of [false, true]) {
      const world = new World();
      world.link(0, false);
      for (let flap = 0; flap < 10; flap++) {
        if (!unseen) world.link(0, false);
        world.wait(3000);
        world.link(0, true, unseen);
        world.wait(3000);
      }
      world.wait(returnMs - 4000);
      assert.deepEqual(world.moves, ['eth1 link']);
      world.wait(1000);
      assert.equal(world.at, 'eth0');
    }
  });

  test('it follows the gateway, but not if that is silent everywhere', () => {
    const world = new World();
    world.gateway(false, false);
    world.gateway(false, null);
    assert.deepEqual(world.moves, []);
    world.gateway(false, true);
    assert.deepEqual(world.moves, ['eth1 gateway']);
    world.wait(10 * returnMs);
    assert.equal(world.at, 'eth1', 'the gateway does not answer on eth0');
    world.gateway(false, false);
    world.wait(10 * returnMs);
    assert.equal(world.at, 'eth1');
    world.gateway(true, true);
    world.wait(returnMs);
    assert.equal(world.at, 'eth0');
  });

  test('without a gateway, only the links count', () => {
    const world = new World();
    world.gateway(false, true);
    world.gateway(null, null);
    world.wait(returnMs);
    assert.equal(world.at, 'eth0');
  });

  test('it does not follow the gateway to a card whose link has just come', () => {
    const world = new World();
    world.link(1, false);
    world.link(1, true);
    world.gateway(false, true);
    assert.equal(world.at, 'eth0');
    world.wait(settledMs);
    world.gateway(false, true);
    assert.equal(world.at, 'eth1');
  });

  test('if no card has a link, it stays and goes to the first that gets one', () => {
    const world = new World(3);
    world.link(1, false);
    world.link(2, false);
    world.link(0, false);
    assert.equal(world.at, 'eth0');
    world.link(2, true);
    assert.equal(world.at, 'eth2');
  });

  test('a new agent finds the address on the second card, and waits a minute', () => {
    let state = initialCards(['eth0', 'eth1'], [true, true], 1, 0);
    const links = { kind: 'links', up: [true, true], broken: [false, false] } as const;
    state = stepCards(state, { ...links, nowMs: returnMs - 1 });
    assert.equal(state.at, 1);
    assert.equal(stepCards(state, { ...links, nowMs: returnMs }).at, 0);
  });
});

type Step = typeof stepCards;

/** Plays random faults, and returns the first broken rule. Knows only the events and the moves. */
function faultOf(step: Step, seed: number): string | null {
  const random = new Chance(seed);
  const count = 2 + random.below(2);
  const up = Array.from({ length: count }, () => true);
  const spoiltMs = up.map(() => Number.NEGATIVE_INFINITY);
  const isDeaf = up.map(() => false);
  let nowMs = 0;
  let state = initialCards(names.slice(0, count), up, null, nowMs);
  for (let round = 0; round < 300; round++) {
    nowMs += random.below(10) === 0 ? random.below(2 * returnMs) : random.below(3000);
    let event: CardsEvent;
    if (random.below(3) === 0) {
      const answers = up.map((link) => (link && random.below(8) > 0 ? random.below(4) > 0 : null));
      event = { kind: 'gateway', nowMs, answers };
      if (answers.includes(true) || answers.every((answer) => answer === null)) {
        for (const [n, answer] of answers.entries()) {
          if (answer === false) spoiltMs[n] = nowMs;
          const isHeard = answer === true || !answers.includes(true);
          if (isHeard && isDeaf[n] === true) spoiltMs[n] = nowMs;
          isDeaf[n] = answer === false || (isDeaf[n] === true && !isHeard);
        }
      }
    } else {
      const changed = random.below(count);
      const broken = up.map((_, n) => n === changed && random.below(5) === 0);
      if (random.below(2) === 0) up[changed] = up[changed] !== true;
      for (const [n, link] of up.entries()) if (!link || broken[n] === true) spoiltMs[n] = nowMs;
      event = { kind: 'links', nowMs, up: [...up], broken };
    }
    const from = state.at;
    state = step(state, event);
    const to = state.at;
    if (up[to] !== true && up.includes(true)) return 'it is on a card without a link';
    if (to === from || up[from] !== true) continue;
    const answers = event.kind === 'gateway' ? event.answers : [];
    const isForGateway = answers[from] === false && answers[to] === true;
    const isGood = isDeaf[to] === false && nowMs - (spoiltMs[to] ?? 0) >= returnMs;
    if (!isForGateway && !(to < from && isGood)) return `it left a good card for ${names[to]}`;
  }
  return null;
}

describe('random faults', () => {
  const seeds = Array.from({ length: 300 }, (_, n) => firstSeed + n);
  const faults = (step: Step): readonly string[] =>
    seeds.flatMap((seed) => faultOf(step, seed) ?? []);

  test('break no rule', () => assert.deepEqual(faults(stepCards), []));

  const planted: Readonly<Record<string, Step>> = {
    'does not leave': (state, event) => ({ ...stepCards(state, event), at: state.at }),
    'returns at once': (state, event) => {
      const cards = state.cards.map((card) => ({ ...card, goodMs: Number.NEGATIVE_INFINITY }));
      return stepCards({ ...state, cards }, event);
    },
    'overlooks short interruptions': (state, event) =>
      stepCards(state, event.kind === 'links' ? { ...event, broken: [] } : event),
    'forgets where the gateway was silent': (state, event) => {
      const next = stepCards(state, event);
      return { ...next, cards: next.cards.map((card) => ({ ...card, deaf: false })) };
    },
    'takes silence everywhere for a fault': (state, event) => {
      const isSilent = event.kind === 'gateway' && !event.answers.includes(true);
      if (!isSilent || event.answers[state.at] !== false) return stepCards(state, event);
      const other = state.cards.findIndex(({ link }, n) => link && n !== state.at);
      return other < 0 ? state : { ...state, at: other };
    },
  };
  for (const [bug, step] of Object.entries(planted)) {
    test(`find an address that ${bug}`, () => assert.notEqual(faults(step).length, 0));
  }
});
