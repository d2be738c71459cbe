import assert from 'node:assert/strict';
import { noLadder } from '../../../../src/core/recovery/ladder.ts';
import { describe, it } from 'node:test';
import {
  initialModule,
  loopCount,
  moduleDeadline,
  type ModuleEffect,
  type ModuleEvent,
  type ModulePhase,
  type ModuleSettings,
  type ModuleState,
  moduleReasons,
  shownState,
  stepModule,
} from '../../../../src/core/module/machine.ts';
import { sentenceOf } from '../../../../src/messages/wording.ts';

const settings: ModuleSettings = {
  maxloop: 3,
  loopIntervalMs: 60_000,
  mayReboot: false,
  hasHealth: true,
  healthAction: 'restart',
  startMs: 0,
  closeTimeoutMs: 1000,
};

type Untimed<E> = E extends ModuleEvent ? Omit<E, 'nowMs'> : never;

/** Runs a module and records its effects as short words. */
class Driver {
  state: ModuleState;
  nowMs = 0;
  words: string[] = [];

  constructor(overrides: Partial<ModuleSettings> = {}) {
    this.state = initialModule({ ...settings, ...overrides });
  }

  give(event: Untimed<ModuleEvent>): this {
    const [state, effects] = stepModule(this.state, { ...event, nowMs: this.nowMs } as ModuleEvent);
    this.state = state;
    this.words.push(...effects.flatMap(word));
    return this;
  }

  done(ok = true): this {
    return this.give({ kind: 'scriptDone', ok, why: ok ? '' : 'exit status 1' });
  }

  /** Lets the pause before the next attempt pass, if there is one. */
  pause(): this {
    if (this.state.phase !== 'waiting') return this;
    this.nowMs = moduleDeadline(this.state) ?? this.nowMs;
    return this.give({ kind: 'tick' });
  }

  /** Returns the words since the last call. */
  take(): string {
    const text = this.words.join(' ');
    this.words = [];
    return text;
  }

  /** Lets the scripts of a restart or stopstart succeed, until the application answers or the module is stopped. */
  recover(): this {
    this.give({ kind: 'closed' });
    while (this.state.phase !== 'opening' && this.state.phase !== 'stopped') this.done().pause();
    return this.give({ kind: 'health', up: true, why: '' });
  }

  up(): this {
    this.give({ kind: 'command', verb: 'start' }).done().done();
    this.give({ kind: 'health', up: true, why: '' });
    this.take();
    assert.equal(this.state.phase, 'serving');
    return this;
  }
}

function word(effect: ModuleEffect): string[] {
  switch (effect.kind) {
    case 'run':
      return [
        `${effect.script}${effect.force ? '!' : ''}(${effect.current},${effect.next},${effect.action})`,
      ];
    case 'gate':
      return [effect.open ? 'gate+' : 'gate-'];
    case 'farm':
      return [effect.on ? 'farm+' : 'farm-'];
    case 'watch':
      return [effect.on ? 'watch+' : 'watch-'];
    case 'cancel':
      return ['cancel'];
    case 'repair':
    case 'reboot':
      return [effect.kind];
    case 'record':
      return effect.record === 'refusal' ? ['refused'] : [];
  }
}

