/** Tests the health port and the entries of holdfast0, with a real holdfastd and a minimal agent. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { OfferOrder, OfferReport } from '../../../src/native/beat-offers.ts';
import { eventually } from '../../support/lab/support.ts';
import { configOf, Host, makeNetwork, type Network } from '../../support/native/beat-hosts.ts';
import type { HealthJob } from '../../support/native/health-client.ts';
import { lacks } from '../../support/privileges.ts';

const client = fileURLToPath(new URL('../../support/native/health-client.js', import.meta.url));
const port = 9010;
const routed = ['192.0.2.1', '192.0.2.2', '2001:db8::1', '2001:db8::2'];
const get = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n';
const reply =
  'HTTP/1.1 200 OK\r\nContent-Length: 0\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n';
const listener = `net.createServer().listen(${port}, () => console.log('listens'))`;

function order(host: Host, change: Partial<OfferOrder> = {}): void {
  const ids = [{ addr: '::', port }, ...routed.map((addr) => ({ addr, port: 0 }))];
  const common = { key: 7, wanted: true, leaseSlot: null, ...change };
  host.send({ op: 'offers', offers: ids.map((id) => Object.assign(id, common)) });
}

const reported = (host: Host, fits: (report: OfferReport) => boolean) =>
  host.next(({ kind, reports }) => kind === 'offers' && (reports as OfferReport[]).every(fits));

describe('the offers of holdfastd', { skip: lacks('namespaces', 'BPF'), timeout: 120_000 }, () => {
  let network: Network;
  before(() => (network = makeNetwork(`${process.pid}`)));
  after(() => network.close());

  const inside = (...argv: string[]) => [`--net=/run/netns/${network.names[0]}`, ...argv];
  const run = async (...argv: string[]) =>
    (await promisify(execFile)('nsenter', inside(...argv), { timeout: 20_000 })).stdout;
  const ip = (words: string) => run('ip', ...words.split(' '));

  async function ask(job: Partial<HealthJob> = {}): Promise<string[]> {
    const whole = JSON.stringify({ host: '127.0.0.1', port, requests: [[get]], ...job });
    return JSON.parse(await run(process.execPath, client, whole)) as string[];
  }

  /** Waits until the port does this, and the entries exist exactly if it answers. */
  async function until(what: string, outcome: string, request = [get]): Promise<void> {
    const look = async () => {
      const entries = await ip('address show up');
      if (routed.some((addr) => entries.includes(`${addr}/`) !== (outcome === reply))) return null;
      return (await ask({ requests: [request] }))[0] === outcome || null;
    };
    await eventually(what, look, 10_000);
  }

  async function start(t: TestContext, agentDeadlineMs = 60_000, me: 0 | 1 = 0) {
    const host = new Host(network.names[me], configOf(me, { agentDeadlineMs }));
    t.after(async () => {
      host.signal('SIGKILL');
      await host.exited;
    });
    return { host, agent: Number((await host.next({ kind: 'started' }))['pid']) };
  }

  async function offering(t: TestContext, agentDeadlineMs?: number) {
    const started = await start(t, agentDeadlineMs);
    order(started.host);
    await until('the offers', reply);
    return started;
  }

  test('every request gets the same reply without a reset, also among idle clients', async (t) => {
    await offering(t);
    const requests = [
      ['HEAD /any?thing HTTP/1.0\n\n'],
      ['OPTIONS * HT', 'TP/1.1\r\n', '\r\n'],
      ['PROXY TCP4 192.0.2.7 192.0.2.8 1 2\r\n', get],
      ['\r\n\r\n\0\r\nQUIT\n\x20\0\0\0', get],
      ['POST / HTTP/1.1\r\nContent-Length: 9002\r\n\r\n', 'x'.repeat(9000), 'y', 'z'],
    ];
    for (const host of ['127.0.0.1', '::1']) {
      assert.deepEqual(new Set(await ask({ host, requests })), new Set([reply]));
    }
    assert.deepEqual(await ask({ requests: [['\x16\x03\x01\n\n']] }), ['']);
    assert.deepEqual(await ask({ idle: 700 }), [reply]);
  });

  test('entries are neither local nor sources, and return after damage', async (t) => {
    const { host } = await offering(t);
    const look = async () =>
      /local (192\.0\.2|2001:db8)/.test(await ip('route show table all')) ? null : true;
    await eventually('no local route', look, 5000);
    for (const [to, own] of [
      ['198.51.100.1', '10.99.0.1'],
      ['2001:db8::3', 'fd99::1'],
    ]) {
      await ip(`route add ${to} dev ${network.device(0, 1)}`);
      assert.match(await ip(`route get ${to}`), new RegExp(`src ${own} `));
    }
    for (const damage of ['link set down', 'address flush', 'link delete']) {
      await ip(`${damage} dev holdfast0`);
      await until(`the repair after ${damage}`, reply);
    }
    host.send({ op: 'offers', offers: [] });
    await reported(host, () => false);
    assert.doesNotMatch(await ip('link'), /holdfast0/);
  });

  test('a killed agent changes nothing, but one without offers ends them', async (t) => {
    const { host, agent } = await offering(t);
    const monitor = spawn('nsenter', inside('ip', 'monitor', 'address'));
    t.after(() => monitor.kill());
    let seen = '';
    monitor.stdout.on('data', (chunk) => (seen += String(chunk)));
    await once(monitor.stdout, 'data');
    process.kill(agent, 'SIGKILL');
    const next = Number((await host.next({ kind: 'started' }))['pid']);
    assert.deepEqual(await ask(), [reply]);
    order(host, { wanted: null });
    host.send({ op: 'ready' });
    // This is longer than the lifetime of an entry.
    await delay(2500);
    assert.deepEqual(await ask(), [reply]);
    assert.doesNotMatch(seen, /Deleted/);
    process.kill(next, 'SIGKILL');
    await host.next({ kind: 'started' });
    host.send({ op: 'ready' });
    await until('the end of offers that no agent knows', 'ECONNREFUSED');
  });

  test('a hung agent ends them, even without a lease', async (t) => {
    const { agent } = await offering(t, 500);
    process.kill(agent, 'SIGSTOP');
    await until('the end of the offers of a hung agent', 'ECONNREFUSED');
    process.kill(agent, 'SIGCONT');
    await until('their return', reply);
  });

  test('they follow the lease, even without a packet filter', async (t) => {
    const [{ host }, { host: peer }] = await Promise.all([start(t), start(t, 60_000, 1)]);
    host.announce({ leaseSlots: [3], lease: { rule: 'peer', peer: 1, leaseMs: 300 } });
    order(host, { leaseSlot: 3 });
    await host.next({ kind: 'offers' });
    assert.deepEqual(await ask(), ['ECONNREFUSED'], 'offered without a lease');
    peer.announce({ flags: 9, lease: { rule: 'off' } });
    await until('the offers', reply);
    peer.signal('SIGKILL');
    await until('the end of the offers with their lease', 'ECONNREFUSED');
  });

  test('in a gap of the lease, the port outlasts the entries, but answers nothing', async (t) => {
    const [{ host }, { host: peer }] = await Promise.all([start(t), start(t, 60_000, 1)]);
    host.announce({ leaseSlots: [3], lease: { rule: 'peer', peer: 1, leaseMs: 300 } });
    peer.announce({ flags: 9, lease: { rule: 'off' } });
    order(host, { leaseSlot: 3 });
    await until('the offers', reply);
    peer.signal('SIGSTOP');
    // The status is 0 after a handshake, 1 after a refusal, and 124 after silence.
    const script = `while [[ $(ip address) = *${routed[0]}/* ]]; do sleep 0.02; done
      timeout 0.5 bash -c ': </dev/tcp/127.0.0.1/${port}'; echo $?`;
    assert.equal(await run('bash', '-c', script), '124\n', 'the port is not silent');
    peer.signal('SIGCONT');
    await until('their return', reply);
  });

  test('a frozen holdfastd completes no handshake, and a killed one leaves nothing', async (t) => {
    const { host } = await offering(t);
    host.signal('SIGSTOP');
    await until('the offers of a frozen holdfastd to expire', 'silent', []);
    host.signal('SIGCONT');
    await until('their return', reply);
    host.signal('SIGKILL');
    await host.exited;
    assert.doesNotMatch(await ip('link'), /holdfast0/);
    assert.deepEqual(await ask(), ['ECONNREFUSED']);
  });

  test('a standby reports what is taken, and then reserves it', async (t) => {
    const other = spawn('nsenter', inside(process.execPath, '-e', listener));
    t.after(() => other.kill());
    await once(other.stdout, 'data');
    await ip('tuntap add holdfast0 mode tun');
    const { host } = await start(t);
    order(host, { wanted: false });
    const { EADDRINUSE, EBUSY } = constants.errno;
    await reported(host, (one) => one.errno === (one.port === 0 ? EBUSY : EADDRINUSE));
    other.kill();
    await ip('link delete holdfast0');
    for (const wanted of [false, true, false]) {
      order(host, { wanted });
      await reported(host, ({ active, errno }) => active === wanted && errno === 0);
      assert.equal(/192\.0\.2|2001:db8/.test(await ip('address')), wanted);
      assert.deepEqual(await ask(), [wanted ? reply : 'ECONNREFUSED']);
      await assert.rejects(run(process.execPath, '-e', listener), /EADDRINUSE/);
    }
  });
});
