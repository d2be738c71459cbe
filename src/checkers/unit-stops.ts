/** Tells a `systemctl stop` from a failure, and gives whoever ordered it the time to start the unit again. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { hasEnded, isStopOver, type UnitEnd, type UnitState } from '../core/checks/systemd-unit.ts';
import type { Timers } from './poll.ts';
import { lastEnd, orderUnits, showUnit, type Systemd } from './systemctl.ts';

/** The journal may be this far behind systemd. */
const journalLagMs = 200;
const packageLocks = ['var/lib/dpkg/lock-frontend', 'var/lib/dpkg/lock', 'var/lib/rpm/.rpm.lock'];

export class UnitStops {
  readonly #systemd: Systemd;
  readonly #timers: Timers;
  /** When the unit was last seen running. */
  #ranMs = -Infinity;
  /** How the unit has ended, for as long as it stays in that state. */
  #known: { readonly result: string; readonly end: Promise<UnitEnd | null> } | null = null;
  /** The time of the last stop whose time has run out. */
  #overMs = -Infinity;

  constructor(systemd: Systemd, timers: Timers) {
    this.#systemd = systemd;
    this.#timers = timers;
  }

  get hasRun(): boolean {
    return this.#ranMs > -Infinity;
  }

  /** Notes that the unit was running at this time. */
  ran(atMs: number): void {
    this.#ranMs = atMs;
  }

  /** Returns the state of the unit and, if it has ended, how. Rejects if systemd does not answer. */
  async examine(unit: string, signal: AbortSignal): Promise<readonly [UnitState, UnitEnd | null]> {
    let state = await showUnit(unit, this.#systemd, signal);
    if (hasEnded(state)) {
      const end = await this.#endOf(state);
      // Somebody may have started it while the journal was being read.
      if (!this.isOpen(end)) state = await showUnit(unit, this.#systemd, signal);
      if (hasEnded(state)) return [state, end];
    }
    this.#known = null;
    return [state, null];
  }

  /** Returns how a unit that does not run has ended, or null if nothing shows that it ever ran. */
  #endOf(state: UnitState): Promise<UnitEnd | null> {
    const { result, active } = state;
    if (this.#known?.result === result) return this.#known.end;
    // Without a journal, a clean end is taken for an ordered one.
    const guess = { isOrdered: active === 'inactive', atMs: this.#timers.nowMs() };
    const end = this.#read(state)
      .then((found) => found ?? delay(journalLagMs).then(() => this.#read(state)))
      .then((found) => found ?? (this.hasRun || !guess.isOrdered ? guess : null));
    this.#known = { result, end };
    return end;
  }

  /** Returns whether an end is an ordered stop that is still being waited for. */
  isOpen(end: UnitEnd | null): boolean {
    return end !== null && end.isOrdered && end.atMs > this.#overMs;
  }

  /** Ends the wait if its time is over, and then starts the unit if that is allowed. */
  async expire(state: UnitState, { atMs }: UnitEnd, mayStart: () => boolean): Promise<void> {
    const isUpdating = await holdsPackageLock(this.#systemd);
    if (!isStopOver(this.#timers.nowMs() - atMs, isUpdating)) return;
    // It may have been started and stopped again between two looks.
    const last = await this.#read(state);
    if (last !== null && last.atMs > atMs) {
      this.#known = null;
      return;
    }
    // In this mode, systemd refuses the start instead of cancelling somebody else's order.
    const start = ['start', '--no-block', '--job-mode=fail'];
    if (mayStart()) await orderUnits(start, [state.id], this.#systemd);
    this.#overMs = atMs;
  }

  async #read({ id }: UnitState): Promise<UnitEnd | null> {
    const end = await lastEnd(id, this.#systemd);
    return end !== null && end.atMs > this.#ranMs ? end : null;
  }
}

/** Returns whether a package manager is at work. Trying to take its lock could make it fail. */
async function holdsPackageLock({ root }: Systemd): Promise<boolean> {
  const locks = await readFile(join(root, 'proc/locks'), 'utf8').catch(() => '');
  const files = packageLocks.map((path) =>
    stat(join(root, path), { bigint: true }).catch(() => null),
  );
  // Only the inode is compared, because on Btrfs, `stat` names another device than this list.
  return (await Promise.all(files)).some(
    (file) => file !== null && locks.includes(`:${file.ino} `),
  );
}
