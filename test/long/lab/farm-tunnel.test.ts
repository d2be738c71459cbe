/** Tests what a farm does and reports when its tunnel fails. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allBut, everyone, patientSite, RoutedFarm } from '../../support/lab/routed-farm.ts';
import { eventually, everybody, onAll, skip } from '../../support/lab/support.ts';

const unharmed = { broken: 0, displaced: 0, orphans: 0 };

test('a tunnel that fails is reported, and keeps a server out', {
  skip,
  timeout: 300_000,
}, async (t) => {
  const farm = await RoutedFarm.up({ ...patientSite, lab: { lans: 2 } });
  const { lab, cluster } = farm;
  t.after(() => lab.down());
  const s4 = lab.host('s4');
  const drop = (match: string) =>
    s4.exec([
      'nft',
      `flush ruleset; table inet fw { chain in { type filter hook input priority 0; udp dport 4801 ${match} drop; }; }`,
    ]);
  const said = async (command: string) =>
    (await s4.exec(['sh', '-c', `holdfast ${command} web`], { check: false })).stdout;
  const alerted = (name: string, text: RegExp) =>
    eventually(`${text} on ${name}`, async () => {
      const { alerts } = await farm.agent(name).status();
      return text.test(alerts.find(({ id }) => id === 'module.web.tunnel')?.message ?? '') || null;
    });
  const judged = (wanted: string) =>
    cluster.until(wanted, (all) =>
      all.every(({ modules }) => modules[0]?.protection?.verdict === wanted),
    );
  await onAll(allBut('s4'), (name) => farm.join(name));
  await farm.settled(allBut('s4'));

  const harm = await farm.harmOf(
    async () => {
      await drop('');
      await farm.join('s4');
      await alerted('s4', /HF-TUNNEL-001.* s1 .* s2 .* s3 .* port 4801/);
      assert.equal((await farm.agent('s4').module('web')).farm?.serving, false, 's4 has joined');
      assert.match(await said('why'), /HF-TUNNEL-001/);
      await judged('atRisk');
      await drop('meta length > 1400');
      await alerted('s4', /HF-TUNNEL-002.* 1500 bytes/);
    },
    async () => {
      await s4.exec(['nft', 'flush ruleset']);
      await said('risk list');
      await farm.settled(everyone);
      await judged('protected');
    },
    async () => {
      // The second network takes over, so that every client is still answered.
      await drop(`ip daddr ${s4.address()}`);
      await alerted('s1', /HF-TUNNEL-001.* s4 /);
      await judged('atRisk');
      assert.match(await said('risk list'), /insert rule inet fw in .* udp dport 4801 accept/);
    },
    async () => {
      await s4.exec(['sh', '-ec', 'nft flush ruleset; ip link del holdfast-v4801']);
      await onAll(everyone, (name) => alerted(name, /^$/));
    },
    async () => {
      // A second farm shares the device, and leaves it to the first.
      const second = { server: lab.vip(2), port: 7001 };
      await farm.install('www', [second.server], second.port);
      await cluster.startModule('www');
      await farm.routing.routed(second.server, everyone);
      const load = await lab.load({ kind: 'udp', ...second, count: 100 });
      await everybody(load);
      await load.stop();
      await onAll(everyone, (name) => farm.agent(name).command('www', 'stop'));
    },
  );
  assert.deepEqual(harm, unharmed);

  await farm.agent('s4').command('web', 'stop');
  assert.doesNotMatch((await s4.exec(['ip', 'link'])).stdout, /holdfast-v/);
});
