/** The parts of a takeover, which add up to the whole, and the sentence that describes it. */

/** What is needed of a record of the event journal. */
export interface PastEvent {
  readonly wallMs: number;
  /** CLOCK_BOOTTIME. */
  readonly bootMs: number;
  readonly module: string | null;
  readonly kind: string;
  readonly text: string;
  readonly data: Readonly<Record<string, unknown>>;
}

export interface TakeoverContext {
  readonly module: string;
  readonly mode: 'mirror' | 'farm' | 'light';
  /** The server that wrote the journal. */
  readonly node: string;
  /** Returns the time of day, such as 14:03:07. */
  readonly clock: (wallMs: number) => string;
  /** The sentences speak for all servers of a farm, although this one knows only about its own share. */
  readonly speaksForFarm?: boolean;
}

/** How a service moved to another server, or returned on the same one. */
export interface Takeover {
  /** `failure`: the former server was lost. `handover`: it ended its service in order. `restart`: the service stayed. */
  readonly kind: 'failure' | 'handover' | 'restart';
  /** The server that serves since then, and the one that served before. Several lost servers are separated by commas. */
  readonly node: string;
  readonly from: string | null;
  /** Begin and end, in the time of `node`. */
  readonly beganWallMs: number;
  readonly endedWallMs: number;
  /** What happened, why, and how long clients waited. */
  readonly text: string;
  /**
   * Present if this server did not notice the failure itself. Clients then began to wait at an unknown time before
   * `beganWallMs`.
   */
  readonly beganEarlier?: true;
  /** Present if no path probe was answered afterwards, so that clients may have waited for longer. */
  readonly unconfirmed?: true;
  /** The parts follow each other without gaps and add up to the whole. */
  readonly parts: readonly TakeoverPart[];
}

/** A part of the time during which clients waited. */
export interface TakeoverPart {
  readonly kind: 'silence' | 'decision' | 'data' | 'application' | 'address' | 'other';
  readonly text: string;
  readonly ms: number;
}

interface Mark extends Pick<TakeoverPart, 'kind' | 'text'> {
  readonly atMs: number;
}

/** An interruption while it is being read. Each mark begins a part, which lasts until the next one. */
export interface Course {
  readonly kind: Takeover['kind'];
  readonly from: string;
  readonly cause: string;
  readonly marks: Mark[];
  readonly beganEarlier?: true;
  /** A check has found the failure, which it does only some time after clients have begun to wait. */
  readonly isFromCheck?: boolean;
}

export function begin(
  kind: Takeover['kind'],
  from: string,
  cause: string,
  atMs: number,
  part: TakeoverPart['kind'],
  text: string,
): Course {
  return { kind, from, cause, marks: [{ atMs, kind: part, text }] };
}

export function mark(course: Course, atMs: number, kind: TakeoverPart['kind'], text: string): void {
  const last = course.marks.at(-1);
  // A moment that was recorded late must not make a part negative.
  course.marks.push({ atMs: Math.max(atMs, last?.atMs ?? atMs), kind, text });
}

/** Returns the takeover that ends with this event. */
export function finish(course: Course, end: PastEvent, context: TakeoverContext): Takeover {
  const beganMs = course.marks[0]?.atMs ?? end.bootMs;
  const parts: TakeoverPart[] = [];
  for (const [index, { atMs, kind, text }] of course.marks.entries()) {
    const untilMs = course.marks[index + 1]?.atMs ?? end.bootMs;
    // Rounding the borders instead of the lengths keeps the sum exact.
    const ms = Math.round(untilMs - beganMs) - Math.round(atMs - beganMs);
    if (ms > 0) parts.push({ kind, text, ms });
  }
  const ms = Math.max(0, Math.round(end.bootMs - beganMs));
  return {
    kind: course.kind,
    node: context.node,
    from: course.from,
    beganWallMs: Math.round(end.wallMs) - ms,
    endedWallMs: Math.round(end.wallMs),
    text: sentence(course, parts, { ms, at: context.clock(end.wallMs) }, context),
    ...(course.beganEarlier === true ? { beganEarlier: true } : {}),
    parts,
  };
}

/** Returns the takeover without its claim about the clients. `why` is what the probes say instead. */
export function unconfirmed(takeover: Takeover, why: string): Takeover {
  const told = takeover.text.replace(/; (clients waited|it answered no clients) [^;]*$/, '');
  const open = `the address opened after ${seconds(takeover.endedWallMs - takeover.beganWallMs)}`;
  const text = `${told}; clients are not known to be served, although ${open}: ${why}`;
  return { ...takeover, text, unconfirmed: true };
}

/** Returns a takeover after which the virtual IP gave no answer until `wallMs`. */
export function prolonged(takeover: Takeover, wallMs: number): Takeover {
  const endedWallMs = Math.max(takeover.endedWallMs, Math.round(wallMs));
  const ms = endedWallMs - takeover.endedWallMs;
  const waited = `up to ${seconds(endedWallMs - takeover.beganWallMs)}, until a path probe was answered`;
  return {
    ...takeover,
    endedWallMs,
    text: takeover.text.replace(
      /(?<=; clients waited |; it answered no clients for )[^;]*$/,
      waited,
    ),
    parts: [...takeover.parts, { kind: 'address', text: 'the path probes failed', ms }],
  };
}

/** Shorter times would be rounded to 0.0 s. */
const briefMs = 50;

function seconds(ms: number): string {
  return ms < briefMs ? 'less than 0.1 s' : `${(ms / 1000).toFixed(1)} s`;
}

function sentence(
  { kind, from, cause, beganEarlier, isFromCheck }: Course,
  parts: readonly TakeoverPart[],
  { ms, at }: { readonly ms: number; readonly at: string },
  { node, mode, speaksForFarm }: TakeoverContext,
): string {
  const waited = `clients waited ${seconds(ms)}`;
  const silence = parts.find((part) => part.kind === 'silence');
  const why =
    silence === undefined
      ? cause
      : `${from} stopped answering, which was noticed after ${seconds(silence.ms)}`;
  const because = why === '' ? '' : `: ${why}`;
  if (kind === 'handover') return `${from} handed the service over to ${node} at ${at}; ${waited}`;
  if (kind === 'restart') {
    const time = isFromCheck === true ? `at least ${(ms / 1000).toFixed(1)} s` : seconds(ms);
    const down = mode === 'farm' ? `it answered no clients for ${time}` : `clients waited ${time}`;
    const reason = cause === '' ? '' : ` (${cause})`;
    return `${node} served again at ${at} after an interruption${reason}; ${down}`;
  }
  const what = mode === 'farm' ? `clients of ${from}` : `from ${from}`;
  const who = speaksForFarm === true ? 'the other servers took over the' : `${node} took over`;
  const took = `${who} ${what} at ${at}${because}`;
  if (beganEarlier === true) {
    if (cause !== '') return took;
    return `${took}; ${node} had not noticed a failure, so it cannot tell how long clients waited`;
  }
  // A server that is not silent may answer clients until its lease ends.
  const isLimit = silence === undefined && ms >= briefMs;
  return `${took}; ${isLimit ? `clients waited at most ${seconds(ms)}` : waited}`;
}
