/** Tests floating addresses of both families, on two devices of three servers. The clients say who holds them. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { LoadGenerator, Sniffer } from '../../../src/lab/clients.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import {
  agentCommand,
  eventually,
  everybody,
  onAll,
  skip,
  stopAll,
} from '../../support/lab/support.ts';

const folder = 'test/fixtures/modules/lab_float';
const addrs = ['10.50.1.1', 'fd00:50::1:1', '10.51.1.1'] as const;
const all = ['s1', 's2', 's3'];
const count = 4;

let lab: Lab;
let cluster: LabCluster;
let loads: readonly LoadGenerator[];
let sniffer: Sniffer;

const agent = (name: string) => cluster.client(lab.host(name));
const cli = (name: string, ...words: string[]) => cluster.cli(lab.host(name), words);
const sh = async (name: string, script: string) =>
  (await lab.host(name).exec(['sh', '-c', script])).stdout;
const until = (what: string, isSo: () => Promise<boolean>) =>
  eventually(what, async () => (await isSo().catch(() => false)) || null);
const serve = (name: string) =>
  lab.host(name).spawn([toolPath(), 'serve', `name=${name}`, 'tcp=80', 'udp=80']);
const notified = (name: string) => lab.host(name).readFile('/run/notified').trim().split('\n');
const told = (name: string, word: string) =>
  until(`${word} on ${name}`, async () => notified(name).at(-1) === word);
const verdict = (name: string, is: string) =>
  until(is, async () => (await agent(name).module('ip')).protection?.verdict === is);

async function configure(edit: (xml: string) => string): Promise<void> {
  const xml = edit(readFileSync(`${folder}/conf/userconfig.xml`, 'utf8'));
  await onAll(all, (name) => agent(name).applyConfig('ip', xml));
}

/** Waits until one server answers all clients, and is the only one of `among` that has any of the addresses. */
async function heldBy(holder: string, among = all): Promise<void> {
  await onAll(loads, everybody);
  await onAll(loads, (load) =>
    until(`answers of ${holder}`, async () =>
      (await load.clients()).every(({ server }) => server === holder),
    ),
  );
  await onAll(among, (name) =>
    until(`the addresses of ${name}`, async () => {
      const own = await sh(name, 'ip -o addr');
      return addrs.every((addr) => own.includes(` ${addr}/`) === (name === holder));
    }),
  );
}

const whole = () =>
  cluster.until('three fit members', (statuses) =>
    statuses.every(
      ({ modules: [one] }) =>
        one?.readiness === 'Ready' && one.farm?.members.length === 3 && one.float?.holder,
    ),
  );

async function moveTo(name: string): Promise<void> {
  await whole();
  if ((await agent(name).module('ip')).float?.role !== 'holder') await agent(name).swap('ip', true);
  await heldBy(name);
  await told(name, 'MASTER');
}

/** Checks that an open connection survives some work, and that the notify script of the holder is not called. */
async function undisturbed(holder: string, work: () => Promise<unknown>): Promise<void> {
  const calls = notified(holder);
  const kept = await lab.load({ kind: 'keep', server: addrs[0], port: 80, count, intervalMs: 100 });
  await everybody(kept);
  await work();
  await whole();
  await everybody(kept);
  const { resets, moves } = await kept.stop();
  assert.deepEqual([resets, moves, notified(holder)], [0, 0, calls], await cluster.story());
}

