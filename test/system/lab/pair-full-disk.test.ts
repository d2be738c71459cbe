/** Fills the data disks of an automatic mirror. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { mountDisk } from '../../support/lab/rows/disks.ts';
import { eventually, skip } from '../../support/lab/support.ts';

test('a full primary alerts, and hands over only to a server with room', {
  skip,
  timeout: 240_000,
}, async (t) => {
  const pair = await Pair.up({ mount: mountDisk });
  t.after(() => pair.down());
  const { a, b } = pair;
  await pair.ready();
  const fill = (host: Host) =>
    host.exec(
      ['sh', '-c', 'for n in 1 2 3; do cat /dev/zero >>/run/disk/ballast; sync -f /run/disk; done'],
      { check: false },
    );
  const free = (host: Host) => host.exec(['rm', '/run/disk/ballast']);
  const write = async (host: Host) =>
    (
      await pair.sh(
        host,
        `dd if=/dev/zero of=${dir}/more bs=64k count=16 conv=fsync 2>&1; rm -f ${dir}/more`,
      )
    ).stdout;
  const alerts = (host: Host, isOn: boolean) =>
    eventually(`the alert to be ${isOn ? 'on' : 'off'}`, async () => {
      const { alerts } = await pair.cluster.client(host).status();
      return alerts.some(({ id }) => id === `module.${module}.full`) === isOn ? true : null;
    });

  await fill(a);
  await b.exec([
    'sh',
    '-c',
    'fallocate -l $(($(stat -f -c "%a * %S" /run/disk) - 4000000)) /run/disk/ballast',
  ]);
  assert.match(await write(a), /No space left/);
  await alerts(a, true);
  await delay(8000);
  assert.equal((await pair.status(a)).state, 'PRIM', 'both disks are almost equally full');

  await free(b);
  await pair.becomes(b, 'PRIM Ready');
  assert.doesNotMatch(await write(b), /No space left/);
  await assert.rejects(pair.cluster.client(b).swap(module, true), /it has a full disk/);

  await free(a);
  await alerts(a, false);
  await pair.settled();
  await pair.cluster.client(b).swap(module, true);
  assert.doesNotMatch(await write(a), /No space left/);
});
