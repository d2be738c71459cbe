/**
 * Keeps figures over time in memory: the last hour by 5 s, and the last 7 days by 5 min. Every series has the same
 * times, and a time without a figure is a gap. A series takes 11 KB, whether it has gaps or not.
 */

export const spans = {
  '1h': { stepMs: 5000, count: 720 },
  '7d': { stepMs: 300_000, count: 2016 },
} as const;
export type Span = keyof typeof spans;

/** How the figures of 5 minutes become one. */
export type Way = 'mean' | 'max' | 'sum';

export interface Series {
  readonly name: string;
  /** What a chart of it is called. */
  readonly title: string;
  readonly unit: 'ms' | 'bytes' | 'bytes per s' | 'per s' | '%' | '';
  readonly way: Way;
}

/** Figures at a constant distance. A null is a time for which there is no figure. */
export interface History {
  readonly stepMs: number;
  /** The time of the first value. */
  readonly fromWallMs: number;
  readonly series: readonly (Pick<Series, 'name' | 'title' | 'unit'> & {
    readonly values: readonly (number | null)[];
  })[];
}

/** Figures by the name of their series; null if there is none at present. */
export type Values = Readonly<Record<string, number | null>>;
/** The values of all owners: modules by their names, and this server under an empty name. */
export type Sample = ReadonlyMap<
  string,
  { readonly series: readonly Series[]; readonly values: Values }
>;

/** The figures of 5 minutes, by owner and series. */
export interface Summary {
  /** The number of the 5 minutes since 1970. */
  readonly slot: number;
  readonly values: Readonly<Record<string, Readonly<Record<string, number>>>>;
}

interface Track {
  series: Series;
  readonly rings: Readonly<Record<Span, Float32Array>>;
  sum: number;
  most: number;
  count: number;
}

/** A difference between the two clocks of more than this means that somebody has set the time. */
const clockStepMs = 1000;

function newTrack(series: Series): Track {
  const ring = (span: Span) => new Float32Array(spans[span].count).fill(Number.NaN);
  return { series, rings: { '1h': ring('1h'), '7d': ring('7d') }, sum: 0, most: 0, count: 0 };
}

/** Four digits are more than a chart can show, and keep files and answers small. */
function rounded(value: number): number {
  if (value === 0 || Math.abs(value) >= 1000) return Math.round(value);
  const scale = 10 ** (3 - Math.floor(Math.log10(Math.abs(value))));
  return Math.round(value * scale) / scale;
}

export class Figures {
  readonly #owners = new Map<string, Map<string, Track>>();
  /** The newest time for which there is a place, by span. */
  readonly #newest: Record<Span, number> = { '1h': 0, '7d': 0 };
  #clockMs: number | null = null;

  /**
   * Adds the figures of this moment. Returns the previous 5 minutes if they are complete. `bootMs` is of a clock that
   * nobody can set.
   */
  add(sample: Sample, wallMs: number, bootMs: number): Summary | null {
    const stepped = Math.abs(wallMs - bootMs - (this.#clockMs ?? wallMs - bootMs)) > clockStepMs;
    this.#clockMs = wallMs - bootMs;
    const slot = Math.floor(wallMs / spans['7d'].stepMs);
    // Figures from before and after a change of the clock do not belong to the same 5 minutes.
    if (stepped) this.#forgetCurrent();
    const done = slot === this.#newest['7d'] ? null : this.#complete();
    this.#advance('1h', wallMs);
    this.#advance('7d', wallMs);
    for (const [owner, { series, values }] of sample) {
      for (const one of series) {
        const value = values[one.name] ?? null;
        if (value === null || !Number.isFinite(value)) continue;
        const track = this.#track(owner, one);
        this.#put(track, '1h', this.#newest['1h'], value);
        track.sum += value;
        track.most = track.count === 0 ? value : Math.max(track.most, value);
        track.count++;
      }
    }
    return done;
  }

  /** Puts back what an earlier agent has stored. Call this before `add`. */
  restore({ slot, values }: Summary, catalogue: (owner: string, name: string) => Series): void {
    this.#advance('7d', Math.max(slot, this.#newest['7d']) * spans['7d'].stepMs);
    for (const [owner, own] of Object.entries(values)) {
      for (const [name, value] of Object.entries(own)) {
        this.#put(this.#track(owner, catalogue(owner, name)), '7d', slot, value);
      }
    }
  }

  /** Forgets a module that was uninstalled. */
  keepOnly(owners: ReadonlySet<string>): void {
    for (const owner of this.#owners.keys()) if (!owners.has(owner)) this.#owners.delete(owner);
  }

  /** Returns the figures of a span that ends at this time. */
  history(owner: string, span: Span, wallMs: number): History {
    const { stepMs, count } = spans[span];
    const last = Math.floor(wallMs / stepMs);
    const first = last - count + 1;
    const tracks = [...(this.#owners.get(owner)?.values() ?? [])];
    return {
      stepMs,
      fromWallMs: first * stepMs,
      series: tracks.map((track) => ({
        name: track.series.name,
        title: track.series.title,
        unit: track.series.unit,
        values: Array.from({ length: count }, (_, index) => this.#at(track, span, first + index)),
      })),
    };
  }

  #at(track: Track, span: Span, slot: number): number | null {
    const newest = this.#newest[span];
    const { count } = spans[span];
    if (slot > newest || slot <= newest - count) return null;
    if (span === '7d' && slot === newest && track.count > 0) return rounded(combined(track));
    const value = track.rings[span][slot % count] ?? Number.NaN;
    return Number.isNaN(value) ? null : rounded(value);
  }

  #track(owner: string, series: Series): Track {
    let own = this.#owners.get(owner);
    if (own === undefined) this.#owners.set(owner, (own = new Map()));
    let track = own.get(series.name);
    if (track === undefined) own.set(series.name, (track = newTrack(series)));
    track.series = series;
    return track;
  }

  #put(track: Track, span: Span, slot: number, value: number): void {
    const { count } = spans[span];
    if (slot > this.#newest[span] - count) track.rings[span][slot % count] = value;
  }

  /** Makes the time the newest one. The places between, and those that lie in the future now, become gaps. */
  #advance(span: Span, wallMs: number): void {
    const { stepMs, count } = spans[span];
    const slot = Math.floor(wallMs / stepMs);
    const newest = this.#newest[span];
    if (slot === newest) return;
    this.#newest[span] = slot;
    const [from, to] = slot > newest ? [newest + 1, slot] : [slot + 1, newest];
    for (const track of this.#tracks()) {
      if (to - from >= count) track.rings[span].fill(Number.NaN);
      else for (let at = from; at <= to; at++) track.rings[span][at % count] = Number.NaN;
    }
  }

  #complete(): Summary | null {
    const slot = this.#newest['7d'];
    const values: Record<string, Record<string, number>> = {};
    for (const [owner, tracks] of this.#owners) {
      for (const [name, track] of tracks) {
        if (track.count === 0) continue;
        const value = combined(track);
        this.#put(track, '7d', slot, value);
        (values[owner] ??= {})[name] = rounded(value);
      }
    }
    this.#forgetCurrent();
    return Object.keys(values).length === 0 ? null : { slot, values };
  }

  #forgetCurrent(): void {
    for (const track of this.#tracks()) track.sum = track.most = track.count = 0;
  }

  *#tracks(): Iterable<Track> {
    for (const tracks of this.#owners.values()) yield* tracks.values();
  }
}

function combined({ series, sum, most, count }: Track): number {
  if (series.way === 'sum') return sum;
  return series.way === 'max' ? most : sum / count;
}