describe('core/module', () => {
  it('starts: prestart, farm, start_both, then the gate when the application answers', () => {
    const module = new Driver();
    module.give({ kind: 'command', verb: 'start' });
    assert.equal(module.take(), 'prestart(STOP,UP,start)');
    assert.deepEqual(shownState(module.state.phase), { state: 'WAIT', readiness: 'Transient' });
    assert.equal(module.done().take(), 'farm+ start_both(WAIT,UP,start)');
    assert.equal(module.done().take(), 'watch+');
    assert.deepEqual(shownState(module.state.phase), { state: 'UP', readiness: 'Transient' });
    assert.equal(module.give({ kind: 'health', up: false, why: 'refused' }).take(), '');
    assert.equal(module.give({ kind: 'health', up: true, why: '' }).take(), 'gate+');
    assert.deepEqual(shownState(module.state.phase), { state: 'UP', readiness: 'Ready' });
  });

  it('opens the gate after start_both where there is no health check', () => {
    const module = new Driver({ hasHealth: false });
    module.give({ kind: 'command', verb: 'start' }).done().done();
    assert.equal(module.state.phase, 'serving');
    assert.match(module.take(), /watch\+ gate\+$/);
  });

  it('closes the gate and gives its buckets up before it stops the application, twice', () => {
    const module = new Driver().up();
    module.give({ kind: 'command', verb: 'stop' });
    assert.equal(module.take(), 'watch- gate-');
    assert.equal(module.give({ kind: 'closed' }).take(), 'stop_both(UP,STOP,stop)');
    assert.equal(module.done().take(), 'stop_both!(UP,STOP,stop)');
    assert.equal(module.done().take(), 'farm- poststop(WAIT,STOP,stop)');
    module.done();
    assert.equal(module.state.phase, 'stopped');
  });

  it('stops the application when giving up the buckets takes too long', () => {
    const module = new Driver().up();
    module.give({ kind: 'command', verb: 'stop' }).take();
    assert.equal(moduleDeadline(module.state), 1000);
    module.nowMs = 999;
    assert.equal(module.give({ kind: 'tick' }).take(), '');
    module.nowMs = 1000;
    assert.equal(module.give({ kind: 'tick' }).take(), 'stop_both(UP,STOP,stop)');
  });

  it('restart runs stop_both and start_both only; stopstart the whole way', () => {
    const module = new Driver().up();
    module.give({ kind: 'command', verb: 'restart' }).give({ kind: 'closed' }).done().done().done();
    assert.equal(
      module.take(),
      'watch- gate- stop_both(UP,UP,restart) stop_both!(UP,UP,restart) start_both(WAIT,UP,restart) watch+',
    );
    module.give({ kind: 'health', up: true, why: '' });
    module.give({ kind: 'command', verb: 'stopstart' }).give({ kind: 'closed' });
    module.done().done().done().done().done();
    assert.equal(module.state.phase, 'opening');
    assert.match(module.take(), /poststop\S+ prestart\S+ farm\+ start_both\S+ watch\+$/);
  });

  it('closes the gate at once when the application dies, and restarts it by maxloop', () => {
    const module = new Driver({ maxloop: 2 }).up();
    for (const loop of [1, 2]) {
      module.nowMs += 100;
      module.give({ kind: 'health', up: false, why: 'connection refused' });
      assert.match(module.take(), /^gate- /);
      module.recover();
      assert.equal(module.state.phase, 'serving');
      assert.equal(loopCount(module.state, module.nowMs), loop);
      module.take();
    }
    module.give({ kind: 'health', up: false, why: 'connection refused' }).recover();
    assert.equal(module.state.phase, 'stopped');
    assert.ok(module.state.why.map(sentenceOf)[0]?.includes('called by maxloop'));
  });

  it('forgets automatic actions after loop_interval, and all of them at a command', () => {
    const module = new Driver({ maxloop: 1 }).up();
    const dies = (): void => {
      module.give({ kind: 'health', up: false, why: 'gone' }).recover();
    };
    dies();
    module.nowMs += 60_000;
    dies();
    assert.equal(module.state.phase, 'serving');
    module.give({ kind: 'command', verb: 'start' });
    dies();
    assert.equal(module.state.phase, 'serving');
    dies();
    assert.equal(module.state.phase, 'stopped');
  });

  it('goes through poststop when prestart fails, and does not start the application', () => {
    const module = new Driver();
    module.give({ kind: 'command', verb: 'start' }).take();
    assert.match(module.done(false).take(), /^poststop/);
    module.done();
    assert.equal(module.state.phase, 'stopped');
    assert.ok(module.state.why.map(sentenceOf)[0]?.includes('prestart failed'));
  });

  it('tries again when start_both fails, until maxloop', () => {
    const module = new Driver({ maxloop: 1 });
    module.give({ kind: 'command', verb: 'start' }).done();
    module.done(false).done().done().done();
    assert.equal(module.state.phase, 'prestart');
    module.done().done(false).done().done().done();
    assert.equal(module.state.phase, 'stopped');
  });

  it('carries a stop out after the start script that runs', () => {
    const module = new Driver();
    module.give({ kind: 'command', verb: 'start' }).done().take();
    assert.equal(module.give({ kind: 'command', verb: 'stop' }).take(), '');
    assert.equal(module.done().take(), 'stop_both(UP,STOP,stop)');
    module.done().done().done();
    assert.equal(module.state.phase, 'stopped');
  });

  it('forcestop cuts a script short and forces from there', () => {
    const module = new Driver();
    module.give({ kind: 'command', verb: 'start' }).done().take();
    assert.equal(module.give({ kind: 'command', verb: 'forcestop' }).take(), 'cancel');
    assert.equal(module.done(false).take(), 'stop_both!(UP,STOP,stop)');
    module.done();
    assert.equal(module.done().state.phase, 'stopped');
    const serving = new Driver().up();
    assert.equal(
      serving.give({ kind: 'command', verb: 'forcestop' }).take(),
      'gate- watch- stop_both!(UP,STOP,stop)',
    );
  });

  it('refuses to start while it stops, and says so', () => {
    const module = new Driver().up();
    module.give({ kind: 'command', verb: 'stop' }).take();
    assert.equal(module.give({ kind: 'command', verb: 'start' }).take(), 'refused');
    assert.ok(module.state.why.map(sentenceOf)[0]?.includes('not carrying out start'));
  });

  it('takes over each phase that a former agent left', () => {
    const expected: Readonly<Record<ModulePhase, string>> = {
      stopped: '',
      prestart: 'prestart(STOP,UP,start)',
      waiting: '',
      starting: 'farm+ start_both(WAIT,UP,start)',
      opening: 'farm+ watch+',
      serving: 'farm+ gate+ watch+',
      closing: 'farm+ stop_both(UP,UP,start)',
      stopping: 'farm+ stop_both(UP,UP,start)',
      forcing: 'farm+ stop_both!(UP,UP,start)',
      poststop: 'farm- poststop(WAIT,UP,start)',
    };
    for (const [phase, words] of Object.entries(expected)) {
      const module = new Driver();
      const left = {
        phase: phase as ModulePhase,
        after: 'start',
        loops: [1, 2],
        ladder: noLadder,
      } as const;
      module.give({ kind: 'adopt', ...left, hold: null });
      assert.equal(module.take(), words, phase);
      assert.deepEqual(module.state.loops, [1, 2]);
    }
  });

  it('does not start the application while a check forbids it', () => {
    const module = new Driver().give({ kind: 'command', verb: 'start' });
    module.give({ kind: 'veto', why: 'ping.gw has not reported anything yet' }).done().take();
    assert.equal(module.state.phase, 'waiting');
    assert.deepEqual(moduleReasons(module.state).map(sentenceOf), [
      'waiting: ping.gw has not reported anything yet',
    ]);
    module.give({ kind: 'hold', why: 'ping.gw is down' }).give({ kind: 'veto', why: null });
    assert.equal(module.take(), '', 'the check has reported, and is down');
    module.give({ kind: 'hold', why: null });
    assert.equal(module.take(), 'farm+ start_both(WAIT,UP,start)');
  });

  it('stops the application for a hold, once, and starts it when the hold is lifted', () => {
    const module = new Driver().up();
    module.give({ kind: 'hold', why: 'ping.gw is down' });
    module.give({ kind: 'hold', why: 'ping.gw is down, still' }).give({ kind: 'closed' });
    assert.equal(module.take(), 'watch- gate- stop_both(UP,UP,stopstart)');
    module.done().done().done().done();
    assert.equal(module.state.phase, 'waiting');
    assert.equal(loopCount(module.state, module.nowMs), 0);
    module.take();
    module.give({ kind: 'hold', why: null });
    assert.equal(module.take(), 'farm+ start_both(WAIT,UP,stopstart)');
  });

  it('forgets a hold that is lifted while the start script runs, and obeys one that is not', () => {
    const module = new Driver().give({ kind: 'command', verb: 'start' }).done();
    module.give({ kind: 'hold', why: 'ping.gw is down' }).give({ kind: 'hold', why: null });
    assert.equal(module.done().state.phase, 'opening');
    const held = new Driver().give({ kind: 'command', verb: 'start' }).done();
    held.give({ kind: 'hold', why: 'ping.gw is down' }).take();
    assert.equal(held.done().take(), 'stop_both(UP,UP,stopstart)');
    held.done().done().done().done();
    assert.equal(held.state.phase, 'waiting');
    assert.equal(loopCount(held.state, held.nowMs), 0);
  });

  it('starts an application again that does not answer in time after its start, until maxloop', () => {
    const module = new Driver({ startMs: 5000, maxloop: 1 }).give({
      kind: 'command',
      verb: 'start',
    });
    module.done().done();
    module.nowMs = 4999;
    module.give({ kind: 'health', up: false, why: 'refused' }).give({ kind: 'tick' }).take();
    assert.equal(moduleDeadline(module.state), 5000);
    for (const phase of ['opening', 'stopped']) {
      module.nowMs += 5000;
      module.give({ kind: 'tick' }).give({ kind: 'closed' });
      assert.match(
        module.state.why.map(sentenceOf).join(),
        /does not answer: no answer within 5 s of its start/,
      );
      for (let script = 0; script < 4; script += 1) module.done();
      assert.equal(module.state.phase, phase);
    }
  });

  it('gives the application its time again while no action follows, and none after its first answer', () => {
    const module = new Driver({ startMs: 5000, healthAction: 'noaction' });
    module.give({ kind: 'command', verb: 'start' }).done().done();
    module.nowMs = 6000;
    module.give({ kind: 'tick' });
    assert.equal(module.state.phase, 'opening');
    module.give({ kind: 'settings', settings: { ...settings, startMs: 5000 } });
    assert.equal(moduleDeadline(module.state), 11_000);
    module.give({ kind: 'health', up: true, why: '' });
    assert.equal(moduleDeadline(module.state), null);
  });

  it('keeps clients away from an application that recovers, for as long as that takes', () => {
    const module = new Driver({ startMs: 5000, healthAction: 'restart' });
    const recovers = { kind: 'health', up: false, why: 'it recovers', alive: true } as const;
    module.give({ kind: 'command', verb: 'start' }).done().done().give(recovers);
    assert.equal(moduleDeadline(module.state), null);
    module.nowMs = 60_000;
    module.give({ ...recovers, alive: false });
    assert.equal(moduleDeadline(module.state), 65_000);
    module.give({ kind: 'health', up: true, why: '' }).give(recovers);
    assert.deepEqual([module.state.phase, moduleDeadline(module.state)], ['opening', null]);
  });

  it('can be stopped while it waits', () => {
    for (const verb of ['stop', 'forcestop'] as const) {
      const module = new Driver().give({ kind: 'command', verb: 'start' });
      module.give({ kind: 'hold', why: 'ping.gw is down' }).done();
      module.give({ kind: 'command', verb }).done();
      assert.equal(module.state.phase, 'stopped');
    }
  });

  it('carries out the action of a check while the application runs, and counts it', () => {
    const order = { kind: 'order', verb: 'restart', by: 't_web' } as const;
    const module = new Driver({ maxloop: 1 }).up().give(order).give(order);
    assert.match(module.state.why.map(sentenceOf)[0] ?? '', /^Action restart called by t_web$/);
    module.give({ kind: 'closed' }).done().done().done();
    assert.equal(loopCount(module.state, module.nowMs), 1, 'the second one came on the way down');
    module.give({ kind: 'health', up: true, why: '' }).give(order);
    assert.match(
      module.state.why.map(sentenceOf).join('\n'),
      /maxloop: 1 .*\nAction stopstart called by t_web/,
    );
    module.give({ kind: 'closed' }).done().done().done();
    assert.equal(module.state.phase, 'stopped');
  });

  it('climbs the ladder: repair, restart, stopstart, and a reboot for which it stops', () => {
    const order = {
      kind: 'order',
      verb: 'restart',
      by: 's_app: it fails',
      canRepair: true,
    } as const;
    const module = new Driver({ maxloop: 9, mayReboot: true }).up().give(order);
    assert.equal(module.take(), 'repair');
    assert.equal(module.state.phase, 'serving');
    for (const action of ['restart', 'stopstart']) {
      module.give(order).recover();
      assert.match(module.take(), new RegExp(`stop_both\\(UP,UP,${action}\\)`));
    }
    module.give(order);
    assert.match(module.take(), /reboot$/);
    module.recover();
    assert.equal(module.state.phase, 'stopped');
  });

  it('opens when the check that it waits for is taken out of its configuration', () => {
    const module = new Driver().give({ kind: 'command', verb: 'start' }).done().done();
    assert.equal(module.state.phase, 'opening');
    module.take();
    module.give({ kind: 'settings', settings: { ...settings, hasHealth: false } });
    assert.equal(module.state.phase, 'serving');
    assert.match(module.take(), /gate\+/);
  });

  it('keeps the gate shut outside serving, whatever comes in any order', () => {
    // A small exhaustive test: all sequences of five events, from each phase that `adopt` can lead
    // to.
    const events: Untimed<ModuleEvent>[] = [
      { kind: 'command', verb: 'start' },
      { kind: 'command', verb: 'stop' },
      { kind: 'command', verb: 'restart' },
      { kind: 'command', verb: 'forcestop' },
      { kind: 'scriptDone', ok: true, why: '' },
      { kind: 'scriptDone', ok: false, why: 'x' },
      { kind: 'health', up: true, why: '' },
      { kind: 'health', up: false, why: 'x' },
      { kind: 'closed' },
    ];
    let seen = 0;
    const walk = (state: ModuleState, gateOpen: boolean, depth: number): void => {
      seen++;
      assert.equal(gateOpen, state.phase === 'serving', `gate in ${state.phase}`);
      if (depth === 0) return;
      for (const event of events) {
        const [next, effects] = stepModule(state, { ...event, nowMs: 5 } as ModuleEvent);
        let gate = gateOpen;
        let scripts = 0;
        for (const effect of effects) {
          if (effect.kind === 'gate') gate = effect.open;
          if (effect.kind === 'run') scripts++;
        }
        assert.ok(scripts <= 1, 'two scripts at once');
        walk(next, gate, depth - 1);
      }
    };
    walk(initialModule(settings), false, 5);
    walk(new Driver().up().state, true, 5);
    assert.ok(seen > 100_000);
  });
});

describe('a module whose application does not start', () => {
  it('keeps trying at growing intervals, unless it has a maxloop', () => {
    const module = new Driver({ keepsTrying: true });
    module.give({ kind: 'command', verb: 'start' }).done();
    const seconds = Array.from({ length: 8 }, () => {
      const { nowMs } = module;
      module.done(false).done().done().done().done().pause();
      assert.equal(module.state.phase, 'starting');
      return (module.nowMs - nowMs) / 1000;
    });
    assert.deepEqual(seconds, [0, 1, 2, 4, 8, 16, 30, 30]);
    assert.equal(module.recover().state.ladder.setback, null);
  });

  it('waits for `start` after a refusal, which does not count', () => {
    const module = new Driver({ maxloop: 0 }).give({ kind: 'command', verb: 'start' }).done();
    module.give({ kind: 'scriptDone', ok: false, why: 'Mount it.', isRefusal: true });
    module.done().done().done().done();
    assert.deepEqual([module.state.phase, moduleDeadline(module.state)], ['waiting', null]);
    assert.equal(module.give({ kind: 'command', verb: 'start' }).state.phase, 'starting');
  });
});
