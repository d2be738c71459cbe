/**
 * Tests what the host must ensure for the decisions of a mirror: order, durability, consent and
 * adoption.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import type { CheckConfig } from '../../../../../src/config/model.ts';
import { PeerGate, type PeerNews } from '../../../../../src/agent/peers/peer-heartbeats.ts';
import { MemoryFile } from '../../../../../src/agent/mirror/automatic/state.ts';
import { parsePairMessage } from '../../../../../src/agent/mirror/automatic/wire.ts';
import type { AutomaticMirror } from '../../../../../src/agent/mirror/automatic/runner.ts';
import { runningPair } from '../../../../support/core/mirror-pair.ts';
import { eventually } from '../../../../support/agent/mirror-world.ts';
import {
  pairFile,
  automaticWorld,
  primaryStatus,
} from '../../../../support/agent/automatic-world.ts';

const shown = (pair: AutomaticMirror): string => {
  const { state, readiness } = pair.status();
  return `${state} ${readiness}`;
};
const becomes = (pair: AutomaticMirror, wanted: string): Promise<void> =>
  eventually(() => assert.equal(shown(pair), wanted));

const heard: PeerNews = { reach: 'both', boot: '7', hung: false, heardMs: 0 };
const record = { incarnation: 1, epoch: 4, primary: 1, inSync: [0, 1], leaseMs: 1500 };

test('without a word of anybody, it waits; `prim` makes the first record', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.command('start');
  assert.equal(shown(pair), 'WAIT NotReady');
  assert.match(pair.status().why[0] ?? '', /no server has been primary yet/);
  assert.ok(w.did.includes('vip guard'));
  w.world.engine.onRequest = (verb) => {
    w.did.push(verb);
    const kept = readFileSync(pairFile(w), 'utf8');
    if (verb === 'open') assert.match(kept, /"promised":1/, 'durable before it is used');
  };
  w.did.length = 0;
  await pair.prim(false);
  assert.equal(shown(pair), 'ALONE Ready');
  assert.deepEqual(w.did, [
    'dissent',
    'say 0 off',
    'say 1 off',
    'vip probe',
    'open',
    'alone',
    'vip on',
    'say 1 own',
    'vip open',
  ]);
  const open = w.world.engine.opened();
  assert.deepEqual([open.get('role'), open.get('epoch'), open.get('decided')], ['prim', '1', '1']);
  assert.deepEqual(w.register.asked.slice(-1), ['swap 1 0']);
  assert.deepEqual(w.world.calls().slice(-1), ['start_prim WAIT ALONE start']);
});

test('each run of an agent writes records under a number of its own, whatever the clock says', async (t) => {
  t.mock.method(performance, 'now', () => 5000);
  const writer = async (): Promise<number | undefined> => {
    const w = automaticWorld(t);
    const pair = await w.agent();
    await pair.command('start');
    await pair.prim(false);
    return w.register.record?.leaseMs;
  };
  // A server and a copy of it that start in the same microsecond.
  const numbers = [await writer(), await writer(), await writer()];
  assert.equal(new Set(numbers).size, 3, numbers.join());
});

test('what cannot be kept is not acted upon', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.command('start');
  w.persistFails = true;
  await assert.rejects(pair.prim(false), { code: 'HF-MIRROR-127' });
  assert.equal(shown(pair), 'WAIT NotReady');
  assert.deepEqual(w.world.engine.verbs, []);
  assert.match(pair.status().why.join(), /its state cannot be saved: the disk is full/);
  assert.ok(!w.did.includes('vip on'));
});

/** Creates an up-to-date secondary of db2. */
async function following(t: Parameters<typeof automaticWorld>[0]) {
  const w = automaticWorld(t);
  w.register.record = record;
  const pair = await w.agent();
  pair.onPeer(1, { ...heard, heardMs: w.world.ports().nowMs() });
  pair.onMessage(1, primaryStatus(record));
  await pair.command('start');
  w.world.engine.values['state'] = 'in_sync';
  w.world.engine.peer('connected');
  await becomes(pair, 'SECOND Ready');
  return { w, pair };
}

test('a secondary takes nothing older than it promised, and consents', async (t) => {
  const { w } = await following(t);
  const open = w.world.engine.opened();
  assert.deepEqual([open.get('role'), open.get('epoch')], ['second', '4']);
  assert.ok(w.did.includes('say 4 off consent'), w.did.join());
});

