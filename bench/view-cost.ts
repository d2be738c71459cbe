/**
 * `view-cost [--parts writer,takeover,memory] [--files N] [--rounds N]`: measures what a view on
 * the standby costs. Rounds with and without one take turns.
 */
import { Postgres } from '../src/lab/databases.ts';
import type { ReplicaPair } from '../src/lab/replica.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Table, Target } from './suite/form.ts';
import { median, medianOf, plain, ratioOf } from './suite/statistics.ts';
import { atRest, holdView, release, residentMiB, sh, withPair } from './view/rig.ts';

interface Part {
  readonly table: Table;
  readonly targets: readonly Target[];
}

interface Rounds {
  readonly name: string;
  readonly without: readonly number[];
  readonly held: readonly number[];
}

const perFolder = 1000;
const roundsOf = (run: Run): number => run.count('rounds', run.isQuick ? 1 : 5, 1, 100);
const fileMiB = (run: Run): number => (run.isQuick ? 128 : 1024);
const largeFile = (run: Run) => ({
  fill: `head -c ${fileMiB(run)}M /dev/urandom >large`,
  files: 1,
});
const sequential = '--rw=write --bs=1M --end_fsync=1';

/** Overwrites blocks of the large file, each at most once. Returns the blocks per second. */
async function overwrite(pair: ReplicaPair, how: string): Promise<number> {
  const report = await sh(pair, `fio --name=w --filename=large --output-format=json ${how}`);
  const { jobs } = JSON.parse(report) as { jobs: [{ write: { iops: number } }] };
  return jobs[0].write.iops;
}

async function inTurn(
  run: Run,
  name: string,
  measure: (isHeld: boolean) => Promise<number>,
): Promise<Rounds> {
  const without: number[] = [];
  const held: number[] = [];
  for (let round = 0; round < roundsOf(run); round++) {
    run.say(name, round, roundsOf(run));
    for (const isHeld of round % 2 === 0 ? [false, true] : [true, false])
      (isHeld ? held : without).push(await measure(isHeld));
  }
  return { name, without, held };
}

const tableOf = (title: string, all: readonly Rounds[]): Table => ({
  title,
  columns: ['without a view', 'with a view'].map((name) => ({ name, digits: 0 })),
  rows: all.map(({ name, without, held }) => ({ name, cells: [without, held].map(medianOf) })),
});

async function writer(run: Run, pair: ReplicaPair): Promise<Part> {
  const seconds = run.isQuick ? 2 : 8;
  const rates = (name: string, job: () => Promise<number>) =>
    inTurn(run, name, async (isHeld) => {
      await atRest(pair);
      const view = isHeld ? await holdView(pair) : null;
      const rate = await job();
      await pair.settled();
      if (view !== null) await release(view);
      return rate;
    });
  const random = `--rw=randwrite --bs=4k --fdatasync=1 --runtime=${seconds}`;
  const synced = await rates('4 KiB at random, each synced', () => overwrite(pair, random));
  const large = await rates('1 MiB sequential, one sync', () => overwrite(pair, sequential));
  const postgres = new Postgres(pair.prim.host, pair.dir);
  await postgres.start();
  await postgres.fill(run.isQuick ? 2 : 20);
  const pgbench = await rates('pgbench, 8 clients', async () => {
    const { perS } = await postgres.bench(8, seconds);
    // Each round then writes to a recycled log, whose former content a view must keep.
    await postgres.query('CHECKPOINT');
    return perS;
  });
  const all = { pgbench, synced, large };
  return {
    table: tableOf('the writer, operations a second', Object.values(all)),
    targets: Object.entries(all).map(([id, { name, without, held }]) => ({
      id: `view-writer-${id}`,
      what: `${name}: rate with a view, relative`,
      figure: ratioOf(held, without),
      digits: 2,
      relation: '>=',
      limit: 0.8,
    })),
  };
}

