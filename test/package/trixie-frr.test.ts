/** Routed addresses with the FRR of Debian 13. test/long/lab/routes.test.ts uses that of Debian 12. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RoutedSite } from '../support/lab/routed-site.ts';
import { skip } from '../support/lab/support.ts';
import { trixieApplications as frrRoot } from './trixie-host.ts';

const only = (name: string) => ({ db: name, front: name, web: name, anycast: name });

test('the FRR of Debian 13 announces exactly what is offered', { skip, timeout: 240_000 }, () =>
  RoutedSite.run({ daemon: 'frr', frrRoot }, async (site) => {
    const { routing, pair } = site;
    const { a, b, cluster } = pair;
    // After a restart, FRR learns the addresses in another order.
    await routing.stopDaemon(a);
    await routing.startDaemon(a);
    await routing.established();
    await site.served({ front: 's1', web: 's1 s2', anycast: 's1 s2' });
    await site.alerted(a, '');

    for (const module of Object.keys(only('s1'))) await cluster.cli(a, ['stop', '-m', module]);
    await site.served(only('s2'));
    await site.alerted(b, '');
    const { stdout } = await a.exec(['ip', 'address']);
    for (const vip of [...site.vips('db'), ...site.vips('web'), ...site.vips('anycast')])
      assert.ok(!stdout.includes(` ${vip} `), stdout);
  }),
);
