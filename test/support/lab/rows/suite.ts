/** Defines a suite for the rows of one kind, with one lab and one test for each row. */
import { after, before, describe, test } from 'node:test';
import { skip } from '../support.ts';
import type { Measured } from './measure.ts';
import { nameOf, type Scenario } from './scenario.ts';
import { World, type WorldOptions } from './world.ts';

const shown = ({ detectionMs, addressMs, applicationMs, moved }: Measured): string => {
  const detected = detectionMs === null ? '-' : Math.round(detectionMs);
  const silent = `address ${Math.round(addressMs)}, application ${Math.round(applicationMs)}`;
  return `told after ${detected} ms; silent, ms: ${silent}${moved ? '; moved' : ''}`;
};

/** Defines the tests, except for the rows that only `npm run bench -- faults` runs. */
export function rowsOf(
  what: string,
  scenarios: readonly Scenario[],
  options: WorldOptions = {},
): void {
  describe(`faults survived: ${what}`, { skip, timeout: 600_000 }, () => {
    let world: World;
    before(async () => {
      world = await World.up(options);
    });
    after(async () => world?.down());

    const only = process.env['HOLDFAST_ROW'];
    const wanted = ({ row, isLong }: Scenario) =>
      only === undefined ? isLong !== true : only.split(',').includes(String(row));
    for (const scenario of scenarios.filter(wanted)) {
      // A row that was requested explicitly is run even if it has a known problem.
      const open = only === undefined ? scenario.open : undefined;
      test(nameOf(scenario), { skip: open ?? false }, async (t) => {
        t.diagnostic(shown(await world.run(scenario.act)));
      });
    }

    test('afterwards both copies are equal', () => world.equal());
  });
}
