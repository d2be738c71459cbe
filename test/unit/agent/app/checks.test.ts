/** Tests what the checkers of a mirror cause: commands, holds and vetoes. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Names } from '../../../../src/system/names.ts';
import { systemTimers, type Timers } from '../../../../src/checkers/poll.ts';
import { ProcessTable } from '../../../../src/checkers/processes.ts';
import type {
  CheckConfig,
  ErrdConfig,
  ModuleConfig,
  ProcConfig,
} from '../../../../src/config/model.ts';
import {
  mirrorInit,
  mirrorTiming,
  type MirrorState,
  type Phase,
} from '../../../../src/core/mirror/machine.ts';
import { readRules, type Rule } from '../../../../src/core/checks/failover-rules.ts';
import { checkedMirror } from '../../../../src/core/mirror/check-state.ts';
import { type CheckActs, ModuleChecks } from '../../../../src/agent/app/checks.ts';
import { ManualTimers } from '../../../support/checkers/manual-timers.ts';
import { eventually as until, handMade, temporaryPaths } from '../../../support/module/helpers.ts';
import { sentenceOf } from '../../../../src/messages/wording.ts';

const timing = { intervalMs: 20, timeoutMs: 5000 };
const patience = { failures: 1, delayMs: 0, onTimeout: 'fail', repair: null } as const;
const both = { when: 'both', line: 1, ...patience } as const;
const ping = (ident: string, change: Partial<CheckConfig> = {}): CheckConfig =>
  ({
    ...both,
    kind: 'ping',
    ident,
    action: 'restart',
    addr: ident,
    ...timing,
    ...change,
  }) as CheckConfig;

interface Wanted {
  readonly checks?: readonly CheckConfig[];
  readonly rules?: string;
  readonly handleTimeMs?: number;
  readonly extends?: boolean;
  readonly errd?: ErrdConfig;
  readonly scripts?: Readonly<Record<string, string>>;
  readonly vip?: string;
  readonly untried?: CheckActs['untried'];
  readonly timers?: Timers;
}

function rulesIn(text: string): readonly Rule[] {
  const read = readRules(text);
  assert.ok(!('reason' in read));
  return read;
}

const eventually = <T>(look: () => T | null | undefined | false): Promise<T> =>
  until(look, 'what the checkers lead to');

/**
 * Creates a module whose state changes as the core would change it. `down` contains the addresses
 * that do not answer, and `hung` those at which even the end of the check hangs.
 */
function setup(t: TestContext, wanted: Wanted) {
  const paths = temporaryPaths(t);
  handMade(paths, 'db', wanted.scripts ?? {});
  const down = new Set<string>();
  const hung = new Set<string>();
  const orders: string[] = [];
  const alerts = new Map<string, string>();
  const base = mirrorInit({
    me: 0,
    peer: 1,
    names: { 0: 'a', 1: 'b' },
    hasData: false,
    timing: mirrorTiming({ heartbeatMs: 100, suspectMs: 1000, leaseMs: 1500, claimMs: 1300 }),
    defaultPrim: 'alone',
    maxloop: 3,
    loopIntervalMs: 0,
    mayReboot: false,
    startMs: 0,
    hasHealth: false,
    healthAction: 'noaction',
  });
  const config = {
    name: 'db',
    service: { mode: 'mirror' },
    user: null,
    vip: { interfaces: [{ virtualInterface: { addrs: [{ addr: wanted.vip }] } }] },
    checks: wanted.checks ?? [],
    errd: wanted.errd ?? null,
    failover: {
      extends: wanted.extends ?? true,
      periodMs: 0,
      handleTimeMs: wanted.handleTimeMs ?? 0,
      rules: rulesIn(wanted.rules ?? ''),
    },
  } as unknown as ModuleConfig;
  let state: MirrorState = base;
  const become = (change: Partial<MirrorState>): void => {
    state = { ...state, ...change };
    checks.follow(checkedMirror(state));
  };
  const ports = {
    paths,
    timers: wanted.timers ?? systemTimers,
    links: { devices: () => [], addresses: () => [], subscribe: () => () => undefined },
    pinger: {
      ping: async (addr: string) =>
        hung.has(addr) ? new Promise<null>(() => undefined) : down.has(addr) ? 'silence' : null,
    },
    processes: new ProcessTable(systemTimers),
    clusterCa: '',
    alert: (id: string, on: boolean, text: string) =>
      void (on ? alerts.set(id, text) : alerts.delete(id)),
    reboot: () => undefined,
    names: new Names(
      () => 0,
      async (name) => (name === 'nowhere' ? Promise.reject(new Error('not found')) : [name]),
    ),
  };
  const checks: ModuleChecks = new ModuleChecks(config, ports, {
    node: 'a',
    order: (verb, by, canRepair) => {
      orders.push(`${canRepair ? 'repair or ' : ''}${verb}: ${sentenceOf(by)}`);
      // The ladder has decided to repair first.
      if (canRepair && orders.length === 1) return checks.recover({ kind: 'repair', by });
      become({ phase: 'primStopping' });
    },
    hold: (hold) => become({ hold }),
    veto: (veto) => become({ veto }),
    record: () => undefined,
    ...(wanted.untried !== undefined && { untried: wanted.untried }),
  });
  t.after(() => checks.abandon());
  return {
    paths,
    config,
    alerts,
    checks,
    down,
    hung,
    orders,
    now: () => state,
    become,
    enter: (phase: Phase) => become({ phase }),
    is: (resource: string, wantedState: string) =>
      eventually(() => (checks.resources()[resource] === wantedState ? true : null)),
    ordered: (count: number) => eventually(() => (orders.length >= count ? true : null)),
  };
}

