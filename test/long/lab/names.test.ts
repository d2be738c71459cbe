/**
 * Tests a mirror without a virtual IP, whose servers are in two networks that share no address. A third machine is the
 * router between them and runs named.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { parseClusterConfig, renderClusterXml } from '../../../src/config/cluster.ts';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { prepareNamed, untilRunning, zone } from '../../support/dns/named.ts';
import { dir, module } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const name = `db.${zone}`;
const ttlS = 2;
const keyFile = '/etc/holdfast/dns.key';

describe('a name follows a mirror between two subnets', { skip, timeout: 180_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let [s1, s2, router] = [] as unknown as [Host, Host, Host];
  let namedDir: string | null = null;
  /** When the client was answered, and by which address. */
  const answers: { readonly wallMs: number; readonly addr: string }[] = [];

  const lanOf = (host: Host): number => (host.name === s2.name ? 1 : 0);
  const addressOf = (host: Host): string => host.address(lanOf(host));
  const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script]);

  /** Leaves a server in only one network, and lets it reach the other one through the router. */
  async function settle(host: Host): Promise<void> {
    const lan = lanOf(host);
    const route = `ip route add 10.${51 - lan}.0.0/16 via ${router.address(lan)}`;
    await sh(host, `ip link del ${host.device(1 - lan)}; ${route}`);
    await host.keep(dir);
  }

  async function formCluster(): Promise<void> {
    cluster = await LabCluster.start(lab, {}, []);
    const as = (host: Host) => ['--node', host.name, '--lan', `net1=${addressOf(host)}`];
    await cluster.cli(s1, ['cluster', 'init', ...as(s1)]);
    await cluster.startAgent(s1);
    const { token } = await cluster.client(s1).issueToken();
    await cluster.cli(s2, ['cluster', 'join', addressOf(s1), '--token', token, ...as(s2)]);
    await cluster.startAgent(s2);
    await cluster.until(
      'the servers to reach each other',
      (statuses) => statuses.every(({ peers }) => peers.every(({ connected }) => connected)),
      [s1, s2],
    );
    const arbiter = { type: 'directory', path: join(lab.dir, 'register') } as const;
    mkdirSync(arbiter.path);
    writeFileSync(join(arbiter.path, 'holdfast-register'), '');
    const { config } = parseClusterConfig(s1.readFile('/etc/holdfast/cluster.xml'), {});
    assert.ok(config !== null);
    await cluster.client(s1).applyClusterXml(renderClusterXml({ ...config, arbiter }));
  }

  const becomes = (host: Host, wanted: string) =>
    cluster.until(
      `${host.name} to be ${wanted}`,
      ([status]) => `${status?.modules[0]?.state} ${status?.modules[0]?.readiness}` === wanted,
      [host],
    );

  const servedBy = (host: Host, sinceMs: number) =>
    eventually(
      `the client to be served by ${host.name}`,
      async () =>
        answers.find(({ addr, wallMs }) => addr === addressOf(host) && wallMs > sinceMs) ?? null,
    );

  const told = (host: Host, call: string) =>
    eventually(`transition ${call} on ${host.name}`, async () => {
      const calls = host.readFile(`/var/lib/holdfast/modules/${module}/var/transitions`);
      return calls.split('\n').includes(call) ? true : null;
    });

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'router'], lans: 2, clientAddresses: 1 });
    [s1, s2, router] = [lab.host('s1'), lab.host('s2'), lab.host('router')];
    const clients = lab.host('clients');
    await sh(router, 'echo 1 >/proc/sys/net/ipv4/ip_forward');
    await sh(clients, `ip route add 10.51.0.0/16 via ${router.address()}`);
    await Promise.all([s1, s2].map(settle));
    const named = prepareNamed(router.address(), 53);
    namedDir = named.dir;
    await untilRunning((await router.spawn(named.argv)).child.stderr);
    await formCluster();
    const key = readFileSync(join(named.dir, 'holdfast.key'));
    for (const host of [s1, s2]) host.writeFile(keyFile, key, 0o600);
    const dns = `<dns zone="${zone}" server="${router.address()}" key="${keyFile}" ttl="${ttlS}s">
      <record name="db">
        <address node="s1" addr="${addressOf(s1)}"/><address node="s2" addr="${addressOf(s2)}"/>
      </record></dns>`;
    const edit = (xml: string) =>
      setMacros(xml, { DIR: dir, TOOL: toolPath() }).replace(/<vip [^]*<\/vip>/, dns);
    await cluster.install(module, 'test/fixtures/modules/lab_pair', edit, [s1, s2]);
    await cluster.startModule(module, [s1, s2]);
    await cluster.client(s1).prim(module, false);
    await becomes(s1, 'PRIM Ready');
    await becomes(s2, 'SECOND Ready');
    const program = fileURLToPath(new URL('../../support/lab/name-client.js', import.meta.url));
    const client = await clients.spawn([process.execPath, program, router.address(), name, '1080']);
    client.child.stdout?.on('data', (data: Buffer) => {
      for (const [, ms, addr = ''] of data.toString().matchAll(/^(\d+) (\S+)\n/gm)) {
        answers.push({ wallMs: Number(ms), addr });
      }
    });
  });
  after(async () => {
    await lab?.down();
    if (namedDir !== null) rmSync(namedDir, { recursive: true });
  });

  test('after a swap, clients go to the other server, and its script is told "swap"', async () => {
    await servedBy(s1, 0);
    await cluster.client(s1).swap(module, true);
    await servedBy(s2, 0);
    await told(s2, 'SECOND ALONE swap');
    await told(s2, 'ALONE PRIM swap');
    await becomes(s1, 'SECOND Ready');
    await becomes(s2, 'PRIM Ready');
  });

  test('after a power pull, clients are served by the other server', async (t) => {
    const pulledMs = Date.now();
    await lab.power(s2.name);
    const { wallMs } = await servedBy(s1, pulledMs);
    await becomes(s1, 'ALONE Ready');
    await told(s1, 'SECOND ALONE failover');
    await told(s1, 'ALONE ALONE failover');
    const events = await cluster.client(s1).events({ module, limit: 100 });
    const afterMs = (text: RegExp): number => {
      const event = events.find((one) => one.wallMs > pulledMs && text.test(one.text));
      assert.ok(event !== undefined, text.source);
      return Math.round(event.wallMs - pulledMs);
    };
    const [readyMs, namedMs] = [afterMs(/-> ALONE \(Ready\)/), afterMs(/^DNS server/)];
    t.diagnostic(
      `with a TTL of ${ttlS} s, after the power pull: name confirmed at ${namedMs} ms, ` +
        `application ready at ${readyMs} ms, client served at ${wallMs - pulledMs} ms`,
    );
    const { alerts } = await cluster.client(s1).status();
    assert.deepEqual(
      alerts.filter(({ id }) => /\.(dns|hook|transition)$/.test(id)),
      [],
    );
  });
});
