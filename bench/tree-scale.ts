/**
 * `tree-scale [--files N] [--volume]`: measures what grows with the number of files in a replicated directory, on a
 * tree of N empty files and on one of ten times as many. With `--volume`, it measures the first copies of volumes.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { mountBacking } from '../src/lab/backing.ts';
import { Lab } from '../src/lab/lab.ts';
import { ReplicaPair, type ReplicaProcess } from '../src/lab/replica.ts';
import { replicaProgram } from '../src/native/replica.ts';
import { draftName, imageName } from '../src/native/volume.ts';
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

const emptyFiles = (files: number): string => `for folder in $(seq ${files / perFolder}); do
  (mkdir $folder; cd $folder; touch $(seq ${perFolder})); done`;

async function measure(run: Run, files: number): Promise<Figures> {
  const lab = await Lab.up({ hosts: 2, clients: 0, offloads: true });
  const end = run.atEnd(() => lab.down());
  await lab.separateProcessors();
  const { base } = await mountBacking(lab, 'ext4', { files: 1.2 * files + 1000 });
  const dir = `${base}/data`;
  run.say(`creating ${files} files`);
  const fill = `mkdir ${dir}; cd ${dir}; ${emptyFiles(files)}; sync`;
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

/** Fills a volume with a script, as `protect` would. Returns the time of its first copy, and the MiB on the wire. */
async function copyVolume(run: Run, mib: number, fill: string): Promise<[number, number]> {
  const lab = await Lab.up({ hosts: 2, clients: 0, offloads: true });
  const end = run.atEnd(() => lab.down());
  await lab.separateProcessors();
  const host = lab.host('s1');
  const { base } = await mountBacking(lab, 'ext4', { mib: Math.round(1.1 * mib) + 1024 });
  const [dir, store] = [`${base}/files`, `${base}/store`];
  run.say(`filling a volume of ${mib} MiB`);
  await host.exec(['mkdir', dir]);
  const copy = [
    replicaProgram,
    '--volume',
    `copy store=${store} dir=${dir} bytes=${mib * 2 ** 20}`,
  ];
  await host.exec([...copy, 'sh', '-ec', `cd volume; ${fill}`], { timeoutMs: limitMs });
  await host.exec(['mv', `${store}/${draftName}`, `${store}/${imageName}`]);
  run.say('copying it');
  const beganMs = performance.now();
  const options = { name: 'tree', dir: store, stateDir: `${base}/state`, isStore: true };
  const pair = await ReplicaPair.open(lab, options);
  await inSync(pair);
  const copySeconds = (performance.now() - beganMs) / 1000;
  const { stdout } = await host.exec(['awk', '$1 == "eth0:" { print $10 }', '/proc/net/dev']);
  await pair.stop();
  await end();
  return [copySeconds, Number(stdout) / 2 ** 20];
}

async function volumeFindings(run: Run, files: number): Promise<Findings> {
  const dataMib = run.isQuick ? 64 : 1024;
  const data = await copyVolume(
    run,
    20 * dataMib,
    `head -c ${dataMib}M /dev/urandom | split -b 1M -a 3`,
  );
  // A volume has an inode for each 8 KiB.
  const tree = await copyVolume(run, Math.ceil(files / 100), emptyFiles(files));
  const rows = [
    { name: `${dataMib} MiB of files in ${20 * dataMib} MiB`, cells: data.map(plain) },
    { name: `${files.toLocaleString('en')} empty files`, cells: tree.map(plain) },
  ];
  const columns = [
    { name: measures.copy, digits: 2 },
    { name: 'sent, MiB', digits: 0 },
  ];
  return {
    title: 'first copies of volumes on ext4; one round',
    tables: [{ title: 'content of the volume', columns, rows }],
    targets: [
      {
        id: 'volume-sent',
        what: 'first copy of a volume that is a twentieth full, bytes sent / those of its files',
        figure: plain(data[1] / dataMib),
        digits: 2,
        relation: '<=',
        limit: 1.1,
      },
    ],
    facts: { order: 'no seed; no cache is dropped' },
  };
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
  options: { files: { type: 'string' }, volume: { type: 'boolean' } },
  run: async (run): Promise<Findings> => {
    const wanted = run.count('files', run.isQuick ? 5000 : 100_000, perFolder, 200_000);
    const files = wanted - (wanted % perFolder);
    if (run.has('volume')) return volumeFindings(run, 10 * files);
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
