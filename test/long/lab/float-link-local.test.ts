/** Tests a pair of IPv6 gateways, which hosts reach at the same link-local address on each network. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { eventually, patientTiming, skip } from '../../support/lab/support.ts';

test('fe80::1 floats on two networks', { skip, timeout: 120_000 }, async (t) => {
  const lab = await Lab.up({ hosts: 3, lans: 2, clients: 0 });
  t.after(() => lab.down());
  const [s1, s2, client] = [lab.host('s1'), lab.host('s2'), lab.host('s3')];
  const cluster = await LabCluster.start(lab, patientTiming, ['s1', 's2']);
  for (const host of [s1, s2]) {
    await host.spawn([toolPath(), 'serve', `name=${host.name}`, 'tcp=80']);
    // Docker gives its bridge the same address.
    const other = 'ip link add other up type bridge; ip address add fe80::1/64 dev other nodad';
    await host.exec(['sh', '-ec', other]);
  }
  const heldBy = async (name: string) => {
    for (const device of ['eth0', 'eth1']) {
      const get = ['curl', '-gsm1', '--noproxy', '*', `http://[fe80::1%25${device}]/`];
      await eventually(
        `${name} to answer on ${device}`,
        async () => (await client.exec(get, { check: false })).stdout.includes(name) || null,
      );
    }
  };

  await cluster.cli(s1, ['float', 'fe80::1/64@eth0', 'fe80::1%eth1', '--prefer', 's1']);
  await heldBy('s1');
  assert.match((await client.exec(['ip', 'neighbour', 'show', 'fe80::1'])).stdout, / router /);
  await cluster.until('the verdict "protected"', (all) =>
    all.every(({ modules }) => modules[0]?.protection?.verdict === 'protected'),
  );
  assert.match((await s2.exec(['ip', 'address', 'show', 'other'])).stdout, /fe80::1\/64/);
  await s1.power();
  await heldBy('s2');
});
