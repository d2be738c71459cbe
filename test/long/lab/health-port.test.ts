/** Tests each kind of module behind a real HAProxy, which knows nothing but the health ports. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { describe, test, type TestContext } from 'node:test';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { dir, Pair } from '../../support/lab/pair-support.ts';
import { agentCommand, eventually, onAll, skip } from '../../support/lab/support.ts';

const absent = skip || (!existsSync('/usr/sbin/haproxy') && 'needs haproxy');
const farmFolder = 'test/fixtures/modules/lab_farm';
const withoutVip = (xml: string) => xml.replace(/<vip\b.*<\/vip>/s, '');
const withPort = (xml: string) =>
  xml.replace('</service>', '<balancer port="9010" notice="3s"/>$&');
const serve = (host: Host, port = 1080) =>
  host.spawn([toolPath(), 'serve', `name=${host.name}`, `tcp=${port}`]);

/** Starts HAProxy on the host `lb`. It repeats no request, so clients see each wrong choice. */
async function balance({ lab, hosts }: LabCluster, module: string) {
  const lb = lab.host('lb');
  const lines = [
    ...['defaults', 'mode http', 'retries 0'],
    ...['connect', 'client', 'server', 'check'].map((what) => `timeout ${what} 3s`),
    ...[
      'listen app',
      'bind 127.0.0.1:80',
      'balance roundrobin',
      'option httpchk',
      'stats uri /stats',
    ],
    'default-server check port 9010 inter 500ms rise 1 fall 2 check-send-proxy',
    ...hosts.map((host) => `server ${host.name} ${host.address()}:1080`),
  ];
  lb.writeFile('/run/haproxy.cfg', `${lines.join('\n')}\n`);
  await lb.spawn(['/usr/sbin/haproxy', '-q', '-db', '-n', '100', '-f', '/run/haproxy.cfg']);
  const curl = async (url: string): Promise<string> =>
    (await lb.exec(['curl', '-sk', '--noproxy', '*', '-m', '5', url], { check: false })).stdout;
  const answerers = async (): Promise<string> => {
    const found = (await curl('http://127.0.0.1/[1-4]')).match(/s\d|50\d/g);
    return [...new Set(found)].toSorted().join();
  };
  return {
    answerers,
    ready: async (host: Host, query = '') =>
      (await curl(`https://${host.address()}:9453/var/modules/${module}/ready.txt${query}`)).trim(),
    /** Waits until exactly these servers pass the check and answer the clients. */
    async chooses(...wanted: readonly Host[]): Promise<void> {
      const names = wanted.map(({ name }) => name).join();
      const look = async () => {
        const up = (await curl('http://127.0.0.1/stats;csv')).match(/(?<=^app,)s\d(?=.*L7OK)/gm);
        return ((up?.join() ?? '') === names && (await answerers()) === (names || '503')) || null;
      };
      await eventually(`the balancer to choose ${names || 'nobody'}`, look, 20_000);
    },
  };
}

/** Asserts that the health port of a server refuses nobody during some work. */
async function staysOpen({ lab }: LabCluster, host: Host, work: () => Promise<unknown>) {
  const loop = `while : </dev/tcp/${host.address()}/9010; do sleep 0.005; done`;
  const watch = await lab.host('lb').spawn(['bash', '-c', loop]);
  await work();
  watch.kill('SIGKILL');
  assert.equal(await watch.ended, 137, 'the port has closed');
}

async function outlastsAgent(cluster: LabCluster, host: Host): Promise<void> {
  const { startedWallMs } = await cluster.client(host).status();
  await staysOpen(cluster, host, () => {
    host.kill(agentCommand);
    return cluster.until('the next agent', ([one]) => one?.startedWallMs !== startedWallMs, [host]);
  });
}

async function startFarm(cluster: LabCluster, edit: (xml: string) => string, on = cluster.hosts) {
  const { lab } = cluster;
  const macros = { VIP4: lab.vip(1), VIP6: lab.vip(1, 6), PORTS: '10', TOOL: toolPath() };
  await cluster.install('web', farmFolder, (xml) =>
    withPort(edit(setMacros(xml, { ...macros, TYPE: 'vmac_directed' })))
      .replaceAll(/<host name="s3".*/g, '')
      .replace('<farm ', '<farm udp_sessions="off" '),
  );
  await cluster.startModule('web', on);
}

async function twoServers(t: TestContext) {
  const lab = await Lab.up({ hosts: ['s1', 's2', 'lb'] });
  t.after(() => lab.down());
  const cluster = await LabCluster.start(lab, { lostCount: 20 }, ['s1', 's2']);
  return { lab, cluster, a: lab.host('s1'), b: lab.host('s2') };
}

