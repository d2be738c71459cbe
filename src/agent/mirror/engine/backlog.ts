/** Judges the backlog of a secondary: what it has acknowledged, but must still write to its files before it can serve. */
import { engineStatus } from '../../../native/engine-status.ts';
import { bytesText, duration } from '../../../config/values.ts';
import type { BacklogStatus } from '../../../contract/agent.ts';
import type { EngineAnswer } from './process.ts';

/** The alert begins above this estimate. The wait outlasts the interval of checkpoints, which corrects a wrong one. */
const raise = { aboveMs: 15_000, forMs: 6000 };
const clear = { belowMs: 5000, forMs: 30_000 };

/** Returns null unless the secondary is in sync and reports its backlog. */
export function backlogOf(values: EngineAnswer): BacklogStatus | null {
  const { backlogBytes: bytes, takeoverMs = null } = engineStatus(values);
  if (bytes === undefined || !isInSync(values)) return null;
  return { bytes, takeoverMs };
}

/** Returns whether the secondary is in sync, according to the engine of either server. */
export function isInSync(values: EngineAnswer): boolean {
  const { role, insync, state } = engineStatus(values);
  return role === 'prim' ? insync === true : state === 'in_sync';
}

export function backlogText(backlog: BacklogStatus | null): string {
  if (backlog === null) return 'it has not applied all changes yet';
  const { bytes, takeoverMs } = backlog;
  const time = takeoverMs === null ? '' : `, which takes about ${duration(takeoverMs)}`;
  return `it must still write ${bytesText(bytes)} to its disk${time}`;
}

/** Decides when a backlog deserves an alert. Both the beginning and the end must last, so that it does not flap. */
export class BacklogAlert {
  #message: string | null = null;
  /** Since when the estimates have contradicted the present state of the alert. */
  #sinceMs: number | null = null;

  /** Returns the message of the alert, or null if there is none. */
  look(backlog: BacklogStatus | null, nowMs: number): string | null {
    const ms = backlog?.takeoverMs ?? 0;
    const wasOn = this.#message !== null;
    const isSlow = wasOn ? ms >= clear.belowMs : ms > raise.aboveMs;
    this.#sinceMs = isSlow === wasOn ? null : (this.#sinceMs ?? nowMs);
    const changes = nowMs - (this.#sinceMs ?? nowMs) >= (wasOn ? clear : raise).forMs;
    if (changes) this.#sinceMs = null;
    if (wasOn === changes) this.#message = null;
    else if (isSlow)
      this.#message = `a takeover by this server would be slow: ${backlogText(backlog)}`;
    else this.#message = 'the disk of this server was too slow for the changes until a moment ago';
    return this.#message;
  }
}
