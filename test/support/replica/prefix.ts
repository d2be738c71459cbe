/**
 * Performs one run of the prefix property: random operations, something that dies, and a check of
 * the rest.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type Ground, type Options, type Pair, run, type Side, tool, until } from './pair.ts';
import { putOlderLap } from './stale.ts';

/**
 * mulberry32. The actions of a run depend only on its seed, but their timing also depends on the
 * machine.
 */
export function randomOf(seed: number): (limit: number) => number {
  let state = seed >>> 0;
  return (limit) => {
    state = (state + 0x6d2b79f5) >>> 0;
    let z = Math.imul(state ^ (state >>> 15), state | 1);
    z ^= z + Math.imul(z ^ (z >>> 7), z | 61);
    return ((z ^ (z >>> 14)) >>> 0) % limit;
  };
}

/** A disturbance in the middle of a history. */
export type Disturbance =
  'none' | 'cut by a' | 'cut by b' | 'worker of a' | 'worker of b' | 'holder of a' | 'holder of b';
/** The end of a run: a clean stop, or the order in which the servers are killed. */
export type Ending = 'in order' | 'b killed' | 'a killed' | 'a killed, then b';

const disturbances: readonly Disturbance[] = [
  'none',
  'cut by a',
  'cut by b',
  'worker of a',
  'worker of b',
  'worker of a',
  'worker of b',
  'holder of a',
  'holder of b',
];
const endings: readonly Ending[] = ['in order', 'b killed', 'a killed', 'a killed, then b'];

/**
 * The values for `open`, and the changes that must survive: with the secondary running, and with it
 * killed as well.
 */
interface Policy {
  readonly open: Options;
  readonly least: 'fsync' | 'all';
  readonly leastWhenKilled: 'fsync' | 'all' | 'none';
}
/** Matches the files that `replica_tool history` creates and then renames over others. */
const skip = '.*\\.new';
const usual: Policy = { open: {}, least: 'fsync', leastWhenKilled: 'fsync' };
/**
 * With async: 'second', the secondary acknowledges changes before it writes them, so they may be lost
 * if it is killed.
 */
const policies: readonly Policy[] = [
  usual,
  usual,
  { ...usual, open: { ring: 4 << 20, threads: 4 } },
  { open: { ack: 'strict' }, least: 'all', leastWhenKilled: 'fsync' },
  { open: { async: 'second' }, least: 'fsync', leastWhenKilled: 'none' },
];

export interface PrefixOptions {
  readonly disturbance?: Disturbance;
  readonly ending?: Ending;
  /** The name of a bug to plant. */
  readonly fault?: string;
}

export interface PrefixResult {
  readonly seed: number;
  readonly what: string;
  /** A description of the problem, or null if there is none. */
  readonly problem: string | null;
}

class History {
  readonly log: string;
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;
  out = '';

  constructor(pair: Pair, seed: number) {
    this.log = join(pair.folder, 'history.log');
    const [file = '', ...args] = pair.a.space.enter;
    const history = [tool, 'history', pair.a.dir, '--log', this.log, '--seed', String(seed)];
    const more = ['--seconds', '60', '--replaces', '1'];
    const child = spawn(file, [...args, ...history, ...more], { cwd: '/' });
    this.#child = child;
    child.stdout.setEncoding('utf8').on('data', (text: string) => (this.out += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.out += text));
    this.#ended = new Promise((done) => child.once('close', done));
  }

  async ready(): Promise<void> {
    const ended = this.#ended.then(() => true);
    while (!this.out.includes('ready\n')) {
      const isOver = await Promise.race([ended, delay(2, false)]);
      if (isOver) throw new Error(`the history ended at once: ${this.out}`);
    }
  }

  /** Ends the application, or waits until the loss of its directory has ended it. */
  async stop(): Promise<number | null> {
    this.#child.kill('SIGTERM');
    return await this.#ended;
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }
}

/**
 * Waits until the secondary has the file that a history creates last before its first operation.
 * The history syncs that file, but an engine with a planted bug may acknowledge the sync early. The
 * check would then report missing directories, and would never judge the operations.
 */
function setUpArrived(pair: Pair): Promise<void> {
  const last = join(pair.b.dir, 'appends');
  return until('the secondary has the set-up of the history', async () => existsSync(last));
}

async function disturb(pair: Pair, what: Disturbance, ms: number): Promise<void> {
  if (what === 'none') return;
  const side: Side = what.endsWith('a') ? pair.a : pair.b;
  if (what.startsWith('cut')) await side.request('cut', { ms });
  else await side.kill(what.startsWith('worker') ? 'worker' : 'holder');
}

/** Closes the secondary cleanly. Returns the error if it refuses. */
async function closed(side: Side): Promise<string | null> {
  try {
    await side.request('close');
    return null;
  } catch (error) {
    return String(error);
  }
}

