/**
 * Evaluates one takeover of a mirror: the gap that its clients saw, and the duration of its stages.
 */
import type { EventRecord } from '../../src/contract/agent.ts';
import type { StagesOf } from '../failover/stages.ts';
import { percentile } from '../suite/statistics.ts';

/**
 * power: the power is cut. kill: the daemon and its agent get SIGKILL. swap: an operator runs the
 * command.
 */
export const triggers = ['power', 'kill', 'swap'] as const;
export type Trigger = (typeof triggers)[number];

/**
 * The stages of a takeover, one after the other:
 *  - detection: from the last heartbeat, which may be earlier than the clients' gap, until the
 *    primary is suspect; in a swap, until the primary has stopped its service;
 *  - claim: until the register grants the next epoch, including the head start of a suspect primary;
 *  - application: the engine opens and start_prim runs;
 *  - grace: until the application answers and the previous lease has expired, whichever is later;
 *  - address: the filter opens, and announcements and the first answers are sent.
 */
export const stageNames = ['detection', 'claim', 'application', 'grace', 'address'] as const;
export type Stages = StagesOf<(typeof stageNames)[number]>;

/** A takeover, as the probing clients saw it. */
export interface Round {
  readonly trigger: Trigger;
  /** The server that was primary. */
  readonly victim: string;
  /** The longest wait of any client for an answer. */
  readonly gapMs: number;
  /** The longest wait before the fault, when nothing happened. */
  readonly quietMs: number;
  /** The longest delay of the probing clients themselves, which limits the precision of the gap. */
  readonly lateMs: number;
  /** The number of servers that answer for the address after the takeover. */
  readonly answerers: number;
  /** The total number of answers to all clients, by ms since the fault. */
  readonly answers: readonly (readonly [number, number])[];
  /** Null for other products, or if the journals do not show a single, complete takeover. */
  readonly stages: Stages | null;
}

/** The events of one takeover from the journals of both servers. */
export interface Journals {
  readonly trigger: Trigger;
  /** The events of the previous primary. They are useless if it lost its power or its agent. */
  readonly former: readonly EventRecord[];
  /** The events of the server that took over. Both lists begin shortly before the fault. */
  readonly next: readonly EventRecord[];
  readonly answeredMs: number;
}

/** Calculates the stages. Returns null if an event is missing or out of order. */
export function stagesOf(journals: Journals): Stages | null {
  const { trigger, next } = journals;
  const isOf = (key: string, value: string) => (event: EventRecord) =>
    event.kind === 'transition' && event.data[key] === value;
  const instants = [
    ...(trigger === 'swap' ? orderedMs(journals) : silentMs(journals)),
    next.find(({ data }) => /^epoch \d+ granted/.test(String(data['why'])))?.bootMs,
    next.find(isOf('to', 'primGate'))?.bootMs,
    next.find(isOf('to', 'prim'))?.bootMs,
    journals.answeredMs,
  ];
  const [begin, lost, granted, started, free, answered] = instants;
  if (begin === undefined || lost === undefined || granted === undefined) return null;
  if (started === undefined || free === undefined || answered === undefined) return null;
  const stages = {
    detection: lost - begin,
    claim: granted - lost,
    application: started - granted,
    grace: free - started,
    address: answered - free,
  };
  return Object.values(stages).every((ms) => ms >= 0) ? stages : null;
}

/** Returns when the last heartbeat arrived, and when the mirror suspected the primary. */
function silentMs({ next }: Journals): readonly (number | undefined)[] {
  const suspect = next.find(({ data }) => typeof data['suspectMs'] === 'number');
  const heard = suspect?.data['heardMs'];
  return [typeof heard === 'number' ? heard : undefined, suspect?.bootMs];
}

/** Returns when the command was given, and when the previous primary had stopped its service. */
function orderedMs({ former }: Journals): readonly (number | undefined)[] {
  const order = former.find(({ kind }) => kind === 'command');
  const end = former.find(
    ({ kind, data }) => kind === 'transition' && data['from'] === 'primClosing',
  );
  return [order?.bootMs, end?.bootMs];
}

/** Returns the answers per second over time, in seconds since the fault, as means over `binMs`. */
export function answersPerS(answers: Round['answers'], binMs: number): [number, number][] {
  const line: [number, number][] = [];
  let [from] = answers;
  for (const [ms, total] of answers) {
    if (from === undefined || ms - from[0] < binMs) continue;
    line.push([ms / 1000, (1000 * (total - from[1])) / (ms - from[0])]);
    from = [ms, total];
  }
  return line;
}

/** The figures for all rounds in one row of the table. */
export interface Summary {
  readonly rounds: number;
  readonly p50Ms: number;
  readonly p95Ms: number;
  readonly maxMs: number;
  readonly quietMaxMs: number;
  readonly lateMaxMs: number;
  /** The number of rounds after which more than one server answered for the address. */
  readonly doubles: number;
}

export function summaryOf(rounds: readonly Round[]): Summary {
  const gaps = rounds.map(({ gapMs }) => gapMs);
  return {
    rounds: rounds.length,
    p50Ms: percentile(gaps, 0.5),
    p95Ms: percentile(gaps, 0.95),
    maxMs: percentile(gaps, 1),
    quietMaxMs: Math.max(...rounds.map(({ quietMs }) => quietMs)),
    lateMaxMs: Math.max(...rounds.map(({ lateMs }) => lateMs)),
    doubles: rounds.filter(({ answerers }) => answerers > 1).length,
  };
}
