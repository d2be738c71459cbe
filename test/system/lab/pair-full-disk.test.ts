/** Fills the data disks of an automatic mirror. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { mountDisk } from '../../support/lab/rows/disks.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const fill = (host: Host) =>
  host.exec(
    ['sh', '-c', 'for n in 1 2 3; do cat /dev/zero >>/run/disk/ballast; sync -f /run/disk; done'],
    { check: false },
  );
const free = (host: Host) => host.exec(['rm', '/run/disk/ballast']);

test('a full primary alerts, and hands over only to a server with room', {
  skip,
  timeout: 240_000,
}, async (t) => {
  const pair = await Pair.up({ mount: mountDisk });
  t.after(() => pair.down());
  const { a, b } = pair;
  await pair.ready();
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

test('a standby whose state is on a full disk does not lock out the server that returns', {
  skip,
  timeout: 240_000,
}, async (t) => {
  const state = '/var/lib/holdfast/modules';
  const mount = async (pair: Pair, host: Host) => {
    await mountDisk(pair, host, '512M');
    await host.exec(['mkdir', '-p', '/run/disk/state', state]);
    await host.exec(['mount', '--bind', '/run/disk/state', state]);
  };
  const pair = await Pair.up({ mount });
  t.after(() => pair.down());
  const { a, b } = pair;
  await pair.ready();
  const write = (host: Host, line: number) =>
    pair.sh(host, `echo ${line} >>${dir}/log && sync ${dir}/log && cat ${dir}/log`);
  await write(a, 1);
  await b.exec([
    'sh',
    '-c',
    'fallocate -l $(($(stat -f -c "%a * %S" /run/disk) - 4000000)) /run/disk/ballast',
  ]);
  await fill(b);
  await eventually('the standby to say that it would not take over', async () =>
    /would not take over.*is full/.test(await pair.story(b)) ? true : null,
  );
  await a.power();
  await eventually('the standby to leave the role alone', async () =>
    /not taking over.*is full/.test(await pair.story(b)) ? true : null,
  );
  await pair.boot(a);
  await pair.cluster.client(a).command(module, 'start');
  await eventually(
    'the former primary to serve',
    async () => (/^(PRIM|ALONE) Ready/.test(await pair.shown(a)) ? true : null),
    60_000,
  ).catch(async (cause) => {
    throw new Error(await pair.stories(), { cause });
  });
  assert.equal((await write(a, 2)).stdout, '1\n2\n');

  await free(b);
  await pair.settled();
  await a.power();
  await pair.becomes(b, 'ALONE Ready');
  assert.equal((await write(b, 3)).stdout, '1\n2\n3\n');
});
