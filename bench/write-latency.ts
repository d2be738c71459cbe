/**
 * `write-latency [--rounds N] [--on tmpfs,ext4] [--jobs A,B] [--sides A,B] [--round-trip MS]`:
 * measures what it costs that a write is stored on two servers when it returns. The same jobs run in turn on the bare
 * file system, through the mount alone, with replication under each policy, and on other products.
 * docs/reference/benchmarks.md explains what each figure includes.
 */
import { type Backing, type BackingKind, mountBacking } from '../src/lab/backing.ts';
import type { Host } from '../src/lab/host.ts';
import type { Lab } from '../src/lab/lab.ts';
import { linkBytesPerS } from './resync/link.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { versionOf } from './suite/facts.ts';
import { type Budget, budgetOf, budgetPlot, budgetTable } from './write/budget.ts';
import { postgresVersion } from './write/databases.ts';
import { glusterSide, hasGluster } from './write/gluster.ts';
import { holdfastSides } from './write/holdfast.ts';
import { type Figures, type Job, jobNames, jobsOf, measure } from './write/jobs.ts';
import { bareSide, labOf, roundTripText, ownSide, type Side, sideNames } from './write/side.ts';
import { network, plotsOf, type Row, shipped, tablesOf, targetsOf } from './write/tables.ts';

async function sidesOf(lab: Lab, backing: Backing, run: Run): Promise<readonly Side[]> {
  const wanted = run.some('sides', sideNames);
  const peers = run.withPeers ? wanted : [];
  const sides = [
    await bareSide(lab.host('s1'), backing),
    ...(wanted.includes('floor') ? [await ownSide(lab, backing, 'floor')] : []),
    ...(await holdfastSides(lab, backing, wanted)),
    ...(peers.includes('PostgreSQL') ? [await ownSide(lab, backing, 'PostgreSQL')] : []),
    ...(peers.includes('GlusterFS') && hasGluster() ? [await glusterSide(lab, backing)] : []),
  ];
  for (const side of sides) run.atEnd(() => side.stop());
  return sides;
}

/**
 * Sends the same number of bytes through one TLS stream between the hosts, while nothing else is
 * running.
 */
async function streamed(lab: Lab, job: Job): Promise<Figures> {
  const perS = await linkBytesPerS(lab.host('s1'), lab.host('s2'), 1);
  return { ops: 0, timesUs: [], opsPerS: perS / job.bytes, cpuUs: Number.NaN };
}

/** Returns a result without figures for a job that failed on another product, with the reason. */
function failed(host: Host, error: unknown): Figures {
  // A database that could not be stopped would interfere with the next one.
  host.kill(/postgres/);
  const lines = String(error).split('\n');
  const failure = lines.find((line) => /\berror: /i.test(line)) ?? lines[0] ?? '';
  return { ops: 0, timesUs: [], opsPerS: Number.NaN, cpuUs: Number.NaN, failure };
}

/**
 * Runs each job once on each side per round. The sides take turns, in reverse order every other
 * round.
 */
async function runAll(
  run: Run,
  lab: Lab,
  jobs: readonly Job[],
  sides: readonly Side[],
  rounds: number,
): Promise<readonly Row[]> {
  const rows = jobs.flatMap((job) =>
    sides
      .filter(({ own }) => own?.jobs.includes(job.name) ?? true)
      .map((side) => ({ job, side, runs: [] as Figures[] })),
  );
  const stream = { title: network } as const;
  const streams = jobs
    .filter(({ name }) => name === 'sequential')
    .map((job) => ({ job, side: stream, runs: [] as Figures[] }));
  const host = lab.host('s1');
  const total = rounds * rows.length;
  let done = 0;
  for (let round = 0; round < rounds; round++) {
    for (const job of jobs) {
      const own = rows.filter((row) => row.job === job);
      for (const { side, runs } of round % 2 === 0 ? own : own.toReversed()) {
        run.say(`${job.title}, ${side.title}`, done++, total);
        const figures = measure(job, host, side.dir, side.own?.peer);
        const isOther = side.title === 'GlusterFS';
        runs.push(
          await (isOther ? figures.catch((error: unknown) => failed(host, error)) : figures),
        );
        // Waits for changes that the other server still has to apply and the kernel still has to
        // write, so that they do not delay the next run.
        await side.pair?.settled();
        await host.exec(['sync'], { timeoutMs: 180_000 });
      }
    }
    for (const { job, runs } of streams) runs.push(await streamed(lab, job));
  }
  return [...rows, ...streams];
}

interface Found {
  readonly kind: BackingKind;
  readonly rows: readonly Row[];
  readonly budget: Budget | null;
}

async function runOn(run: Run, kind: BackingKind, rounds: number): Promise<Found> {
  run.say(`${kind}: building the lab`);
  const lab = await labOf(run);
  const backing = await mountBacking(lab, kind);
  const sides = await sidesOf(lab, backing, run);
  const names = run.some('jobs', jobNames);
  const jobs = jobsOf(run.isQuick ? 0.2 : 1).filter(({ name }) => names.includes(name));
  const rows = await runAll(run, lab, jobs, sides, rounds);
  const pair = sides.find(({ title }) => title === shipped)?.pair;
  run.say('where the time goes');
  const budget = pair === undefined ? null : await budgetOf(pair, run.isQuick ? 500 : 5000);
  await run.end();
  return { kind, rows, budget };
}

/** Returns the reason for each run without figures. */
function failuresOf({ kind, rows }: Found): readonly string[] {
  return rows.flatMap(({ job, side, runs }) =>
    runs.flatMap(({ failure }) =>
      failure === undefined ? [] : [`${kind}, ${job.title}, ${side.title}: ${failure}`],
    ),
  );
}

export const bench: Bench = {
  name: 'write-latency',
  needsRoot: true,
  options: {
    rounds: { type: 'string' },
    on: { type: 'string' },
    jobs: { type: 'string' },
    sides: { type: 'string' },
    'round-trip': { type: 'string' },
  },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 1 : 5, 1, 100);
    const found: Found[] = [];
    for (const kind of run.some('on', ['tmpfs', 'ext4'])) {
      found.push(await runOn(run, kind, rounds));
    }
    const budgets = new Map(
      found.flatMap(({ kind, budget }) => (budget === null ? [] : [[kind, budget]])),
    );
    const failures = found.flatMap(failuresOf);
    const peers = run.withPeers ? [versionOf('GlusterFS', 'glusterfs', ['--version'])] : [];
    return {
      title: `what a write costs that is on two servers; ${rounds} rounds${roundTripText(run)}`,
      tables: [
        ...found.flatMap(({ kind, rows }) => tablesOf(kind, rows)),
        ...[...budgets].map(([kind, budget]) => budgetTable(kind, budget)),
      ],
      targets: found.flatMap(({ kind, rows }) => targetsOf(kind, rows)),
      plots: [...found.flatMap(({ kind, rows }) => plotsOf(kind, rows)), budgetPlot(budgets)],
      facts: {
        peers: [...peers, postgresVersion()].join('; '),
        order: 'sides in turn, direction changing; the first twentieth of a run warms up',
        ...(failures.length === 0 ? {} : { 'without a figure': failures.join('; ') }),
      },
    };
  },
};