test('a checker that fails on the primary: its action, once for each run of the application', async (t) => {
  const w = setup(t, { checks: [ping('x')] });
  assert.deepEqual(w.checks.resources(), { 'ping.x': 'init' });
  w.enter('prim');
  await w.is('ping.x', 'up');
  w.down.add('x');
  await w.ordered(1);
  assert.deepEqual(w.orders, ['restart: p_x: ping.x is down, silence']);
  assert.equal(w.checks.resources()['ping.x'], 'init', 'it rests while the application does');
  w.enter('primStarting');
  w.enter('prim');
  await w.ordered(2);
  w.down.clear();
  w.enter('prim');
  await w.is('ping.x', 'up');
  assert.equal(w.orders.length, 2);
});

/** Keeps the names of untried checks, as the record of a module does. */
function keeper(list: readonly string[] | null) {
  const kept = {
    list,
    read: () => kept.list,
    write: (next: readonly string[]) => void (kept.list = next),
  };
  return kept;
}

test('checks that had no effect in earlier versions act after their first success', async (t) => {
  const untried = keeper(null);
  const w = setup(t, { checks: [ping('x'), ping('y')], untried });
  w.down.add('x').add('y');
  w.enter('prim');
  await w.is('ping.x', 'down');
  await w.is('ping.y', 'down');
  assert.deepEqual(w.orders, []);
  w.down.delete('x');
  await w.is('ping.x', 'up');
  assert.deepEqual(untried.list, ['ping.y'], 'the next agent knows which one has not succeeded');
  w.down.add('x');
  await w.ordered(1);
  assert.deepEqual(w.orders, ['restart: p_x: ping.x is down, silence']);
});

test('a check that has never succeeded does not keep a module from starting', async (t) => {
  const x = ping('x', { when: 'pre', action: 'wait' });
  const w = setup(t, { checks: [x], untried: keeper(['ping.x']) });
  w.down.add('x');
  w.enter('waiting');
  await w.is('ping.x', 'down');
  assert.deepEqual([w.now().veto, w.now().hold], [null, null]);
});

test('a check that fails ever since it was configured restarts nothing', async (t) => {
  const w = setup(t, { checks: [ping('x')] });
  w.enter('prim');
  await w.is('ping.x', 'up');
  w.down.add('typo');
  const changed = { ...w.config, checks: [ping('x', { line: 2 }), ping('typo')] };
  w.checks.reconfigure(changed);
  await w.is('ping.typo', 'down');
  assert.deepEqual(w.orders, []);
  assert.match(
    w.alerts.get('module.db.untried') ?? '',
    /no action follows from ping\.typo \(silence\)/,
  );
  // Neither does another change that leaves this check as it is.
  w.checks.reconfigure({ ...changed, checks: [...changed.checks, ping('y')] });
  await w.is('ping.typo', 'down');
  assert.deepEqual(w.orders, []);

  w.down.delete('typo');
  await w.is('ping.typo', 'up');
  assert.equal(w.alerts.has('module.db.untried'), false);
  w.down.add('typo');
  await w.ordered(1);
  assert.deepEqual(w.orders, ['restart: p_typo: ping.typo is down, silence']);
});

