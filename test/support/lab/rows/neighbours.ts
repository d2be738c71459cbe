/**
 * Rows of the fault table about what other hosts believe: which server has the virtual IP, and what
 * a foreign host sends in the name of a server. The foreign host is that of the witness. The host
 * of the clients is the gateway of the servers.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { clusterKeys, loadKeys } from '../../../../src/cluster/certificates/pki.ts';
import type { Host } from '../../../../src/lab/host.ts';
import { pathsBelow } from '../../../../src/system/paths.ts';
import { packageRoot } from '../../../../src/system/version.ts';
import { module } from '../pair-support.ts';
import { eventually } from '../support.ts';
import { heartbeats } from './network.ts';
import type { Scenario } from './scenario.ts';
import type { World } from './world.ts';

const timeoutMs = 60_000;
const attack = join(packageRoot, 'dist/test/support/lab/heartbeat-attack.js');
const duplicate = (world: World) => `module.${module}.duplicate.${world.lab.vip(1)}`;
const gateway = (world: World) => `module.${module}.gateway.${world.lab.vip(1)}`;

/**
 * Announces to all hosts that addresses belong to this host's own MAC address, `count` times at
 * intervals of 100 ms.
 */
async function claims(host: Host, addrs: readonly string[], count = 1): Promise<void> {
  const script = `
    const { openLink } = await import('${join(packageRoot, 'dist/src/native/link.js')}');
    const link = openLink();
    for (let i = 0; i < ${count}; i++) {
      for (const addr of ${JSON.stringify(addrs)}) link.announce('eth0', addr, '${host.mac()}');
      await new Promise((done) => setTimeout(done, 100));
    }
    process.exit(0);`;
  await host.exec([process.execPath, '--input-type=module', '-e', script], { timeoutMs });
}

/**
 * Gives the virtual IP to another host, which announces it and answers for it until the fault is
 * over.
 */
async function foreignHost(world: World): Promise<Host> {
  const { primary } = world;
  const foreign = world.lab.host('wit');
  const change = (verb: 'add' | 'del', silent: 0 | 1) =>
    foreign.exec([
      'sh',
      '-c',
      // Its answers to echo requests would otherwise count as answers of the mirror.
      `sysctl -qw net.ipv4.icmp_echo_ignore_all=${silent}; ip addr ${verb} ${world.lab.vip(1)}/32 dev eth0`,
    ]);
  await change('add', 1);
  world.undo(async () => {
    await change('del', 0);
    await world.alerted(primary, duplicate(world), false);
  });
  await claims(foreign, [world.lab.vip(1)]);
  assert.match(await world.alerted(primary, duplicate(world)), new RegExp(foreign.mac()));
  return foreign;
}

async function insists(world: World): Promise<void> {
  const foreign = await foreignHost(world);
  const before = await world.announced(world.primary);
  const count = 150;
  await claims(foreign, [world.lab.vip(1)], count);
  const defended = (await world.announced(world.primary)) - before;
  // The primary defends its address at most every 10 s. Answers to the clients' own requests count
  // as well.
  assert.ok(defended >= 1 && defended < count / 10, `${defended} answers to ${count} claims`);
  await world.stays();
}

/** Makes the host of the clients the gateway of both servers. */
async function throughClients(world: World): Promise<Host> {
  const [space] = world.lab.clients;
  assert.ok(space !== undefined);
  const route = (verb: 'add' | 'del') =>
    Promise.all(
      [world.primary, world.secondary].map((host) =>
        host.exec(['ip', 'route', verb, 'default', 'via', space.address(), 'dev', 'eth0']),
      ),
    );
  await route('add');
  world.undo(() => route('del'));
  return space;
}

async function swap(world: World): Promise<void> {
  await world.pair.cluster.client(world.primary).swap(module, true);
  await world.pair.settled();
}

async function ignored(world: World): Promise<void> {
  const router = await throughClients(world);
  const ignore = (value: 0 | 1) =>
    router.exec(['sysctl', '-qw', `net.ipv4.conf.all.drop_gratuitous_arp=${value}`]);
  await ignore(1);
  world.undo(() => ignore(0));
  await swap(world);
  await world.moves();
}

/** Drops ARP packets that contradict the known entry, as a switch with ARP inspection does. */
async function locked(world: World): Promise<void> {
  const router = await throughClients(world);
  const rule = `arp saddr ip ${world.lab.vip(1)} arp saddr ether != ${world.primary.mac()} drop`;
  await router.exec([
    'nft',
    `table arp locked {\nchain input {\ntype filter hook input priority 0;\n${rule}\n}\n}`,
  ]);
  try {
    await swap(world);
    await world.alerted(world.secondary, gateway(world));
    await world.unserved(500);
  } finally {
    await router.exec(['nft', 'delete', 'table', 'arp', 'locked']);
  }
  await world.moves();
}

/**
 * Replays recorded heartbeats of the servers, sends forged ones, and announces false addresses to
 * the neighbours.
 */
async function forged(world: World): Promise<void> {
  const { primary, secondary } = world;
  const stranger = world.lab.host('wit');
  const { clusterId } = clusterKeys(loadKeys(pathsBelow(world.pair.a.path('/'))).secret);
  const { stdout } = await secondary.exec([process.execPath, attack, 'record', 'eth0', '60']);
  const before = await heartbeats(secondary, world, ['replayed']);
  const refused = await heartbeats(secondary, world, ['malformed', 'foreign', 'bad_mac']);
  const address = secondary.address();
  await stranger.exec([process.execPath, attack, 'replay', address], { input: stdout });
  await stranger.exec([process.execPath, attack, 'forge', address, clusterId]);
  world.undo(async () => {
    const hosts = [primary, secondary];
    await Promise.all(hosts.map((host) => host.forgetNeighbours('dev', 'eth0')));
    await world.alerted(primary, duplicate(world), false);
  });
  await claims(stranger, [world.lab.vip(1), primary.address(), address]);
  await eventually('what was forged to be counted', async () => {
    const replayed = await heartbeats(secondary, world, ['replayed']);
    const others = await heartbeats(secondary, world, ['malformed', 'foreign', 'bad_mac']);
    return replayed >= before + 20 && others >= refused + 60 ? true : null;
  });
  await world.alerted(primary, duplicate(world));
  await world.served(primary);
  await world.stays();
}

export const neighbourRows: readonly Scenario[] = [
  {
    row: 31,
    title: 'another host has the virtual IP, and says so',
    expected:
      'clients are cut off until the address is defended; an alert names the other host; nothing moves',
    act: async (world) => {
      await foreignHost(world);
      await world.served(world.primary);
      await world.stays();
    },
  },
  {
    row: 31,
    title: 'another host insists on the virtual IP, ten times a second for 15 s',
    expected:
      '**not survived**: clients go to the other host for as long as it insists; there is an alert, and the address is defended every 10 s',
    isLong: true,
    act: insists,
  },
  {
    row: 32,
    title: 'the clients’ router ignores gratuitous ARP; the service is swapped',
    expected: 'the router learns the new place from an ARP request that comes from the address',
    act: ignored,
  },
  {
    row: 32,
    title: 'the clients’ router drops all ARP that contradicts its entry; the service is swapped',
    expected:
      '**not survived**: there is an alert after 20 s, and no client is served until the router is repaired and has renewed its entry',
    isLong: true,
    act: locked,
  },
  {
    row: 33,
    title:
      'heartbeats are forged and replayed; a stranger claims the addresses of all on one network',
    expected:
      'they are refused and counted; the virtual IP is defended, with an alert; nothing moves',
    act: forged,
  },
];