describe('floating addresses', { skip, timeout: 600_000 }, () => {
  before(async () => {
    lab = await Lab.up({ hosts: 3, lans: 2, clientAddresses: 10 });
    cluster = await LabCluster.start(lab, {
      heartbeatMs: 100,
      lostCount: 8,
      leaseMs: 600,
      agentDeadlineMs: 15_000,
    });
    await onAll(all, serve);
    await cluster.install('ip', folder, {});
    await cluster.startModule('ip');
    sniffer = await lab.sniff();
    loads = await onAll(addrs.slice(0, 2), (server) =>
      lab.load({ kind: 'tcp', server, port: 80, count, intervalMs: 100 }),
    );
  });
  beforeEach(() => moveTo('s1'));
  afterEach(async () => {
    await lab.heal();
    await onAll(all, (name) => sh(name, 'rm -f /run/broken'));
    assert.equal((await sniffer.mark()).doubles, 0);
  });
  after(async () => {
    await stopAll(loads ?? []);
    await lab?.down();
  });

  test('a standby is ready, protects the module, and reaches the holder at every address', async () => {
    await verdict('s2', 'protected');
    assert.match(await cli('s2', 'status'), /standby +on s1/);
    assert.match(await agent('s1').metrics(), /holdfast_float_role\{.*role="holder".*\} 1/);
    for (const addr of addrs) await sh('s2', `ping -c1 -w10 ${addr}`);
    await assert.rejects(agent('s1').power('ip', 's1', null, 2), { code: 'HF-FLOATING-014' });
  });

  test('failed tracks move the addresses, and stop nothing', async () => {
    for (const [from, to] of [
      ['s1', 's2'],
      ['s2', 's1'],
      ['s1', 's2'],
    ] as const) {
      await sh(from, 'touch /run/broken');
      await heldBy(to);
      await told(from, 'FAULT');
      const { state, readiness, loopCount, why } = await agent(from).module('ip');
      assert.deepEqual([state, readiness, loopCount], ['UP', 'NotReady', 0]);
      assert.match(why.join(), /the track app of ip is down: exit status 1/);
      await sh(from, 'rm /run/broken');
      await told(from, 'BACKUP');
    }
    await verdict('s2', 'protected');
    await onAll(['s1', 's3'], (name) => sh(name, 'touch /run/broken'));
    await onAll(['s1', 's3'], (name) => told(name, 'FAULT'));
    await verdict('s2', 'atRisk');
    await assert.rejects(agent('s2').swap('ip', true), { code: 'HF-FLOATING-011' });
    await sh('s2', 'touch /run/broken');
    await verdict('s2', 'down');
  });

  test('new agents and a new track move nothing', async () => {
    await moveTo('s2');
    await undisturbed('s2', async () => {
      for (const name of ['s2', 's1']) {
        assert.equal(lab.host(name).kill(agentCommand), 1);
        await whole();
      }
      const track = '<track name="user" user="nobody" exec="test $(id -un) = nobody"/>';
      await configure((xml) => xml.replace('</float>', `${track}</float>`));
      await delay(1000);
      await configure((xml) => xml);
    });
  });

  test('a standby that is unplugged and returns moves nothing', async () => {
    await moveTo('s2');
    await undisturbed('s2', async () => {
      await lab.unplug('s1');
      await until(
        'its loss',
        async () => (await agent('s2').module('ip')).farm?.members.length === 2,
      );
      await lab.heal();
    });
  });

  test('a lost link on the second device moves all addresses', async () => {
    await lab.unplug('s1', 1);
    await heldBy('s2');
    await sh('s3', `ping -c1 -w10 ${addrs[2]}`);
  });

  for (const [what, signal, match] of [
    ['a killed daemon', 'SIGKILL', /holdfastd|agent\.js/],
    ['a stopped daemon', 'SIGTERM', /holdfastd/],
    ['a hung daemon', 'SIGSTOP', /holdfastd|agent\.js/],
    ['a hung agent', 'SIGSTOP', agentCommand],
  ] as const) {
    test(`${what} leaves one holder, which stays when it returns`, async () => {
      const host = lab.host('s1');
      host.kill(match, signal);
      await heldBy('s2', ['s2', 's3']);
      await sniffer.mark();
      await lab.clients[0]?.forgetNeighbours('to', addrs[0]);
      await onAll(loads, everybody);
      const { arpByAddress } = await sniffer.stats();
      assert.deepEqual(Object.keys(arpByAddress?.[addrs[0]] ?? {}), [lab.host('s2').mac()]);
      await told('s2', 'MASTER');
      // By then, everything that the others last told the hung agent has expired.
      if (match === agentCommand) await delay(2500);
      await undisturbed('s2', async () =>
        signal === 'SIGSTOP' ? host.kill(match, 'SIGCONT') : cluster.startAgent(host),
      );
      await heldBy('s2');
      await told('s1', 'BACKUP');
    });
  }

  test('a partition gives two holders, and afterwards the first gets its clients back', async () => {
    await moveTo('s3');
    // By then, the announcements that follow the swap are over.
    await delay(21_000);
    await lab.partition(['s3'], ['s1', 's2']);
    await heldBy('s1', ['s1', 's2']);
    assert.equal((await agent('s3').module('ip')).float?.role, 'holder');
    await sniffer.mark();
    await lab.heal();
    const mac = lab.host('s3').mac();
    await until('new announcements', async () => ((await sniffer.stats()).arpByMac[mac] ?? 0) >= 5);
    await heldBy('s3');
    await sniffer.mark();
  });

  test('a server whose kernel refuses one address leaves all of them to another', async () => {
    const setting = `/proc/sys/net/ipv6/conf/${lab.host('s2').device()}/disable_ipv6`;
    await sh(
      's2',
      `ip -6 addr save >/run/addrs; ip -6 route save >/run/routes; echo 1 >${setting}`,
    );
    await sh('s1', 'touch /run/broken');
    await heldBy('s3');
    await sh(
      's2',
      `echo 0 >${setting}; ip -6 addr restore </run/addrs; ip -6 route restore </run/routes; true`,
    );
  });

  test('swap, a live drill and an evacuation', async () => {
    assert.match(await cli('s1', 'swap'), /s2 now holds the addresses of ip/);
    await heldBy('s2');
    await cli('s3', 'drill', '--live', '--yes');
    await heldBy('s2');
    assert.deepEqual(notified('s1').slice(-3), ['BACKUP', 'MASTER', 'BACKUP']);
    await cli('s2', 'evacuate');
    await heldBy('s1');
    await told('s2', 'STOP');
    await undisturbed('s1', () => cli('s2', 'evacuate', '--undo'));
  });

  test('with preemption, a weight moves the addresses away and back', async () => {
    await configure((xml) =>
      xml
        .replace('<float', '$& preempt="on" preempt_delay="1s"')
        .replace('<track', '$& weight="-20"'),
    );
    await whole();
    await assert.rejects(agent('s1').swap('ip', true), { code: 'HF-FLOATING-012' });
    await sh('s1', 'touch /run/broken');
    await heldBy('s2');
    const { float } = await agent('s1').module('ip');
    assert.deepEqual([float?.role, float?.priority], ['standby', 90]);
    await sh('s1', 'rm /run/broken');
    await heldBy('s1');
    await configure((xml) => xml);
  });

  test('after a power cut, a client that only waits is told to reconnect', async () => {
    const script = `exec 3<>/dev/tcp/${addrs[0]}/80; cat <&3 2>&1; true`;
    const waiting = lab.clients[0]?.exec(['timeout', '25', 'bash', '-c', script]);
    // The holder lists its connections at intervals.
    await delay(3000);
    await lab.power('s1');
    await heldBy('s2', ['s2', 's3']);
    assert.match((await waiting)?.stdout ?? '', /reset/);
    await lab.boot('s1');
    await undisturbed('s2', () => cluster.startAgent(lab.host('s1')));
  });
});
