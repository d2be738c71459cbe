/** Runs farms of both modes and a mirror, each with IPv4 and IPv6, on the network devices that servers have. */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { portName } from '../../src/lab/plan.ts';
import { toolPath } from '../../src/lab/tool.ts';
import { assertSingle, assertUnharmed, everybody, modes, onAll } from '../support/lab/support.ts';
import { GuestCluster } from './cluster.ts';
import { compileBpf } from './compile.ts';

const modules = [...modes, 'mirror'] as const;
type Module = (typeof modules)[number];
const families = [4, 6] as const;
/** The number of a module's addresses, which is also the first digit of its ports. */
const numberOf = (module: Module): number => modules.indexOf(module) + 1;

/** The fixtures are made for three fast servers with one card. A mirror needs no directory to move an address. */
const forGuests = (xml: string): string =>
  xml
    .replace(/<group name="shares">.*<\/group>|<rfs .*<\/rfs>/s, '')
    .replace('<interface name="eth0">', '<interface>')
    .replace('name="net1"', 'name="back"')
    .replace('start_timeout="10s"', '');

const bond =
  'ip link add front type bond mode active-backup miimon 100; ip link set eth0 master front';

describe('network devices', () => {
  let cluster: GuestCluster;
  const onBoth = (script: string) => cluster.onBoth((guest) => guest.sh(script));
  const order = (verb: 'start' | 'stop') =>
    cluster.onBoth(async ({ agent }) => {
      for (const module of modules) await agent.command(module, verb);
    });

  async function install(module: Module, attributes = ''): Promise<void> {
    const { lab } = cluster;
    const n = numberOf(module);
    const [fixture, own] =
      module === 'mirror'
        ? ['lab_pair', { DIR: '/srv', TIMING: 'vm' }]
        : ['lab_farm', { TYPE: `vmac_${module}` }];
    const macros = { VIP4: lab.vip(n, 4), VIP6: lab.vip(n, 6), PORTS: String(n), ...own };
    await cluster.addModule(module, `test/fixtures/modules/${fixture}`, macros, (xml) =>
      forGuests(xml).replace('<interface>', `<interface${attributes}>`),
    );
  }

  before(async () => {
    cluster = await GuestCluster.up();
    const { lab } = cluster;
    for (const { state } of [...lab.hosts, ...lab.clients]) {
      await lab.switchExec(['ip', 'link', 'set', portName(state, 0), 'mtu', '9000']);
    }
    await cluster.ask('ip link set eth0 mtu 9000');
    await cluster.onBoth((guest) => guest.copy(toolPath(), '/usr/bin/lab_tool'));
    for (const module of modules) await install(module);
  });
  afterEach(async () => {
    await order('stop');
  });
  after(() => cluster?.lab.down());

  /** Moves the servers' own addresses to a device, which a script prepares, and starts the modules there. */
  async function startOn(device: string, script = ''): Promise<void> {
    await onBoth(`
      [ ! -e /sys/class/net/front ] || ip link delete front
      for card in eth0 eth3; do ip address flush dev $card; ip link set $card down mtu 1500; done
      ${script}`);
    await cluster.onBoth((guest) => guest.sh(guest.connecting(device)));
    assert.equal(new Set(await onBoth('cat /etc/machine-id')).size, 2, 'the guests are clones');
    for (const host of [cluster.client, cluster.lab.host('w1')]) await host.forgetNeighbours('all');
    await cluster.until('the links to be up', async () => {
      await cluster.onBoth(({ host }) => cluster.ask(`ping -c 1 -W 2 ${host.address()}`));
      return true;
    });
    await order('start');
    const [{ agent }] = cluster.guests;
    if ((await agent.module('mirror')).pair?.record === null) await agent.prim('mirror', false);
    for (const mode of modes) await cluster.balanced(mode);
    await cluster.inSync('mirror');
  }

  /** Checks that every client gets its answer from exactly one server, and that just these servers answer. */
  async function assertAnswers(module: Module, names: readonly string[]): Promise<void> {
    const { lab } = cluster;
    const sniffer = await lab.sniff();
    const n = numberOf(module);
    for (const [kind, port] of [
      ['tcp', 80],
      ['udp', 53],
    ] as const) {
      await onAll(families, async (family) => {
        const target = { kind, server: lab.vip(n, family), port: n * 100 + port };
        const clients = await lab.load({ ...target, count: 40, intervalMs: 1000, timeoutMs: 5000 });
        const where = `${module}, ${kind} over IPv${family}`;
        await everybody(clients).catch(async (cause: unknown) => {
          const script = 'ip neigh; ss -tuan; nstat -as';
          const known = [await cluster.ask(script), ...(await onBoth(script))];
          const story = [where, JSON.stringify(await clients.clients()), ...known];
          throw new Error(story.join('\n--\n'), { cause });
        });
        const stats = await clients.stop();
        assertUnharmed(stats, where);
        assert.deepEqual(Object.keys(stats.servers).sort(), names, where);
      });
    }
    assertSingle(await sniffer.stop());
  }

  async function assertServes(): Promise<void> {
    for (const mode of modes) await assertAnswers(mode, ['s1', 's2']);
    const { primary, secondary } = await cluster.inSync('mirror');
    await assertAnswers('mirror', [primary.name]);
    await primary.agent.swap('mirror', true);
    await cluster.inSync('mirror');
    await assertAnswers('mirror', [secondary.name]);
    for (const { alerts } of await cluster.onBoth(({ agent }) => agent.status())) {
      assert.deepEqual(
        alerts.filter(({ id }) => /hook|filter|duplicate/.test(id)),
        [],
      );
    }
  }

  async function assertJumboFramesArrive(): Promise<void> {
    for (const family of families) {
      const own = cluster.guests.map(({ host }) => host.address(0, family));
      const virtual = modules.map((module) => cluster.lab.vip(numberOf(module), family));
      for (const address of [...own, ...virtual]) {
        await cluster.ask(`ping -c 3 -i 0.2 -w 60 -M do -s 8000 ${address}`);
      }
    }
  }

  test('virtio serves, and takes 8,000-byte frames if the MTU is raised after the start', async () => {
    await startOn('eth0');
    await assertServes();
    await onBoth('ip link set eth0 mtu 9000');
    await assertJumboFramesArrive();
  });

  test('virtio takes 8,000-byte frames if the MTU is raised before the start', async () => {
    await startOn('eth0', 'ip link set eth0 mtu 9000');
    await assertJumboFramesArrive();
  });

  test('native XDP serves on virtio if it is asked for, and gives way to 8,000-byte frames and to a bond', async () => {
    await install('invisible', ' hook="xdp-native"');
    try {
      await startOn('eth0');
      for (const link of await onBoth('ip link show eth0')) assert.match(link, / xdp /);
      await assertServes();
      await onBoth('ip link set eth0 mtu 9000');
      await assertJumboFramesArrive();
      for (const link of await onBoth('ip link show eth0')) assert.match(link, / mtu 9000 qdisc /);

      await order('stop');
      await startOn('front', bond);
      // With native XDP, the bond would refuse this member.
      await onBoth('ip link set eth3 master front');
    } finally {
      await order('stop');
      await install('invisible');
    }
  });

  test('e1000 serves', async () => {
    await startOn('eth3');
    await assertServes();
  });

  test('a bond accepts an unlike member, and serves through either', async () => {
    await startOn('front', bond);
    await onBoth('ip link set eth3 master front');
    await assertServes();
    await onBoth('ip link set front type bond active_slave eth3');
    await assertServes();
  });

  test('a bridge serves', async () => {
    await startOn('front', 'ip link add front type bridge; ip link set eth0 master front up');
    await assertServes();
  });

  test('a VLAN serves', async () => {
    const trunk = `tc qdisc add dev tap0 clsact
      for way in ingress egress; do tc filter add dev tap0 $way bpf direct-action object "$0" section tc/$way; done`;
    const object = compileBpf('trunk', cluster.lab.dir);
    await cluster.onBoth(({ host }) => host.exec(['sh', '-ec', trunk, object]));
    await startOn('front', 'ip link set eth0 up; ip link add front link eth0 type vlan id 7');
    await assertServes();
  });
});
