/** Tests routed addresses with the real daemons, judged by clients behind the router. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { routeTiming } from '../../../src/core/network/route-fitness.ts';
import type { RoutingOptions } from '../../../src/lab/routing.ts';
import { RoutedSite } from '../../support/lab/routed-site.ts';
import { agentCommand, assertUnharmed, everybody, onAll, skip } from '../../support/lab/support.ts';

function scenario(
  title: string,
  options: RoutingOptions,
  act: (site: RoutedSite) => Promise<void>,
) {
  void test(title, { skip, timeout: 240_000 }, () => RoutedSite.run(options, act));
}

const shared = { web: 's1 s2', anycast: 's1 s2' };
const only = (name: string) => ({ db: name, front: name, web: name, anycast: name });

/** Waits until both servers judge the mirror, the float and the farm so. */
function judged({ pair }: RoutedSite, expected: RegExp): Promise<void> {
  return pair.cluster.until(`the verdict ${expected}`, (all) =>
    all
      .flatMap(({ modules }) => modules.filter(({ mode }) => mode !== 'light'))
      .every(({ protection }) => expected.test(JSON.stringify(protection))),
  );
}

for (const daemon of ['bird', 'frr'] as const) {
  scenario(`a firewall that drops BFD causes a warning: ${daemon}`, { daemon }, async (site) => {
    const { a, b } = site.pair;
    const chain = 'chain input { type filter hook input priority 0; udp dport 3784 drop; }';
    await site.routing.stopDaemon(b);
    await b.exec(['nft', `table inet bfd { ${chain}; }`]);
    await site.routing.startDaemon(b);
    await site.alerted(b, 'HF-ROUTE-013');
    await site.alerted(a, '');
    await site.served(shared);
    await b.exec(['nft', 'delete table inet bfd']);
    await site.alerted(b, '');
  });

  scenario(
    `clients leave a server that has lost its session: ${daemon}`,
    { daemon },
    async (site) => {
      const { routing, pair } = site;
      const { a, b, cluster } = pair;
      const lasting = await site.clients('keep', 'web');
      await onAll(lasting, everybody);
      await routing.birdc('disable "s1_*"');
      await site.served(only('s2'));
      await site.alerted(a, 'HF-ROUTE-004');
      await pair.becomes(a, 'SECOND Ready');
      await judged(site, /atRisk.*HF-ROUTE-004/);
      await assert.rejects(cluster.cli(b, ['swap', '-m', 'db']), /no steady BGP session/);
      assert.match(await cluster.cli(a, ['why', 'front']), /lacks a steady BGP session/);

      await routing.birdc('enable "s1_*"');
      await site.served({ ...shared, db: 's2', front: 's1' });
      await onAll(lasting, everybody);
      for (const load of lasting) assertUnharmed(await load.stop(), await cluster.story());
      await onAll([a, b], (host) => site.alerted(host, ''));
      await judged(site, /"verdict":"protected"/);

      b.kill(/holdfastd/, 'SIGSTOP');
      await site.served(only('s1'));
    },
  );

  scenario(
    `restarts of the router and the daemon move nothing: ${daemon}`,
    { daemon },
    async (site) => {
      const { routing, pair } = site;
      const { a, b, lab } = pair;
      await site.movesNothing(async () => {
        await routing.stopDaemon(a);
        await site.alerted(a, 'HF-ROUTE-001');
        await routing.startDaemon(a);
        await site.alerted(a, '');
        await routing.stopDaemon(lab.router);
        await onAll([a, b], (host) => site.alerted(host, 'HF-ROUTE-004'));
        await delay(routeTiming.restartMs + 1000);
        await routing.startRouter();
        await site.served({ ...shared, db: 's1', front: 's1' });
      });
      routing.signal(a, 'SIGSTOP');
      await site.alerted(a, 'HF-ROUTE-002');
      await site.served(only('s2'));
    },
  );
}

