/** Judges the state of a systemd unit. */

/** The properties of a unit, as `systemctl show` prints them. */
export interface UnitState {
  /** Its whole name, which is not that of an alias. */
  readonly id: string;
  /** It runs a command to its end. */
  readonly isOneshot: boolean;
  /** The units that do its work if it has no process of its own, like Debian's postgresql.service. */
  readonly workers: readonly string[];
  readonly load: string;
  readonly active: string;
  readonly sub: string;
  readonly result: string;
  /** The job that is queued for the unit, or an empty text. */
  readonly job: string;
  /** How often systemd itself has restarted the unit since it was last started by someone else. */
  readonly restarts: number;
  /** When it last became active, on the clock of the checkers; null if it never did. */
  readonly startedMs: number | null;
  /** Path of its control group, or an empty text while it has no processes. */
  readonly group: string;
}

/**
 * Returns null if the unit is running, otherwise the reason, or undefined while it starts, stops or waits for systemd
 * to restart it. A unit may take any time for that, and systemd limits it. But systemd limits only restarts that follow
 * one another quickly: a unit with a longer RestartSec= may fail and be restarted for ever.
 */
export function judgeUnit(
  { load, active, result, job }: UnitState,
  { isLoop }: Pick<Restarts, 'isLoop'>,
): string | null | undefined {
  switch (active) {
    case 'active':
    case 'reloading':
    case 'refreshing':
      return null;
    case 'failed':
      return job === '' ? `systemd gave it up (${result})` : undefined;
    case 'inactive':
      // Between the two halves of `systemctl restart`, the unit is inactive and has a job.
      if (job !== '') return undefined;
      if (load === 'not-found') return 'systemd does not know this unit';
      return load === 'masked' ? 'it is masked' : 'it is stopped';
    case 'activating':
      return isLoop ? 'systemd keeps restarting it' : undefined;
    default:
      return undefined;
  }
}

/** Returns whether a unit does not run, and systemd is not going to start it. */
export function hasEnded({ active, job }: UnitState): boolean {
  return job === '' && (active === 'inactive' || active === 'failed');
}

/** Returns whether systemd is carrying out somebody's order, as opposed to a restart of its own. */
export function isUnderOrder({ active, job, restarts }: UnitState): boolean {
  return job !== '' && (restarts === 0 || active === 'deactivating');
}

/** The last end of a unit. */
export interface UnitEnd {
  /** Somebody told systemd to stop it. The state does not show that: `kill` may end it cleanly, and a stop may fail. */
  readonly isOrdered: boolean;
  readonly atMs: number;
}

/** A unit stays stopped for this long after `systemctl stop`. */
export const stopAllowanceMs = 30_000;
const updateAllowanceMs = 30 * 60_000;

/** Returns whether an ordered stop has lasted too long. An update of packages may start the unit only at its end. */
export function isStopOver(lastedMs: number, isUpdating: boolean): boolean {
  return lastedMs >= (isUpdating ? updateAllowanceMs : stopAllowanceMs);
}

/** What is known about the restarts of a unit. */
export interface Restarts {
  readonly count: number;
  /** When systemd restarted it, within the last hour. */
  readonly atMs: readonly number[];
  /** There have been many lately, so that one more is not expected to help. */
  readonly isLoop: boolean;
}

const restartsMs = 3_600_000;
const restartsMax = 1000;
const loopMs = 300_000;
const loopMin = 5;

/** Notes how often systemd has restarted a unit. Restarts before the first call do not count. */
export function noteRestarts(known: Restarts | null, count: number, nowMs: number): Restarts {
  const recent = (known?.atMs ?? []).filter((at) => nowMs - at < restartsMs);
  // A smaller number means that someone has started the unit again.
  const more = known === null ? 0 : count >= known.count ? count - known.count : count;
  const added = Array.from({ length: Math.min(more, restartsMax) }, () => nowMs);
  const atMs = [...recent, ...added].slice(-restartsMax);
  // Those before someone last started the unit say nothing about what runs since.
  const lately = Math.min(count, atMs.filter((at) => nowMs - at < loopMs).length);
  return { count, atMs, isLoop: lately >= loopMin };
}

/** Returns the text of the alert about a unit that systemd keeps restarting, or null if there is none. */
export function restartsAlert({ atMs }: Restarts): string | null {
  if (atMs.length === 0) return null;
  return `systemd restarted it ${atMs.length === 1 ? 'once' : `${atMs.length} times`} within an hour`;
}
