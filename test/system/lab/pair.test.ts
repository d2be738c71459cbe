/** Tests an automatic mirror: two servers, a register, and clients of its virtual IP. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { slotOf } from '../../../src/core/network/idle-address.ts';
import type { Takeover } from '../../../src/core/history/takeover-timing.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import { type AddressTraffic, TrafficBook } from '../../../src/agent/network/traffic.ts';
import type { LoadGenerator, LoadStats } from '../../../src/lab/clients.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import { type WaitingClients, waitingClients } from '../../../src/lab/waiting.ts';
import { assertMetrics } from '../../support/prometheus.ts';
import { dir, module as name, Pair } from '../../support/lab/pair-support.ts';
import { startPrometheus } from '../../support/lab/prometheus.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

describe('a mirror that decides for itself', { skip, timeout: 400_000 }, () => {
  let mirror: Pair;
  let lab: Lab;
  let cluster: LabCluster;
  let a: Host;
  let b: Host;
  let load: LoadGenerator;
  let waiting: WaitingClients;
  let query: (query: string) => Promise<string>;
  /** The metrics of an agent that has an alert. */
  let alerted = '';

  before(async () => {
    mirror = await Pair.up({ arbiter: 'directory' });
    ({ lab, cluster, a, b } = mirror);
  });
  after(async () => mirror?.down());

  const status = (host: Host): Promise<ModuleStatus> => mirror.status(host);
  const becomes = (host: Host, wanted: string): Promise<void> => mirror.becomes(host, wanted);
  const vips = (): string[] => [lab.vip(1), lab.vip(1, 6)];
  const takeovers = (host: Host): Promise<readonly Takeover[]> =>
    cluster.client(host).ask({ method: 'GET', path: `/modules/${name}/takeovers` });
  /** Waits until `holdfast why` on each of these servers tells this as the last change of roles. */
  async function tells(hosts: readonly Host[], sentence: string): Promise<void> {
    const wanted = new RegExp(`^  last change: ${sentence}$`, 'm');
    for (const host of hosts) {
      await eventually(`${host.name} to say "${sentence}"`, async () =>
        wanted.exec(await cluster.cli(host, ['why', name])),
      );
    }
  }
  const takeover = (): string =>
    `${b.name} took over from ${a.name} at [^;]+: ${a.name} stopped answering, which was noticed after [\\d.]+ s; clients waited [\\d.]+ s`;
  const answerers = ({ servers }: LoadStats): string[] =>
    Object.keys(servers).filter((server) => (servers[server] ?? 0) > 0);

  test('started on both, nobody is primary until an operator says so once', async () => {
    await cluster.startModule(name);
    await becomes(a, 'WAIT NotReady');
    // The arbiter may answer slowly, and is then asked again.
    await eventually('it to be said', async () =>
      /no server has been primary yet/.test((await status(b)).why.join()) ? true : null,
    );
    await cluster.client(a).prim(name, false);
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    const { pair } = await status(a);
    assert.deepEqual(pair?.record?.inSync, [a.name, b.name]);
    assert.equal(pair?.lease.rule, 'peer');
    assert.equal(pair?.lease.held, true);
  });

  test('an address that was busy for weeks and has no clients is an alert, until they come', async () => {
    const isIdle = async (host: Host): Promise<boolean> =>
      (await cluster.client(host).status()).alerts.some(({ id }) => id === `module.${name}.idle`);
    const prepared = join(lab.dir, 'traffic.json');
    const book = new TrafficBook(prepared);
    await book.open();
    const slot = slotOf(Date.now());
    book.learn(
      { module: name, addr: lab.vip(1), slot, marks: '2'.repeat(5000) + '1'.repeat(12) },
      slot,
    );
    await book.save();
    // The agent must not replace the file before it ends.
    assert.equal(a.kill(agentCommand, 'SIGSTOP'), 1);
    a.writeFile('/var/lib/holdfast/traffic.json', readFileSync(prepared));
    assert.equal(a.kill(agentCommand), 1);
    await eventually('the alert', async () => (await isIdle(a).catch(() => false)) || null);
    assert.equal(await isIdle(b), false);
    alerted = await cluster.client(a).metrics();
    assert.match(alerted, /^holdfast_alert_open\{id="module.db.idle",severity="warning"\} 1$/m);
    assert.match(alerted, /^holdfast_agent_restarts_total 1$/m);
    load = await lab.load({
      kind: 'tcp',
      server: lab.vip(1),
      port: 1080,
      count: 10,
      intervalMs: 100,
      timeoutMs: 100,
    });
    const stats = await load.until(({ answers }) => answers > 50, 20_000);
    assert.deepEqual(answerers(stats), [a.name]);
    await eventually('the end of the alert', async () => ((await isIdle(a)) ? null : true));
    const call = { method: 'GET', path: '/traffic?slots=2' } as const;
    const known = await cluster.client(a).ask<readonly AddressTraffic[]>(call);
    assert.match(known.find(({ addr }) => addr === lab.vip(1))?.marks ?? '', /2/);
  });

  test('a primary whose agent is killed goes on, and its peer stays where it is', async () => {
    const { pair } = await status(a);
    waiting = await waitingClients(lab.host('clients'), vips(), 1080);
    await load.mark('agent');
    assert.equal(a.kill(agentCommand), 1);
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    const stats = await load.until(({ answers }) => answers > 100, 20_000);
    assert.deepEqual(answerers(stats), [a.name]);
    assert.equal((await status(a)).pair?.record?.epoch, pair?.record?.epoch);
    assert.equal((await status(b)).pair?.record?.epoch, pair?.record?.epoch);
    console.log('agent killed: longest wait', Math.round(stats.longestGapUs / 1000), 'ms');
  });

  test('a primary that loses its power: the other answers, with all that was acknowledged', async () => {
    // Clients repeat their datagrams at the same interval, however long there is no answer.
    const probe = await lab.load({
      kind: 'udp',
      server: lab.vip(1),
      port: 1053,
      count: 5,
      intervalMs: 50,
      timeoutMs: 50,
    });
    const written = await mirror.writer(a);
    const primaries = (await mirror.sh(b, `cat ${dir}/primaries`)).stdout;
    assert.match(primaries, new RegExp(`${a.name}\n$`));
    assert.equal(await waiting.told(0), null);
    const pulledMs = Date.now();
    await a.power();
    const offMs = Date.now();
    await probe.until(({ clientsByServer }) => clientsByServer[b.name] === 5, 30_000);
    const gapMs = (await probe.stop()).longestGapUs / 1000;
    await becomes(b, 'ALONE Ready');
    const count = written.last();
    assert.ok(count > 10);
    await mirror.assertWritten(b, count);
    console.log(
      `power pulled: ${Math.round(gapMs)} ms without an answer; ${count} writes acknowledged`,
    );
    assert.equal((await status(b)).pair?.lease.rule, 'own');
    // The reported wait begins with the last heartbeat and ends after the pull.
    const [found] = await takeovers(b);
    assert.ok(found !== undefined);
    assert.deepEqual(
      [found.kind, found.from, found.parts[0]?.kind],
      ['failure', a.name, 'silence'],
    );
    assert.ok(found.beganWallMs <= offMs && pulledMs < found.endedWallMs, JSON.stringify(found));
  });

  test('clients that were only waiting for it are told', async () => {
    assert.ok(await waiting.told(), await mirror.story(b));
  });

  test('the one that returns is brought up to date, and follows', async () => {
    await mirror.sh(b, `echo while >${dir}/away && sync ${dir}/away`);
    await mirror.boot(a);
    await becomes(a, 'SECOND Ready');
    await becomes(b, 'PRIM Ready');
    assert.equal((await mirror.sh(a, `cat ${dir}/away`)).stdout, 'while\n');
    await tells([a, b], takeover());
    query = await startPrometheus(cluster, a);
  });

  test('a swap moves the service in order', async () => {
    waiting = await waitingClients(lab.host('clients'), vips(), 1080);
    await load.mark('swap');
    await cluster.client(b).swap(name, true);
    assert.ok(await waiting.told(), 'waiting clients are told');
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    const stats = await load.until(({ clientsByServer }) => clientsByServer[a.name] === 10, 20_000);
    console.log(`swap: ${Math.round(stats.longestGapUs / 1000)} ms without an answer`);
    await mirror.assertWritten(a, 10);
    const handed = `${b.name} handed the service over to ${a.name} at [^;]+: .*\`swap\`.*; clients waited .+ s`;
    await tells([a, b], handed);
  });

  test('the address carries GRE, ESP and SCTP, also in fragments', async () => {
    const sockets = `import socket, sys, time
all = [(socket.socket(socket.AF_INET6 if ':' in to else socket.AF_INET, socket.SOCK_RAW, proto), (to, 0))
       for to in sys.argv[1:] for proto in (47, 50, 132)]`;
    const send = `${sockets}
while True:
    for one, to in all: one.sendto(bytes(2000), to)
    time.sleep(0.05)`;
    const receive = `${sockets}
for one, to in all: one.recv(1)`;
    const sender = await lab.host('clients').spawn(['python3', '-c', send, ...vips()]);
    await a.exec(['python3', '-c', receive, ...vips()]).finally(() => sender.kill('SIGKILL'));
  });

  test('a cut between the servers moves nothing: the primary goes on alone', async (t) => {
    await load.mark('cut');
    const written = await mirror.writer(a);
    t.after(() => lab.heal());
    await lab.cut(a.name, b.name);
    await becomes(a, 'ALONE Ready');
    await becomes(b, 'SECOND NotReady');
    await eventually('the secondary to say why it stays', async () =>
      /not taking over .*not up to date/.test((await status(b)).why.join()) ? true : null,
    );
    await mirror.goesOn(written);
    const stats = await load.until(({ answers }) => answers > 50, 20_000);
    assert.deepEqual(answerers(stats), [a.name]);
    written.process.kill('SIGKILL');
    await lab.heal();
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
  });

  test('an agent that hangs loses the address to the other server; never two answer', async () => {
    const sniffer = await lab.sniff();
    await load.mark('hang');
    assert.equal(a.kill(agentCommand, 'SIGSTOP'), 1);
    await load.until(({ clientsByServer }) => clientsByServer[b.name] === 10, 30_000);
    a.kill(agentCommand, 'SIGCONT');
    await becomes(b, 'PRIM Ready');
    await becomes(a, 'SECOND Ready');
    const seen = await sniffer.stop();
    assert.equal(seen.doubles, 0, JSON.stringify(seen));
    const stats = await load.stop();
    assert.equal(stats.doubles, 0);
    console.log(`agent hung: ${Math.round(stats.longestGapUs / 1000)} ms without an answer`);
  });

  test('Prometheus reads both servers with a certificate of its own, and its rules see the takeover', async () => {
    const tookOver = `ALERTS{alertname="HoldfastTookOver",instance="${b.address()}:9453"}`;
    for (const wanted of ['sum(up) == 2', tookOver]) {
      await eventually(wanted, async () => (await query(wanted)) || null);
    }
    const metrics = await cluster.client(b).metrics();
    const failures = (await takeovers(b)).filter(({ kind }) => kind === 'failure').length;
    assert.ok(
      metrics.includes(`holdfast_takeovers_total{module="db",kind="failure"} ${failures}\n`),
    );
    assertMetrics([metrics, alerted], 'pair');
  });

  test('stopped, both have plain directories with the same files', async () => {
    // The secondary is stopped first. Otherwise, it would take over from the stopping primary, and
    // record that in the directory.
    for (const host of [a, b]) await cluster.client(host).command(name, 'stop');
    for (const host of [a, b]) assert.equal(await mirror.shown(host), 'STOP NotReady');
    const [one, two] = await Promise.all(
      [a, b].map(
        async (host) => (await mirror.sh(host, `cd ${dir} && md5sum log away primaries`)).stdout,
      ),
    );
    assert.equal(one, two);
  });
});
