/**
 * Defines what a benchmark is, and what all of them share: options, progress, a clean end, and a
 * result that is printed, stored, and compared with an earlier one.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { comparisonOf } from './against.ts';
import { loadNow, machineFacts } from './facts.ts';
import { parseResults, type Plot, type Result, type Table, type Target } from './form.ts';
import { factsText, tableText, targetsText } from './print.ts';
import { progress } from './progress.ts';

export interface Findings {
  /** A single line that says what was measured, in which unit and how often. */
  readonly title: string;
  readonly tables: readonly Table[];
  readonly targets?: readonly Target[];
  readonly plots?: readonly Plot[];
  /** Settings, versions of other products, the order of runs, and seeds. */
  readonly facts?: Readonly<Record<string, string>>;
}

export interface Bench {
  readonly name: string;
  readonly needsRoot: boolean;
  /** The options of this benchmark, in addition to the common ones. */
  readonly options: NonNullable<ParseArgsConfig['options']>;
  run(run: Run): Promise<Findings>;
}

const common = {
  quick: { type: 'boolean', default: false },
  peers: { type: 'boolean', default: false },
  json: { type: 'string' },
  against: { type: 'string' },
} as const;

/** A run of a benchmark, as passed to the benchmark itself. */
export class Run {
  /** Few rounds and small sizes, for checking that the benchmark works and for a rough result. */
  readonly isQuick: boolean;
  /** Whether other products are measured, too. */
  readonly withPeers: boolean;
  readonly #values: Readonly<Record<string, unknown>>;
  readonly #ends = new Set<() => Promise<unknown>>();

  constructor(values: Readonly<Record<string, unknown>>) {
    this.isQuick = values['quick'] === true;
    this.withPeers = values['peers'] === true;
    this.#values = values;
  }

  has(name: string): boolean {
    return this.#values[name] === true;
  }

  text(name: string): string | null {
    const value = this.#values[name];
    return typeof value === 'string' ? value : null;
  }

  /** Returns the value of an option that is a whole number, or `standard` if it is not given. */
  count(name: string, standard: number, least: number, most: number): number {
    const value = Number(this.text(name) ?? standard);
    if (Number.isInteger(value) && value >= least && value <= most) return value;
    throw new Error(`--${name} is a whole number from ${least} to ${most}`);
  }

  /**
   * Returns the elements of `all` that an option selects, in their original order, or all of them
   * if it is not given.
   */
  some<T extends string>(name: string, all: readonly T[]): readonly T[] {
    const wanted = this.text(name)?.split(',');
    if (wanted === undefined) return all;
    const chosen = all.filter((one) => wanted.includes(one));
    if (chosen.length === wanted.length) return chosen;
    throw new Error(`--${name} is one or more of ${all.join()}`);
  }

  /** Reports progress: `done` of `total` steps are complete. */
  say(text: string, done?: number, total?: number): void {
    progress(text, done, total);
  }

  /**
   * Ensures that `work` is done when the benchmark ends, for whatever reason. Returns a function
   * that does it earlier. It is done only once.
   */
  atEnd(work: () => Promise<unknown>): () => Promise<void> {
    this.#ends.add(work);
    return async () => {
      if (this.#ends.delete(work)) await work();
    };
  }

  /**
   * Does the remaining work in reverse order. Rejects with the first failure after everything has
   * been tried.
   */
  async end(): Promise<void> {
    const failures: unknown[] = [];
    for (const work of [...this.#ends].toReversed()) {
      this.#ends.delete(work);
      await work().catch((error: unknown) => failures.push(error));
    }
    if (failures.length > 0) throw failures[0];
  }
}

/** Runs a benchmark and returns its result, without printing or storing it. */
export async function resultOf(bench: Bench, args: readonly string[]): Promise<Result> {
  const { values } = parseArgs({ args: [...args], options: { ...common, ...bench.options } });
  if (bench.needsRoot && process.getuid?.() !== 0) {
    throw new Error(`bench ${bench.name}: needs root (network namespaces, mounts, BPF)`);
  }
  const run = new Run(values);
  const stop = () => void run.end().finally(() => process.exit(130));
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, stop);
  const started = new Date();
  const loadBefore = loadNow();
  const before = performance.now();
  try {
    const { title, tables, targets = [], plots = [], facts = {} } = await bench.run(run);
    const load = `${loadBefore} at the start, ${loadNow()} at the end, the bench included`;
    return {
      form: 1,
      bench: bench.name,
      title,
      started: started.toISOString(),
      seconds: Math.round((performance.now() - before) / 1000),
      quick: run.isQuick,
      facts: { ...machineFacts(), load, ...facts },
      tables: [...tables],
      targets: [...targets],
      plots: [...plots],
    };
  } finally {
    await run.end();
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.off(signal, stop);
    progress('');
  }
}

/**
 * Runs a benchmark according to its command line, prints the result, and stores it if requested.
 */
export async function runBench(bench: Bench, args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: common, strict: false });
  const { json, against } = values;
  // The earlier result is read before the benchmark, which may take long, so that an unreadable
  // file is reported at once.
  const former =
    typeof against === 'string'
      ? parseResults(readFileSync(against, 'utf8')).find((one) => one.bench === bench.name)
      : undefined;
  if (against !== undefined && former === undefined) {
    throw new Error(`${String(against)} holds no result of ${bench.name}`);
  }
  const result = await resultOf(bench, args);
  console.log(`${bench.name}: ${result.title}\n`);
  for (const table of result.tables) console.log(tableText(table));
  if (result.targets.length > 0) console.log(targetsText(result.targets));
  if (former !== undefined) console.log(tableText(comparisonOf(result, former)));
  console.log(factsText(result.facts));
  if (typeof json === 'string') {
    mkdirSync(dirname(json), { recursive: true });
    writeFileSync(json, `${JSON.stringify(result)}\n`);
  }
}