test('a check that a change leaves alone still acts', async (t) => {
  const w = setup(t, { checks: [ping('x')] });
  w.enter('prim');
  await w.is('ping.x', 'up');
  w.down.add('x').add('typo');
  w.checks.reconfigure({ ...w.config, checks: [ping('x', { line: 2 }), ping('typo')] });
  await w.ordered(1);
  assert.deepEqual(w.orders, ['restart: p_x: ping.x is down, silence']);
});

test('a check that hangs delays only its successor, and that is said', async (t) => {
  const timers = new ManualTimers();
  const w = setup(t, { checks: [ping('x'), ping('y')], timers });
  const states = () => w.checks.resources();
  w.hung.add('x');
  w.enter('prim');
  await timers.advance(1000);
  assert.deepEqual(states(), { 'ping.x': 'init', 'ping.y': 'up' });
  w.checks.reconfigure({ ...w.config, checks: [ping('y'), ping('z')] });
  await timers.advance(1000);
  assert.deepEqual(states(), { 'ping.y': 'up', 'ping.z': 'up' });

  w.checks.reconfigure({ ...w.config, checks: [ping('x'), ping('y')] });
  await timers.advance(9000);
  assert.deepEqual(
    [states(), w.checks.why().map(sentenceOf)],
    [{ 'ping.x': 'init', 'ping.y': 'up' }, []],
  );
  await timers.advance(1000);
  const why = 'ping.x has no result: its last run hangs and cannot be ended';
  assert.deepEqual(w.checks.why().map(sentenceOf), [why]);
});

test('a module does not wait for its own virtual IP', async (t) => {
  const x = ping('10.0.0.1', { when: 'pre', action: 'wait' });
  const w = setup(t, { checks: [x], vip: '10.0.0.1' });
  w.down.add('10.0.0.1');
  w.enter('waiting');
  assert.deepEqual([w.now().veto, w.now().hold], [null, null]);
  w.down.clear();
  w.enter('prim');
  await w.is('ping.10.0.0.1', 'up');
});

test('a repair: the check then starts again, and its action follows if it still fails', async (t) => {
  const script = '#!/bin/sh\nmkdir -p "$SAFEUSERVAR"; : >"$SAFEUSERVAR/repaired"\n';
  const w = setup(t, {
    checks: [ping('x', { repair: 'mend' })],
    scripts: { mend: script },
  });
  w.down.add('x');
  w.enter('prim');
  await w.ordered(2);
  const order = 'repair or restart: p_x: ping.x is down, silence';
  assert.deepEqual(w.orders, [order, order]);
});

test('a repair that fails leads to the action at once', async (t) => {
  const w = setup(t, {
    checks: [ping('x', { repair: 'mend' })],
    scripts: { mend: '#!/bin/sh\necho "no spare part"; exit 3\n' },
  });
  w.down.add('x');
  w.enter('prim');
  await w.ordered(2);
  assert.match(w.orders[1] ?? '', /^restart: p_x: ping.x is down, silence: .*no spare part$/);
});

test('a name that cannot be resolved is said, and leads to nothing', async (t) => {
  const { enter, checks, orders } = setup(t, {
    checks: [ping('x', { addr: 'nowhere' } as Partial<CheckConfig>)],
  });
  enter('prim');
  const why = 'ping.x has no result: the name nowhere is not resolved yet';
  await eventually(() => checks.why().map(sentenceOf).includes(why));
  assert.deepEqual(checks.resources(), { 'ping.x': 'init' });
  assert.deepEqual(orders, []);
});

test('checkers run as their `when` says', async (t) => {
  const when = (moment: CheckConfig['when']) => ping(moment, { when: moment, action: 'noaction' });
  const w = setup(t, { checks: [when('pre'), when('prim'), when('second'), when('both')] });
  const running = async (...names: string[]): Promise<void> => {
    await Promise.all(names.map((name) => w.is(`ping.${name}`, 'up')));
    const up = Object.entries(w.checks.resources()).filter(([, state]) => state === 'up');
    assert.deepEqual(up.map(([name]) => name.slice(5)).toSorted(), names.toSorted());
  };
  w.enter('waiting');
  await running('pre');
  w.enter('second');
  await running('pre', 'second', 'both');
  w.enter('primOpening');
  await running('pre');
  w.enter('prim');
  await running('pre', 'prim', 'both');
  w.enter('stopped');
  await running();
});

