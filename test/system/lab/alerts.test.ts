/** Tests what people are told about a mirror with real agents. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { hookPort, type Received, receiveAlerts } from '../../support/lab/alerts-support.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('the alerts of a mirror', { skip, timeout: 240_000 }, () => {
  let pair: Pair;
  let received: Received[];
  before(async () => {
    pair = await Pair.up({ arbiter: 'directory' });
    await pair.ready();
  });
  after(() => pair?.down());

  const holdfast = (host: Host, ...words: string[]) =>
    host.exec([process.execPath, join(packageRoot, 'dist/programs/holdfast.js'), ...words], {
      check: false,
    });
  const arrives = (kind: string, key: string): Promise<Received> =>
    eventually(
      `the ${kind} of ${key}`,
      async () => received.find((one) => one.kind === kind && one.key === key) ?? null,
      60_000,
    );
  const block = (host: Host, how: '-A' | '-D') =>
    host.exec(['iptables', how, 'OUTPUT', '-p', 'tcp', '--dport', `${hookPort}`, '-j', 'REJECT']);

  test('without a channel, the status says so once', async () => {
    const count = async () =>
      (await holdfast(pair.a, 'status', '-H', '*')).stdout.split('Nobody is told').length - 1;
    assert.equal(await count(), 1);
    received = await receiveAlerts(pair.cluster, 'calm="2s"');
    assert.equal(await count(), 0);
    const sender = pair.a.processes().find(({ command }) => command.endsWith('/alerts.js'));
    assert.ok(sender !== undefined);
    assert.match(
      (await pair.sh(pair.a, 'ps -o uid= -p "$(pgrep -f "/alerts[.]js$")"')).stdout,
      /61101/,
    );
  });

  test('the test is sent from every server, and names the one that is blocked', async () => {
    await block(pair.b, '-A');
    const { code, stdout } = await holdfast(pair.a, 'alert', 'test');
    await block(pair.b, '-D');
    assert.equal(code, 1);
    assert.match(stdout, /^s1:\n {2}hook: delivered.*\ns2:\n {2}hook: FAILED/);
    await arrives('end', 's1/test');
    assert.ok(received.filter(({ key }) => key === 's1/test').every(({ isTest }) => isTest));
  });

  test('a power pull gives one message, which says how long clients waited', async (t) => {
    received.length = 0;
    const pulledMs = performance.now();
    await pair.a.power();
    const story = await arrives('begin', 's1/silent');
    t.diagnostic(`after ${(story.receivedMs - pulledMs).toFixed(0)} ms: ${story.text}`);
    assert.equal(story.text, 's1 is silent on all networks');
    assert.equal(story.impact, 'Clients of db are served.');
    assert.match(
      story.story[0] ?? '',
      /^db: s2 took over from s1 at .*; clients waited \d+\.\d s$/,
    );
    assert.match(story.story.join('\n'), /db: it runs alone/);
    // Longer than the hold-down of what follows from it.
    await delay(11_000);
    assert.deepEqual(received, [story]);
    assert.match(
      (await holdfast(pair.b, 'alert', 'list')).stdout,
      /s2\/module\.db\.alone .* a part of the alert/,
    );

    await pair.boot(pair.a);
    await pair.settled();
    assert.equal((await arrives('end', 's1/silent')).beginId, story.id);
    await arrives('notice', 's2/module.db.resynced');
  });

  test('the survivor sends what the lost server could not, and says that it does not take over', async () => {
    await pair.cluster.client(pair.a).failover(module, false);
    await block(pair.b, '-A');
    received.length = 0;
    await pair.cluster.client(pair.b).ask({ method: 'POST', path: '/alerts/test', json: {} });
    await eventually('a failed attempt', async () =>
      (await holdfast(pair.b, 'alert', 'log')).stdout.match(/(?:begin +s2\/test +failed[^]*){3}/),
    );
    await pair.b.power();
    assert.equal((await arrives('begin', 's2/test')).node, 's2');
    const story = await arrives('begin', 's2/silent');
    assert.equal(story.impact, 'Clients of db get no answer.');
    assert.match(story.story[0] ?? '', /^db may be down.*(not taking over|Failover-off)/);
    assert.match(story.hint, /holdfast why db/);
  });

  test('the alerts of a server that has lost its state are ended by the other one', async () => {
    await pair.b.boot();
    await pair.mountData(pair.b);
    await pair.sh(pair.b, 'cd /var/lib/holdfast && rm -r journal alerts.json*');
    await pair.cluster.startAgent(pair.b);
    await arrives('end', 's2/test');
  });
});
