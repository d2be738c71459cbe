/** Runs a mirror through what it does differently on Linux 6.1, as listed in docs/internals/kernel.md. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { builtFile } from '../../src/native/load.ts';
import { assertSameOutcomes } from '../support/replica/posix-outcomes.ts';
import { GuestCluster } from './cluster.ts';
import { assertEqualCopies, startLedger } from './ledger.ts';
import type { Writer } from './writer.ts';

describe('a mirror on Linux 6.1', () => {
  let cluster: GuestCluster;
  let writer: Writer;
  const onPrimary = async (script: string): Promise<string> =>
    (await cluster.inSync('ledger')).primary.sh(`cd /srv/data; ${script}`);

  before(async () => {
    cluster = await GuestCluster.up();
    // The POSIX comparison goes to the limits of ext4, and XFS cannot hold its longest symbolic link.
    await cluster.guests[1].sh('umount /srv; mkfs.ext4 -qF /dev/vdc; mount /dev/vdc /srv');
    // A context for SELinux must do no harm under AppArmor.
    const context = 'context="system_u:object_r:var_t:s0"';
    writer = await startLedger(cluster, (xml) => xml.replace('<replicated ', `$&${context} `));
  });
  after(() => cluster?.lab.down());

  test('without tcx, the filter is attached to clsact, and returns after that was deleted', async () => {
    const isAttached = async (): Promise<boolean> =>
      (await onPrimary('tc filter show dev eth0 egress')).includes('farm_egress');
    assert.ok(await isAttached());
    await onPrimary('tc qdisc delete dev eth0 clsact');
    await cluster.until('the filter', isAttached);
    assert.deepEqual(await writer.lost(), []);
  });

  test('statx, copy_file_range and the hard link of an ordinary user work', async () => {
    const said = await onPrimary(`install -d -o nobody own; cd own
      setpriv --reuid=nobody sh -ec 'head -c 1M /dev/urandom >a; cp a b; cmp a b; ln b c'
      stat -c '%s %h' c`);
    assert.equal(said, '1048576 2');
    await assertEqualCopies(cluster);
  });

  test('a synchronous writer sees no error when the worker is killed', async () => {
    await onPrimary(`dd if=/dev/urandom of=synced bs=4k count=500 oflag=dsync &
      until [ -s synced ]; do sleep 0.1; done
      pkill -KILL --exact replica-worker
      kill -0 $! && wait $!`);
    await assertEqualCopies(cluster);
    assert.deepEqual(await writer.lost(), []);
  });

  test('with coarse timestamps, a change of the stopped secondary is still repaired', async () => {
    const { secondary } = await cluster.inSync('ledger');
    await secondary.sh(
      'holdfast stop ledger; echo stray 1<>/srv/data/synced; holdfast start ledger',
    );
    await assertEqualCopies(cluster);
  });

  test('a replicated directory behaves as a bare one', async (t) => {
    const { primary } = await cluster.inSync('ledger');
    await primary.copy(builtFile('replica_tool'), '/usr/bin/replica_tool');
    const outcomesIn = (folder: string) =>
      primary.sh(`mkdir ${folder}; replica_tool posix ${folder}`);
    const count = assertSameOutcomes(
      await outcomesIn('/srv/bare'),
      await outcomesIn('/srv/data/posix'),
    );
    t.diagnostic(`${count} outcomes`);
    await assertEqualCopies(cluster);
  });
});
