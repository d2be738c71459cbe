/**
 * Defines the form of a result, which all benchmarks share: in memory, in files, on the terminal
 * and on the page. The findings are tables, targets and plots, and no reader of a result depends on
 * the benchmark.
 */
import * as z from 'zod';

/** A value and, if it was measured often enough, its 95 % confidence interval. */
const figure = z.object({
  /** Null if it was not measured. */
  value: z.number().nullable(),
  low: z.number().optional(),
  high: z.number().optional(),
});

const column = z.object({
  name: z.string(),
  /** The number of decimal places. */
  digits: z.number().int().min(0).max(6),
  /** Whether the confidence intervals are printed, too. */
  interval: z.boolean().optional(),
});

const table = z.object({
  title: z.string(),
  columns: z.array(column),
  /** One cell for each column: a figure, a text, or null for an empty cell. */
  rows: z.array(
    z.object({ name: z.string(), cells: z.array(z.union([figure, z.string(), z.null()])) }),
  ),
});

const relation = z.enum(['<', '<=', '>=', '=']);

const target = z.object({
  /** Identifies the target in bench/results.md, even if its description changes. */
  id: z.string(),
  what: z.string(),
  figure,
  digits: z.number().int().min(0).max(6),
  relation,
  limit: z.number(),
});

const axis = z.object({ label: z.string(), log: z.boolean().optional() });

const plot = z.discriminatedUnion('kind', [
  /** A cumulative distribution: which fraction of the values is below each value. */
  z.object({
    kind: z.literal('distribution'),
    title: z.string(),
    unit: z.string(),
    /** `histogram` is in the format of histogram.ts. */
    lines: z.array(z.object({ name: z.string(), histogram: z.string() })),
  }),
  z.object({
    kind: z.literal('lines'),
    title: z.string(),
    x: axis,
    y: axis,
    /** Named positions on the x axis. */
    marks: z.array(z.object({ x: z.number(), name: z.string() })).optional(),
    lines: z.array(
      z.object({
        name: z.string(),
        /** Points with ascending x. A y of null is a gap in the line. */
        points: z.array(z.tuple([z.number(), z.number().nullable()])),
      }),
    ),
  }),
  /** Consecutive stages, with one bar for each case. */
  z.object({
    kind: z.literal('budget'),
    title: z.string(),
    unit: z.string(),
    stages: z.array(z.string()),
    bars: z.array(z.object({ name: z.string(), values: z.array(z.number()) })),
  }),
]);

const result = z.object({
  /** Changes whenever older readers would misinterpret the format. */
  form: z.literal(1),
  bench: z.string(),
  title: z.string(),
  /** ISO 8601. */
  started: z.string(),
  seconds: z.number(),
  quick: z.boolean(),
  /** The machine, the settings, and the reasons for them. */
  facts: z.record(z.string(), z.string()),
  tables: z.array(table),
  targets: z.array(target),
  plots: z.array(plot),
});

export type Figure = z.infer<typeof figure>;
export type Column = z.infer<typeof column>;
export type Table = z.infer<typeof table>;
export type Target = z.infer<typeof target>;
export type Plot = z.infer<typeof plot>;
export type Result = z.infer<typeof result>;

/** Parses one stored result or a list of them. Throws an error that describes what is invalid. */
export function parseResults(text: string): readonly Result[] {
  const data: unknown = JSON.parse(text);
  const read = z.array(result).safeParse(Array.isArray(data) ? data : [data]);
  if (read.success) return read.data;
  throw new Error(`no result of a bench: ${z.prettifyError(read.error)}`);
}

/**
 * Formats results with one line for each, so that a later run only changes the lines of the
 * benchmarks that it ran.
 */
export const storedText = (results: readonly Result[]): string =>
  `[\n${results.map((one) => JSON.stringify(one)).join(',\n')}\n]\n`;

export type Verdict = 'met' | 'MISSED' | 'not measured';

export function verdictOf({ figure: { value }, relation: how, limit }: Target): Verdict {
  if (value === null) return 'not measured';
  // A negative value is a difference that is smaller than the noise of its two measurements. It
  // meets an upper limit only if the same noise in the other direction would have met it too.
  if (value < 0) return how.startsWith('<') && -value < limit ? 'met' : 'not measured';
  const isMet = {
    '<': value < limit,
    '<=': value <= limit,
    '>=': value >= limit,
    '=': value === limit,
  }[how];
  return isMet ? 'met' : 'MISSED';
}
