/**
 * Tests the operator's commands for an automatic mirror, as described in docs/operate/mirror.md.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Preview } from '../../../src/contract/answers/operation.ts';
import type { HoldfastError } from '../../../src/errors.ts';
import type { EventRecord } from '../../../src/contract/agent.ts';
import type { Host } from '../../../src/lab/host.ts';
import { read } from '../../support/api/overview-reader.ts';
import { dir, module as name, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('the operator of a mirror that decides for itself', { skip, timeout: 400_000 }, () => {
  let mirror: Pair;
  let a: Host;
  let b: Host;

  before(async () => {
    mirror = await Pair.up({ arbiter: 'directory' });
    ({ a, b } = mirror);
  });
  after(async () => mirror?.down());

  const cli = (host: Host, ...words: string[]): Promise<string> => mirror.cluster.cli(host, words);
  const sh = async (host: Host, script: string): Promise<string> =>
    (await host.exec(['sh', '-c', script])).stdout;
  const becomes = (host: Host, wanted: string): Promise<void> => mirror.becomes(host, wanted);
  /** Waits until both servers are ready, with `first` as the primary. */
  async function whole(first: Host): Promise<void> {
    await becomes(first, 'PRIM Ready');
    await becomes(first === a ? b : a, 'SECOND Ready');
  }

  test('from nothing: start on both, prim once', async () => {
    const started = await cli(a, 'start', name, '-H', '*');
    assert.match(started, /^s1:\n {2}db {2}WAIT \(NotReady\)\n[^]*^s2:\n {2}db {2}WAIT/m);
    assert.match(
      await cli(b, 'why', name),
      /no server has been primary yet; run `prim` .*\[HF-MIRROR-110\]\n {4}hint: .*`holdfast prim -m db`/,
    );
    await cli(a, 'prim', name);
    await whole(a);
    const status = await cli(a, 'status', name, '--detail');
    assert.match(status, /arbiter +directory .*, answers\n/);
    assert.match(status, /register +epoch \d+, primary s1, up to date: s1 and s2\n/);
    assert.match(status, /other server +s2 SECOND \(Ready\), heard\n/);
    assert.match(await cli(a, 'timing', '-m', name), /grace +757 /);
    assert.match(await cli(a, 'verify', name), /equal|the same|no difference/i);
  });

  test('swap, asked of the secondary', async () => {
    assert.match(await cli(b, 'swap', name), /^db {2}/);
    await whole(b);
    await cli(b, 'swap', '-m', name);
    await whole(a);
  });

  test('the preview of an order says what then happens', async () => {
    const told = async (host: Host, verb: string): Promise<Preview> =>
      read(
        host.agentSocket,
        `/modules/${name}/preview?${new URLSearchParams({ verb }).toString()}`,
      );
    const [first, other] = [mirror.cluster.client(a), mirror.cluster.client(b)];
    for (const [host, verb, order] of [
      [a, 'second', () => first.second(name)],
      [a, 'second fullsync', () => first.second(name, 'fullsync')],
      [a, 'drain', () => first.drain(name, a.name, true)],
      [a, 'uninstall', () => first.uninstallModule(name)],
      [b, 'prim', () => other.prim(name, false)],
      [b, 'prim force', () => other.prim(name, false, true)],
      [b, 'verify', () => other.verify(name)],
    ] as const) {
      const code = (await told(host, verb)).refusal?.code ?? 'none';
      await assert.rejects(order(), (error: HoldfastError) => error.code === code, verb);
    }
    const { consequence, danger, refusal } = await told(a, 'swap');
    assert.match(consequence, /moves to s2\. Clients wait about \d+ s, and no acknowledged write/);
    assert.deepEqual([danger, refusal], ['confirm', null]);
  });

  test('no order starts it while a process would write past it', async () => {
    await sh(a, `echo one >${dir}/log && sync ${dir}/log`);
    await cli(b, 'stop', name);
    await becomes(a, 'ALONE Ready');
    // A daemon that keeps its log file open while the module restarts.
    const daemon = `sleep 1000 3>>${dir}/log </dev/null >/dev/null 2>&1 & echo $!`;
    const pid = (await sh(b, daemon)).trim();
    for (const verb of ['start', 'second', 'prim']) {
      const said = await cli(b, verb, name).then(() => 'done', String);
      assert.match(said, new RegExp(`HF-MIRROR-042.*${pid} \\(sleep\\) has ${dir}/log open`), verb);
    }
    assert.match(await cli(b, 'status', name), /^ +this server +STOP \(NotReady\)/m);
    await sh(b, `kill ${pid}`);
    await cli(b, 'start', name);
    await whole(a);
  });

  test('swap nosync: the server that it leaves waits for start', async () => {
    await cli(a, 'swap', 'nosync', name);
    await becomes(b, 'ALONE Ready');
    await becomes(a, 'WAIT NotReady');
    assert.match(
      await cli(a, 'why', name),
      /waiting for `start` after `swap nosync` \[HF-MIRROR-126\]/,
    );
    await cli(a, 'start', name);
    await whole(b);
  });

  test('resync sets a speed only on the primary, and only while a copy lacks changes', async () => {
    await assert.rejects(cli(b, 'resync', 'hurry', name), /HF-MIRROR-048/);
    await assert.rejects(cli(a, 'resync', 'hurry', name), /HF-MIRROR-047/);
    await assert.rejects(cli(b, 'resync', 'fast', name), /hurry, yield or normal/);
    await cli(a, 'stop', name);
    await becomes(b, 'ALONE Ready');
    const { replica } = JSON.parse(await cli(b, 'resync', 'Hurry', name, '--json'));
    assert.equal(replica.engine.resync_speed, 'hurry');
    await cli(a, 'start', name);
    await whole(b);
  });

  test('failover off: the secondary waits for prim', async () => {
    assert.equal(
      (await cli(a, 'failover', 'off', name)).replace(/ {2}(PRIM|SECOND) \(Ready\)/g, ''),
      's1: db  failover off\ns2: db  failover off\n',
    );
    await b.power();
    await becomes(a, 'WAIT NotReady');
    assert.match(await cli(a, 'why', name), /waiting for `prim` or the primary \[HF-MIRROR-125\]/);
    await cli(a, 'prim', name);
    await becomes(a, 'ALONE Ready');
    await mirror.boot(b);
    await whole(a);
    await cli(a, 'failover', 'on', name);
    assert.doesNotMatch(await cli(b, 'status', name), /failover +off/);
  });

  test('primforce says what is given up, asks, and is followed by the other one', async () => {
    await cli(b, 'stop', name);
    await becomes(a, 'ALONE Ready');
    await sh(a, `echo lost >${dir}/lost && sync ${dir}/lost`);
    await a.power();
    await cli(b, 'start', name);
    // The secondary does not take over. It is waiting, or has just reacted to the last message of
    // the primary.
    await eventually('the secondary to say for whom it waits', async () =>
      /waiting for s1, which has .*\[HF-MIRROR-(120|102)\]/.test(await cli(b, 'why', name))
        ? true
        : null,
    );
    await assert.rejects(cli(b, 'primforce', name), (error: unknown) => {
      assert.match(String(error), /DISCARDED: everything that s1 acknowledged alone[^]*HF-CLI-011/);
      return true;
    });
    await cli(b, 'primforce', name, '--yes');
    await becomes(b, 'ALONE Ready');
    await sh(b, `echo kept >${dir}/kept && sync ${dir}/kept`);
    await mirror.boot(a);
    await becomes(a, 'SECOND Transient');
    await eventually('the primary to say what must be decided', async () =>
      /accepted changes while .*\[HF-MIRROR-016\]\n {4}hint: .*second discard -m db/.test(
        await cli(b, 'why', name),
      )
        ? true
        : null,
    );
    await cli(a, 'stop', name);
    await cli(a, 'second', 'discard', name);
    await whole(b);
    assert.equal(await sh(a, `ls ${dir} | grep -x lost || cat ${dir}/kept`), 'kept\n');
    assert.match(await cli(a, 'quarantine', 'list', '-m', name), /-epoch\d+ +\/run\/data +1 /);
  });

  test('events of both servers are one list, and refusals have their codes', async () => {
    const events = JSON.parse(
      await cli(a, 'events', '-m', name, '-H', '*', '-n', '400', '--json'),
    ) as EventRecord[];
    assert.deepEqual(new Set(events.map(({ node }) => node)), new Set(['s1', 's2']));
    const times = events.map(({ wallMs }) => wallMs);
    assert.deepEqual(
      times,
      times.toSorted((one, two) => one - two),
    );
    const codes = events.flatMap(({ kind, data }) => (kind === 'refusal' ? data['code'] : []));
    assert.ok(codes.includes('HF-MIRROR-110'), codes.join());
    assert.ok(codes.some((code) => code === 'HF-MIRROR-120' || code === 'HF-MIRROR-102'));
  });
});