describe('the health port behind HAProxy', { skip: absent, timeout: 900_000 }, () => {
  test('a mirror without a virtual IP is offered by its primary, within its lease', async (t) => {
    const pair = await Pair.up({ more: ['lb'], edit: withoutVip });
    t.after(() => pair.down());
    const { lab, cluster, a, b } = pair;
    await pair.ready();
    const other = await serve(b, 9010);
    await eventually('a listener', async () => /:9010/.exec((await b.exec(['ss', '-ltn'])).stdout));
    const xml = withPort(a.readFile('/etc/holdfast/modules/db/conf/userconfig.xml'));
    await onAll([a, b], (host) => cluster.client(host).applyConfig('db', xml));
    const isAtRisk = async () =>
      /HF-OFFER-001|health port/.exec(JSON.stringify((await pair.status(a)).protection));
    await eventually('the taken port of the standby to be a risk', isAtRisk);
    await assert.rejects(cluster.client(a).swap('db', true), /no working health port/);
    other.kill('SIGKILL');
    const balancer = await balance(cluster, 'db');
    await balancer.chooses(a);
    await eventually('the risk to end', async () => (await isAtRisk()) === null || null);
    assert.match(await cluster.cli(a, ['status', 'db']), /health port +9010 is open/);
    await outlastsAgent(cluster, a);
    await cluster.client(a).swap('db', true, true);
    await balancer.chooses(b);
    await pair.settled();
    // The application of the former primary keeps running, and the balancer still reaches it.
    await lab.partition([b.name], [a.name, 'wit']);
    await balancer.chooses(a);
    assert.deepEqual(await onAll([a, b], (host) => balancer.ready(host)), ['Ready', 'NotReady']);
    await lab.heal();
    await pair.settled();
    await staysOpen(cluster, a, () => b.power().then(() => pair.becomes(a, 'ALONE Ready')));
  });

  test('a manual mirror is offered by its primary, unless that waits for its secondary', async (t) => {
    const { cluster, a, b } = await twoServers(t);
    await onAll([a, b], (host) => host.keep(dir));
    await cluster.install('db', 'test/fixtures/modules/lab_pair', (xml) =>
      withPort(withoutVip(setMacros(xml, { TOOL: toolPath() }))),
    );
    await Promise.all([cluster.cli(b, ['second', 'db']), cluster.cli(a, ['prim', 'db'])]);
    const balancer = await balance(cluster, 'db');
    await balancer.chooses(a);
    await outlastsAgent(cluster, a);
    await b.power();
    await balancer.chooses();
    await cluster.client(a).prim('db', true, false);
    await balancer.chooses(a);
  });

  test('floating addresses are offered by their holder', async (t) => {
    const { lab, cluster, a, b } = await twoServers(t);
    await onAll([a, b], (host) => serve(host));
    await cluster.cli(a, ['float', lab.vip(1), '-m', 'front']);
    const xml = withPort(a.readFile('/etc/holdfast/modules/front/conf/userconfig.xml'));
    await onAll([a, b], (host) => cluster.client(host).applyConfig('front', xml));
    const { float } = await cluster.client(a).module('front');
    const [holder, standby] = float?.role === 'holder' ? [a, b] : [b, a];
    const balancer = await balance(cluster, 'front');
    assert.equal(await balancer.ready(standby), 'NotReady', 'the standby asks for clients');
    assert.equal(await balancer.ready(standby, '?running'), 'Ready');
    await balancer.chooses(holder);
    await outlastsAgent(cluster, holder);
    await cluster.client(holder).swap('front', true, true);
    await balancer.chooses(standby);
    standby.kill(agentCommand, 'SIGSTOP');
    await balancer.chooses(holder);
  });

  test('a priority does not draw addresses to a server that cannot offer them', async (t) => {
    const { lab, cluster, a, b } = await twoServers(t);
    await onAll([a, b], (host) => serve(host));
    const takers = await onAll([a, b], (host) => serve(host, 9010));
    await cluster.cli(a, ['float', lab.vip(1), '-m', 'front', '--prefer', 's1', '--preempt']);
    await onAll([a, b], (host) => cluster.client(host).command('front', 'stop'));
    const xml = withPort(a.readFile('/etc/holdfast/modules/front/conf/userconfig.xml'))
      .replace(/<interface\b/, '$& arrival="balancer"')
      .replace('<balancer', '$& mode="passthrough"');
    await onAll([a, b], (host) => cluster.client(host).applyConfig('front', xml));
    await onAll([a, b], (host) => cluster.client(host).command('front', 'start'));
    const roles = (wanted: string) =>
      cluster.until(
        wanted,
        (all) => all.map((one) => one?.modules[0]?.float?.role).join() === wanted,
      );
    // A fault that both have makes neither unfit.
    await roles('holder,standby');
    takers[1]?.kill('SIGKILL');
    await roles('unfit,holder');
    const balancer = await balance(cluster, 'front');
    await staysOpen(cluster, b, async () => {
      await cluster.client(a).command('front', 'stop');
      const rules =
        'table inet t { chain c { type filter hook input priority 0; tcp dport 9010 drop; }; }';
      await a.exec(['nft', rules]);
      takers[0]?.kill('SIGKILL');
      await cluster.client(a).command('front', 'start');
      await roles('unfit,holder');
      const { startedWallMs } = await cluster.client(a).status();
      a.kill(agentCommand);
      await cluster.until('the next agent', ([one]) => one?.startedWallMs !== startedWallMs, [a]);
      await roles('unfit,holder');
      await balancer.chooses(b);
    });
    await a.exec(['nft', 'delete table inet t']);
    await balancer.chooses(a);
  });

  for (const hasVip of [true, false]) {
    test(`a farm ${hasVip ? 'with' : 'without'} a virtual IP loses no request in a drain or a stop`, async (t) => {
      const { cluster, a, b } = await twoServers(t);
      await startFarm(cluster, hasVip ? String : withoutVip);
      const balancer = await balance(cluster, 'web');
      await balancer.chooses(a, b);
      await outlastsAgent(cluster, a);
      await cluster.client(b).drain('web', b.name, true);
      assert.equal(await balancer.answerers(), a.name, 'a drained server gets clients');
      assert.equal(await balancer.ready(b), 'NotReady');
      await cluster.client(b).drain('web', b.name, false);
      await balancer.chooses(a, b);
      // After SIGTERM, the application would wait for its clients by itself.
      const kill = '#!/bin/sh\ncd "$SAFEUSERVAR"; kill -KILL $(cat *.pid); rm -f *.pid\n';
      a.writeFile('/etc/holdfast/modules/web/bin/stop_both', kill, 0o755);
      const stop = { isOver: false };
      const stopping = cluster
        .client(a)
        .command('web', 'stop')
        .finally(() => (stop.isOver = true));
      while (!stop.isOver)
        assert.match(await balancer.answerers(), /^(s1,)?s2$/, 'a request is lost');
      await stopping;
      assert.equal(await balancer.answerers(), b.name, 'a request is lost');
      await staysOpen(cluster, b, async () => {
        await cluster.startModule('web', [a]);
        await balancer.chooses(a, b);
        if (hasVip) {
          await cluster.client(a).power('web', a.name, null, 0);
          await balancer.chooses(b);
        }
        await a.power();
        await cluster.settled('web', [b]);
      });
    });
  }

  test('the last member keeps its route during a drain, until its connections end', async (t) => {
    const { lab, cluster, a } = await twoServers(t);
    await startFarm(
      cluster,
      (xml) => xml.replace('<interface>', '<interface name="eth0" arrival="route">'),
      [a],
    );
    const balancer = await balance(cluster, 'web');
    await balancer.chooses(a);
    const lb = lab.host('lb');
    await lb.exec(['ip', 'route', 'add', lab.vip(1), 'via', a.address()]);
    const hold = `exec 3<>/dev/tcp/${lab.vip(1)}/1080 && : >/run/held && exec cat <&3`;
    const client = await lb.spawn(['bash', '-c', hold]);
    await eventually('a connection', async () => lb.exists('/run/held') || null);
    const isOffered = async () =>
      (await a.exec(['ip', 'address', 'show', 'holdfast0'])).stdout.includes(lab.vip(1));
    const draining = cluster.client(a).drain('web', a.name, true);
    await balancer.chooses();
    assert.ok(await isOffered(), 'the connection has lost its route');
    client.kill('SIGKILL');
    await draining;
    await eventually('the route to go', async () => !(await isOffered()) || null);
  });

  test('a light module offers a route only while it has the card for the address', async (t) => {
    const { lab, cluster, a } = await twoServers(t);
    const xml = `<safe><service mode="light"><vip><interface_list>
      <interface name="late0" arrival="route"><real_interface>
        <virtual_addr addr="${lab.vip(1)}" where="one_side_alias"/>
      </real_interface></interface></interface_list></vip></service></safe>`;
    await cluster.install('one', farmFolder, () => xml, [a]);
    a.writeFile('/etc/holdfast/modules/one/bin/start_both', '#!/bin/sh\n', 0o755);
    await cluster.startModule('one', [a]);
    const status = () => cluster.client(a).module('one');
    assert.equal((await status()).takesClients, false, 'offered without the address');
    for (const [change, active] of [
      ['add late0 up type veth peer name late1', true],
      ['delete late0', false],
    ] as const) {
      await a.exec(['ip', 'link', ...change.split(' ')]);
      await eventually(change, async () => (await status()).offers?.[0]?.active === active || null);
    }
  });

  test('a light module is offered while its application answers', async (t) => {
    const { cluster, a } = await twoServers(t);
    const ready = '<ready kind="tcp" port="1080" interval="100ms" action="noaction"/>';
    const xml = withPort(`<safe><service mode="light">${ready}</service></safe>`);
    await cluster.install('one', farmFolder, () => xml, [a]);
    a.writeFile('/etc/holdfast/modules/one/bin/start_both', '#!/bin/sh\n', 0o755);
    const application = await serve(a);
    await cluster.startModule('one', [a]);
    const balancer = await balance(cluster, 'one');
    await balancer.chooses(a);
    await outlastsAgent(cluster, a);
    application.kill('SIGKILL');
    await balancer.chooses();
  });
});
