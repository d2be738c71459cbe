/** Cuts the power of a mirror's servers under a writing client. Their disks forget everything that was not flushed. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { GuestCluster, type Roles } from './cluster.ts';
import { compileLibrary } from './compile.ts';
import { type Guest, journalFolder } from './guest.ts';
import { assertEqualCopies, startLedger } from './ledger.ts';
import type { Writer } from './writer.ts';

describe('power cuts on disks that forget', () => {
  let cluster: GuestCluster;
  let writer: Writer;
  let cuts = 0;

  before(async () => {
    cluster = await GuestCluster.up();
    // Changes that overflow the ring need a resync, and the limit makes it last long enough to be interrupted.
    // With a smaller ring, the resync would leave no gaps in the journal.
    writer = await startLedger(cluster, (xml) =>
      xml.replace('<rfs ', '<rfs ring="16m" reiallowedbw="1024" '),
    );
  });
  after(() => cluster?.lab.down());

  async function cut(...guests: readonly Guest[]): Promise<void> {
    await Promise.all(guests.map((guest) => guest.cutPower()));
    cuts++;
  }

  const assertNothingLost = async (): Promise<void> => assert.deepEqual(await writer.lost(), []);

  /** Boots both, but lets only one reach the networks until it serves from its own disks. Returns what is lost. */
  async function returnWithout(late: Guest): Promise<string[]> {
    await cluster.lab.cutAll(late.name);
    await cluster.onBoth((guest) => guest.boot());
    try {
      return await writer.lost();
    } finally {
      await cluster.lab.heal();
    }
  }

  /**
   * In the state folder, the watermarks that follow an acknowledgement flush the journal's disk too. A missing flush
   * of the journal therefore shows reliably only on a disk of its own.
   */
  async function moveJournals(): Promise<void> {
    const { primary, secondary } = await cluster.inSync('ledger');
    for (const guest of [secondary, primary]) {
      const { agent } = guest;
      const xml = await guest.sh('cat /etc/holdfast/modules/ledger/conf/userconfig.xml');
      if (xml.includes(journalFolder)) continue;
      await guest.mountJournalDisk();
      await agent.command('ledger', 'stop');
      await cluster.until('the stop', async () => (await agent.module('ledger')).state === 'STOP');
      await agent.applyConfig(
        'ledger',
        xml.replace('<rfs ', `<rfs journaldir="${journalFolder}" `),
      );
      await agent.command('ledger', 'start');
      await cluster.inSync('ledger');
      assert.match(await guest.sh(`ls ${journalFolder}`), /^holdfast-journal-/);
    }
  }

  const scenarios: Record<string, (roles: Roles) => Promise<void>> = {
    async 'the secondary, and then both during its resync'({ primary, secondary }) {
      const firstBlock = 'head -c 4096 /srv/data/bulk | cksum';
      await cut(secondary);
      await primary.sh(
        'dd if=/dev/urandom of=/srv/data/bulk bs=1M count=24 conv=notrunc,fsync; sync /srv/data',
      );
      const [head, whole] = [
        await primary.sh(firstBlock),
        await primary.sh('cksum /srv/data/bulk'),
      ];
      await Promise.all([assertNothingLost(), secondary.boot()]);
      await cluster.until(
        'the resync to write',
        async () => (await secondary.sh(firstBlock)) === head,
      );
      assert.notEqual((await secondary.agent.module('ledger')).pair?.copy, 'inSync');
      await cut(primary, secondary);
      await cluster.onBoth((guest) => guest.boot());
      assert.equal(await primary.sh('cksum /srv/data/bulk'), whole);
    },
    async 'the primary'({ primary }) {
      await cut(primary);
      await Promise.all([assertNothingLost(), primary.boot()]);
    },
    async 'both, and the secondary returns first'({ primary, secondary }) {
      await cut(primary, secondary);
      assert.deepEqual(await returnWithout(primary), []);
    },
    async 'both, and the primary returns first'({ primary, secondary }) {
      await cut(primary, secondary);
      assert.deepEqual(await returnWithout(secondary), []);
    },
  };

  for (const ownDisk of [false, true]) {
    const place = ownDisk ? 'on its own disk' : 'in the state folder';
    for (const [title, scenario] of Object.entries(scenarios)) {
      for (const fileSystem of ['ext4', 'xfs']) {
        test(`journal ${place}, primary on ${fileSystem}: ${title}`, async (t) => {
          if (ownDisk) await moveJournals();
          const { primary } = await cluster.inSync('ledger');
          if (primary.fileSystem !== fileSystem) await primary.agent.swap('ledger', true);
          const roles = await cluster.inSync('ledger');
          assert.equal(roles.primary.fileSystem, fileSystem);
          await writer.justAcknowledged();
          await scenario(roles);
          await assertEqualCopies(cluster);
          await assertNothingLost();
          t.diagnostic(
            `${cuts} cuts so far have lost none of ${writer.acknowledged.length} acknowledged writes`,
          );
        });
      }
    }
  }

  test('a planted bug is found: the secondary does not flush its journal', async (t) => {
    await moveJournals();
    const library = compileLibrary('unflushed', cluster.lab.dir);
    await cluster.onBoth(async (guest) => {
      await guest.copy(library, '/opt/unflushed.so');
      await guest.sh('echo /opt/unflushed.so >/etc/ld.so.preload; sync');
    });
    await (await cluster.inSync('ledger')).secondary.agent.command('ledger', 'stopstart');
    let lost: string[] = [];
    // A checkpoint or a commit of the file system just before the cut saves the writes by chance.
    for (let attempt = 0; attempt < 5 && lost.length === 0; attempt++) {
      const { primary, secondary } = await cluster.inSync('ledger');
      await writer.justAcknowledged();
      await cut(primary, secondary);
      lost = await returnWithout(primary);
    }
    assert.notDeepEqual(lost, []);
    t.diagnostic(`${lost.length} acknowledged writes were lost`);
  });
});
