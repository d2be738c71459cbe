/** Runs two engines on ext4, and holds views on the standby. */
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { mountBacking } from '../../src/lab/backing.ts';
import { Lab } from '../../src/lab/lab.ts';
import { ReplicaPair, type ReplicaProcess } from '../../src/lab/replica.ts';
import { pidOf } from '../../src/lab/tool.ts';
import { startInView, type View } from '../../src/native/view.ts';
import type { Run } from '../suite/bench.ts';

const limitMs = 3_600_000;

/** Gives `work` a pair in sync, whose directory `fill` has filled with about so many files. */
export async function withPair<T>(
  run: Run,
  { fill, files }: { readonly fill: string; readonly files: number },
  work: (pair: ReplicaPair) => Promise<T>,
): Promise<T> {
  const lab = await Lab.up({ hosts: 2, clients: 0, offloads: true });
  const end = run.atEnd(() => lab.down());
  await lab.separateProcessors();
  const { base } = await mountBacking(lab, 'ext4', { files: 1.5 * files + 50_000 });
  const dir = `${base}/data`;
  const script = `mkdir ${dir}; cd ${dir}; ${fill}; sync -f .`;
  await lab.host('s1').exec(['sh', '-ec', script], { timeoutMs: limitMs });
  const pair = await ReplicaPair.open(lab, { name: 'view', dir, stateDir: `${base}/state` });
  await atRest(pair);
  const result = await work(pair);
  await end();
  return result;
}

/** Runs a script in the directory of the primary, or of another engine. */
export async function sh(pair: ReplicaPair, script: string, on = pair.prim): Promise<string> {
  return (await on.host.exec(['sh', '-ec', script], { cwd: pair.dir, timeoutMs: limitMs })).stdout;
}

/** Waits until the copies are equal, and neither disk has anything left to write. */
export async function atRest(pair: ReplicaPair): Promise<void> {
  const endMs = performance.now() + limitMs;
  while ((await pair.prim.status()).all['peer_copy'] !== 'in_sync') {
    if (performance.now() > endMs) throw new Error('the secondary does not get in sync');
    await delay(20);
  }
  await pair.settled(limitMs);
  for (const engine of [pair.prim, pair.second]) await sh(pair, 'sync -f ..', engine);
}

/** Returns a view that lasts until `release`. */
export async function holdView({ second }: ReplicaPair): Promise<View> {
  const before = ['nsenter', '--mount', '--pid', `--target=${pidOf(second.host.process)}`];
  const view = startInView({ module: 'view', control: '/run/replica-view.sock', before }, ['cat']);
  await view.began;
  return view;
}

/** Rejects if the view has not lasted until now. */
export function release(view: View): View['ended'] {
  view.child.stdin?.destroy();
  return view.ended;
}

/** Returns the resident memory of the worker, and of the process that holds the view. */
export async function residentMiB(engine: ReplicaProcess, view?: View): Promise<number> {
  const field = (pid: number, name: string): number => {
    const status = readFileSync(engine.host.path(`/proc/${pid}/status`), 'latin1');
    return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(status)?.[1]);
  };
  const wrapper = view === undefined ? [] : [field((await view.began).pid, 'PPid')];
  const pids = [(await engine.status()).worker, ...wrapper];
  return pids.reduce((sum, pid) => sum + field(pid, 'RssAnon') / 1024, 0);
}
