/** Tests `holdfast trace` with real clients, filters and faults. */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { after, afterEach, before, describe, test } from 'node:test';
import type { LoadGenerator, LoadOptions } from '../../../src/lab/clients.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import { clientAddress } from '../../../src/lab/plan.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { Pair } from '../../support/lab/pair-support.ts';
import {
  eventually,
  Farm,
  onAll,
  patientTiming,
  skip,
  stopAll,
} from '../../support/lab/support.ts';
import { assertTold, trace } from '../../support/lab/trace.ts';

const client = clientAddress(0, 0, 4);
const loads: LoadGenerator[] = [];
const sh = async (host: Host, script: string): Promise<string> =>
  (await host.exec(['sh', '-ec', script])).stdout;

async function call(lab: Lab, server: string, port: number, more: Partial<LoadOptions> = {}) {
  const pace = { intervalMs: 50, timeoutMs: 1500, backoffMs: 100 };
  loads.push(await lab.load({ kind: 'tcp', server, port, count: 2, ...pace, ...more }));
}

describe('a trace of farms', { skip }, () => {
  let farm: Farm;
  before(async () => {
    // Without XDP on the switch, the filters use tc.
    farm = await Farm.up({
      lab: { lans: 2, xdpPass: false },
      on: ['s1', 's2'],
      timing: patientTiming,
    });
  });
  afterEach(() => stopAll(loads.splice(0)));
  after(() => farm?.down());

  for (const [mode, passed] of [
    ['invisible', 'left to another server'],
    ['directed', 'forwarded to s'],
  ] as const) {
    test(`vmac_${mode}: it follows one client to both servers, over IPv4 and IPv6`, async () => {
      await onAll([4, 6] as const, async (family) => {
        const [vip, one] = [farm.vip(mode, family), clientAddress(0, 0, family)];
        await call(farm.lab, vip, farm.port(mode, 'spread', 'tcp'));
        const report = await trace(farm.cluster, ` ${vip.toUpperCase()}`, '--client', one);
        assertTold(report, 'answered', `s1 answers ${one} on`, `s2 answers ${one} on`, passed);
      });
    });
  }

  test('it names a port without a rule, and a server to which the switch does not flood', async (t) => {
    const vip = farm.vip('invisible', 4);
    await farm.lab.flood('s2', false);
    t.after(() => farm.lab.flood('s2', true));
    await call(farm.lab, vip, 22);
    await call(farm.lab, vip, 180, { count: 20, timeoutMs: 300, intervalMs: 300 });
    const report = await trace(farm.cluster, vip, '--seconds', '4');
    assertTold(report, 'fault', 'no rule for tcp/22', 'reach s1.*but not s2');
  });

  test('a flood ends it early, and the agents do not notice', async () => {
    const [vip, agents] = [farm.vip('invisible', 4), await farm.agents()];
    await call(farm.lab, vip, 180, { count: 200, intervalMs: 200 });
    const report = await trace(farm.cluster, vip, '--seconds', '60', '--pcap', '/run/flood');
    assert.deepEqual(
      report.servers.map(({ capture }) => capture?.isCut),
      [true, true, true],
    );
    assert.ok(statSync(farm.host('s1').path('/run/flood')).size < 9e6);
    assert.deepEqual(await farm.agents(), agents);
  });

  test('with XDP, it says what it cannot see, and shows the counters', async () => {
    const { lab, cluster } = farm;
    await onAll(lab.hosts, (host) =>
      onAll(farm.modes, (mode) => cluster.client(host).command(mode, 'stop')),
    );
    const macros = { VIP4: lab.vip(3), VIP6: lab.vip(3, 6), PORTS: '3', TOOL: toolPath() };
    await cluster.install('fast', 'test/fixtures/modules/lab_farm', (xml) =>
      setMacros(xml, macros).replace('<interface>', '<interface hook="xdp-generic">'),
    );
    await cluster.startModule('fast');
    await call(lab, lab.vip(3), 22, { timeoutMs: 200 });
    assertTold(await trace(cluster, lab.vip(3)), 'unknown', 'runs in XDP', /037.*\(no rule\)/);
  });
});

