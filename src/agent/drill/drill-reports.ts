/** The reports of a module's drills. Each of its servers keeps all of them, so that they outlive the one that ran them. */
import { join } from 'node:path';
import * as z from 'zod';
import type { ExplainedDrill } from '../../contract/planned-work.ts';
import type { DrillReport } from '../../contract/protection.ts';
import type { HoldfastError } from '../../errors.ts';
import { errorOf } from '../../messages/explain.ts';
import type { CodedReason } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';

/** The limit applies to each server, kind and outcome, so that no report that counts for the verdict is displaced. */
const keptMax = 30;

const reasonSchema: z.ZodType<CodedReason> = z.lazy(() =>
  z.object({
    code: z.string(),
    values: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), reasonSchema])),
  }),
);

const reportSchema: z.ZodType<DrillReport> = z.object({
  module: z.string(),
  kind: z.enum(['rehearsal', 'live']),
  node: z.string(),
  beganWallMs: z.number(),
  endedWallMs: z.number(),
  orderMs: z.number().optional(),
  outcome: z.enum(['passed', 'failed', 'interrupted']),
  recoveryMs: z.number().nullable(),
  reason: reasonSchema.nullable(),
  log: z.array(z.string()),
});

/** Leaves out the reports that only a later version understands. */
const understood = (all: readonly unknown[]): DrillReport[] =>
  all.flatMap((one) => reportSchema.safeParse(one).data ?? []);

const storeKind: StoreKind<readonly DrillReport[]> = {
  kind: 'drills',
  version: 1,
  parse: (content) => understood(z.array(z.unknown()).parse(content)),
};

const keyOf = ({ node, kind, beganWallMs }: DrillReport): string =>
  `${node} ${kind} ${beganWallMs}`;

const orderOf = ({ orderMs, endedWallMs }: DrillReport): number => orderMs ?? endedWallMs;

/** Sorts the newest report first. */
export const byRecency = (one: DrillReport, other: DrillReport): number =>
  orderOf(other) - orderOf(one);

export class DrillReports {
  readonly #file: DurableFile<readonly DrillReport[]>;
  #all: readonly DrillReport[];

  private constructor(file: DurableFile<readonly DrillReport[]>, all: readonly DrillReport[]) {
    this.#file = file;
    this.#all = all;
  }

  static async open(folder: string): Promise<DrillReports> {
    const { file, stored } = await DurableFile.open(join(folder, 'drills'), storeKind);
    return new DrillReports(file, stored.value ?? []);
  }

  /** The newest report comes first. */
  get all(): readonly DrillReport[] {
    return this.#all;
  }

  /**
   * Returns what counts for the verdict, newest first: the last rehearsal of a server, and the last live drill of any.
   * An interrupted drill proves nothing, so it does not hide a failure.
   */
  lastOf(node: string): readonly DrillReport[] {
    return this.#all
      .filter((one) => one.outcome !== 'interrupted' && (one.kind === 'live' || one.node === node))
      .filter((one, _, all) => one === all.find(({ kind }) => kind === one.kind));
  }

  /** Adds the reports of drills that have just ended. They are the newest, whatever the clock says. */
  add(reports: readonly unknown[]): Promise<HoldfastError | null> {
    const nextMs = Math.max(0, ...this.#all.map(orderOf)) + 1;
    if (nextMs <= Date.now()) return this.merge(reports);
    const known = new Set(this.#all.map(keyOf));
    const fresh = understood(reports).filter((one) => !known.has(keyOf(one)));
    return this.merge(fresh.map((one, at) => ({ ...one, orderMs: nextMs + at })));
  }

  /** Adds reports of any age at once. Resolves when they are stored, or with the reason why not. */
  async merge(reports: readonly unknown[]): Promise<HoldfastError | null> {
    const before = this.#all;
    // An older server passes a report on without `orderMs`, so the copy with it must win.
    const copies = [...understood(reports), ...before].sort((one, other) => byRecency(other, one));
    const unique = new Map(copies.map((one) => [keyOf(one), one]));
    const counts = new Map<string, number>();
    this.#all = [...unique.values()].sort(byRecency).filter(({ node, kind, outcome }) => {
      const group = `${node} ${kind} ${outcome}`;
      const count = counts.get(group) ?? 0;
      counts.set(group, count + 1);
      return count < keptMax;
    });
    if (this.#all.every((one) => before.includes(one))) return null;
    const written = await this.#file.write(this.#all);
    return written.ok ? null : written.error;
  }
}

export function explained(report: DrillReport): ExplainedDrill {
  const why = report.reason ?? '';
  const error = errorOf(why, report.module);
  return { ...report, text: error?.message ?? sentenceOf(why), remedy: error?.hint ?? '' };
}
