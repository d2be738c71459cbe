/**
 * What a generated program does, and what Linux promises for it. The state of a directory is divided into cells: each
 * block, size, mode and attribute of a file is one, and so is each name. Only one thread ever changes a cell, so its
 * values have a single order. Any thread may confirm them.
 */

export type Cell =
  | { readonly kind: 'block'; readonly path: string; readonly from: number; readonly to: number }
  | { readonly kind: 'size' | 'mode' | 'attribute' | 'name'; readonly path: string };

/** A call as `replica_tool steps` takes it (native/lab/replica/caller.h). */
export interface Call {
  readonly call: string;
  readonly path?: string;
  readonly other?: string;
  readonly flags?: readonly string[];
  readonly offset?: number;
  readonly length?: number;
  readonly parts?: number;
}

export interface Step extends Call {
  readonly id: number;
  readonly thread: number;
  /** The step whose call must have returned first, or 0. */
  readonly after: number;
  /** The cells that get another value. */
  readonly effects: readonly (readonly [Cell, number])[];
}

/** A step that is over. The times only say what came before what. */
export interface Outcome {
  readonly step: Step;
  readonly began: number;
  readonly ended: number;
}

/** The value of a name: the mode and the first word of its file. A missing name has the value 0. */
export const nameValue = (mode: number, word = 0): number => word * 0x10000 + mode;

export function lineOf(step: Step): string {
  const { path = '-', other = '-', flags = [], offset = 0, length = 0, parts = 1 } = step;
  const names = [step.call, path, other, flags.join('|') || '-'];
  return [step.thread, step.after, step.id, ...names, offset, length, parts].join(' ');
}
