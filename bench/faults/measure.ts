/** Injects the faults of the fault table with the helpers of the tests, and stores their costs. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';
import { clockRows, clockWorld } from '../../test/support/lab/rows/clocks.ts';
import { diskRows, diskWorld } from '../../test/support/lab/rows/disks.ts';
import { type Cost, costOf, type Measured } from '../../test/support/lab/rows/measure.ts';
import { neighbourRows } from '../../test/support/lab/rows/neighbours.ts';
import { networkRows } from '../../test/support/lab/rows/network.ts';
import { powerRows } from '../../test/support/lab/rows/power.ts';
import { processRows } from '../../test/support/lab/rows/processes.ts';
import { nameOf, type Scenario } from '../../test/support/lab/rows/scenario.ts';
import { World, type WorldOptions } from '../../test/support/lab/rows/world.ts';
import type { Findings, Run } from '../suite/bench.ts';
import { machineFacts } from '../suite/facts.ts';
import type { Table } from '../suite/form.ts';
import { plain } from '../suite/statistics.ts';

const file = join(packageRoot, 'docs/reference/faults.json');

interface Results {
  readonly facts: Readonly<Record<string, string>>;
  readonly faults: Readonly<Record<string, Cost>>;
}

/** Adds the results of some rows to the stored ones, and keeps saying where the others were measured. */
function addedTo(former: Results, rows: string, { facts, faults }: Results): Results {
  const where = `${facts['machine']} with holdfast ${facts['holdfast']}`;
  return {
    facts: { ...former.facts, [`rows ${rows} on`]: where },
    faults: { ...former.faults, ...faults },
  };
}

/**
 * Injects the faults of one kind into the same lab, one after the other. If a lab does not recover
 * completely, a new one is used. In `done`, null stands for a fault that was not survived and is
 * not tried again.
 */
async function kind(
  run: Run,
  scenarios: readonly Scenario[],
  options: WorldOptions,
  rounds: number,
  done: Map<string, Measured[] | null>,
): Promise<readonly string[]> {
  const failures: string[] = [];
  let world: World | null = null;
  try {
    for (let round = 1; round <= rounds; round++) {
      for (const scenario of scenarios) {
        const name = nameOf(scenario);
        const before = done.get(name);
        if (before === null || (scenario.isLong === true && round > 1)) continue;
        run.say(name, round, rounds);
        world ??= await World.up(options);
        try {
          const measured = await world.run(scenario.act);
          done.set(name, [...(before ?? []), measured]);
        } catch (error) {
          failures.push(`${name}: ${String(error)}`);
          done.set(name, null);
          await world.down();
          world = null;
        }
      }
    }
  } finally {
    await world?.down();
  }
  return failures;
}

export async function measureFaults(run: Run): Promise<Findings> {
  const rounds = run.count('rounds', run.isQuick ? 1 : 3, 1, 100);
  const wanted = run.text('rows')?.split(',').map(Number);
  const chosen = (rows: readonly Scenario[]) =>
    rows.filter(({ row, open }) =>
      wanted === undefined ? open === undefined : wanted.includes(row),
    );
  const done = new Map<string, Measured[] | null>();
  const failures = [
    ...(await kind(run, chosen(processRows), {}, rounds, done)),
    ...(await kind(run, chosen(powerRows), {}, rounds, done)),
    ...(await kind(run, chosen([...networkRows, ...neighbourRows]), {}, rounds, done)),
    ...(await kind(run, chosen(diskRows), diskWorld, rounds, done)),
    ...(await kind(run, chosen(clockRows), clockWorld, rounds, done)),
  ];
  const order = `${rounds} rounds each, those for long runs once; median and worst`;
  const measured = Object.fromEntries(
    [...done].flatMap(([name, costs]) => (costs === null ? [] : [[name, costOf(costs)]])),
  );
  let results: Results = { facts: { ...machineFacts(), order }, faults: measured };
  if (wanted !== undefined && existsSync(file)) {
    const { facts, faults } = JSON.parse(readFileSync(file, 'utf8')) as Results;
    const kept = Object.fromEntries(Object.entries(faults).filter(([name]) => !done.has(name)));
    results = addedTo({ facts, faults: kept }, wanted.join(', '), results);
  }
  writeFileSync(file, `${JSON.stringify(results, null, 2)}\n`);
  if (failures.length > 0) throw new Error(`NOT SURVIVED\n${failures.join('\n')}`);
  return {
    title: `what each fault costs a mirror; ${rounds} rounds`,
    tables: [tableOf(measured)],
    facts: { order },
  };
}

function tableOf(costs: Readonly<Record<string, Cost>>): Table {
  return {
    title: 'median and worst, ms',
    columns: ['address', 'worst', 'application', 'worst'].map((name) => ({
      name,
      digits: 0,
    })),
    rows: Object.entries(costs).map(([name, cost]) => ({
      name,
      cells: [
        plain(cost.addressMs),
        plain(cost.addressMaxMs),
        plain(cost.applicationMs),
        plain(cost.applicationMaxMs),
      ],
    })),
  };
}
