/** Tests what follows from the results of checks, apart from the checkers themselves. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type CheckAction,
  type CheckedModule,
  type ChecksEffect,
  type ChecksEvent,
  type ChecksState,
  checksDeadline,
  initialChecks,
  stepChecks,
} from '../../../../src/core/checks/machine.ts';

type Untimed<E> = E extends ChecksEvent ? Omit<E, 'nowMs'> : never;

/** A light module with one check, `ping.gw`, that also runs before the application starts. */
class Checked {
  state: ChecksState;
  /** Orders, holds and checks that start again, as short words. */
  words: string[] = [];

  constructor(action: CheckAction) {
    const resource = 'ping.gw';
    const when = { is: 'state', resource, state: 'down' } as const;
    this.state = initialChecks(
      [{ label: 'p_gw', when, action, forMs: 0 }],
      [{ resource, when: 'pre' }],
    );
  }

  /** Holds and vetoes come back as changes of the module. */
  give(event: Untimed<ChecksEvent>): this {
    const [state, effects] = stepChecks(this.state, { ...event, nowMs: 0 } as ChecksEvent);
    this.state = state;
    for (const effect of effects) this.#perform(effect);
    return this;
  }

  become(change: Partial<CheckedModule>): this {
    return this.give({ kind: 'module', module: { ...this.state.module, ...change } });
  }

  report(state: 'up' | 'down'): this {
    return this.give({ kind: 'report', resource: 'ping.gw', state, reason: 'no answer' });
  }

  /** Returns the words since the last call. */
  take(): string {
    const text = this.words.join(' ');
    this.words = [];
    return text;
  }

  #perform(effect: ChecksEffect): void {
    if (effect.kind === 'order') this.words.push(effect.verb);
    if (effect.kind === 'again') this.words.push('again');
    if (effect.kind === 'veto') this.become({ veto: effect.why });
    if (effect.kind !== 'hold') return;
    this.words.push(effect.why === null ? 'free' : 'hold');
    this.become({ hold: effect.why });
  }
}

describe('core/checks', () => {
  it('a module that waits goes on during maintenance, which begins no new wait', () => {
    const checked = new Checked('wait').become({ started: true, shown: 'WAIT' }).report('down');
    assert.equal(checked.take(), 'hold');
    checked.give({ kind: 'maintenance', on: true }).report('down');
    assert.equal(checked.take(), '');
    checked.report('up');
    assert.equal(checked.take(), 'free');
    checked.become({ role: 'prim' }).report('down');
    assert.equal(checked.take(), '');
  });

  it('a restart that helped is the only one, even if the check fails until the application runs', () => {
    const checked = new Checked('restart').become({ started: true, role: 'prim' });
    checked.report('up').report('down');
    assert.equal(checked.take(), 'restart');
    checked.become({ role: null }).report('down').become({ role: 'prim' });
    assert.equal(checked.take(), 'again');
    checked.report('up');
    assert.equal(checked.take(), '');
    checked.report('down');
    assert.equal(checked.take(), 'restart');
  });
});

describe('the deadline of the rules', () => {
  it('is kept until it has been acted upon, however late that is', () => {
    const resource = 'proc.web';
    const when = { is: 'state', resource, state: 'down' } as const;
    const mend = { label: 'proc.web', when, action: { script: 'mend', againMs: 50 }, forMs: 100 };
    let state = initialChecks([mend], [{ resource, when: 'both' }]);
    const give = (nowMs: number, event: Untimed<ChecksEvent>): readonly ChecksEffect[] => {
      const [next, effects] = stepChecks(state, { ...event, nowMs } as ChecksEvent);
      state = next;
      return effects;
    };
    give(0, { kind: 'module', module: { ...state.module, started: true, role: 'prim' } });
    give(0, { kind: 'report', resource, state: 'down', reason: 'gone' });
    assert.equal(checksDeadline(state), 100);
    assert.equal(give(900, { kind: 'tick' }).at(-1)?.kind, 'script');
    assert.equal(checksDeadline(state), null);
    give(1000, { kind: 'scriptDone', rule: 0, why: null });
    assert.equal(checksDeadline(state), 1050);
    assert.equal(give(2000, { kind: 'tick' }).at(-1)?.kind, 'script', 'the fault is still there');
  });
});
