/**
 * `tree-scale [--files N]`: measures what grows with the number of files in a replicated directory, on a tree of N
 * empty files and on one of ten times as many.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { mountBacking } from '../src/lab/backing.ts';
import { Lab } from '../src/lab/lab.ts';
import { ReplicaPair, type ReplicaProcess } from '../src/lab/replica.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Target } from './suite/form.ts';
import { plain } from './suite/statistics.ts';

const limitMs = 3_600_000;
const perFolder = 1000;

const measures = {
  copy: 'first copy, s',
  start: 'start, s',
  takeover: 'takeover, s',
  back: 'return, s',
  memory: 'memory of an engine, MiB',
} as const;
type Figures = Record<keyof typeof measures, number>;

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return (performance.now() - beganMs) / 1000;
}

async function inSync({ prim }: ReplicaPair): Promise<void> {
  const endMs = performance.now() + limitMs;
  while ((await prim.status()).all['peer_copy'] !== 'in_sync') {
    if (performance.now() > endMs) throw new Error('the secondary does not get in sync');
    await delay(20);
  }
}

/** Returns the most memory that the worker has had. */
async function peakMiB(engine: ReplicaProcess): Promise<number> {
  const { all } = await engine.status();
  const status = engine.host.readFile(`/proc/${all['worker']}/status`);
  return Number(/^VmHWM:\s*(\d+) kB/m.exec(status)?.[1]) / 1024;
}

async function measure(run: Run, files: number): Promise<Figures> {
  const lab = await Lab.up({ hosts: 2, clients: 0, offloads: true });
  const end = run.atEnd(() => lab.down());
  await lab.separateProcessors();
  const { base } = await mountBacking(lab, 'ext4', { files: 1.2 * files + 1000 });
  const dir = `${base}/data`;
  run.say(`creating ${files} files`);
  const fill = `for folder in $(seq ${files / perFolder}); do
    mkdir -p ${dir}/$folder; cd ${dir}/$folder; touch $(seq ${perFolder}); done; sync`;
  await lab.host('s1').exec(['sh', '-ec', fill], { timeoutMs: limitMs });
  run.say(`copying ${files} files`);
  const beganMs = performance.now();
  const pair = await ReplicaPair.open(lab, { name: 'tree', dir, stateDir: `${base}/state` });
  await inSync(pair);
  const copy = (performance.now() - beganMs) / 1000;
  const memory = Math.max(await peakMiB(pair.prim), await peakMiB(pair.second));
  const start = await seconds(() => pair.reopenPrim());
  await inSync(pair);
  await pair.prim.stop();
  const takeover = await seconds(() => pair.promoteSecond());
  await pair.prim.host.exec(['touch', `${dir}/new`]);
  const back = await seconds(() => pair.startSecond().then(() => inSync(pair)));
  await pair.stop();
  await end();
  return { copy, start, takeover, back, memory };
}

function targetsOf(small: Figures, large: Figures): Target[] {
  return (Object.keys(measures) as (keyof Figures)[]).map((name) => ({
    id: `tree-${name}`,
    what: `${measures[name].replace(/,.*/, '')} with ten times the files, relative`,
    figure: plain(large[name] / small[name]),
    digits: 1,
    relation: '<=',
    // The limits allow for the variation between two runs.
    limit: name === 'takeover' ? 1.5 : 12,
  }));
}

export const bench: Bench = {
  name: 'tree-scale',
  needsRoot: true,
  options: { files: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const wanted = run.count('files', run.isQuick ? 5000 : 100_000, perFolder, 200_000);
    const files = wanted - (wanted % perFolder);
    const small = await measure(run, files);
    const large = await measure(run, 10 * files);
    const row = (count: number, figures: Figures) => ({
      name: count.toLocaleString('en'),
      cells: (Object.keys(measures) as (keyof Figures)[]).map((name) => plain(figures[name])),
    });
    const columns = Object.values(measures).map((name) => ({
      name,
      digits: name.endsWith('MiB') ? 0 : 2,
    }));
    return {
      title: `empty files on ext4, ${perFolder} in each folder; one round`,
      tables: [
        { title: 'number of files', columns, rows: [row(files, small), row(10 * files, large)] },
      ],
      targets: targetsOf(small, large),
      facts: { order: 'no seed: the small tree first; no cache is dropped' },
    };
  },
};
