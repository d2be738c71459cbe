/**
 * Runs generated programs (test/support/durability) on Linux 6.1, and cuts the power of both servers, whose disks forget
 * everything that was not flushed. The programs run for ten minutes in all, or for HOLDFAST_SOAK_MINUTES.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { builtFile } from '../../src/native/load.ts';
import { type Rig, Tally, Trial } from '../support/durability/trial.ts';
import { firstSeed } from '../support/random.ts';
import { GuestCluster, type Roles } from './cluster.ts';
import { assertEqualCopies, serveLedger } from './ledger.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 10);
/** A secondary that returns first becomes the primary, so this order examines each role on ext4 and on XFS. */
const survivors = ['primary', 'secondary', 'primary', 'secondary'] as const;

describe('generated programs on disks that forget', () => {
  let cluster: GuestCluster;

  before(async () => {
    cluster = await GuestCluster.up();
    await cluster.onBoth((guest) => guest.copy(builtFile('replica_tool'), '/usr/bin/replica_tool'));
    // A primary that gave up on a held secondary would be right to confirm changes alone.
    await serveLedger(cluster, (xml) => xml.replace('<rfs ', '<rfs sendtimeout="5m" '));
  });
  after(() => cluster?.lab.down());

  async function rigOf(roles: Roles, survivor: keyof Roles, folder: string): Promise<Rig> {
    const { primary, secondary } = roles;
    await primary.sh(`mkdir ${folder}; sync /srv/data`);
    const pids = await secondary.sh("pgrep -d ' ' '^holdfast-repl'");
    const threads = pids.replaceAll(/\d+/g, '/proc/$&/task/*/stat');
    return {
      application: (await primary.spawn(`replica_tool steps ${folder}`)).child,
      quietMs: 300,
      hold: () => secondary.sh(`kill -STOP ${pids}; while grep -qv ') T ' ${threads}; do :; done`),
      release: () => secondary.sh(`kill -CONT ${pids}`),
      async cutPower() {
        const first = roles[survivor];
        await cluster.onBoth((guest) => guest.cutPower());
        await cluster.lab.cutAll((first === primary ? secondary : primary).name);
        await cluster.onBoth((guest) => guest.boot());
        await cluster.until(`${first.name} to serve alone`, async () => {
          const { state, readiness } = await first.agent.module('ledger');
          return state === 'ALONE' && readiness === 'Ready';
        });
        const survey = await first.sh(`replica_tool survey ${folder}`);
        await cluster.lab.heal();
        return { [survivor]: survey };
      },
    };
  }

  for (const [n, survivor] of survivors.entries()) {
    test(`cut ${n + 1}: the ${survivor} alone has everything that was confirmed`, async (t) => {
      const roles = await cluster.inSync('ledger');
      const tally = new Tally();
      const rig = await rigOf(roles, survivor, `/srv/data/trial${n}`);
      const trial = new Trial(rig, firstSeed + n, tally);
      const end = performance.now() + (minutes * 60_000) / survivors.length;
      while (performance.now() < end) await trial.runPrograms();
      await trial.cutPower();
      t.diagnostic(`on ${roles[survivor].fileSystem}: ${tally.toString()}`);
      assert.equal(tally.problems.length, 0, tally.problems.join('\n'));
    });
  }

  test('the copies are equal afterwards', () => assertEqualCopies(cluster));
});