test('a device or an address that comes later than the agent is waited for, and counts as no failure', async (t) => {
  const w = automaticWorld(t);
  w.register.record = record;
  w.hasDevice = false;
  w.world.isEarly = true;
  const pair = await w.agent();
  pair.onPeer(1, { ...heard, heardMs: w.world.ports().nowMs() });
  pair.onMessage(1, primaryStatus(record));
  await pair.command('start');
  assert.equal(shown(pair), 'WAIT NotReady');
  assert.match(
    pair.status().why[0] ?? '',
    /^waiting: the network device br0 of module db does not exist/,
  );
  w.hasDevice = true;
  await eventually(() =>
    assert.match(
      pair.status().why[0] ?? '',
      /^waiting: no network device has the address 10\.0\.0\.1 /,
    ),
  );
  assert.deepEqual(w.world.engine.verbs, []);
  w.world.isEarly = false;
  w.world.engine.values['state'] = 'in_sync';
  await eventually(() => assert.ok(w.world.engine.verbs.includes('open')));
  w.world.engine.peer('connected');
  await becomes(pair, 'SECOND Ready');
  assert.equal(pair.status().loopCount, 0);
});

test('a takeover withdraws the consent before it claims, and before anything waits', async (t) => {
  const { w, pair } = await following(t);
  w.did.length = 0;
  w.register.onSwap = () => w.did.push('claim');
  // The primary has stopped its service and reported this.
  const released = { ...primaryStatus(record), role: 'none', state: 'STOP', released: 4 } as const;
  pair.onMessage(1, released);
  await becomes(pair, 'ALONE Ready');
  assert.deepEqual(w.did.slice(0, 3), ['dissent', 'say 4 off', 'claim']);
  assert.deepEqual(
    w.did.filter((what) => /^(cut|close|open|alone|vip o)/.test(what)),
    ['cut', 'close', 'open', 'alone', 'vip on', 'vip open'],
  );
  assert.deepEqual(w.register.record?.inSync, [0]);
  assert.equal(w.world.engine.opened().get('epoch'), '5');
});

test('the engine syncs during the head start, and is promoted only under a durable epoch', async (t) => {
  const { w, pair } = await following(t);
  const { engine } = w.world;
  engine.values['control_highest'] = '9';
  engine.event('looked');
  const steps: string[] = [];
  w.register.onSwap = () => steps.push('claim');
  engine.onRequest = (verb) =>
    steps.push(`${verb} ${/"promised":(\d+)/.exec(readFileSync(pairFile(w), 'utf8'))?.[1]}`);
  pair.onPeer(1, { ...heard, reach: 'silent' });
  await becomes(pair, 'ALONE Ready');
  assert.deepEqual(
    steps.filter((step) => !step.startsWith('readdress')),
    ['checkpoint 4', 'claim', 'promote 5', 'alone 5'],
  );
});

test('an engine that came to wait for a peer which is away, and not named: a new epoch', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.prim(false);
  await becomes(pair, 'ALONE Ready');
  const { engine } = w.world;
  // The resynchronisation has ended, but the peer has not confirmed it.
  const joining = { peer: 'connected', peer_copy: 'caught_up', alone: '0', permit: '1' };
  engine.values = { ...engine.values, ...joining };
  engine.event('looked');
  await eventually(() => assert.ok(w.world.records.join().includes('looked')));
  assert.equal(w.register.record?.epoch, 1);
  engine.values = { ...engine.values, peer: 'lost', peer_copy: 'none' };
  engine.event('looked');
  await eventually(() => assert.equal(w.register.record?.epoch, 2));
  assert.deepEqual(w.register.record?.inSync, [0]);
  const told = (): unknown => engine.requests.findLast(({ verb }) => verb === 'alone')?.values;
  await eventually(() => assert.deepEqual(told(), [['epoch', '2']]));
});

test('the next agent goes on where the last one was', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.prim(false);
  await becomes(pair, 'ALONE Ready');
  pair.abandon();
  w.did.length = 0;
  const calls = w.world.calls().length;
  const next = await w.agent();
  assert.equal(await next.findFormer(), true);
  next.adopt();
  // Both happen in the same turn of the event loop: adopting the address and updating the
  // heartbeats.
  assert.deepEqual(w.did.slice(0, 2), ['vip adopt open', 'say 1 own']);
  await becomes(next, 'ALONE Ready');
  await eventually(() => assert.ok(w.did.includes('vip open')));
  assert.ok(!w.world.engine.verbs.slice(2).includes('open'));
  assert.equal(w.world.calls().length, calls);
  await next.command('stop');
  assert.equal(shown(next), 'STOP NotReady');
  assert.ok(!existsSync(`${w.world.paths.run}/modules/db.pair`));
  assert.equal(w.did.at(-1), 'vip remove');
});