describe('a trace of a mirror and a floating address', { skip }, () => {
  let pair: Pair;
  let vip: string;
  before(async () => {
    pair = await Pair.up({ arbiter: 'directory', lans: 2, more: ['other'] });
    await pair.ready();
    vip = pair.lab.vip(1);
  });
  afterEach(() => stopAll(loads.splice(0)));
  after(() => pair?.down());

  test('it shows the cluster apart from clients, saves the frames, and is audited', async () => {
    const { lab, cluster, a, b } = pair;
    await call(lab, vip, 1080);
    const ping = await b.spawn(['ping', '-qi0.2', vip]);
    const report = await trace(cluster, vip, '--pcap', '/run/frames');
    assertTold(report, 'answered', 's1 answers 10.50.100', /CLUSTER[^]*s2 +ping/, 'answered by s1');
    ping.kill('SIGTERM');
    assert.match(await sh(a, 'tcpdump -nr - </run/frames'), /10\.50\.1\.1\.1080: Flags \[S\]/);
    assert.equal(statSync(a.path('/run/frames')).mode & 0o777, 0o600);
    const audit = await cluster.client(b).ask({ method: 'GET', path: '/audit' });
    assert.match(JSON.stringify(audit), /\/trace/);
  });

  test('it tells apart a closed port, a firewall, a hung application and lost answers', async () => {
    const { lab, cluster, a } = pair;
    const drop = (host: Host, match: string) =>
      sh(
        host,
        `nft 'table inet t { chain c { type filter hook input priority 0; ${match} drop; }; }'`,
      );
    await drop(a, 'tcp dport 82');
    await drop(lab.host('clients'), 'tcp sport 84');
    const hung =
      'for (const port of [83, 84]) net.createServer({ pauseOnConnect: true }).listen(port)';
    await a.spawn([process.execPath, '-e', hung]);
    await eventually('the listener', async () => (await sh(a, 'ss -Hltn sport 84')) || null);
    await onAll([81, 82, 83, 84], (port) => call(lab, vip, port));
    await call(lab, vip, 85, { kind: 'udp', count: 1, timeoutMs: 1200 });
    const report = await trace(cluster, vip, '--client', client, '--seconds', '4');
    assertTold(
      report,
      'fault',
      /011.*tcp\/81/,
      /011.*udp\/85/,
      /012.*tcp\/82/,
      /014.*tcp\/83/,
      /013.*tcp\/84/,
    );
  });

  test('it finds a stale neighbour entry and a stranger, over IPv4 and IPv6', async () => {
    const { lab, cluster, b } = pair;
    const other = lab.host('other');
    await onAll([4, 6] as const, async (family) => {
      const addr = lab.vip(1, family);
      await sh(lab.host('clients'), `ip neigh replace ${addr} dev eth0 lladdr ${b.mac()}`);
      await sh(other, `ip addr add ${addr} dev eth0 ${family === 6 ? 'nodad' : ''}`);
      await call(lab, addr, 1080, { timeoutMs: 300 });
      assertTold(await trace(cluster, addr), 'fault', 'go to s2, which', `030.*${other.mac()}`);
    });
  });

  test('it traces a floating address, and names a server without libpcap or power', async () => {
    const { lab, cluster, a, b } = pair;
    const addr = lab.vip(2);
    await cluster.cli(a, ['float', addr]);
    await lab.host('clients').spawn(['ping', '-qi0.2', addr]);
    assertTold(await trace(cluster, addr), 'answered', /ok: s. answers .* on ping/);
    await assert.rejects(trace(cluster, lab.vip(9)), /HF-TRACE-001/);
    await sh(b, 'mount --bind /dev/null /usr/lib/*/libpcap.so.0.8');
    assertTold(await trace(cluster, addr), 'unknown', /HF-TRACE-002.*s2 was not traced/);
    await b.power();
    assertTold(await trace(cluster, addr), 'unknown', /HF-PEER-001.*s2 was not traced/);
  });
});
