/** Tests the sentence about the last change of roles, for each way in which roles change. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  lastChangeOf,
  mirrorChange,
  type RoleChange,
} from '../../../../src/core/history/role-change.ts';
import type { PastEvent } from '../../../../src/core/history/takeover-timing.ts';

type Data = PastEvent['data'];

/** The journal of one server. Its clock shows the seconds, and `aheadMs` is how wrong it is. */
class Journal {
  readonly #events: PastEvent[] = [];
  readonly #node: string;
  readonly #mode: 'mirror' | 'farm';
  readonly #aheadMs: number;
  #phase = 'stopped';

  constructor(node: string, mode: 'mirror' | 'farm', aheadMs = 0) {
    this.#node = node;
    this.#mode = mode;
    this.#aheadMs = aheadMs;
  }

  add(atS: number, kind: string, text: string, data: Data = {}, module: string | null = 'm'): this {
    const bootMs = atS * 1000;
    this.#events.push({ wallMs: bootMs + this.#aheadMs, bootMs, module, kind, text, data });
    return this;
  }

  order = (atS: number, verb: string): this => this.add(atS, 'command', verb, { by: 'anna' });
  view = (atS: number, ...members: string[]): this =>
    this.add(atS, 'view', 'view', { epoch: atS, members });

  /** Passes through the phases. */
  move(atS: number, phases: string, why: string, epoch = 0): this {
    for (const to of phases.split(' ')) {
      const own = this.#mode === 'farm' ? { cause: why } : { why, epoch };
      this.add(atS, 'transition', '', { from: this.#phase, to, ...own });
      this.#phase = to;
    }
    return this;
  }

  reboot(atS: number): this {
    this.#phase = 'stopped';
    return this.add(atS, 'command', 'start at boot');
  }

  last(): RoleChange | null {
    const clock = (wallMs: number): string => `${wallMs / 1000}`;
    return lastChangeOf(this.#events, { module: 'm', mode: this.#mode, node: this.#node, clock });
  }
}

describe('the last change of a mirror', () => {
  /** s1 is primary and s2 secondary. The clock of s1 is an hour ahead. */
  function pair(): [Journal, Journal] {
    const s1 = new Journal('s1', 'mirror', 3_600_000).order(1, 'prim');
    s1.move(1, 'prestart waiting primOpening', 'epoch 1 granted, after none', 1);
    const s2 = new Journal('s2', 'mirror').order(1, 'start');
    return [s1.move(2, 'prim', '', 2), s2.move(3, 'prestart waiting secondOpening second', '', 2)];
  }

  function rise(s2: Journal, atS: number): void {
    s2.move(atS, 'secondStopping', 'epoch 3 granted, after s1', 3).move(atS + 1, 'prim', '', 3);
  }

  function handOver(s1: Journal, s2: Journal, why: string): void {
    s1.move(10, 'primStopping primClosing', why, 2);
    s2.add(10, 'peer', '', { primary: 's1', service: 'closed' });
    rise(s2, 11);
  }

  function assertBothTell(s1: Journal, s2: Journal, text: string): void {
    assert.equal(mirrorChange(s1.last(), s2.last())?.text, text);
    assert.equal(mirrorChange(s2.last(), s1.last())?.text, text);
  }

  test('nothing is told of a module that has never run', () => {
    assert.equal(new Journal('s1', 'mirror').last(), null);
  });

  test('the first start', () => {
    assertBothTell(...pair(), 's1 became primary at 3602: anna ordered `prim`');
  });

  test('an order that nobody has typed is not given as a cause', () => {
    const joined = (data: Data) =>
      new Journal('s2', 'mirror')
        .add(1, 'command', 'second fullsync', data)
        .move(3, 'prestart waiting secondOpening second', '', 2)
        .last()?.text;
    assert.equal(joined({}), 's2 became secondary at 3');
    assert.equal(
      joined({ by: 'anna' }),
      's2 became secondary at 3: anna ordered `second fullsync`',
    );
  });

  test('a takeover is told while the application is still starting', () => {
    const [, s2] = pair();
    s2.move(11, 'secondStopping primOpening primStarting', 'epoch 3 granted, after s1', 3);
    assert.match(s2.last()?.text ?? '', /^s2 began to take over at 11, /);
  });

  test('a takeover stays the last change when a paused primary learns of it', () => {
    const [s1, s2] = pair();
    s2.add(10.8, 'peer', 's1 is suspect', { suspectMs: 800, heardMs: 10_000 });
    rise(s2, 11);
    s1.move(25, 'primForcing primClosing', 's2 holds epoch 3', 3);
    const text = s2.last()?.text ?? '';
    assert.match(text, /^s2 took over from s1/);
    assertBothTell(s1, s2, text);
  });

  test('a takeover stays the last change when the lost server has returned', () => {
    const [s1, s2] = pair();
    s2.add(10.8, 'peer', 's1 is suspect', { suspectMs: 800, heardMs: 10_000 });
    rise(s2, 11);
    s1.reboot(20).move(21, 'prestart waiting secondOpening second', '', 3);
    const text =
      's2 took over from s1 at 12: s1 stopped answering, which was noticed after 0.8 s; clients waited 2.0 s';
    assertBothTell(s1, s2, text);
    assert.equal(
      s1.last()?.text,
      's1 became secondary at 3621: the server had gone down while the module was running, and it was started at boot',
    );
  });

  test('a handover has the cause that only one of the two servers knows', () => {
    const cases = [
      ['s1', 'swap', 'anna ordered `swap`'],
      ['s2', 'swap', 'anna ordered `swap`'],
      ['s2', 'disk.data is down', 'disk.data is down'],
    ] as const;
    for (const [where, why, cause] of cases) {
      const [s1, s2] = pair();
      (where === 's1' ? s1 : s2).order(9, 'swap');
      handOver(s1, s2, why);
      s1.move(13, 'waiting secondOpening second', '', 3);
      const text = `s1 handed the service over to s2 at 12: ${cause}; clients waited 2.0 s`;
      assertBothTell(s1, s2, text);
    }
  });

  test('a stop of the primary is a handover, and a stop of the last server is a stop', () => {
    const [s1, s2] = pair();
    handOver(s1.order(9, 'stop'), s2, 'stop');
    s1.move(11, 'poststop stopped', 'stop', 3);
    const text =
      's1 handed the service over to s2 at 12: anna ordered `stop`; clients waited 2.0 s';
    assertBothTell(s1, s2, text);
    s2.order(20, 'stop').move(20, 'primStopping poststop stopped', 'stop', 3);
    assertBothTell(s1, s2, 's2 stopped the module at 20: anna ordered `stop`');
    s2.order(90, 'start').move(90, 'prestart waiting primOpening prim', '', 4);
    assertBothTell(s1, s2, 's2 became primary at 90: anna ordered `start`');
  });

  test('a handover after a failed start is not blamed on an earlier order', () => {
    const [s1, s2] = pair();
    s1.order(4, 'stop').move(4, 'primStopping poststop stopped', 'stop', 2);
    s1.order(8, 'start').move(8, 'prestart waiting primOpening primStarting', '', 2);
    const why = 'Action stopstart called by start_prim';
    handOver(s1, s2, why);
    s1.move(10, 'poststop prestart waiting secondOpening second', why, 3);
    assertBothTell(s1, s2, `s1 handed the service over to s2 at 12: ${why}; clients waited 2.0 s`);
  });

  test('a start that is given up is not blamed on the cause of the handover before', () => {
    const [s1, s2] = pair();
    s1.move(4, 'primStopping waiting secondOpening second', 'it has a full disk', 2);
    s1.move(8, 'secondStopping primOpening primStarting', '', 2);
    const why = 'Action stopstart called by start_prim';
    handOver(s1, s2, why);
    s1.move(13, 'waiting secondOpening second', '', 3);
    assertBothTell(s1, s2, `s1 handed the service over to s2 at 12: ${why}; clients waited 2.0 s`);
  });

  test('a stop of the secondary is told while it lasts', () => {
    const [s1, s2] = pair();
    s2.order(9, 'stop').move(9, 'secondStopping poststop stopped', 'stop', 2);
    assertBothTell(s1, s2, 's2 stopped the module at 9: anna ordered `stop`');
    s2.order(20, 'start').move(20, 'prestart waiting secondOpening second', '', 3);
    assertBothTell(s1, s2, 's1 became primary at 3602: anna ordered `prim`');
  });
});

describe('the last change of a farm', () => {
  const running = (): Journal =>
    new Journal('s1', 'farm')
      .order(1, 'start')
      .move(1, 'prestart starting', 'start')
      .view(2, 's1')
      .view(3, 's1', 's2')
      .move(4, 'serving', 'the application answers');

  test('the return of a server does not hide how it was lost', () => {
    const s1 = running();
    assert.equal(s1.last()?.text, 's1 began to serve at 4: anna ordered `start`');
    s1.add(10.2, 'peer', 's2 is silent', { node: 's2', reach: 'silent', heardMs: 10_000 }, null);
    assert.equal(
      s1.view(10.25, 's1').last()?.text,
      'the farm lost s2 at 10.25: no heartbeat arrived',
    );
    const lost =
      's1 took over clients of s2 at 10.3: s2 stopped answering, which was noticed after 0.2 s; clients waited 0.3 s';
    assert.equal(s1.add(10.3, 'view', '', { tookOver: ['s2'] }).last()?.text, lost);
    assert.equal(s1.view(60, 's1', 's2').last()?.text, `s2 returned at 60, after ${lost}`);
  });

  test('a server that the others leave out tells that, and its return', () => {
    const s1 = running().add(5, 'transition', '', { from: 'listening', to: 'leading' });
    assert.equal(s1.last()?.kind, 'start');
    const out = 'the other servers continued without s1 at 6';
    s1.add(6, 'transition', '', { from: 'leading', to: 'excluded' });
    assert.deepEqual([s1.last()?.kind, s1.last()?.text], ['loss', out]);
    s1.add(9, 'transition', '', { from: 'excluded', to: 'leading' });
    assert.equal(s1.view(9.1, 's1', 's2').last()?.text, `s1 returned at 9, after ${out}`);
  });

  test('a server that did not notice the failure itself names no time that clients waited', () => {
    const s1 = running().view(6, 's1');
    const last = s1.add(6.002, 'view', '', { tookOver: ['s2'] }).last();
    assert.match(last?.text ?? '', /^s1 took over clients of s2 .* cannot tell how long/);
    assert.equal(last?.waitedMs, null);
  });

  test('a short wait for a server whose agent hung has only one upper limit', () => {
    const s1 = running().add(6, 'peer', '', { node: 's2', reach: 'both', hung: true }, null);
    s1.view(6.01, 's1').add(6.012, 'view', '', { tookOver: ['s2'] });
    assert.match(s1.last()?.text ?? '', /; clients waited less than 0\.1 s$/);
  });

  test('servers that join, leave, drain and stop', () => {
    const s1 = running();
    assert.equal(s1.view(5, 's1', 's2', 's3').last()?.text, 's3 joined the farm at 5');
    assert.equal(s1.view(6, 's1', 's3').last()?.text, 's2 left the farm at 6');
    s1.add(6, 'peer', 's3 is both', { node: 's3', reach: 'both', hung: true }, null);
    assert.equal(
      s1.view(6.5, 's1').last()?.text,
      'the farm lost s3 at 6.5: its agent did not respond',
    );
    assert.equal(
      s1.order(7, 'drain').last()?.text,
      's1 began to drain at 7: anna ordered `farm drain`',
    );
    s1.move(8, 'closing poststop stopped', 'tcp.web is down');
    assert.equal(s1.last()?.text, 's1 stopped the module at 8: tcp.web is down');
  });
});