test('a check that has never succeeded restarts nothing under the next agent either', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.prim(false);
  await becomes(pair, 'ALONE Ready');
  w.noAnswer = 'no answer';
  const check: CheckConfig = {
    ...{ kind: 'ping', ident: 'typo', addr: '10.0.0.99', action: 'restart', when: 'both', line: 1 },
    ...{ failures: 1, delayMs: 0, onTimeout: 'fail', repair: null },
    ...{ need: 'all', intervalMs: 20, timeoutMs: 1000 },
  };
  const config = { ...pair.config, checks: [check] };
  pair.setConfig(config);
  const isDown = (one: AutomaticMirror): Promise<void> =>
    eventually(() => assert.equal(one.status().resources['ping.typo'], 'down'));
  await isDown(pair);
  assert.deepEqual(w.untried, ['ping.typo']);
  pair.abandon();
  const next = await w.agent(config);
  next.adopt();
  await isDown(next);
  await becomes(next, 'ALONE Ready');
  assert.equal(next.status().loopCount, 0);
});

test('the next agent understands a state with every timer', (t) => {
  const { run } = automaticWorld(t).world.paths;
  const { config: _, ...memory } = runningPair().at(0).state;
  const timers = {
    ...memory.timers,
    answer: 1,
    grace: 2,
    headStart: 3,
    leave: 4,
    ask: 5,
    retry: 6,
  };
  new MemoryFile(run, 'db').write(3, { ...memory, timers });
  assert.deepEqual(new MemoryFile(run, 'db').read()?.state, { ...memory, timers });
});

test('an engine that ended while no agent ran: the application is stopped and started anew', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.prim(false);
  pair.abandon();
  w.world.engine.running = false;
  w.world.engine.role = 'none';
  const next = await w.agent();
  next.adopt();
  await eventually(() => assert.ok(w.world.calls().some((call) => call.startsWith('stop_prim'))));
  await becomes(next, 'ALONE Ready');
  assert.equal(w.world.engine.opened().get('epoch'), '2');
});

test('a start that hangs is cut short when another server is primary, by the next agent, too', async (t) => {
  const w = automaticWorld(t);
  w.world.script('start_prim', 'exec sleep 1000');
  const started = (): boolean => w.world.calls().some((call) => call.startsWith('start_prim'));
  const pair = await w.agent();
  void pair.prim(false);
  await eventually(() => assert.ok(started()));
  pair.abandon();
  w.register.record = { ...record, inSync: [1] };
  const next = await w.agent();
  next.adopt();
  await eventually(() => assert.match(w.world.calls().at(-1) ?? '', /^stop_prim force /));
  await becomes(next, 'WAIT NotReady');
  assert.match(w.world.records.join('\n'), /start_prim of the previous agent ended/);
  assert.equal(w.world.engine.role, 'none');
});

test('`prim` succeeds after a prestart that takes more than a minute', async (t) => {
  const w = automaticWorld(t);
  const goOn = `${pairFile(w)}.go-on`;
  w.world.script('prestart', `until [ -e '${goOn}' ]; do sleep 0.02; done`);
  const pair = await w.agent();
  const ordered = pair.prim(false);
  await eventually(() => assert.match(w.world.calls().join(), /^prestart /));
  w.world.laterMs += 100_000;
  writeFileSync(goOn, '');
  await ordered;
  assert.equal(shown(pair), 'ALONE Ready');
});

const misplaced = '/srv/data is not the directory that this copy was in';

test('while its file system is not mounted it claims nothing; then it goes on by itself', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.prim(false);
  await pair.command('stop');
  w.world.engine.misplaced = misplaced;
  const { length } = w.world.engine.verbs;
  await pair.command('start');
  assert.equal(shown(pair), 'WAIT NotReady');
  assert.match(pair.status().why[0] ?? '', /waiting: \/srv\/data is not the directory/);
  await assert.rejects(pair.prim(false), { code: 'HF-MIRROR-129' });
  assert.equal(w.register.record?.epoch, 1);
  assert.deepEqual(w.world.engine.verbs.slice(length), []);
  w.world.engine.misplaced = null;
  await becomes(pair, 'ALONE Ready');
  assert.equal(w.register.record?.epoch, 2);
  assert.ok(!w.world.engine.looks.includes(true), 'no force is used unasked');
});

