import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  inquiryDeadline,
  type InquiryEffect,
  type InquiryEvent,
  inquiryInit,
  type InquiryMessage,
  inquiryRules,
  inquiryStep,
} from '../../../../src/core/peers/inquiry.ts';
import type { Reach } from '../../../../src/core/farm/types.ts';

const timing = {
  heartbeatMs: 50,
  suspectMs: 200,
  leaseMs: 150,
  agentDeadlineMs: 5000,
  drainTimeoutMs: 1000,
};
const patienceMs = inquiryRules.patienceMs(timing);

/** A node that decides whether node 1 is alive. */
class Judge {
  #state = inquiryInit(timing);

  give(nowMs: number, event: InquiryEvent): readonly InquiryEffect[] {
    const [state, effects] = inquiryStep(this.#state, event, nowMs);
    this.#state = state;
    return effects;
  }

  beats(nowMs: number, reach: Reach): readonly InquiryEffect[] {
    return this.give(nowMs, { kind: 'peer', node: 1, reach, boot: 7n, hung: false });
  }

  answer(nowMs: number, atMs: number, hears = false): readonly InquiryEffect[] {
    const modules = [{ key: 3, flags: 9, viewEpoch: 4, viewMembers: 3n }];
    const message: InquiryMessage = { kind: 'here', atMs, hears, boot: 7n, modules };
    return this.give(nowMs, { kind: 'message', from: 1, message });
  }

  get reach(): Reach | undefined {
    return this.#state.peers[1]?.told?.reach;
  }

  get spoken(): bigint {
    return this.#state.spoken;
  }

  deadline(nowMs: number): number | null {
    return inquiryDeadline(this.#state, nowMs);
  }
}

const kinds = (effects: readonly InquiryEffect[]) => effects.map(({ kind }) => kind);

function silent(): Judge {
  const judge = new Judge();
  judge.beats(0, 'both');
  judge.beats(1000, 'silent');
  return judge;
}

describe('a server whose heartbeats are silent', () => {
  test('is taken for dead at once, and asked', () => {
    const judge = new Judge();
    assert.deepEqual(kinds(judge.beats(0, 'both')), ['peer']);
    assert.equal(judge.deadline(0), null);
    assert.deepEqual(judge.beats(1000, 'silent'), [
      { kind: 'ask', to: 1, atMs: 1000 },
      { kind: 'peer', node: 1, reach: 'silent', boot: 7n, hung: false },
    ]);
    assert.equal(judge.deadline(1000), 1050);
  });

  test('is there again when its agent answers, with what its heartbeats would say', () => {
    const judge = silent();
    assert.deepEqual(kinds(judge.answer(1003, 1000)), ['modules', 'peer', 'spoken']);
    assert.equal(judge.reach, 'both');
    assert.equal(judge.spoken, 2n);
    assert.deepEqual(kinds(judge.answer(1040, 1000)), [], 'no news');
  });

  test('is not kept alive by what it said before the silence', () => {
    const judge = silent();
    assert.deepEqual(judge.answer(1003, 999), []);
    assert.equal(judge.reach, 'silent');
  });

  test('is dead when its agent, if it only hangs, can have no lease any more', () => {
    const judge = silent();
    judge.answer(1003, 1000);
    assert.ok(patienceMs > timing.agentDeadlineMs + timing.leaseMs);
    judge.give(1000 + patienceMs - 1, { kind: 'tick' });
    assert.equal(judge.reach, 'both');
    judge.give(1000 + patienceMs, { kind: 'tick' });
    assert.equal(judge.reach, 'silent');
    assert.equal(judge.spoken, 0n);
  });

  test('is out of reach where it hears this node: its lease waits for echoes', () => {
    const judge = silent();
    const news = judge.answer(1003, 1000, true);
    assert.deepEqual(kinds(news), ['modules', 'peer']);
    const peer = { kind: 'peer', node: 1, reach: 'silent', boot: 7n, hung: false, hears: true };
    assert.deepEqual(news[1], peer, 'the farm may have to leave the clients to it');
    assert.deepEqual(kinds(judge.answer(1050, 1050, true)), ['ask'], 'no news');
    assert.equal(judge.reach, 'silent');
    judge.answer(1060, 1050);
    assert.equal(judge.reach, 'both');
    judge.answer(1110, 1100, true);
    assert.equal(judge.reach, 'both', 'heartbeats come back in one direction first');
    judge.answer(1600, 1590, true);
    assert.equal(judge.reach, 'silent');
  });

  test('is not said to hear this node any more when it has not said so for long', () => {
    const judge = silent();
    judge.answer(1003, 1000, true);
    const before = judge.give(999 + patienceMs, { kind: 'tick' });
    assert.ok(!kinds(before).includes('peer'));
    const after = judge.give(1000 + patienceMs, { kind: 'tick' });
    const peer = { kind: 'peer', node: 1, reach: 'silent', boot: 7n, hung: false };
    assert.deepEqual(after.at(-1), peer);
  });

  test('is asked often enough for two that serve apart to give way in 400 ms', () => {
    const judge = silent();
    let askedMs = 1000;
    for (let nowMs = 1000; nowMs < 9000;) {
      nowMs = judge.deadline(nowMs) ?? Number.POSITIVE_INFINITY;
      if (judge.give(nowMs, { kind: 'tick' }).length === 0) continue;
      assert.ok(nowMs - askedMs <= 250);
      askedMs = nowMs;
    }
  });

  test('is judged by its heartbeats when they are back, and dies as fast as ever then', () => {
    const judge = silent();
    judge.answer(1003, 1000);
    assert.deepEqual(kinds(judge.beats(1500, 'heard')), ['back', 'peer', 'spoken']);
    assert.equal(judge.reach, 'both');
    judge.beats(1550, 'both');
    judge.beats(3000, 'silent');
    assert.equal(judge.reach, 'silent');
  });
});

test('a question is answered, and changes are told without another one', () => {
  const judge = new Judge();
  judge.beats(1, 'silent');
  const ask: InquiryMessage = { kind: 'ask', atMs: 77 };
  const answer = { kind: 'answer', to: 1, atMs: 77 } as const;
  assert.deepEqual(judge.give(10, { kind: 'message', from: 1, message: ask })[0], answer);
  assert.deepEqual(judge.give(20, { kind: 'announced' })[0], answer);
  assert.deepEqual(kinds(judge.give(5000, { kind: 'announced' })), ['ask']);
});
