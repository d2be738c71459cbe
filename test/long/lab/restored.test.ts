/**
 * Tests a server that is restored from a snapshot while both are off, and starts first. The operator
 * runs exactly the commands that the alert gives.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { ReplicaClient } from '../../../src/native/replica.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { assertSame } from '../../support/lab/replica-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';
import { watermarksIn } from '../../support/replica/watermarks.ts';

const diskOf = (host: Host): string => join(host.lab.dir, 'disks', host.name);

async function mountImage(host: Host): Promise<void> {
  const image = join(diskOf(host), 'data.img');
  if (!existsSync(image)) execFileSync('mkfs.ext4', ['-q', image, '64M']);
  await host.exec(['mkdir', '-p', dir]);
  await host.exec(['mount', '-o', 'loop', image, dir]);
  // It is not replicated, so its time would differ.
  await host.exec(['rm', '-df', `${dir}/lost+found`]);
}

async function boot(pair: Pair, host: Host): Promise<void> {
  await host.boot();
  await mountImage(host);
  await pair.cluster.startAgent(host);
}

const cli = (pair: Pair, host: Host, command: string) =>
  pair.cluster.cli(host, [...command.split(' '), '-m', module]);
const write = (host: Host, text: string) =>
  host.exec(['sh', '-ec', `cd ${dir}; printf ${text} | tee orders >${text}; sync orders ${text}`]);
const has = (host: Host, text: string) =>
  eventually(`${host.name} to have "${text}"`, async () =>
    host.readFile(`${dir}/orders`) === text ? true : null,
  );

/** Takes a snapshot of a running server between two writes, cuts all power, and boots the snapshot. */
async function goBack(pair: Pair, host: Host, between?: () => Promise<void>): Promise<void> {
  const saved = join(pair.lab.dir, 'snapshot');
  await write(pair.a, 'old');
  const { worker = '', root_fds: root = '' } = (await pair.status(host)).replica?.engine ?? {};
  const beneath = `/proc/${worker}/fd/${root}/`;
  await host.exec(['fsfreeze', '-f', beneath]);
  try {
    execFileSync('cp', ['-a', '--sparse=always', diskOf(host), saved]);
  } finally {
    await host.exec(['fsfreeze', '-u', beneath]);
  }
  await between?.();
  await write(pair.a, 'new');
  // The agent's copy of the status may be a second old.
  const engine = await ReplicaClient.connect(pair.a.path(`/run/holdfast/replica/${module}.sock`));
  const { last } = await engine.status().finally(() => engine.close());
  await eventually('the watermark to arrive', async () =>
    watermarksIn(pair.b.path(`/var/lib/holdfast/modules/${module}/replica`)).shared >= last
      ? true
      : null,
  );
  await Promise.all([pair.a.power(), pair.b.power()]);
  rmSync(diskOf(host), { recursive: true });
  renameSync(saved, diskOf(host));
  await boot(pair, host);
}

/** Waits for the alert, checks both copies, and follows the alert's advice for keeping one of them. */
async function choose(pair: Pair, restored: Host, kept: Host, code: string): Promise<void> {
  const intact = restored === pair.a ? pair.b : pair.a;
  const alertOf = async (host: Host) => {
    const { alerts } = await pair.cluster.client(host).status();
    return alerts.find(({ id }) => id === `module.${module}.apart`) ?? null;
  };
  const { severity, message } = await eventually('the alert', () => alertOf(restored));
  assert.equal(severity, 'critical');
  assert.ok(message.includes(code), message);
  // The other server repeats it.
  assert.doesNotMatch(message, /\bhere\b|this server/);
  // A server that refuses an old epoch learns nothing about the other's data.
  if (code !== 'HF-MIRROR-062') {
    const other = await eventually('the alert of the other server', () => alertOf(intact));
    assert.match(other.message, /HF-MIRROR-064/);
  }
  await has(intact, 'new');
  await has(restored, 'since');

  const [common = '', newer = '', older = ''] = message.split('To keep the data of ');
  const advice = common + (kept === intact ? newer : older);
  for (const [, command = '', name = ''] of advice.matchAll(/`holdfast ([^`]+)` on (\w+)/g)) {
    const hosts = name === 'both' ? [restored, intact] : [pair.lab.host(name)];
    const words = command.replace('primforce', 'primforce --yes').split(' ');
    for (const host of hosts) await pair.cluster.cli(host, words);
  }
  await pair.settled();
  await has(kept, kept === intact ? 'new' : 'since');
  await assertSame(pair.a.path(dir), pair.b.path(dir));
  for (const host of [restored, intact]) assert.equal(await alertOf(host), null);
}

describe('a restored server that starts first', { skip, timeout: 900_000 }, () => {
  for (const [role, keeps] of [
    ['primary', 'newer'],
    ['secondary', 'restored'],
  ] as const) {
    test(`the ${role} of an automatic mirror: the ${keeps} copy is kept`, async (t) => {
      const pair = await Pair.up({
        arbiter: 'directory',
        mount: (_, host) => mountImage(host),
        // A false suspicion would begin new epochs, and the restored server would then wait.
        edit: (xml) => xml.replace('%TIMING%', 'vm'),
      });
      t.after(() => pair.down());
      await pair.ready();
      const [restored, intact] = role === 'primary' ? [pair.a, pair.b] : [pair.b, pair.a];
      await goBack(pair, restored);
      await pair.becomes(restored, 'ALONE Ready', 60_000);
      await write(restored, 'since');
      await boot(pair, intact);
      await choose(pair, restored, keeps === 'newer' ? intact : restored, 'HF-MIRROR-060');
    });
  }

  // After a restart, the restored server uses an epoch again. After several, its epoch is too old.
  for (const [restarts, keeps, code] of [
    [1, 'newer', 'HF-MIRROR-061'],
    [3, 'restored', 'HF-MIRROR-062'],
  ] as const) {
    test(`the primary of a manual mirror: the ${keeps} copy is kept`, async (t) => {
      const lab = await Lab.up({ hosts: 2, clients: 0 });
      t.after(() => lab.down());
      const pair = Pair.of(lab, await LabCluster.start(lab));
      const { a, b } = pair;
      for (const host of [a, b]) await mountImage(host);
      await pair.cluster.install(module, 'test/fixtures/modules/lab_mirror', {});
      await cli(pair, b, 'second');
      await cli(pair, a, 'prim');
      await goBack(pair, a, async () => {
        for (let i = 0; i < restarts; i++) {
          await cli(pair, a, 'stop');
          await cli(pair, a, 'prim');
        }
      });
      await cli(pair, a, 'prim --alone');
      await write(a, 'since');
      await boot(pair, b);
      await cli(pair, b, 'second');
      await choose(pair, a, keeps === 'newer' ? b : a, code);
    });
  }
});