test('by order, another directory becomes the copy: compared, or as it is', async (t) => {
  const w = automaticWorld(t);
  w.register.record = record;
  w.world.engine.misplaced = misplaced;
  const pair = await w.agent();
  pair.onPeer(1, { ...heard, heardMs: w.world.ports().nowMs() });
  pair.onMessage(1, primaryStatus(record));
  await pair.command('start');
  assert.match(pair.status().why[0] ?? '', /is not the directory/);
  assert.equal(shown(pair), 'WAIT NotReady');
  await pair.second('fullsync');
  w.world.engine.values['state'] = 'in_sync';
  w.world.engine.peer('connected');
  await becomes(pair, 'SECOND Ready');
  const open = w.world.engine.opened();
  assert.deepEqual([open.get('role'), open.get('fullsync')], ['second', '1']);
  await pair.command('stop');
  w.world.engine.misplaced = null;
  pair.onPeer(1, { ...heard, reach: 'silent', heardMs: 0 });
  await pair.prim(true);
  assert.equal(w.world.engine.looks.at(-1), true);
  assert.equal(w.world.engine.opened().get('force'), '1');
});

test('an order that is refused says why', async (t) => {
  const { pair } = await following(t);
  await assert.rejects(pair.prim(false), { code: 'HF-MIRROR-136' });
  assert.equal(shown(pair), 'SECOND Ready');
});

test('failover is durable', async (t) => {
  const w = automaticWorld(t);
  const pair = await w.agent();
  await pair.failover(false);
  assert.equal(pair.status().pair?.failover, false);
  pair.abandon();
  const next = await w.agent();
  assert.equal(next.status().pair?.failover, false);
});

test('a message that is none is nothing', () => {
  const message = primaryStatus(record);
  assert.deepEqual(parsePairMessage(message), message);
  for (const bad of [
    null,
    {},
    { ...message, record: { ...record, inSync: [0, 1, 2] } },
    { ...message, promised: -1 },
    { ...message, state: 'UP' },
    { kind: 'swap' },
  ]) {
    assert.equal(parsePairMessage(bad), null, JSON.stringify(bad));
  }
});

test('silence counts when it has lasted, hearing counts at once', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  let nowMs = 1000;
  const told: string[] = [];
  let polled = (): void => {};
  const gate = new PeerGate({
    resumed: () => {},
    nowMs: () => nowMs,
    suspectMs: () => 1000,
    detectMs: () => 200,
    poll: () => polled(),
    hasEnded: () => false,
    suspect: ({ heardMs, suspectMs }) => told.push(`${heardMs}+${suspectMs}`),
    news: ({ reach }) => told.push(reach),
  });
  const later = (ms: number): void => {
    nowMs += ms;
    t.mock.timers.tick(ms);
  };
  gate.onPeer({ ...heard, heardMs: 1000 });
  gate.onPeer({ ...heard, reach: 'silent', heardMs: 900 });
  later(899);
  assert.deepEqual(told, ['both']);
  later(1);
  assert.deepEqual(told, ['both', '900+1000', 'silent']);
  // The peer was heard again while this process was suspended. The waiting news must be processed
  // first.
  gate.onPeer({ ...heard, reach: 'silent', heardMs: nowMs });
  polled = () => gate.onPeer({ ...heard, heardMs: nowMs });
  later(1000);
  assert.deepEqual(told.slice(3), ['both']);
  gate.onPeer({ ...heard, reach: 'silent', heardMs: nowMs - 1000 });
  assert.deepEqual(told.slice(4), ['1900+1000', 'silent'], 'it has lasted already');
  // The peer was never heard, so there is no moment at which its silence began.
  gate.onPeer({ ...heard, reach: 'silent', heardMs: -1 });
  assert.deepEqual(told.slice(6), ['silent']);
});

test('a peer that ceases to hear this server counts when that has lasted', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  let nowMs = 1000;
  const told: string[] = [];
  const gate = new PeerGate({
    resumed: () => {},
    nowMs: () => nowMs,
    suspectMs: () => 1000,
    detectMs: () => 200,
    poll: () => {},
    hasEnded: () => false,
    suspect: () => assert.fail('it is not silent'),
    news: ({ reach, hung }) => told.push(`${reach}${hung ? ' hung' : ''}`),
  });
  const later = (ms: number): void => {
    nowMs += ms;
    t.mock.timers.tick(ms);
  };
  gate.onPeer(heard);
  // This server was suspended for a moment. The next heartbeats are heard again.
  gate.onPeer({ ...heard, reach: 'heard' });
  later(700);
  gate.onPeer(heard);
  later(5000);
  assert.deepEqual(told.splice(0), ['both', 'both', 'both']);
  gate.onPeer({ ...heard, reach: 'heard' });
  later(500);
  gate.onPeer({ ...heard, reach: 'heard', hung: true });
  later(299);
  assert.deepEqual(told.splice(0), ['both', 'both hung']);
  later(1);
  assert.deepEqual(told.splice(0), ['heard hung']);
  // A server that has just started has not heard anything yet.
  gate.onPeer(heard);
  gate.onPeer({ ...heard, reach: 'heard', boot: '8' });
  assert.deepEqual(told.splice(0), ['both', 'heard']);
});
