/** Runs holders against the stand-in for Hetzner Cloud, on a virtual clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Assignment } from '../../../src/agent/provider/assignment.ts';
import { overdueMs, Validation } from '../../../src/agent/provider/validation.ts';
import { routineGapMs } from '../../../src/provider/accounts.ts';
import { ProviderApi } from '../../../src/provider/api.ts';
import { Budget } from '../../../src/provider/budget.ts';
import { HetznerMover, hetznerTransport } from '../../../src/provider/hetzner.ts';
import type { Mover } from '../../../src/provider/mover.ts';
import type { HttpRequest } from '../../../src/system/http-client.ts';
import { VirtualClock } from '../../support/provider/clock.ts';
import { optionsOf, s1, s2, vips } from '../../support/provider/fixtures.ts';
import { HetznerStandIn } from '../../support/provider/hetzner.ts';
import type { Machine } from '../../support/provider/stand-in.ts';

const [vip] = vips;
const minute = 60_000;

function world(addrs: readonly string[] = [vip]) {
  const clock = new VirtualClock();
  const cloud = Object.assign(new HetznerStandIn([s1, s2], addrs), { nowMs: clock.nowMs });
  const send = async ({ method, url, headers, body = '' }: HttpRequest) => {
    const reply = await cloud.handle({ method, url: new URL(url), headers: headers as {}, body });
    return { status: reply.status, text: reply.body, headers: (reply.headers ?? {}) as {} };
  };
  const account = () =>
    new ProviderApi({
      provider: 'Hetzner Cloud',
      secret: { name: 'hetzner', value: cloud.secret },
      budget: new Budget(routineGapMs.hetzner, clock),
      transport: hetznerTransport({ send }, 'http://localhost/v1', cloud.secret),
    });
  const [first, second] = [account(), account()];
  const moverOf = (machine: Machine, addr: string = vip) =>
    new HetznerMover(machine === s1 ? first : second, optionsOf(machine, [addr]));
  const hold = (mover: Mover, hasMoved = false) => {
    const seen = { alerts: new Map<string, string>(), doubt: (): void => {} };
    const assignment = new Assignment({
      clock,
      slowMs: 10 * minute,
      mover: () => mover,
      timing: () => ({ pauses: { firstMs: 1000, lastMs: 30_000 }, intervalMs: 30_000 }),
      endLeft: async () => {},
      onDoubt: (listener) => (seen.doubt = listener),
      record: () => {},
      alert: (kind, text) => void (text ? seen.alerts.set(kind, text) : seen.alerts.delete(kind)),
    });
    assignment.follow('term', hasMoved);
    return Object.assign(seen, { assignment });
  };
  const validationOf = (mover: HetznerMover, onNews = (): void => {}) =>
    new Validation({
      clock,
      onNews,
      provider: 'Hetzner Cloud',
      validate: (signal) => mover.validate(signal),
    });
  const unassign = (): void => cloud.ips.forEach((ip) => (ip.server = null));
  return { clock, cloud, moverOf, hold, validationOf, unassign };
}

test('the late request of a former holder is repaired within seconds', async () => {
  const { clock, cloud, moverOf, hold } = world();
  const late = cloud.holdNext(cloud.moving);
  const former = hold(moverOf(s1));
  const release = await late;
  former.assignment.follow(null);
  const holder = hold(moverOf(s2));
  await clock.pass(2000);
  release();
  await clock.pass(0);
  assert.equal(cloud.holderOf(vip), 's1');
  await clock.pass(2000);
  assert.equal(cloud.holderOf(vip), 's2', 'not repaired');
  assert.deepEqual([...former.alerts, ...holder.alerts], []);
});

test('a server without the lease sends nothing more, whatever it was waiting for', async () => {
  for (const status of [429, 500, null]) {
    const { clock, cloud, moverOf, hold, unassign } = world();
    const headers = { 'retry-after': status === 429 ? '20' : '' };
    if (status !== null) cloud.failNext(cloud.moving, { status, headers, body: '' });
    const { assignment, alerts } = hold(moverOf(s1));
    await clock.pass(status === 500 ? 500 : 5000);
    const sent = cloud.requests.length;
    assignment.follow(null);
    unassign();
    await clock.pass(10 * minute);
    assert.deepEqual([...cloud.requests.slice(sent), ...alerts], [], 'it goes on');
  }
});

test('a failed probe brings the next check forward, also in a new agent', async () => {
  const { clock, cloud, moverOf, hold, unassign } = world();
  const holder = hold(moverOf(s1), true);
  await clock.pass(35_000);
  unassign();
  await clock.pass(5000);
  assert.equal(cloud.holderOf(vip), null);
  holder.doubt();
  await clock.pass(0);
  assert.equal(cloud.holderOf(vip), 's1');
});

test('a move survives locks, conflicts and failed actions, and obeys Retry-After', async () => {
  const { clock, cloud, moverOf, hold } = world();
  cloud.failNext(cloud.moving, {
    ...cloud.error(429, 'rate_limit_exceeded'),
    headers: { 'retry-after': '60' },
  });
  cloud.failNext(cloud.moving, cloud.error(423, 'locked'));
  cloud.failNext(cloud.moving, cloud.error(409, 'conflict'));
  cloud.actionsToFail = 1;
  const { alerts } = hold(moverOf(s1));
  for (const [ms, code] of [
    [59_000, 'rate_limit_exceeded'],
    [1000, 'locked'],
    [2000, 'conflict'],
    [4000, 'action_failed'],
  ] as const) {
    await clock.pass(ms);
    assert.match(alerts.get('hook') ?? '', new RegExp(`not carried out POST.*${code}`));
  }
  await clock.pass(8000);
  assert.deepEqual([cloud.holderOf(vip), ...alerts], ['s1']);
});

test('an exhausted limit delays a move by seconds, and not until its reset', async () => {
  const { clock, cloud, moverOf, hold } = world();
  cloud.remaining = 0;
  hold(moverOf(s1));
  await clock.pass(10_000);
  assert.equal(cloud.holderOf(vip), 's1');
  const sent = cloud.requests.length;
  await clock.pass(20 * minute);
  assert.ok(cloud.requests.length - sent < 25, 'the checks are not thrifty');
});

test('checks that fail raise an alert, and move nothing', async () => {
  const { clock, cloud, moverOf, hold } = world();
  const { alerts } = hold(moverOf(s1));
  await clock.pass(0);
  for (const body of ['<html>', '{}', '']) cloud.failNext(/GET/, { status: 200, body });
  await clock.pass(3000);
  assert.deepEqual([...alerts], []);
  await clock.pass(4000);
  assert.match(alerts.get('assignment') ?? '', /unexpected form/);
  await clock.pass(8000);
  assert.deepEqual([cloud.count(cloud.moving), ...alerts], [1]);
});

test('two holders calm down, and the remaining one takes the address at once', async () => {
  const { clock, cloud, moverOf, hold } = world();
  const [one, two] = [hold(moverOf(s1)), hold(moverOf(s2))];
  await clock.pass(60 * minute);
  assert.ok(cloud.count(cloud.moving) < 50, `${cloud.count(cloud.moving)} moves`);
  const [stays, leaves, name] = cloud.holderOf(vip) === 's1' ? [two, one, 's2'] : [one, two, 's1'];
  assert.match(stays.alerts.get('hook') ?? '', /again and again/);
  leaves.assignment.follow(null);
  stays.assignment.reclaim();
  await clock.pass(1000);
  assert.deepEqual([cloud.holderOf(vip), ...stays.alerts], [name]);
});

test('a mover that cannot check runs again only after a second holder', async () => {
  const { clock, hold } = world();
  let moves = 0;
  const holder = hold({ subject: 'the script', move: async () => void moves++ });
  await clock.pass(minute);
  holder.doubt();
  await clock.pass(minute);
  assert.equal(moves, 1);
  holder.assignment.reclaim();
  await clock.pass(minute);
  assert.equal(moves, 2);
});

test('32 modules stay within the budget, stay validated, and all move without waiting', async () => {
  const addrs = Array.from({ length: 32 }, (_, at) => `192.0.2.${at + 1}`);
  const { clock, cloud, moverOf, hold, validationOf } = world(addrs);
  const holders = [];
  for (const addr of addrs) {
    holders.push(hold(moverOf(s1, addr)));
    await clock.pass(900);
  }
  const standbys = addrs.map((addr) => moverOf(s2, addr));
  const validations = standbys.map((mover) => validationOf(mover));
  const sent = cloud.requests.length;
  const results = [];
  for (const validation of [...validations, ...validations, ...validations]) {
    results.push(validation.run());
    await clock.pass((2 * minute) / addrs.length);
  }
  await clock.pass(10_000);
  // In six minutes, each server has 60 requests, and the standby also has its burst.
  assert.ok(cloud.requests.length - sent < 160, `${cloud.requests.length - sent} requests`);
  assert.deepEqual(new Set(await Promise.all(results.slice(32))), new Set([null]));
  for (const { assignment } of holders) assignment.follow(null);
  for (const mover of standbys) hold(mover);
  await clock.pass(0);
  assert.deepEqual(new Set(addrs.map((addr) => cloud.holderOf(addr))), new Set(['s2']));
});

test('a validation bears one outage, becomes overdue without an answer, and reports a late one', async () => {
  const { clock, cloud, moverOf, validationOf } = world();
  let news = 0;
  const validation = validationOf(moverOf(s2), () => news++);
  const inspect = async () => (await Promise.all([validation.run(), clock.pass(minute)]))[0]?.code;
  cloud.failNext(/GET/, cloud.error(503, 'unavailable'));
  assert.equal(await inspect(), undefined);
  const held = cloud.holdNext(/GET/);
  assert.equal(await inspect(), undefined);
  await clock.pass(overdueMs);
  assert.equal(await inspect(), 'HF-PROVIDER-010');
  (await held)();
  await clock.pass(0);
  assert.deepEqual([news, await inspect()], [1, undefined]);
});