/** Returns how long the standby needs to serve the files after the primary has lost its power. */
async function promotionMs(pair: ReplicaPair, isHeld: boolean): Promise<number> {
  const view = isHeld ? await holdView(pair) : null;
  await overwrite(pair, sequential);
  if (view !== null && view.child.exitCode !== null) await view.ended;
  const beganMs = performance.now();
  const [, ms] = await Promise.all([
    pair.prim.host.power(),
    pair.promoteSecond().then(() => performance.now() - beganMs),
  ]);
  return ms;
}

async function takeover(run: Run): Promise<Part> {
  const rounds = await inTurn(run, `after ${fileMiB(run)} MiB of overwrites`, (isHeld) =>
    withPair(run, largeFile(run), (pair) => promotionMs(pair, isHeld)),
  );
  const target: Target = {
    id: 'view-takeover',
    what: 'promotion with a view - without one, ms',
    figure: plain(median(rounds.held) - median(rounds.without)),
    digits: 0,
    relation: '<=',
    limit: 1000,
  };
  return { table: tableOf('promotion of the standby, ms', [rounds]), targets: [target] };
}

/** Each of these is followed by a walk of the whole view. */
const changes = {
  'all read': 'true',
  'all changed, and read': 'find . -type f -exec touch -c {} +',
  'all removed, and read': 'rm -rf ./*',
};

async function memoryRow(run: Run, pair: ReplicaPair, files: number): Promise<number[]> {
  const figures = [];
  for (const [name, change] of Object.entries(changes)) {
    run.say(`${files} files: ${name}`);
    // A new worker has no freed memory in which a view could hide.
    await pair.stopSecond();
    await pair.startSecond();
    await atRest(pair);
    const idleMiB = await residentMiB(pair.second);
    const view = await holdView(pair);
    await sh(pair, change);
    await atRest(pair);
    const walk = `find /proc/${(await view.began).pid}/root${pair.dir} -type f -size 0 | wc -l`;
    const found = Number(await sh(pair, walk, pair.second));
    if (view.child.exitCode === null)
      figures.push((await residentMiB(pair.second, view)) - idleMiB);
    await release(view);
    if (found !== files) throw new Error(`the view has ${found} of ${files} files`);
  }
  return figures;
}

async function memory(run: Run): Promise<Part> {
  const wanted = run.count('files', run.isQuick ? 2000 : 100_000, perFolder, 200_000);
  const rows = [];
  for (const factor of [1, 10]) {
    const folders = factor * Math.floor(wanted / perFolder);
    const files = folders * perFolder;
    const fill = `for at in $(seq ${folders}); do
      mkdir $at; (cd $at; touch $(seq ${perFolder})); done`;
    run.say(`creating and copying ${files} files`);
    const figures = await withPair(run, { fill, files }, (pair) => memoryRow(run, pair, files));
    rows.push({ name: `${files.toLocaleString('en')} files`, cells: figures.map(plain) });
  }
  const columns = Object.keys(changes).map((name) => ({ name, digits: 1 }));
  return { table: { title: 'memory that the standby adds, MiB', columns, rows }, targets: [] };
}

export const bench: Bench = {
  name: 'view-cost',
  needsRoot: true,
  options: { parts: { type: 'string' }, files: { type: 'string' }, rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const measures = {
      writer: () => withPair(run, largeFile(run), (pair) => writer(run, pair)),
      takeover: () => takeover(run),
      memory: () => memory(run),
    };
    const parts: Part[] = [];
    for (const name of run.some('parts', ['writer', 'takeover', 'memory']))
      parts.push(await measures[name]());
    return {
      title: `what a view on the standby costs, on ext4; ${roundsOf(run)} rounds each`,
      tables: parts.map(({ table }) => table),
      targets: parts.flatMap(({ targets }) => targets),
      facts: { order: 'no seed: with and without a view in turn; no warm-up: all rounds count' },
    };
  },
};
