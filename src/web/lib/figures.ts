/** Figures of a module on several servers, on one common scale of time. */
import type { History } from '../../api/history-answers.ts';
import { bytes, duration } from './text.ts';

export type Span = '1h' | '7d';
export type Values = readonly (number | null)[];
type Unit = History['series'][number]['unit'];

export interface Figure {
  readonly name: string;
  readonly title: string;
  readonly unit: Unit;
  /** By server. Each list has as many values as there are times. */
  readonly values: ReadonlyMap<string, Values>;
}

export interface Figures {
  readonly stepMs: number;
  readonly times: readonly number[];
  readonly figures: readonly Figure[];
}

/** The clocks of servers differ a little, so that their figures can begin at different times. */
export function together(answers: ReadonlyMap<string, History>): Figures | null {
  const all = [...answers];
  const [first] = all;
  if (first === undefined) return null;
  const { stepMs } = first[1];
  const same = all.filter(([, history]) => history.stepMs === stepMs);
  const slot = (ms: number): number => Math.round(ms / stepMs);
  const counts = same.map(([, { series }]) => series[0]?.values.length ?? 0);
  const begin = Math.min(...same.map(([, { fromWallMs }]) => slot(fromWallMs)));
  const end = Math.max(
    ...same.map(([, { fromWallMs }], at) => slot(fromWallMs) + (counts[at] ?? 0)),
  );
  // A server whose clock is wrong by hours must not stretch the scale for all.
  const most = 2 * Math.max(...counts);
  const from = Math.max(begin, end - most);
  const times = Array.from({ length: Math.max(0, end - from) }, (_, at) => (from + at) * stepMs);
  const figures = new Map<string, Figure & { readonly values: Map<string, Values> }>();
  for (const [node, { fromWallMs, series }] of same) {
    const offset = from - slot(fromWallMs);
    for (const { name, title, unit, values } of series) {
      const figure = figures.get(name) ?? { name, title, unit, values: new Map<string, Values>() };
      figure.values.set(
        node,
        times.map((_, at) => values[at + offset] ?? null),
      );
      figures.set(name, figure);
    }
  }
  return begun(stepMs, times, [...figures.values()]);
}

/** The shortest time that charts show, in steps. */
const leastSteps = 120;

/** Leaves out figures without values, and the time before the first value, which would be an empty space. */
function begun(stepMs: number, times: readonly number[], all: readonly Figure[]): Figures {
  const firstOf = ({ values }: Figure): number =>
    Math.min(
      ...[...values.values()].map((own) => {
        const at = own.findIndex((value) => value !== null);
        return at < 0 ? Infinity : at;
      }),
    );
  const figures = all.filter((figure) => firstOf(figure) < Infinity);
  const from = Math.max(0, Math.min(...figures.map(firstOf), times.length - leastSteps));
  const cut = (figure: Figure): Figure => ({
    ...figure,
    values: new Map([...figure.values].map(([node, own]) => [node, own.slice(from)])),
  });
  return { stepMs, times: times.slice(from), figures: figures.map(cut) };
}

/** Returns whether only zeros were measured, so that a chart would show an empty grid. */
export const isZero = ({ values }: Figure): boolean =>
  [...values.values()].every((own) => own.every((value) => value === null || value === 0));

/** Returns a value such as `1.3 ms` or `4.0 MiB/s`. */
export function shownValue(value: number | null, unit: Unit): string {
  if (value === null) return 'no value';
  if (unit === 'bytes') return bytes(value);
  if (unit === 'bytes per s') return `${bytes(value)}/s`;
  if (unit === 'ms') return value >= 1000 ? duration(value) : `${short(value)} ms`;
  if (unit === '%') return `${short(value)} %`;
  return unit === 'per s' ? `${short(value)}/s` : short(value);
}

const short = (value: number): string =>
  value.toLocaleString(undefined, { maximumSignificantDigits: value >= 1000 ? 4 : 3 });
