/** A distant copy of a mirror with a volume. It is run by hand, like a manual mirror. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { mountDisk } from '../../support/lab/rows/disks.ts';
import { eventually, skip } from '../../support/lab/support.ts';
import { image, sh, volume, withVolume } from '../../support/lab/volume.ts';

test('a distant copy gets only the used blocks, and serves the files after a disaster', {
  skip,
  timeout: 240_000,
}, async (t) => {
  const lab = await Lab.up({ hosts: 3, lans: 1, clients: 1 });
  t.after(() => lab.down());
  const path = join(lab.dir, 'register');
  mkdirSync(path);
  writeFileSync(join(path, 'holdfast-register'), '');
  const cluster = await LabCluster.start(lab, { arbiter: { type: 'directory', path } });
  const pair = Pair.of(lab, cluster);
  const { a, b } = pair;
  const far = lab.host('s3');
  for (const host of cluster.hosts) await mountDisk(pair, host, '512M');
  const macros = { VIP4: lab.vip(1), VIP6: lab.vip(1, 6), TOOL: toolPath() };
  await cluster.install(module, 'test/fixtures/modules/lab_pair', (xml) =>
    withVolume(setMacros(xml, macros), '256m')
      .replace('<heart ', '<heart servers="s1 s2" ')
      .replace('</rfs>', '<distant node="s3" lan="net1"/></rfs>'),
  );
  await cluster.startModule(module, [a, b]);
  await cluster.client(a).prim(module, false);
  await pair.settled();
  const sum = await sh(a, `cd ${volume}; head -c 16M /dev/urandom >data; sync -f .; cksum data`);

  await cluster.client(far).second(module, 'plain');
  await pair.becomes(far, 'SECOND Ready');
  const replica = await eventually('the distant copy to have everything', async () => {
    const { replica } = await pair.status(a);
    const [copy] = replica?.distant ?? [];
    return copy?.inSync === true && copy.lagBytes === 0 ? replica : null;
  });
  const sentBytes = Number(replica.engine['distant0_sent']);
  t.diagnostic(`${sentBytes} bytes sent for 16 MiB in a volume of 256 MiB`);
  assert.ok(sentBytes > 16 << 20 && sentBytes < 48 << 20, `${sentBytes} bytes were sent`);
  assert.ok(Number(await sh(far, `echo $(($(stat -c '%b * %B' ${image})))`)) >= 256 << 20);

  await Promise.all([a.power(), b.power()]);
  await pair.becomes(far, 'SECOND Transient');
  await cluster.client(far).command(module, 'stop');
  await cluster.client(far).prim(module, false, true);
  await pair.becomes(far, 'ALONE Ready');
  assert.equal(await sh(far, `cd ${volume}; touch more; sync -f .; cksum data`), sum);
  await cluster.client(far).command(module, 'stop');
  assert.equal(
    await sh(far, `e2fsck -fn ${image} >/dev/null; touch ${volume}/plain; ls ${volume}`),
    'plain',
  );
});
