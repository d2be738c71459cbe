/** Tests which of 1,000 connections survive when a router with ECMP spreads them anew. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allBut, everyone, patientSite, RoutedFarm } from '../../support/lab/routed-farm.ts';
import { onAll, skip } from '../../support/lab/support.ts';

for (const daemon of ['bird', 'frr'] as const) {
  const name = `with ${daemon}, only the connections of a dead server break`;
  test(name, { skip, timeout: 300_000 }, async (t) => {
    const farm = await RoutedFarm.up({
      ...patientSite,
      daemon,
      lab: { offloads: daemon === 'frr' },
    });
    t.after(() => farm.lab.down());
    await onAll(allBut('s4'), (server) => farm.join(server));
    await farm.settled(allBut('s4'));
    const { 'power pull': pull, ...harmless } = farm.events;
    const replaceAgent = () => farm.cluster.cli(farm.lab.host('s2'), ['upgrade', 'agent']);
    const none = await farm.harmOf(...Object.values(harmless), replaceAgent);
    assert.deepEqual(none, { broken: 0, displaced: 0, orphans: 0 });

    await farm.settled(everyone);
    const { orphans, ...harm } = await farm.harmOf(pull);
    assert.ok(orphans > 0);
    assert.deepEqual(harm, { broken: orphans, displaced: 0 });
  });
}
