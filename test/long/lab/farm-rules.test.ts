/** Tests changes of the load-balancing rules while a farm serves clients. */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { alerted, calm, Traffic } from '../../support/lab/fault-support.ts';
import { assertUnharmed, eventually, everybody, Farm, skip } from '../../support/lab/support.ts';

const all = ['s1', 's2', 's3'];
const mode = 'invisible';

/**
 * Gives these servers a further port, which needs no new view. Just after the start of a farm, a
 * change can still be followed by two views with the same members, so a second change is tried then.
 */
async function addPort(farm: Farm, xml: string, names: readonly string[]): Promise<void> {
  for (const port of [9, 10]) {
    const epochs = await calm(farm, all);
    const more = xml.replace('<rule ', `<rule port="${port}" proto="tcp" filter="on_addr"/><rule `);
    for (const name of names) await farm.cluster.client(farm.host(name)).applyConfig(mode, more);
    if (names.length < all.length) await alerted(farm, 's1', /^peer\.1\.module\./);
    if ((await calm(farm, all))[mode] === epochs[mode]) return;
  }
  assert.fail(`both changes have led to new views\n${await farm.cluster.story()}`);
}

describe('other rules in a running farm', { skip, timeout: 240_000 }, () => {
  let farm: Farm;
  let byPort: string;
  let byAddress: string;
  before(async () => {
    farm = await Farm.up({ modes: [mode] });
    byPort = farm.host('s1').readFile(`/etc/holdfast/modules/${mode}/conf/userconfig.xml`);
    byAddress = byPort.replace(/(80" proto="tcp" filter=")on_port/, '$1on_addr');
    assert.notEqual(byAddress, byPort);
  });
  after(async () => farm?.down());
  afterEach(() => Traffic.stop());

  const apply = (name: string, xml: string) =>
    farm.cluster.client(farm.host(name)).applyConfig(mode, xml);
  const share = async (name: string) => (await farm.status(mode, name)).farm?.groups[0]?.buckets;
  const shared = () =>
    eventually('a third of the buckets on each server', async () =>
      (await Promise.all(all.map(share))).every((count = 0) => count >= 1365) ? true : null,
    );

  test('a further port on one server moves nothing', async () => {
    await calm(farm, all);
    const load = await farm.load('tcp', { mode, family: 4, service: 'sticky' });
    await everybody(load);
    await addPort(farm, byPort, ['s2']);
    await everybody(load);
    const stats = await load.stop();
    assertUnharmed(stats);
    assert.equal(stats.moves, 0, JSON.stringify(stats));
  });

  test('a server with another filter stays out and says why, until it has the same again', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 300 });
    await apply('s1', byAddress);
    await alerted(farm, 's1', /^module\.invisible\.rules$/);
    assert.match((await farm.status(mode, 's1')).why.join(), /s2 shares them by different rules/);
    assert.deepEqual(await Promise.all(all.map(share)), [0, 2048, 2048]);
    await traffic.healthy();
    await traffic.mark();

    await apply('s1', byPort);
    await alerted(farm, 's1', /\.rules$/, false);
    await shared();
    await traffic.healthy();
    await traffic.mark();
  });

  test('another filter on all servers, in turn or at once: no client is answered twice', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 300 });
    for (const name of all) await apply(name, byAddress);
    await shared();
    await traffic.healthy();
    await traffic.mark();
    await Promise.all(all.map((name) => apply(name, byPort)));
    await shared();
    await traffic.healthy();
    await traffic.mark();
  });
});

test('the first takeover after a change that moved nothing is reported', {
  skip,
  timeout: 120_000,
}, async (t) => {
  const farm = await Farm.up({ modes: [mode] });
  t.after(() => farm.down());
  const xml = farm.host('s1').readFile(`/etc/holdfast/modules/${mode}/conf/userconfig.xml`);
  await addPort(farm, xml, all);
  await farm.host('s3').power();
  await eventually('s1 to report the takeover', async () => {
    const said = await farm.cluster.cli(farm.host('s1'), ['why', mode]);
    return /s1 took over clients of s3 .* clients waited/.test(said) ? true : null;
  });
});
