/** Tests how the journal of a server becomes a list of takeovers. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import {
  type PastEvent,
  type Takeover,
  takeoversOf,
} from '../../../../src/core/history/takeover-timing.ts';
import { lastChangeOf, type RoleChange } from '../../../../src/core/history/role-change.ts';

const wallMs = 1_800_000_000_000;

function event(
  bootMs: number,
  kind: string,
  text: string,
  data: Readonly<Record<string, unknown>> = {},
  module: string | null = 'db',
): PastEvent {
  return { wallMs: wallMs + bootMs, bootMs, module, kind, text, data };
}

const move = (bootMs: number, from: string, to: string, why = ''): PastEvent =>
  event(bootMs, 'transition', `${from} -> ${to}`, { from, to, why, cause: why });

const read = (events: readonly PastEvent[], mode: 'mirror' | 'farm' | 'light' = 'mirror') =>
  takeoversOf(events, { module: 'db', mode, node: 's2', clock: () => '14:03:07' });

const parts = (found: Takeover | undefined) => found?.parts.map(({ kind, ms }) => [kind, ms]);

const suspect = event(2005.4, 'peer', 's1 is suspect: silent for too long', {
  suspectMs: 1000,
  heardMs: 1000,
});
const rise = [
  move(2330, 'second', 'secondStopping', 'epoch 3 granted, after s1'),
  move(2331, 'secondStopping', 'secondForcing', 'failover'),
  move(2340, 'secondForcing', 'primOpening', 'failover'),
  move(2400, 'primOpening', 'primStarting', 'the engine is open'),
  move(2480, 'primStarting', 'primGate', 'start_prim is done'),
];
const answers = event(2500, 'check', 'the application answers', { answered: true });
const opened = event(2567.6, 'peer', 'the virtual IP is open', { opened: true });

describe('takeovers of a mirror', () => {
  test('a lost primary: from its last heartbeat until the address is open, without gaps', () => {
    const prim = move(2565, 'primGate', 'prim', 'the application answers');
    const [found, ...others] = read([suspect, ...rise, answers, prim, opened]);
    assert.deepEqual(others, []);
    assert.deepEqual(parts(found), [
      ['silence', 1005],
      ['decision', 325],
      ['other', 10],
      ['data', 60],
      ['application', 100],
      ['decision', 65],
      ['address', 3],
    ]);
    assert.equal(found?.kind, 'failure');
    assert.equal(found?.from, 's1');
    assert.equal((found?.endedWallMs ?? 0) - (found?.beganWallMs ?? 0), 1568);
    assert.equal(
      found?.text,
      's2 took over from s1 at 14:03:07: s1 stopped answering, which was noticed after 1.0 s; clients waited 1.6 s',
    );
  });

  test('the path probes have the last word on how long clients waited', () => {
    const probed = (bootMs: number, outcome: string, isFirst = false) =>
      event(bootMs, 'check', 'it is so', { event: 'probed', addr: 'a', outcome, isFirst });
    const told = (...later: readonly PastEvent[]) => {
      const events = [suspect, ...rise, move(2565, 'primGate', 'prim'), opened, ...later];
      const last = lastChangeOf(events, {
        module: 'db',
        mode: 'mirror',
        node: 's2',
        clock: String,
      });
      return [last?.waitedMs, last?.text.split('; ')[1]];
    };
    const [failed, unknown] = [probed(5000, 'failed', true), probed(5000, 'unknown', true)];
    const answered = probed(31_000, 'answered');
    for (const first of [failed, unknown])
      assert.deepEqual(told(first), [
        null,
        'clients are not known to be served, although the address opened after 1.6 s: it is so',
      ]);
    assert.deepEqual(told(failed, answered), [
      30_000,
      'clients waited up to 30.0 s, until a path probe was answered',
    ]);
    assert.deepEqual(told(unknown, answered), [1568, 'clients waited 1.6 s']);
    const carried = (bootMs: number) =>
      event(bootMs, 'check', '', { ...answered.data, isCarried: true });
    assert.equal(told(unknown, carried(31_000))[0], 30_000);
    assert.equal(told(unknown, carried(900_000))[0], null);
    assert.deepEqual(told(probed(9000, 'failed'), answered), [1568, 'clients waited 1.6 s']);
  });

  test('the journal of an older version: the same, only coarser', () => {
    const prim = move(2565, 'primGate', 'prim', 'the application answers');
    const [found] = read([suspect, ...rise, prim]);
    assert.equal(
      found?.parts.reduce((sum, { ms }) => sum + ms, 0),
      1565,
    );
  });

  test('a swap is no failure, and begins when the former primary closes the address', () => {
    const news = (bootMs: number, service: string) =>
      event(bootMs, 'peer', 's1', { primary: 's1', service });
    const prim = move(2565, 'primGate', 'prim', 'the application answers');
    const events = [news(2100, 'closed'), news(2300, 'ended'), ...rise, prim, opened];
    const [found] = read(events);
    assert.equal(found?.kind, 'handover');
    assert.deepEqual(parts(found)?.slice(0, 2), [
      ['application', 200],
      ['decision', 30],
    ]);
    assert.match(found?.text ?? '', /^s1 handed the service over to s2 .* waited 0\.5 s$/);
  });

  test('a failure after a swap is a failure, even if the other server was not seen to serve', () => {
    const news = (bootMs: number, service: string) =>
      event(bootMs, 'peer', 's1', { primary: 's1', service });
    const course = [...rise, move(2565, 'primGate', 'prim', 'the application answers'), opened];
    const later = [{ ...suspect, data: { suspectMs: 1000, heardMs: 61_000 } }, ...course].map(
      (one) => ({ ...one, bootMs: one.bootMs + 60_000, wallMs: one.wallMs + 60_000 }),
    );
    const found = read([news(2100, 'closed'), news(2300, 'ended'), ...course, ...later]);
    assert.deepEqual(
      found.map(({ kind, beganWallMs, endedWallMs }) => [kind, endedWallMs - beganWallMs]),
      [
        ['handover', 468],
        ['failure', 1568],
      ],
    );
  });

  test('a swap that comes back counts from its beginning, unless the other server may have served', () => {
    const news = (bootMs: number, service: string) =>
      event(bootMs, 'peer', 's1', { primary: 's1', service });
    const waitedMs = (...between: PastEvent[]) =>
      read([
        move(100, 'prim', 'primStopping', 'swap'),
        move(400, 'waiting', 'secondOpening'),
        ...between,
        news(2300, 'ended'),
        ...rise,
        move(2565, 'primGate', 'prim', 'the application answers'),
        opened,
      ]).map(({ beganWallMs, endedWallMs }) => endedWallMs - beganWallMs);
    const reach = (bootMs: number, how: string) =>
      event(bootMs, 'peer', 's1', { event: 'reach', node: 's1', reach: how, hung: false }, null);
    assert.deepEqual(waitedMs(), [2468]);
    assert.deepEqual(waitedMs(news(900, 'open'), news(2100, 'closed')), [468]);
    assert.deepEqual(waitedMs(reach(900, 'silent'), reach(2100, 'both')), [238]);
  });

  test('an application that is restarted on the same server', () => {
    const [found] = read([
      move(100, 'prim', 'primGate', 'the application does not answer: refused'),
      move(101, 'primGate', 'primStopping', 'restart'),
      move(150, 'primStopping', 'primForcing', 'restart'),
      move(200, 'primForcing', 'primStarting', 'restart'),
      move(300, 'primStarting', 'primGate', 'start_prim is done'),
      move(400, 'primGate', 'prim', 'the application answers'),
      event(401, 'peer', 'the virtual IP is open', { opened: true }),
    ]);
    assert.deepEqual([found?.kind, found?.from, found?.node], ['restart', 's2', 's2']);
    assert.match(found?.text ?? '', /does not answer: refused\); clients waited at least 0\.3 s$/);
  });

  test('the time is only a lower limit if a check has found the failure, and exact after an order', () => {
    const action = event(99, 'check', '', { event: 'action', action: 'restart', by: 'proc.app' });
    const mirror = [move(100, 'prim', 'primStopping', 'restart'), move(400, 'primGate', 'prim')];
    const farm = (to: string) => [move(100, 'serving', to), move(400, 'opening', 'serving')];
    const told = (...what: Parameters<typeof read>) => read(...what)[0]?.text.split('; ')[1];
    assert.equal(told(mirror), 'clients waited 0.3 s');
    assert.equal(told([action, ...mirror]), 'clients waited at least 0.3 s');
    assert.equal(told(farm('closing'), 'farm'), 'it answered no clients for 0.3 s');
    for (const events of [farm('opening'), [action, ...farm('closing')]])
      assert.equal(told(events, 'farm'), 'it answered no clients for at least 0.3 s');
  });

  test('a restart is not said to have restored the service while the primary waits for a silent peer', () => {
    const shown = { state: 'PRIM', readiness: 'Transient' };
    const back = event(4000, 'transition', '', {
      event: 'phase',
      from: 'primGate',
      to: 'prim',
      why: '',
      shown,
    });
    assert.deepEqual(read([suspect, move(3000, 'prim', 'primStopping', 'restart'), back]), []);
  });

  test('a start, a stop, and what a reboot has interrupted are no takeovers', () => {
    const start = [
      move(10, 'stopped', 'prestart', 'start'),
      move(20, 'prestart', 'waiting', 'prestart is done'),
      move(30, 'waiting', 'primOpening', 'epoch 1 granted, after none'),
      move(40, 'primOpening', 'primStarting'),
      move(50, 'primStarting', 'primGate'),
      move(60, 'primGate', 'prim'),
    ];
    const stop = [
      move(70, 'prim', 'primStopping', 'stop'),
      move(80, 'primClosing', 'poststop', 'stop'),
      move(90, 'poststop', 'stopped', 'stop'),
    ];
    assert.deepEqual(
      read([...start, ...stop, ...start.map((one) => ({ ...one, bootMs: one.bootMs + 100 }))]),
      [],
    );
    assert.deepEqual(read([...start, move(70, 'prim', 'primGate', 'silent'), ...start]), []);
  });
});

describe('takeovers after a start', () => {
  const start = (afterMs: number) => [
    move(afterMs, 'stopped', 'prestart', 'start'),
    move(afterMs + 10, 'prestart', 'waiting', 'prestart is done'),
    move(afterMs + 20, 'waiting', 'primOpening', 'epoch 4 granted, after s1'),
    move(afterMs + 30, 'primGate', 'prim', 'the application answers'),
  ];
  const silent = (bootMs: number, heardMs: number) =>
    event(bootMs, 'peer', 's1 is silent', { reach: 'silent', heardMs }, null);

  test('none, if the mirror had been stopped on both, or the server has just booted', () => {
    const ended = event(50, 'peer', 's1', { primary: 's1', service: 'ended' });
    assert.deepEqual(read([ended, silent(60, 50), ...start(9000)]), []);
    assert.deepEqual(read([silent(10, -1), ...start(9000)]), []);
  });

  test('one, if a waiting server becomes primary after the other was lost', () => {
    const [prestart, waiting, ...rest] = start(0).map((one) => ({ ...one }));
    assert.ok(prestart !== undefined && waiting !== undefined);
    const later = rest.map((one) => ({ ...one, bootMs: one.bootMs + 5000 }));
    const [found] = read([prestart, waiting, silent(1200, 1000), ...later]);
    assert.deepEqual([found?.kind, found?.from], ['failure', 's1']);
    assert.equal((found?.endedWallMs ?? 0) - (found?.beganWallMs ?? 0), 4030);
  });
});

describe('takeovers of a farm', () => {
  const silent = event(1200, 'peer', 's3 is silent', { reach: 'silent', heardMs: 1000 }, null);

  test('the clients of a lost server', () => {
    const view = event(1210, 'view', 'view 4 of s1', { epoch: 4, members: ['s1', 's2'] });
    const took = event(1212, 'view', 'answers the clients of s3', { tookOver: ['s3'] });
    const [found] = read([silent, view, took], 'farm');
    assert.deepEqual(parts(found), [
      ['silence', 200],
      ['decision', 10],
      ['address', 2],
    ]);
    assert.match(
      found?.text ?? '',
      /^s2 took over clients of s3 .* s3 stopped answering, which was noticed after 0\.2 s/,
    );
  });

  test('the journal of an older version, which does not have the members', () => {
    const left = { left_out: 'not expressible in JSON' };
    const views = [1210, 5000].map((at) => event(at, 'view', 'view 4 of s1', left));
    const found = read([silent, ...views], 'farm');
    assert.deepEqual(found.map(parts), [
      [
        ['silence', 200],
        ['decision', 10],
      ],
    ]);
  });
});

describe('recorded journals of real servers', () => {
  const recorded = (file: string): PastEvent[] =>
    readFileSync(`test/fixtures/journals/${file}.jsonl`, 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as PastEvent);
  const sum = ({ parts: all }: Takeover): number => all.reduce((ms, part) => ms + part.ms, 0);
  const told = (found: readonly Takeover[]) => found.map((one) => [one.kind, one.from, sum(one)]);
  const clock = (): string => '14:03:07';

  test('the power of a primary was pulled, then it was primary again, and its agent hung', () => {
    const context = { module: 'db', mode: 'mirror', clock } as const;
    const found = takeoversOf(recorded('mirror-s2'), { ...context, node: 's2' });
    // Clients of the first takeover measured 1806 ms.
    assert.deepEqual(told(found), [
      ['failure', 's1', 1797],
      ['failure', 's1', 1936],
    ]);
    assert.match(found[1]?.text ?? '', /the agent of s1 did not respond; clients waited at most/);
    const other = takeoversOf(recorded('mirror-s1'), { ...context, node: 's1' });
    assert.deepEqual(told(other), [['handover', 's2', 1778]]);
  });

  test('a journal of 7e58bb78 tells the handover, the restart and the takeover that its agent told', () => {
    const answers = readFileSync('test/fixtures/journals/7e58bb78-s2-answers.json', 'utf8');
    const { takeovers, lastChange } = JSON.parse(answers) as {
      takeovers: Takeover[];
      lastChange: RoleChange;
    };
    const context = { module: 'db', mode: 'mirror', node: 's2', clock } as const;
    const journal = recorded('7e58bb78-s2');
    const facts = (one: Takeover) => ({ ...one, text: '', parts: parts(one) });
    assert.deepEqual(takeoversOf(journal, context).map(facts), takeovers.map(facts).toReversed());
    const text =
      's2 took over from s1 at 14:03:07: s1 stopped answering, which was noticed after 0.5 s; clients waited 0.9 s';
    assert.deepEqual(lastChangeOf(journal, context), { ...lastChange, text, isRelayed: false });
  });

  test('a takeover without the moments that older versions did not record', () => {
    const isNew = ({ data }: PastEvent) => data['opened'] ?? data['answered'] ?? data['service'];
    const read = (node: string) => {
      const events = recorded(`mirror-${node}`).filter((one) => isNew(one) === undefined);
      return told(takeoversOf(events, { module: 'db', mode: 'mirror', node, clock }));
    };
    assert.deepEqual(read('s2'), [
      ['failure', 's1', 1783],
      ['failure', 's1', 1925],
    ]);
    assert.deepEqual(read('s1'), [['handover', 's2', 821]]);
  });

  test('a farm lost a server', () => {
    const context = { module: 'invisible', mode: 'farm', node: 's1', clock } as const;
    assert.deepEqual(told(takeoversOf(recorded('farm-s1'), context)), [['failure', 's3', 299]]);
  });
});
