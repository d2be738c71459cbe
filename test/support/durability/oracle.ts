/** Decides which changes are confirmed, and whether a directory has them. It knows the system calls, and nothing of Holdfast. */
import { dirname } from 'node:path';
import { type Cell, lineOf, nameValue, type Outcome, type Step } from './step.ts';

/** A value that a step gives a cell. */
export interface Change {
  readonly step: Step;
  readonly cell: Cell;
  readonly value: number;
  ended: number;
  confirmedBy: Step | null;
}

/** A line of `replica_tool survey`. */
interface Found {
  readonly mode: number;
  readonly size: number;
  readonly attribute: number;
  readonly runs: readonly (readonly number[])[];
}

function parseSurvey(survey: string): Map<string, Found> {
  const entries = survey.split('\n').map((line) => {
    const [path = '', ...words] = line.split(' ');
    const [mode = 0, size = 0, attribute = 0] = words.slice(0, 3).map(Number);
    const runs = words.slice(3).map((run) => run.split(':').map(Number));
    // What lies beyond the end of a file counts as zeros. The size is a cell of its own.
    return [path, { mode, size, attribute, runs: [...runs, [size, 0]] }] as const;
  });
  return new Map(entries);
}

/** Returns what a cell holds. A block has several values if a write was torn. */
function valuesOf(cell: Cell, file: Found | undefined): number[] {
  if (file === undefined) return [cell.kind === 'name' ? 0 : Number.NaN];
  if (cell.kind === 'name') return [nameValue(file.mode, file.runs[0]?.[1])];
  if (cell.kind !== 'block') return [file[cell.kind]];
  return file.runs
    .filter(([from = 0], n) => from < cell.to && (file.runs[n + 1]?.[0] ?? Infinity) > cell.from)
    .map(([, word = 0]) => word);
}

function covers({ step, began }: Outcome, change: Change): boolean {
  if (step === change.step) return step.flags?.some((flag) => flag.endsWith('SYNC')) === true;
  if (step.call === 'syncfs') return change.ended <= began;
  if (!step.call.endsWith('sync') || change.ended > began) return false;
  return step.call.endsWith('fsync') || !['mode', 'attribute'].includes(change.cell.kind);
}

function append<K, V>(lists: Map<K, V[]>, key: K, item: V): void {
  if (lists.get(key)?.push(item) === undefined) lists.set(key, [item]);
}

export class Oracle {
  readonly #ofCell = new Map<Cell, Change[]>();
  readonly #ofStep = new Map<Step, Change[]>();
  /** The changes that a sync of each file or folder concerns. */
  readonly #ofPath = new Map<string | undefined, Change[]>();

  /** Notes a step that may take effect from now on. */
  issued(step: Step): void {
    for (const [cell, value] of step.effects) {
      const change = { step, cell, value, ended: Infinity, confirmedBy: null };
      append(this.#ofCell, cell, change);
      append(this.#ofStep, step, change);
      append(this.#ofPath, cell.kind === 'name' ? dirname(cell.path) : cell.path, change);
    }
  }

  /** Notes a step that has succeeded. Returns the changes that it is the first to confirm. */
  succeeded(outcome: Outcome): Change[] {
    const { step, ended } = outcome;
    for (const change of this.#ofStep.get(step) ?? []) change.ended = ended;
    const concerned =
      step.call === 'syncfs' ? [...this.#ofPath.values()].flat() : this.#ofPath.get(step.path);
    const confirmed = (concerned ?? []).filter(
      (change) => change.confirmedBy === null && covers(outcome, change),
    );
    for (const change of confirmed) change.confirmedBy = step;
    return confirmed;
  }

  /** Describes each cell that has neither its last confirmed value nor a later one. */
  *losses(survey: string): Generator<{ step: Step; text: string }> {
    const files = parseSurvey(survey);
    for (const [cell, changes] of this.#ofCell) {
      const at = changes.findLastIndex(({ confirmedBy }) => confirmedBy !== null);
      const step = changes[at]?.confirmedBy;
      if (step === undefined || step === null) continue;
      const allowed = changes.slice(at).map(({ value }) => value);
      // A write that was interrupted may have extended the file only in part.
      const isAllowed = (value: number) =>
        cell.kind === 'size'
          ? value >= Math.min(...allowed) && value <= Math.max(...allowed)
          : allowed.includes(value);
      const found = valuesOf(cell, files.get(cell.path));
      if (found.every(isAllowed)) continue;
      const values = `${found.join(' and ')} instead of ${allowed.join(' or ')}`;
      yield { step, text: `"${lineOf(step)}" confirmed: ${JSON.stringify(cell)} is ${values}` };
    }
  }
}
