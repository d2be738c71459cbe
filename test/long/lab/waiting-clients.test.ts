/** Tests that clients which only wait learn that their connections are gone. All of them use IPv4 and IPv6. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { type WaitingClients, waitingClients } from '../../../src/lab/waiting.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { agentCommand, Farm, skip } from '../../support/lab/support.ts';

/** Many times as long as a list needs to reach the other server. */
const listedMs = 3000;

const vipsOf = (lab: Lab): string[] => [lab.vip(1), lab.vip(1, 6)];
const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script]);

/** Connects clients, and checks that nothing disturbs them while they are being listed. */
async function listed(host: Host, count = 2, port = 1080): Promise<WaitingClients> {
  const clients = await waitingClients(host, vipsOf(host.lab), port, count);
  assert.equal(await clients.told(listedMs), null);
  return clients;
}

/** Puts the host `far` behind the host `router`, whose firewall checks sequence numbers. */
async function route({ lab, a, b }: Pair): Promise<void> {
  const router = lab.host('router');
  await sh(
    router,
    `ip addr add 10.99.0.1/24 dev eth1; ip addr add fd00:99::1/64 dev eth1 nodad
     cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding
     nft 'table inet wall { chain through { type filter hook forward priority 0; ct state invalid drop; }; }'`,
  );
  await sh(
    lab.host('far'),
    `ip link set eth0 down; ip addr add 10.99.0.2/24 dev eth1; ip addr add fd00:99::2/64 dev eth1 nodad
     ip route add ${lab.vip(1)} via 10.99.0.1; ip route add ${lab.vip(1, 6)} via fd00:99::1 src fd00:99::2`,
  );
  const back = `ip route add 10.99.0.0/24 via ${router.address()}; ip route add fd00:99::/64 via ${router.address(0, 6)}`;
  for (const host of [a, b]) await sh(host, back);
}

describe('waiting clients', { skip, concurrency: 2, timeout: 400_000 }, () => {
  test('of an automatic mirror', { concurrency: 1 }, async (t) => {
    const pair = await Pair.up({ arbiter: 'directory', lans: 2, more: ['router', 'far'] });
    t.after(() => pair.down());
    const { lab, cluster, a, b } = pair;
    const near = lab.host('clients');
    await pair.ready();
    await route(pair);

    await t.test('are told behind a firewall, by a secondary with a new agent', async () => {
      const all = await Promise.all([listed(lab.host('far')), listed(near, 900)]);
      assert.equal(b.kill(agentCommand), 1);
      await pair.settled();
      await delay(listedMs);
      await a.power();
      for (const clients of all) assert.ok(await clients.told(), await pair.story(b));
    });

    await t.test('are told of a restart, and of a stop that no server follows', async () => {
      for (const verb of ['restart', 'stop'] as const) {
        await pair.becomes(b, 'ALONE Ready');
        const clients = await waitingClients(near, vipsOf(lab), 1080);
        await cluster.client(b).command(module, verb);
        assert.ok(await clients.told(), verb);
      }
    });
  });

  test('of a primary that loses its power are told by the new one', async (t) => {
    const pair = await Pair.up({ arbiter: 'directory' });
    t.after(() => pair.down());
    await pair.ready();
    const clients = await listed(pair.lab.host('clients'));
    await pair.a.power();
    await pair.becomes(pair.b, 'ALONE Ready');
    assert.ok(await clients.told(15_000), 'clients are still waiting');
  });

  test('of a manual mirror', { concurrency: 1 }, async (t) => {
    const lab = await Lab.up({ hosts: 2, clientAddresses: 1 });
    t.after(() => lab.down());
    const cluster = await LabCluster.start(lab);
    const pair = Pair.of(lab, cluster);
    const { a, b } = pair;
    const near = lab.host('clients');
    for (const host of [a, b]) await host.keep(dir);
    const macros = { VIP4: lab.vip(1), VIP6: lab.vip(1, 6), TOOL: toolPath() };
    await cluster.install(module, 'test/fixtures/modules/lab_pair', macros);
    const serve = async (host: Host, alone: boolean): Promise<void> => {
      await cluster.client(host).prim(module, alone);
      await sh(
        host,
        `ip addr add ${lab.vip(1)} dev eth0; ip addr add ${lab.vip(1, 6)} dev eth0 nodad preferred_lft 0`,
      );
      await near.forgetNeighbours('all');
    };
    await cluster.client(b).second(module, 'plain');
    await serve(a, false);
    await pair.settled();

    await t.test('are told by the same server when its power is back', async () => {
      const clients = await listed(near);
      await a.power();
      await pair.boot(a);
      await serve(a, true);
      assert.ok(await clients.told(), await pair.stories());
    });

    await t.test('are told by the other server once it has the address', async () => {
      await pair.settled();
      const clients = await listed(near);
      await a.power();
      await cluster.client(b).command(module, 'stop');
      await serve(b, true);
      assert.ok(await clients.told(), await pair.story(b));
    });
  });

  test('of a farm are told when their server stops, even if the application stays', async (t) => {
    const farm = await Farm.up({
      lab: { clientAddresses: 1 },
      modes: ['invisible'],
      on: ['s1'],
    });
    t.after(() => farm.down());
    const host = farm.host('s1');
    const port = farm.port('invisible', 'spread', 'tcp');
    const clients = await listed(farm.host('clients'), 2, port);
    await farm.members(['s1', 's2']);
    // Without this file, the stop script does not find the application.
    await sh(
      host,
      'find /var/lib/holdfast /run/holdfast -name "serve.*.pid" -print -delete | grep -q .',
    );
    await farm.members(['s2']);
    assert.ok(await clients.told(), 'clients are still waiting');
  });
});