/** Starts only b, waits until it has applied its whole journal, and closes it cleanly. */
async function replayed(pair: Pair, open: Options): Promise<string | null> {
  await pair.b.unmount();
  // This must have no effect: a valid record counts only if it continues the sequence.
  await putOlderLap(join(pair.folder, 'b.state', 'journal'));
  await pair.b.launch();
  await pair.openSecond(open);
  for (;;) {
    const { all, applied, durable } = await pair.b.status();
    const isDone = all['replaying'] === '0' && applied === durable;
    if (isDone || all['failed'] !== '0') return await closed(pair.b);
    await delay(2);
  }
}

/** Stops everything cleanly. Nothing may be missing, and no process may have died. */
async function endInOrder(pair: Pair, history: History, plan: Plan): Promise<string | null> {
  const code = await history.stop();
  if (code !== 0) return `the application got an error: ${history.out}`;
  // A primary that is closed while disconnected leaves the secondary outdated, so this waits first.
  await until('the secondary has everything', async () => {
    const { last, durable } = await pair.a.status();
    return durable === last;
  });
  for (const side of [pair.a, pair.b]) {
    const { restarts } = await side.status();
    const killed = plan.steps.filter(({ what }) => what === `worker of ${side.name}`).length;
    if (restarts > killed) return `${restarts} workers of ${side.name} have died`;
  }
  await pair.a.request('close');
  const refused = await closed(pair.b);
  if (refused !== null) return refused;
  const compared = await run(tool, ['compare', pair.a.dir, pair.b.dir]);
  return compared.code === 0 ? null : compared.out;
}

async function end(pair: Pair, history: History, plan: Plan): Promise<string | null> {
  const { ending, open } = plan;
  if (ending === 'in order') return await endInOrder(pair, history, plan);
  if (ending === 'b killed') {
    await pair.b.killAll();
    await pair.a.killAll();
    await history.stop();
    return await replayed(pair, open);
  }
  await pair.a.killAll();
  await history.stop();
  if (ending === 'a killed') return await closed(pair.b);
  await pair.b.killAll();
  return await replayed(pair, open);
}

/**
 * Copies the files of a failed run to a permanent place. It uses `cp`, because Node does not
 * support names with arbitrary bytes.
 */
async function kept(pair: Pair, seed: number): Promise<string> {
  // This folder is permanent even if the temporary files of the run are in memory.
  const folder = `/tmp/holdfast-prefix-${seed}`;
  await run('cp', ['-a', pair.folder, folder]);
  return folder;
}

interface Plan {
  readonly steps: readonly { readonly what: Disturbance; readonly afterMs: number }[];
  readonly cutMs: number;
  readonly restMs: number;
  readonly ending: Ending;
  readonly open: Options;
  readonly least: 'none' | 'fsync' | 'all';
}

/** Returns the actions of a run. They depend on its seed, unless the options specify them. */
function planOf(seed: number, options: PrefixOptions): Plan {
  const random = randomOf(seed);
  const step = (mostMs: number) => ({
    what: options.disturbance ?? disturbances[random(disturbances.length)] ?? 'none',
    afterMs: 1 + random(mostMs),
  });
  const more = options.disturbance === undefined ? random(3) : 0;
  const steps = [step(80), ...Array.from({ length: more }, () => step(30))];
  const ending = options.ending ?? endings[random(endings.length)] ?? 'in order';
  const policy = (options.fault === undefined && policies[random(policies.length)]) || usual;
  const killed = /b killed|then b/.test(ending) || steps.some(({ what }) => what === 'worker of b');
  return {
    steps,
    cutMs: 1 + random(60),
    restMs: random(2) === 0 ? 0 : random(60),
    ending,
    open: { skip, ...policy.open },
    least: ending === 'in order' ? 'all' : killed ? policy.leastWhenKilled : policy.least,
  };
}

/** Performs one run. Rejects only if something other than the prefix property fails. */
export async function prefixRun(
  ground: Ground,
  seed: number,
  options: PrefixOptions = {},
): Promise<PrefixResult> {
  const plan = planOf(seed, options);
  const what = JSON.stringify(plan);
  const pair = await ground.pair(options.fault ?? null);
  let history: History | null = null;
  try {
    await pair.start(plan.open);
    history = new History(pair, seed);
    await history.ready();
    if (options.fault !== undefined) await setUpArrived(pair);
    for (const step of plan.steps) {
      await delay(step.afterMs);
      await disturb(pair, step.what, plan.cutMs);
    }
    await delay(plan.restMs);
    const error = await end(pair, history, plan);
    const check = ['check-prefix', history.log, pair.b.dir, '--least', plan.least];
    const { code, out } = await run(tool, check);
    if (error === null && code === 0) return { seed, what, problem: null };
    const problem = `seed ${seed}: ${what}: ${error ?? ''} ${out}`;
    if (options.fault !== undefined) return { seed, what, problem };
    return { seed, what, problem: `${problem} (kept in ${await kept(pair, seed)})` };
  } finally {
    history?.kill();
    await pair.end();
  }
}