test('wait: no claim before the first word; held while it is down, and no longer', async (t) => {
  const w = setup(t, { checks: [ping('gw', { when: 'pre', action: 'wait' })] });
  w.enter('prestart');
  assert.match(sentenceOf(w.now().veto ?? ''), /ping.gw has not reported anything yet/);
  await w.is('ping.gw', 'up');
  assert.equal(w.now().veto, null);
  w.enter('prim');
  w.down.add('gw');
  await eventually(() => w.now().hold);
  assert.equal(sentenceOf(w.now().hold ?? ''), 'p_gw: ping.gw is down, silence');
  w.enter('waiting');
  assert.notEqual(w.now().hold, null);
  w.down.clear();
  await eventually(() => (w.now().hold === null ? true : null));
  assert.deepEqual(w.orders, []);
});

test('maintenance: results are shown and lead to nothing; a fault that outlives it counts anew', async (t) => {
  const pings = { intervalMs: 20, timeoutMs: 5000, failures: 3 };
  const gate = ping('gw', { when: 'pre', action: 'wait' });
  const w = setup(t, { checks: [ping('x', pings as Partial<CheckConfig>), gate] });
  w.enter('prim');
  await w.is('ping.x', 'up');
  await w.is('ping.gw', 'up');
  w.checks.maintain(true);
  w.down.add('x').add('gw');
  await w.is('ping.x', 'down');
  await w.is('ping.gw', 'down');
  assert.deepEqual([w.orders, w.now().hold], [[], null]);
  w.down.delete('gw');
  w.checks.maintain(false);
  assert.equal(w.checks.resources()['ping.x'], 'init', 'one look is not enough');
  await w.ordered(1);
  assert.deepEqual(w.orders, ['restart: p_x: ping.x is down, silence']);
  assert.equal(w.now().hold, null);
});

test('a hold of the agent before stays until the checker has spoken', async (t) => {
  const w = setup(t, { checks: [ping('gw', { when: 'pre', action: 'wait' })] });
  w.become({ phase: 'waiting', hold: 'p_gw: of before' });
  assert.equal(w.now().hold, 'p_gw: of before');
  await eventually(() => (w.now().hold === null ? true : null));
});

test('splitbrain is a veto, and nothing but a veto', async (t) => {
  const arg = '10.0.0.1 10.0.0.2';
  const check = {
    ...both,
    when: 'pre',
    kind: 'splitbrain',
    ident: 'w',
    exec: 'ping',
    arg,
  } as const;
  const w = setup(t, { checks: [{ ...check, action: 'noaction' }] });
  w.enter('prestart');
  assert.match(sentenceOf(w.now().veto ?? ''), /splitbrain.w has not reported anything yet/);
  await eventually(() => (w.now().veto === null ? true : null));
  w.enter('second');
  w.down.add('10.0.0.1');
  w.down.add('10.0.0.2');
  await eventually(() => w.now().veto);
  assert.match(sentenceOf(w.now().veto ?? ''), /splitbrain.w is down: no witness answers/);
  assert.equal(w.now().hold, null);
  w.down.delete('10.0.0.2');
  await eventually(() => (w.now().veto === null ? true : null));
  assert.deepEqual(w.orders, []);
});

test('rules: one of the same label takes the place of the checker’s own', async (t) => {
  const w = setup(t, {
    checks: [ping('x'), ping('y', { action: 'noaction' })],
    rules: 'p_x: if (ping.x == down && ping.y == down) then stop();',
  });
  w.enter('prim');
  w.down.add('x');
  await w.is('ping.x', 'down');
  assert.deepEqual(w.orders, []);
  w.down.add('y');
  await w.ordered(1);
  assert.deepEqual(w.orders, ['stop: p_x: ping.x is down, silence: ping.y is down, silence']);
});

