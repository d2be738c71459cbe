/** Tests the verdict on a module, its alert, the acceptance of risks, and the refusal of swaps. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { RiskFinding } from '../../../../src/contract/protection.ts';
import { mirrorStatus, type Server, World } from '../../../support/agent/protection-world.ts';
import { farmStatus } from '../../../support/cli/fake.ts';

const stopped = { state: 'STOP', readiness: 'NotReady' } as const;
const lack = (text: string, blocksSwap = true): RiskFinding => ({
  reason: { code: 'HF-RISK-060', values: { text } },
  blocksSwap,
});
const version = (value: string) => ({ traits: [{ name: 'version', value, blocksSwap: true }] });
const fail = () => Promise.reject(new Error('broken'));
const decide = ({ service }: Server, risk: string, accepted: boolean) =>
  service.decide('db', { risk, accepted, comment: '', by: 'ann' });
const raise = ({ alerts }: Server, topic: string) =>
  alerts.raise(`module.db.${topic}`, 'warning', 'so');
const drill = {
  ...({ module: 'db', kind: 'rehearsal', node: 's2', outcome: 'failed', log: [] } as const),
  ...{ beganWallMs: 1, endedWallMs: 2, recoveryMs: null, reason: lack('x').reason },
};
const live = { ...drill, kind: 'live', node: 's1' } as const;
const passed = { outcome: 'passed', endedWallMs: 3, reason: null } as const;

function loseFilter(server: Server, device: string): void {
  server.set({ farm: farmStatus({ device: 'eth7' }) });
  server.alerts.raise(`device.${device}.filter`, 'critical', 'so');
}

async function until(world: World, isSo: () => boolean): Promise<void> {
  while (!isSo()) await Promise.all([world.pass(5), delay(2)]);
}

type Row = readonly [
  name: string,
  spoil: (world: World) => unknown,
  shown: string,
  alerts: boolean,
];

// biome-ignore format: This is a table.
const rows: Readonly<Record<'mirror' | 'farm', readonly Row[]>> = {
  mirror: [
    ['nothing is wrong', () => null, 'protected', false],
    ['it was stopped everywhere', ({ a, b }) => [a.set(stopped), b.set(stopped)], 'down 001', false],
    ['it waits for a stopped server', ({ a, b }) => [a.set({ ...stopped, state: 'WAIT' }), b.set(stopped)], 'down 001', true],
    ['its start takes long', ({ a }) => a.set({ readiness: 'Transient' }), 'down 001 020', false],
    ['the standby is lost', ({ b }) => (b.isLost = true), 'atRisk 002', false],
    ['the standby is older', ({ b }) => (b.isOlder = true), 'atRisk 003', false],
    ['the primary is older', ({ a }) => (a.isOlder = true), 'atRisk 003', false],
    ['the standby lacks the module', ({ b }) => (b.isInstalled = false), 'atRisk 004', true],
    ['the standby is stopped', ({ b }) => b.set(stopped), 'atRisk 008', true],
    ['another alert reports the stopped standby', ({ a, b }) => [b.set(stopped), raise(a, 'alone')], 'atRisk 008', false],
    ['the standby would refuse', ({ b }) => (b.refusal = 'no'), 'atRisk 009', true],
    ['the copy catches up', ({ b }) => b.set({ readiness: 'Transient' }), 'atRisk 010 020', false],
    ['the primary is alone', ({ a }) => a.set({ state: 'ALONE' }), 'atRisk 011', true],
    ['there is no arbiter', (w) => (w.arbiter = { type: 'operator' }), 'atRisk 012', true],
    ['the arbiter is one of the two', (w) => (w.arbiter = { type: 'static', node: 1 }), 'atRisk 013', true],
    ['the standby does not reach the arbiter', ({ b }) => (b.arbiterFault = 'no route'), 'atRisk 014', true],
    ['a drill has failed', ({ b }) => (b.drills = [drill]), 'atRisk 015', true],
    ['a live drill passes after a failed rehearsal', ({ b }) => (b.drills = [{ ...live, ...passed, node: 's2' }, drill]), 'atRisk 015', true],
    ['a rehearsal passes after a failed live drill', ({ a, b }) => ([a.drills, b.drills] = [[live], [{ ...drill, ...passed }]]), 'atRisk 015', true],
    ['the other server repeats a failed live drill', ({ a, b }) => ([a.drills, b.drills] = [[live], [{ ...live, ...passed, node: 's2' }]]), 'protected', false],
    ['failover is off', ({ b }) => b.set(mirrorStatus('SECOND', false)), 'atRisk 016', true],
    ['it is in maintenance', ({ a }) => a.set({ maintenance: { untilWallMs: 0, leftMs: 0, reason: '' } }), 'atRisk 017', false],
    ['the copies differ', ({ a }) => raise(a, 'differs'), 'atRisk 018', false],
    ['the address is on a device of another network', ({ a }) => raise(a, 'reach'), 'atRisk 018', false],
    ['the epoch cannot be stored', ({ b }) => raise(b, 'epoch'), 'atRisk 018', false],
    ['a power switch cannot be used', ({ b }) => b.alerts.raise('arbiter.fence', 'critical', 'so'), 'atRisk 018', false],
    ['a monitor only warns', ({ a }) => raise(a, 'disk:data'), 'protected', false],
    ['an inspection fails', ({ b }) => (b.during = fail), 'atRisk 021', true],
    ['the versions differ', ({ a, b }) => ([a.found, b.found] = [version('15'), version('16')]), 'atRisk 022', true],
    ['only one server has a trait', ({ b }) => (b.found = version('15')), 'atRisk 022', true],
    ['a trait could not be read on one server', ({ a, b }) => ([a.found, b.found] = [version('15'), { findings: [lack('time')], isPartial: true }]), 'atRisk 060', true],
    ['the application has been stopped by hand', ({ a }) => a.set({ resources: { 'mirror.ready': 'down' } }), 'down 001', true],
    ['a program is missing', ({ b }) => (b.found = { findings: [lack('psql')] }), 'atRisk 060', true],
    ['a newer server reports an unknown code', ({ b }) => (b.found = { findings: [{ reason: { code: 'NEW', values: {} }, blocksSwap: false }] }), 'atRisk NEW', true],
  ],
  farm: [
    ['two of three serve', ({ c }) => c.set(stopped), 'protected', false],
    ['one serves', ({ b, c }) => [b.set(stopped), c.set(stopped)], 'atRisk 006', true],
    ['the others are lost', ({ b, c }) => (b.isLost = c.isLost = true), 'atRisk 006', false],
    ['the other one drains', ({ b, c }) => [b.set({ farm: farmStatus({ draining: true }) }), c.set(stopped)], 'atRisk 006', false],
    ['only one has power', ({ b, c }) => [b.set({ farm: farmStatus({ groups: [] }) }), c.set(stopped)], 'atRisk 007', true],
    ['the addresses of a member are silent', ({ c }) => raise(c, 'lease'), 'atRisk 018', false],
    ['its card has lost the filter', ({ c }) => loseFilter(c, 'eth7'), 'atRisk 018', false],
    ['another card has lost the filter', ({ c }) => loseFilter(c, 'eth8'), 'protected', false],
    ['a power switch cannot be used', ({ b }) => b.alerts.raise('arbiter.fence', 'critical', 'so'), 'protected', false],
    ['a member is older', ({ c }) => (c.isOlder = true), 'atRisk 003', false],
  ],
};

for (const mode of ['mirror', 'farm'] as const) {
  describe(`all servers agree about a ${mode}`, () => {
    for (const [name, spoil, shown, alerts] of rows[mode]) {
      test(name, async (t) => {
        const world = await World.open(t, mode);
        assert.equal(world.a.shown, 'protected');
        spoil(world);
        world.greet();
        await world.pass(330);
        const present = world.all.filter((one) => one.isInstalled && !one.isLost && !one.isOlder);
        for (const server of present) {
          assert.equal(server.shown, shown);
          assert.equal(server.alert !== undefined, alerts, `the alert is: ${server.alert}`);
          const list = server.service.risks('db');
          assert.deepEqual(list, present[0]?.service.risks('db'));
          for (const { text, remedy } of list.risks) assert.doesNotMatch(text + remedy, /\{|HF-/);
        }
      });
    }
  });
}

test('a light module is at risk, without an alert and without inspections', async (t) => {
  const world = await World.open(t, 'light');
  await world.pass(300);
  assert.deepEqual(
    [world.a.shown, world.a.alert, world.a.inspections],
    ['atRisk 005', undefined, 0],
  );
});

test('an inspection does not count for another role', async (t) => {
  const world = await World.open(t);
  const { a, b } = world;
  [a.status, b.status] = [b.status, a.status];
  assert.match(a.shown, /019/);
  await world.pass(10);
  assert.deepEqual([a.shown, a.inspections], ['protected', 2]);
});

test('a risk can be accepted just after a swap', async (t) => {
  const { a, b } = await World.open(t);
  [a.status, b.status] = [b.status, a.status];
  a.found = { findings: [lack('psql')] };
  assert.equal((await decide(a, 'HF-RISK-060', true)).acceptances.length, 1);
});

test('old evidence is not protected', async (t) => {
  const world = await World.open(t);
  world.nowMs += 301_000;
  assert.equal(world.a.shown, 'atRisk 020 020');
});

test('a report that cannot be read replaces the previous one', async (t) => {
  const { a } = await World.open(t);
  a.receive(1, { kind: 'protection', what: 'report', module: 'db', report: { condition: 1 } });
  assert.equal(a.shown, 'atRisk 004');
});

test('a finding that would spoil a takeover alerts at once', async (t) => {
  const { b } = await World.open(t);
  b.found = { findings: [lack('psql')] };
  await b.service.inspect('db');
  assert.equal(b.alerts.get('module.db.risk')?.severity, 'critical');
});

test('a minor finding of only one inspection raises no alert', async (t) => {
  const world = await World.open(t);
  world.b.found = { findings: [lack('psql', false)] };
  assert.equal((await world.a.service.inspect('db')).verdict, 'atRisk');
  world.b.found = {};
  await world.pass(300);
  assert.deepEqual([world.a.shown, world.a.journal.length], ['protected', 0]);
});

test('the alert outlasts the absence of a server, and a new agent raises it without a wait', async (t) => {
  const world = await World.open(t);
  const { a, b } = world;
  b.found = { findings: [lack('psql', false)] };
  await world.pass(300);
  b.isLost = true;
  await world.pass(300);
  assert.equal(a.journal.length, 1);
  b.isLost = false;
  world.startAgent(a);
  world.greet();
  await world.pass(15);
  assert.match(a.alert ?? '', /^db is at risk: on s2, .*psql$/);
  b.found = {};
  await world.pass(130);
  assert.equal(a.alert, undefined);
});

test('an accepted risk is still a risk, and only its alert ends', {
  timeout: 60_000,
}, async (t) => {
  const world = await World.open(t);
  const { a, b } = world;
  b.found = { findings: [lack('psql')] };
  await world.pass(300);
  assert.equal((await decide(a, ' hf-risk-060 ', true)).verdict, 'atRisk');
  await until(world, () => b.alert === undefined);
  await assert.rejects(a.service.checkSwap('db'), { code: 'HF-RISK-040' });
  b.found = { findings: [lack('psql'), lack('locale')] };
  await world.pass(300);
  assert.match(a.alert ?? '', /^[^;]*locale$/);
});

test('a decision outlives the agent, and reaches a server that was away', {
  timeout: 60_000,
}, async (t) => {
  const world = await World.open(t);
  const { a, b, c } = world;
  const count = ({ service }: Server) => service.risks('db').acceptances.length;
  world.arbiter = { type: 'operator' };
  b.isLost = c.isLost = true;
  await decide(a, 'HF-RISK-012', true);
  world.startAgent(a);
  b.isLost = false;
  world.greet();
  await until(world, () => count(b) === 1);
  b.isLost = true;
  await decide(a, 'HF-RISK-012', false);
  b.isLost = false;
  world.greet();
  await until(world, () => a.alert !== undefined && count(b) === 0);
  await assert.rejects(decide(a, 'HF-RISK-012', false), { code: 'HF-RISK-043' });
  a.set(stopped);
  for (const id of ['HF-RISK-001', 'HF-RISK-01', ' ']) {
    await assert.rejects(decide(a, id, true), { code: 'HF-RISK-042' });
  }
});

// biome-ignore format: This is a table.
const swaps: readonly (readonly [string, (world: World) => unknown, string | null])[] = [
  ['a program has just been removed', ({ b }) => (b.found = { findings: [lack('psql')] }), 'HF-RISK-040'],
  ['the major versions differ', ({ a, b }) => ([a.found, b.found] = [version('15'), version('16')]), 'HF-RISK-040'],
  ['only the standby lacks the arbiter', ({ b }) => (b.arbiterFault = 'no route'), 'HF-RISK-040'],
  ['the standby has failed its rehearsal', ({ b }) => (b.drills = [drill]), 'HF-RISK-040'],
  ['the primary has failed its rehearsal', ({ a }) => (a.drills = [{ ...drill, node: 's1' }]), null],
  ['a live drill has failed', ({ a }) => (a.drills = [live]), null],
  ['the roles change meanwhile', ({ a }) => (a.during = () => a.set(mirrorStatus('SECOND'))), 'HF-RISK-041'],
  ['the risk is a minor one', ({ b }) => (b.found = { findings: [lack('space', false)] }), null],
  ['only the primary lacks the program', ({ b }) => (b.found = version('15')), null],
  ['the arbiter has just returned', ({ b }) => b.set({ pair: b.status.pair && { ...b.status.pair, arbiter: { text: '', state: 'silent', why: '' } } }), null],
  ['the inspection fails', ({ b }) => (b.during = fail), null],
  ['the other server is older', ({ b }) => (b.isOlder = true), null],
  ['the primary has failed', ({ a, b }) => [a.set({ readiness: 'NotReady' }), (b.found = { findings: [lack('psql')] })], null],
];

for (const [name, spoil, code] of swaps) {
  test(`a swap is ${code === null ? 'allowed' : 'refused'} if ${name}`, async (t) => {
    const world = await World.open(t);
    spoil(world);
    world.greet();
    const check = world.a.service.checkSwap('db');
    await (code === null ? check : assert.rejects(check, { code }));
  });
}

const finding = (code: string, blocksSwap = false) => ({
  findings: [
    { reason: { code, values: code === 'HF-RISK-145' ? {} : { path: '/srv/x' } }, blocksSwap },
  ],
});

test('only what the application has said about its data holds the standby back', async (t) => {
  const world = await World.open(t);
  const { a, b } = world;
  const after = async (found: Server['found'], theirs: Server['found'] = {}) => {
    [a.found, b.found] = [found, theirs];
    await a.service.inspect('db');
    await world.pass(5);
    return b.lacksData;
  };
  assert.equal(await after(finding('HF-RISK-102')), undefined, 'a suspicion must not block');
  assert.equal(await after(version('15'), version('16')), undefined, 'a suspicion must not block');
  assert.equal(
    await after({}, finding('HF-RISK-073', true)),
    undefined,
    'the standby serves nobody',
  );
  assert.match((await after(finding('HF-RISK-073', true))) ?? '', /keeps data in \/srv\/x/);
  assert.ok(await after({ isPartial: true }), 'a failed script says nothing');
  a.set({ readiness: 'NotReady' });
  assert.ok(await after({}), 'a primary that stops says nothing');
  a.set({ readiness: 'Ready' });
  assert.equal(await after({}), undefined);

  const dir = (value: string) => ({
    traits: [{ name: 'the data directory', value, blocksSwap: true }],
  });
  assert.match((await after(dir('/16'), dir('/15'))) ?? '', /differ in the data directory/);
  assert.equal(await after(dir('/16')), undefined, 'an older script names none');
  await after(finding('HF-RISK-073', true));
  await decide(a, 'HF-RISK-073', true);
  await until(world, () => b.service.risks('db').acceptances.length > 0);
  await world.pass(5);
  assert.equal(b.lacksData, undefined, 'an acceptance is an order');
});

test('having seen nothing is a risk until an administrator declares it right', async (t) => {
  const { a } = await World.open(t);
  a.found = finding('HF-RISK-145');
  await a.service.inspect('db');
  assert.equal(a.shown, 'atRisk 145');
  await decide(a, 'HF-RISK-145', true);
  assert.equal(a.shown, 'protected');
  await decide(a, 'HF-RISK-145', false);
  assert.equal(a.shown, 'atRisk 145');
});

test('what is in force is not compared with a server that does not report it', async (t) => {
  const { a, b } = await World.open(t);
  a.found = { inForce: [{ word: 'needs', kind: 'the container image', names: ['wiki=2'] }] };
  await a.service.inspect('db');
  assert.equal(a.shown, 'protected');
  b.found = { inForce: [{ word: 'has', kind: 'the container image', names: ['wiki=1'] }] };
  await a.service.inspect('db');
  assert.equal(a.shown, 'atRisk 153');
});