test('verify waits for engines that are slow to reconnect', {
  skip,
  timeout: 120_000,
}, async (t) => {
  const pair = await Pair.up({
    arbiter: 'directory',
    // Restores the default timeouts, because those of the fixture are shorter.
    edit: (xml) => xml.replace(' sendtimeout="3s" locktimeout="2s"', ''),
  });
  t.after(() => pair.down());
  const { a, b, cluster } = pair;
  await pair.ready();
  const port = (await pair.status(a)).replica?.port;
  await cluster.cli(b, ['stop', name]);
  await pair.becomes(a, 'ALONE Ready');

  // The connection of the resync succeeds, but not the one that the new epoch needs afterwards.
  const accepts = `tcp sport ${port} tcp flags syn,ack / syn,ack`;
  const rule = `${accepts} limit rate over 1/hour burst 1 packets drop`;
  await b.exec([
    'nft',
    `table inet slow { chain out { type filter hook output priority 0; ${rule}; }; }`,
  ]);
  await cluster.cli(b, ['start', name]);
  await pair.settled();
  // The agent may show the new state before it has heard that the old connection has ended.
  await eventually('the engines to be apart', async () =>
    (await pair.status(a)).replica?.peerState === 'connected' ? null : true,
  );
  const heal = delay(3500).then(() => b.exec(['nft', 'delete table inet slow']));
  const [{ differences }] = await Promise.all([cluster.client(a).verify(name), heal]);
  assert.deepEqual(differences, []);
});