test('rules: extends="no" leaves the actions of the checkers out', async (t) => {
  const w = setup(t, { checks: [ping('x')], extends: false });
  w.enter('prim');
  w.down.add('x');
  await w.is('ping.x', 'down');
  w.checks.follow(checkedMirror(w.now()));
  assert.deepEqual(w.orders, []);
});

test('rules: handle_time is how long one must hold', async (t) => {
  const rules = 'r: if (ping.x == down) then stop();';
  const w = setup(t, {
    checks: [ping('x', { action: 'noaction' })],
    rules,
    handleTimeMs: 300,
  });
  w.down.add('x');
  const from = performance.now();
  w.enter('prim');
  await w.ordered(1);
  assert.ok(performance.now() - from >= 300);
});

test('rules: a swap waits until the other server can take over', async (t) => {
  const w = setup(t, {
    checks: [ping('x', { action: 'noaction' })],
    rules: 'r: if (ping.x == down) then swap();',
  });
  const record = { incarnation: 1, epoch: 2, primary: 0, inSync: [0, 1], leaseMs: 1500 };
  const { durable, peer } = w.now();
  w.become({ phase: 'prim', durable: { ...durable, record } });
  w.down.add('x');
  await w.is('ping.x', 'down');
  assert.match(w.checks.why().map(sentenceOf).join(), /r would swap, but b cannot be reached/);
  const status = { state: 'SECOND', refuses: null } as NonNullable<MirrorState['peer']['status']>;
  w.become({ peer: { ...peer, reach: 'both', status } });
  assert.deepEqual(w.orders, ['swap: r: ping.x is down, silence']);
});

test('a checker of one’s own is told to the mirror by `set`, and runs once', async (t) => {
  const custom = { ...both, kind: 'custom', ident: 'c', exec: 'c.sh', arg: '' } as const;
  const script = '#!/bin/sh\necho $$ >>"$SAFEUSERVAR/pids"\nexec sleep 1000\n';
  const w = setup(t, {
    checks: [{ ...custom, action: 'stop' }],
    scripts: { 'c.sh': script },
  });
  assert.equal(w.checks.set('custom.c', 'down', 'x'), false, 'it does not run');
  w.enter('prim');
  await eventually(() => (w.checks.set('custom.c', 'up', 'fine') ? true : null));
  assert.equal(w.checks.resources()['custom.c'], 'up');
  assert.equal(w.checks.set('custom.other', 'down', 'x'), false);
  assert.ok(w.checks.set('custom.c', 'down', 'the disk is slow'));
  assert.deepEqual(w.orders, ['stop: c_c: custom.c is down, the disk is slow']);
});

/** A process that does not exist, and the script that is supposed to repair that. */
const absent = (name: string, action: string): ProcConfig => ({
  name,
  service: false,
  nameRegex: null,
  argRegex: '^no process has this$',
  atLeast: 1,
  atMost: -1,
  action,
  restartServices: [],
  when: 'prim',
  startAfter: 0,
  line: 1,
});

test('errd: a script that is to mend it; where it cannot, a stopstart', async (t) => {
  const proc = absent('absent', 'mend.sh');
  const script =
    '#!/bin/sh\nif [ -e "$SAFEUSERVAR/asked" ]; then echo gone; exit 3; fi\nmkdir -p "$SAFEUSERVAR"; : >"$SAFEUSERVAR/asked"\n';
  const w = setup(t, { errd: { pollMs: 50, procs: [proc] }, scripts: { 'mend.sh': script } });
  w.enter('prim');
  await w.ordered(1);
  assert.match(w.orders.join(), /^stopstart: proc.absent: .*0 of at least 1 processes.*gone$/);
});

test('errd: of two scripts at one time each counts', async (t) => {
  const scripts = {
    'slow.sh':
      '#!/bin/sh\nuntil [ -e "$SAFEUSERVAR/quick" ]; do sleep 0.02; done\necho gone; exit 3\n',
    'quick.sh': '#!/bin/sh\nmkdir -p "$SAFEUSERVAR"; : >"$SAFEUSERVAR/quick"\n',
  };
  const procs = [absent('one', 'slow.sh'), absent('other', 'quick.sh')];
  const w = setup(t, { errd: { pollMs: 50, procs }, scripts });
  w.enter('prim');
  await w.ordered(1);
  assert.match(w.orders.join(), /^stopstart: proc.one: /);
});
