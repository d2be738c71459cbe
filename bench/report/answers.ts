/**
 * The top of the results page, for readers who know neither the benchmarks nor their units: what was
 * measured in plain words, and how far it can be trusted.
 */
import { type Result, type Target, verdictOf } from '../suite/form.ts';

/** An answer to a question that users ask, taken from one target. */
export interface Answer {
  readonly figure: string;
  readonly text: string;
  readonly bench: string;
  readonly isMet: boolean;
}

const ms = (value: number): string =>
  value < 1000 ? `${Math.round(value)} ms` : `${(value / 1000).toFixed(1)} s`;
const percent = (value: number): string => `${Math.round(value * 100)} %`;
const times = (value: number): string => (value === 0 ? 'Never' : `${value} times`);

interface Question {
  readonly id: string;
  readonly show: (value: number) => string;
  readonly text: string;
}

const questions: readonly Question[] = [
  {
    id: 'farm-power',
    show: ms,
    text: 'Longest wait of any client when a server of a farm lost its power',
  },
  {
    id: 'mirror-power-default',
    show: ms,
    text: 'Longest wait of any client when the primary of a mirror lost its power',
  },
  {
    id: 'mirror-power-fast',
    show: ms,
    text: 'The same with the profile "fast"',
  },
  {
    id: 'mirror-two-answer',
    show: times,
    text: 'Two servers answering for one address at the same time',
  },
  {
    id: 'detection-false',
    show: times,
    text: 'Living servers taken for dead in a minute of stress',
  },
  {
    id: 'write-synced-ext4',
    show: (value) => `${value.toFixed(1)} x`,
    text: 'Time of a synced write, compared to the least that two disks and the network need',
  },
  {
    id: 'write-pgbench-ext4',
    show: percent,
    text: 'Speed of PostgreSQL on a mirror, compared to its own synchronous replication',
  },
  {
    id: 'agent-memory',
    show: (value) => `${Math.round(value)} MiB`,
    text: 'Memory of the agent on each server',
  },
];

/** Returns the answers that these results contain, in the order of the questions. */
export function answersOf(results: readonly Result[]): readonly Answer[] {
  return questions.flatMap(({ id, show, text }): Answer[] => {
    for (const { bench, targets } of results) {
      const target = targets.find((one) => one.id === id);
      const value = target?.figure.value ?? null;
      if (target === undefined || value === null) continue;
      return [{ figure: show(value), text, bench, isMet: verdictOf(target) === 'met' }];
    }
    return [];
  });
}

/** With a higher load for each processor when a benchmark begins, its figures are doubtful. */
const busyShare = 1;

/** Returns what makes the results less certain, as sentences. */
export function doubtsOf(results: readonly Result[], failed: readonly string[]): readonly string[] {
  const doubts: string[] = [];
  if (failed.length > 0)
    doubts.push(`These benchmarks failed and are not on this page: ${failed.join(', ')}.`);
  const quick = results.filter((result) => result.quick).map(({ bench }) => bench);
  if (quick.length > 0) {
    doubts.push(`Quick runs have few rounds, so their figures vary: ${quick.join(', ')}.`);
  }
  const busy = results.flatMap(({ bench, facts: { load = '', machine = '' } }) => {
    const before = Number.parseFloat(load);
    const cores = Number.parseInt(machine, 10) || 1;
    return before > cores * busyShare ? [`${bench} (load ${before} on ${cores} processors)`] : [];
  });
  if (busy.length > 0) {
    doubts.push(
      `The machine was busy when these benchmarks began, with other programs or with the benchmark before, so they may look worse than they are: ${busy.join(', ')}.`,
    );
  }
  return doubts;
}

/** Returns the targets that were missed, with the benchmark to which each belongs. */
export function missedOf(
  results: readonly Result[],
): readonly { readonly bench: string; readonly target: Target }[] {
  return results.flatMap(({ bench, targets }) =>
    targets.filter((target) => verdictOf(target) === 'MISSED').map((target) => ({ bench, target })),
  );
}