scenario('one of two uplinks suffices, in each address family', { uplinks: 2 }, async (site) => {
  const { routing, pair } = site;
  const { a, b, cluster } = pair;
  await site.alerted(a, 'HF-ROUTE-009', ['web']);
  await site.movesNothing(async () => {
    await routing.birdc('disable "s1_lan0_*"');
    await site.alerted(a, 'HF-ROUTE-006', ['db', 'front']);
    await delay(routeTiming.graceMs + 1000);
    await site.served({ db: 's1', front: 's1' });
  });
  await routing.birdc('disable s1_lan1_v6');
  await site.served({ db: 's2', front: 's2' });

  // Neither a new agent nor a new start lets the preferred server take the addresses back.
  const clients = await site.clients('keep', 'front');
  await onAll(clients, everybody);
  a.kill(agentCommand);
  await site.alerted(a, 'HF-ROUTE-004');
  await cluster.client(a).command('front', 'stopstart');
  await delay(routeTiming.graceMs);
  await onAll(clients, everybody);
  for (const load of clients) assertUnharmed(await load.stop(), await cluster.story());

  // The last server does what it can.
  await b.power();
  for (const module of ['db', 'front'] as const)
    await routing.routed(site.vips(module)[0] ?? '', ['s1']);
});

scenario('planned moves do not leave clients without a route', {}, async (site) => {
  const { a, b, cluster } = site.pair;
  await site.routing.stopDaemon(b);
  await site.alerted(b, 'HF-ROUTE-001');
  await assert.rejects(cluster.cli(a, ['swap', '-m', 'db']), /no steady BGP session/);
  await site.served(only('s1'));
  await cluster.cli(a, ['farm', 'drain', 's1', '-m', 'web']);
  const clients = await site.clients('tcp', 'web');
  await onAll(clients, (load) => load.until(({ servers }) => (servers['s2'] ?? 0) > 80, 20_000));
  for (const vip of site.vips('web')) await site.routing.routed(vip, ['s1']);
});

scenario('wrong lines are reported: bird', {}, async (site) => {
  const { a, b } = site.pair;
  const lines = new Map([a, b].map((host) => [host, host.readFile('/etc/bird/bird.conf')]));
  for (const [host, right, wrong, code] of [
    [a, '"holdfast0"', '"holdfast1"', 'HF-ROUTE-007'],
    [b, 'export all; next', 'export none; next', 'HF-ROUTE-005'],
    [b, 'interface "holdfast0"', 'disabled', 'HF-ROUTE-005'],
    [b, 'protocol bgp holdfast_', 'protocol bgp storage_', 'HF-ROUTE-003'],
    [
      b,
      'protocol bfd holdfast',
      'protocol static { ipv4 { table holdfast_v4; }; route 192.0.2.1/32 blackhole; } $&',
      'HF-ROUTE-008',
    ],
  ] as const) {
    for (const [text, expected] of [
      [wrong, code],
      [right, ''],
    ] as const) {
      host.writeFile('/etc/bird/bird.conf', lines.get(host)?.replaceAll(right, text) ?? '');
      await host.exec(['birdc', 'configure']);
      await site.alerted(host, expected, ['db']);
    }
  }
});

scenario('wrong lines are reported: frr', { daemon: 'frr' }, async (site) => {
  const { a, b } = site.pair;
  const family = ['configure', 'router bgp', 'address-family ipv4 unicast'];
  for (const [host, line, code] of [
    [a, 'neighbor 10.50.1.254 route-map holdfast-in out', 'HF-ROUTE-007'],
    [b, 'no neighbor 10.50.2.254 route-map holdfast-out out', 'HF-ROUTE-005'],
    [b, 'neighbor 10.50.2.254 route-map holdfast-out out', ''],
    [b, 'no redistribute connected', 'HF-ROUTE-005'],
  ] as const) {
    await host.exec(['vtysh', ...[...family, line].flatMap((one) => ['-c', one])]);
    await site.alerted(host, code, ['db']);
  }
  b.kill(/^\S*zebra/, 'SIGSTOP');
  await site.alerted(b, 'HF-ROUTE-002');
});

scenario('an address in the subnet of a server is a risk', {}, async ({ pair: { b, cluster } }) => {
  await b.exec(['ip', 'address', 'add', '192.0.2.200/24', 'dev', 'eth0']);
  assert.match(await cluster.cli(b, ['risk', 'list', 'db']), /HF-ROUTE-012/);
  await cluster.cli(b, ['risk', 'accept', 'HF-ROUTE-012', 'db']);
});
