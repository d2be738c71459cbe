/** Tests mirrors whose secondary acknowledges changes, but cannot get them onto its data disk. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const live = { skip, timeout: 240_000 };
/** The file system that holds the image of the data disk. While it is frozen, only the page cache takes writes. */
const below = '/run/below';

async function mount({ lab }: Pair, host: Host): Promise<void> {
  const script = `
    disk() { truncate -s $3 $1; mkfs.ext4 -q $1; mkdir -p $2; mount -o loop,noinit_itable $1 $2; }
    disk ${join(lab.dir, `${host.name}.ext4`)} ${below} 200M
    disk ${below}/image ${dir} 150M`;
  await host.exec(['sh', '-ec', script], { timeoutMs: 60_000 });
}

/** Holds up the secondary's disk, writes to the primary, and releases the disk after `meanwhile`. */
async function withBacklog(
  primary: Host,
  secondary: Host,
  mib: number,
  meanwhile: () => Promise<void>,
): Promise<void> {
  await secondary.exec(['fsfreeze', '--freeze', below]);
  try {
    await primary.exec([
      'dd',
      'if=/dev/zero',
      `of=${dir}/bulk`,
      'bs=1M',
      `count=${mib}`,
      'conv=fsync',
    ]);
    await meanwhile();
  } finally {
    await secondary.exec(['fsfreeze', '--unfreeze', below]);
  }
}

async function untilWaiting(pair: Pair, host: Host, order: string): Promise<void> {
  const waits = async () => (await pair.story(host)).includes(`the ${order} waits`) || null;
  await eventually(`the ${order} to wait`, waits);
}

/** Asserts that the primary serves while an order waits, and that the order ends once the disk works again. */
async function assertWaits(pair: Pair, host: Host, order: 'swap' | 'stop'): Promise<void> {
  let ordered: Promise<string> | undefined;
  await withBacklog(pair.a, pair.b, 3, async () => {
    ordered = pair.cluster.cli(host, [order, module]);
    await untilWaiting(pair, host, order);
    assert.equal(await pair.shown(pair.a), 'PRIM Ready');
    await pair.a.exec(['sh', '-ec', `echo served >${dir}/note; sync ${dir}/note`]);
  });
  await ordered;
}

test(
  'a short backlog delays a swap or a stop, which a start cancels; a long one refuses a swap, and is a risk',
  live,
  async (t) => {
    const pair = await Pair.up({ arbiter: 'directory', mount });
    t.after(() => pair.down());
    const { a, b, cluster } = pair;
    await pair.ready();
    await assertWaits(pair, b, 'swap');
    await pair.becomes(b, 'PRIM Ready');
    await pair.becomes(a, 'SECOND Ready');

    let cancelled: Promise<void> | undefined;
    await withBacklog(b, a, 3, async () => {
      cancelled = assert.rejects(cluster.client(b).command(module, 'stop'), {
        code: 'HF-MIRROR-057',
      });
      await untilWaiting(pair, b, 'stop');
      await cluster.client(b).command(module, 'start');
    });
    await cancelled;
    assert.equal(await pair.shown(b), 'PRIM Ready');

    await withBacklog(b, a, 48, async () => {
      await assert.rejects(cluster.client(b).swap(module, true), { code: 'HF-MIRROR-055' });
      assert.equal(await pair.shown(b), 'PRIM Ready');
      await eventually('the risk', async () => {
        const { protection } = await cluster.client(b).module(module);
        return (
          protection?.risks.find(({ text }) => /s1 has an alert.*would be slow/.test(text)) ?? null
        );
      });
      assert.match(
        await cluster.cli(b, ['status', module]),
        /backlog +48.* delay a takeover by about/,
      );
    });
  },
);

test(
  'the primary of a manual mirror serves until the backlog is gone, and then stops',
  live,
  async (t) => {
    const lab = await Lab.up({ hosts: 2, clients: 0 });
    t.after(() => lab.down());
    const pair = Pair.of(lab, await LabCluster.start(lab));
    const { a, b, cluster } = pair;
    for (const host of [a, b]) await mount(pair, host);
    await cluster.install(module, 'test/fixtures/modules/lab_mirror', {});
    await cluster.cli(b, ['second', module]);
    await cluster.cli(a, ['prim', module]);
    await pair.settled();
    await assertWaits(pair, a, 'stop');
    assert.match(await pair.shown(a), /^STOP/);
  },
);
