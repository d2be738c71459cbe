/** Runs a table of ways to spoil a healthy pair. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { lacksForSystemd } from '../systemd-host.ts';
import { sh, type Template, textsOf, World } from './world.ts';

export interface Way {
  readonly name: string;
  /** Where the scripts run; by default on the secondary. */
  readonly on?: 'primary' | 'witness';
  /** Runs on both servers first, and does no harm. */
  readonly given?: string;
  readonly spoil: string;
  readonly repair: string;
  /** What the doctor and the verdict must say. */
  readonly cause: RegExp;
  /** What the verdict must say instead while the other ways spoil the pair too. */
  readonly causeAmongOthers?: RegExp;
  /** Whether a swap must be refused. */
  readonly blocks?: true;
  /** It would hide other causes, and needs no inspection, so the test waits for its verdict separately. */
  readonly alone?: true;
}

/** The verdict must change within this time without anybody asking for an inspection. */
const byItselfMs = 300_000;

/** `disk` prepares the disk of the secondary. */
export function spoil(title: string, template: Template, ways: readonly Way[], disk = ':'): void {
  describe(title, { skip: lacksForSystemd('postgresql'), timeout: 900_000 }, () => {
    const world = new World();
    before(async () => {
      await world.up();
      await sh(world.standby, disk);
      await world.serve(template);
      for (const { given } of ways) if (given !== undefined) await world.onBoth(given);
    });
    after(() => world.down());

    const whileSpoiled = async (some: readonly Way[], check: () => Promise<void>) => {
      await world.untilProtected();
      try {
        for (const way of some) await sh(world[way.on ?? 'standby'], way.spoil);
        await check();
      } finally {
        for (const way of some.toReversed()) await sh(world[way.on ?? 'standby'], way.repair);
      }
    };
    const verdictNames = (causes: readonly RegExp[]) =>
      world.until(async () => {
        const { verdict, risks } = await world.shown();
        assert.equal(verdict, 'atRisk');
        for (const cause of causes) assert.match(textsOf(risks), cause);
      }, byItselfMs);

    for (const way of ways) {
      test(`the doctor names it: ${way.name}`, () =>
        whileSpoiled([way], async () => {
          if (way.alone) await verdictNames([way.cause]);
          else await world.untilApplied();
          const report = await world.doctor();
          assert.match(textsOf(report.findings.filter(({ remedy }) => remedy !== '')), way.cause);
          assert.doesNotMatch(JSON.stringify(report), /hunter2/);
          const { verdict, risks } = await world.shown();
          assert.equal(verdict, 'atRisk');
          const blockers = textsOf(risks.filter(({ blocksSwap }) => blocksSwap));
          if (!way.blocks) return assert.equal(blockers, '');
          assert.match(blockers, way.cause);
          await assert.rejects(world.cluster.client(world.primary).swap('db', true));
        }));
    }

    // Inspections are minutes apart, so the ways share one wait.
    test('the verdict names each of them by itself', () => {
      const together = ways.filter(({ alone }) => !alone);
      const causes = together.map((way) => way.causeAmongOthers ?? way.cause);
      return whileSpoiled(together, () => verdictNames(causes));
    });

    test('after the repairs, the pair is protected, and survives a power cut', async () => {
      await world.untilProtected();
      await world.survivesPowerCut();
    });
  });
}
