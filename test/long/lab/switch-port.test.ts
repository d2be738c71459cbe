/** Tests switch ports that fail with their links up, under the clients of every kind of module. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { AllKinds, kinds, type Layout, portAlerts } from '../../support/lab/all-kinds.ts';
import { eventually, onAll, skip } from '../../support/lab/support.ts';

const [dead, partition, suspect] = ['HF-AGENT-120', 'HF-AGENT-121', 'HF-AGENT-122'];

function scenario(title: string, layout: Layout, act: (site: AllKinds) => Promise<void>): void {
  void test(title, { skip, timeout: 240_000 }, async () => {
    const site = await AllKinds.up(layout);
    try {
      await act(site);
    } finally {
      await site.pair.down();
    }
  });
}

/** Waits until every module on these servers has the alert, and none of them is protected. */
function alerted({ pair }: AllKinds, code: string, ...hosts: Host[]): Promise<void> {
  return pair.cluster.until(
    code,
    (all) =>
      all.every(
        (status) =>
          portAlerts(status).filter((one) => one === code).length === kinds.length &&
          status.modules.every(({ protection }) => protection?.verdict !== 'protected'),
      ),
    hosts,
  );
}

/** Checks that no client changes its server during an action. */
async function movesNothing(site: AllKinds, act: () => Promise<unknown>): Promise<void> {
  await onAll([...site.loads.values()], (load) => load.mark('quiet'));
  await act();
  await site.served();
  for (const [kind, load] of site.loads) assert.equal((await load.stats()).moves, 0, kind);
}

async function handsOver(site: AllKinds, fail: (host: Host) => Promise<unknown>): Promise<Host> {
  const { active, standby } = await site.gather();
  const writer = await site.pair.writer(active, active.name);
  await fail(active);
  await alerted(site, dead, active);
  await site.served();
  await site.pair.assertWritten(standby, writer.last(), active.name);
  return active;
}

const usual: Layout = { thirdParty: 'gateway', shares: 'heartbeats' };

scenario(
  'a dead gateway or switch moves nothing, and a flapping port once',
  usual,
  async (site) => {
    const { lab, a, b, cluster } = site.pair;
    for (const names of [['clients'], [a.name, b.name]]) {
      await movesNothing(site, async () => {
        for (const name of names) await lab.cutAll(name, 'both', 0);
        await alerted(site, suspect, a, b);
        await lab.heal();
        await site.whole();
      });
    }
    const victim = await handsOver(site, ({ name }) => lab.cutAll(name, 'both', 0));
    await movesNothing(site, async () => {
      await lab.heal();
      await delay(2000);
      await lab.cutAll(victim.name, 'both', 0);
      const started = async () => (await cluster.client(victim).status()).startedWallMs;
      const before = await started();
      victim.kill(/^\S*node \S*agent\.js/);
      await eventually(
        'a new agent',
        async () => (await started().catch(() => 0)) > before || null,
      );
      await alerted(site, dead, victim);
    });
  },
);

scenario('a firewall passes only ARP, and then a port cannot send', usual, async (site) => {
  const rules =
    'table inet shut { chain in { type filter hook input priority 0; iif eth0 drop; }; }';
  const victim = await handsOver(site, (host) => host.exec(['nft', rules]));
  await victim.exec(['nft', 'delete table inet shut']);
  await site.whole();
  await handsOver(site, ({ name }) => site.pair.lab.cutAll(name, 'to', 0));
});

scenario(
  'a port without heartbeats cannot receive, and an IPv6 router tells',
  { thirdParty: 'ipv6 next hop', shares: 'nothing' },
  async (site) => void (await handsOver(site, ({ name }) => site.pair.lab.cutAll(name, 'from', 0))),
);

scenario(
  'the port of the replication dies on each server, and the witness tells',
  { thirdParty: 'witness', shares: 'replication' },
  async (site) => {
    const { pair } = site;
    const { active, standby } = await site.gather();
    const writer = await pair.writer(active);
    await pair.lab.cutAll(standby.name, 'both', 0);
    await alerted(site, dead, standby);
    await pair.goesOn(writer);
    await pair.becomes(active, 'ALONE Ready');
    await site.served();
    await pair.lab.heal();
    await site.whole();
    await handsOver(site, ({ name }) => pair.lab.cutAll(name, 'both', 0));
  },
);

scenario(
  'without a third party, the mirror stays, and the floating address is served',
  { thirdParty: 'none', shares: 'heartbeats' },
  async (site) => {
    const { pair } = site;
    const { active, standby } = await site.gather();
    for (const [{ name }, way] of [
      [active, 'both'],
      [standby, 'from'],
    ] as const) {
      await pair.lab.cutAll(name, way, 0);
      await alerted(site, partition, active, standby);
      await site.served(['front']);
      assert.equal(await pair.shown(active), 'PRIM Ready');
      await pair.lab.heal();
      await site.whole();
      await site.served();
      const { modules } = await pair.cluster.client(standby).status();
      assert.ok(modules.some(({ float }) => float?.role === 'standby'));
    }
  },
);
