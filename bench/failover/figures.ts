/**
 * Evaluates the figures of the probing clients: the gap of one power cut, and percentiles over
 * many.
 */
import type { ClientRecord } from '../../src/lab/clients.ts';
import type { EventRecord } from '../../src/contract/agent.ts';
import { percentile } from '../suite/statistics.ts';
import type { StagesOf } from './stages.ts';

/**
 * The stages of a failover, one after the other:
 *  - detection: from the last heartbeat, which may be earlier than the power cut, until the
 *    heartbeat threads of all other servers suspect the server;
 *  - decision: until all of them have the view without it, or its heirs have answered all clients;
 *  - announcement: until that view is in force, and the client that waited longest is answered.
 */
export const stageNames = ['detection', 'decision', 'announcement'] as const;
export type Stages = StagesOf<(typeof stageNames)[number]>;

/** A power cut, as the probing clients saw it. */
export interface Pull {
  readonly victim: string;
  /** The longest wait for an answer among the clients of the failed server. */
  readonly gapMs: number;
  /** Their longest wait after all of them had been answered once, which `gapMs` would hide if it is shorter. */
  readonly againMs?: number;
  /** The number of clients that the failed server had served, and of all clients. */
  readonly hit: number;
  readonly clients: number;
  /** The longest wait of all other clients at that time, or 0 if there are none. */
  readonly othersMs: number;
  /** The longest wait of any client before the power cut, when nothing happened. */
  readonly quietMs: number;
  /** The longest delay of the probing clients themselves, which limits the precision of the gap. */
  readonly lateMs: number;
  /** Null for other products, or if the journals do not show a single, complete failover. */
  readonly stages: Stages | null;
}

/** Returns the indexes of the clients whose last answer came from this server. */
export function servedBy(records: readonly ClientRecord[], server: string): readonly number[] {
  return [...records.keys()].filter((index) => records[index]?.server === server);
}

/** Returns whether every client of the failed server has got an answer from another one. */
export function isOver(
  records: readonly ClientRecord[],
  hit: readonly number[],
  victim: string,
): boolean {
  return hit.every((index) => records[index]?.server !== victim);
}

/**
 * Returns the longest gap of the clients in `hit` and that of all others, in ms. `records` must be
 * read after the failover. The clients' longest waits are counted from shortly before the power
 * cut.
 */
export function gapsOf(
  records: readonly ClientRecord[],
  hit: readonly number[],
): { readonly gapMs: number; readonly othersMs: number } {
  if (hit.length === 0) throw new Error('the pulled server had no client: nothing was measured');
  const longest = (indexes: readonly number[]): number =>
    indexes.reduce((most, index) => Math.max(most, records[index]?.longestGapUs ?? 0), 0) / 1000;
  const others = [...records.keys()].filter((index) => !hit.includes(index));
  return { gapMs: longest(hit), othersMs: longest(others) };
}

/**
 * Waiting clients, by their index, with the start of their wait in microseconds of CLOCK_BOOTTIME.
 */
export type Waits = ReadonlyMap<number, number>;

/** Returns the waiting clients whose last answer came from this server. */
export function waitsOf(records: readonly ClientRecord[], server: string): Waits {
  return new Map(
    servedBy(records, server).flatMap((index) => {
      const since = records[index]?.waitingSinceUs ?? 0;
      return since > 0 ? [[index, since] as const] : [];
    }),
  );
}

/**
 * Returns when the client that waited longest was answered, in ms of CLOCK_BOOTTIME. `seen`
 * contains the last wait that was observed for each client. Returns null if the client was never
 * observed waiting, because its wait was shorter than the interval between two observations.
 */
export function answeredMs(records: readonly ClientRecord[], seen: Waits): number | null {
  const longest = [...records.keys()].toSorted(
    (a, b) => (records[b]?.longestGapUs ?? 0) - (records[a]?.longestGapUs ?? 0),
  )[0];
  const since = longest === undefined ? undefined : seen.get(longest);
  if (longest === undefined || since === undefined) return null;
  return (since + (records[longest]?.longestGapUs ?? 0)) / 1000;
}

/**
 * Calculates the stages of a failover from the journals of the remaining servers. Returns null if
 * one of the journals does not show a single, complete failover.
 */
export function stagesOf(
  journals: readonly (readonly EventRecord[])[],
  endMs: number,
): Stages | null {
  const missed = journals.map((events) => events.find(({ data }) => data['reach'] === 'silent'));
  const views = journals.map((events) => events.find(({ data }) => data['event'] === 'view'));
  const heardMs = Math.max(...missed.map((event) => Number(event?.data['heardMs'])));
  const missedMs = Math.max(...missed.map((event) => Number(event?.data['noticedMs'])));
  const viewMs = Math.max(...views.map((event) => event?.bootMs ?? Number.NaN));
  const decidedMs = Math.min(viewMs, endMs);
  const stages = {
    detection: missedMs - heardMs,
    decision: decidedMs - missedMs,
    announcement: endMs - decidedMs,
  };
  return Object.values(stages).every((ms) => ms >= 0) ? stages : null;
}

/** The figures for all power cuts in one row of the table. */
export interface Summary {
  readonly pulls: number;
  readonly p50Ms: number;
  readonly p95Ms: number;
  readonly maxMs: number;
  /** The average fraction of the clients that a power cut affected. */
  readonly hitShare: number;
  readonly othersMaxMs: number;
  readonly againMaxMs: number;
  readonly quietMaxMs: number;
  readonly lateMaxMs: number;
}

export function summaryOf(pulls: readonly Pull[]): Summary {
  const gaps = pulls.map(({ gapMs }) => gapMs);
  const most = (pick: (pull: Pull) => number) => Math.max(...pulls.map(pick));
  const sum = (pick: (pull: Pull) => number) => pulls.reduce((all, pull) => all + pick(pull), 0);
  return {
    pulls: pulls.length,
    p50Ms: percentile(gaps, 0.5),
    p95Ms: percentile(gaps, 0.95),
    maxMs: percentile(gaps, 1),
    hitShare: sum(({ hit }) => hit) / sum(({ clients }) => clients),
    othersMaxMs: most(({ othersMs }) => othersMs),
    againMaxMs: most(({ againMs }) => againMs ?? 0),
    quietMaxMs: most(({ quietMs }) => quietMs),
    lateMaxMs: most(({ lateMs }) => lateMs),
  };
}
