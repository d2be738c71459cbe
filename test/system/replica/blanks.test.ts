/** Tests files that read as zeros: holes, and blocks that were allocated but never written. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, type Side } from '../../support/replica/pair.ts';
import { closedAndEqual } from '../../support/replica/rows.ts';

describe('files without data', { skip: cannotRun, timeout: 240_000 }, () => {
  let ground: Ground;
  let duo: Duo;
  before(async () => {
    ground = await Ground.make();
    duo = await Duo.start(ground);
    const write = 'dd of=part bs=1M seek=3 conv=notrunc status=none';
    await duo.sh(duo.prim, `fallocate -l 64M room; fallocate -l 8M part; echo x | ${write}`);
    await duo.sh(
      duo.prim,
      'truncate -s 8M hole; truncate -s 4M mixed; fallocate -o 1M -l 1M mixed',
    );
    await duo.settled();
  });
  after(async () => {
    await duo.end();
    await ground.end();
  });

  /** Returns the space that the files use on a server's disk, in KiB. */
  const taken = async (side: Side): Promise<readonly number[]> => {
    const blocks = await duo.sh(side, 'sync .; stat -c %b room part hole mixed');
    return blocks
      .trim()
      .split('\n')
      .map((each) => Number(each) / 2);
  };
  const allocated = [65536, 8192, 0, 1024];

  for (const [name, before] of [
    ['after everything was compared', 'true'],
    ['after a first copy', 'find . -mindepth 1 -delete'],
  ] as const) {
    test(`allocated blocks are there ${name}`, async () => {
      assert.deepEqual(await taken(duo.prim), allocated);
      await duo.second.request('close');
      await duo.alone();
      await duo.sh(duo.second, before);
      await duo.openSecond({ fullsync: 1 });
      await duo.inSync();
      await duo.settled();
      assert.deepEqual(await taken(duo.second), allocated);
    });
  }

  test('a first copy sends no allocated blocks that readahead has brought into the cache', async () => {
    await duo.sh(
      duo.prim,
      'fallocate -l 200M image; dd if=/dev/urandom of=image bs=1M count=20 conv=notrunc,fsync status=none',
    );
    await duo.settled();
    await duo.second.request('close');
    await duo.alone();
    await duo.sh(duo.second, 'find . -mindepth 1 -delete');
    await duo.sh(duo.prim, 'head -c 100M image | cksum');
    await duo.openSecond({ fullsync: 1 });
    await duo.inSync();
    const sentMib = Number((await duo.prim.status()).all['resync_sent']) / 2 ** 20;
    assert.ok(sentMib >= 20 && sentMib < 40, `${sentMib} MiB were sent`);
  });

  test('a comparison reads no holes: at its pace it would take minutes', async () => {
    await duo.sh(duo.prim, 'truncate -s 64G sparse; echo end >>sparse');
    await duo.settled();
    const from = duo.prim.events.length;
    await duo.prim.request('verify');
    const { differences } = await duo.heard(duo.prim, 'verified', {}, from);
    assert.equal(differences, '0');
    await duo.sh(duo.prim, 'rm sparse');
    await closedAndEqual(duo);
  });
});
