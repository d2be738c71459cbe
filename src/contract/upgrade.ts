/** What the API and the command line see of releases, and of the restart that ends an update. */
import type { ErrorRecord } from '../errors.ts';

/** A process of Holdfast, and the release that it runs. */
export interface ReleasePart {
  readonly part: 'agent' | 'holdfastd' | 'engine';
  /** The mirror of an engine, otherwise null. */
  readonly module: string | null;
  /** The id of a packaged release, the version of a checkout, or "an earlier build" of a checkout. */
  readonly release: string;
  readonly isInstalled: boolean;
}

/** What a server runs, and what is installed on it. */
export interface ReleaseStatus {
  /** The same as `installed` if nothing else runs. */
  readonly runs: string;
  readonly installed: string;
  /** The command that brings the server closer to the installed release; null if it runs that. */
  readonly next: 'upgrade agent' | 'upgrade' | null;
  readonly parts: readonly ReleasePart[];
}

/** How far the restart of a server has come. */
export interface UpgradeStep {
  /**
   * `failed`: after the restart, a module has stopped again. `undone`: the server was not restarted, and has its work
   * back.
   */
  readonly phase: 'draining' | 'swapping' | 'restarting' | 'starting' | 'failed' | 'undone';
  /** What the server waits for, or what went wrong, as sentences. */
  readonly reasons: readonly string[];
}

/** The part of one server in `holdfast upgrade`. */
export interface UpgradeStatus {
  /** True while `holdfast upgrade` runs on this server. */
  readonly isLeading: boolean;
  /** Why this server cannot restart itself, or null. */
  readonly obstacle: ErrorRecord | null;
  /** Null unless a restart is under way or has not succeeded. */
  readonly step: UpgradeStep | null;
}

export interface UpgradeCommands {
  /** Brings `release` in the status of the agent up to date. */
  look(): Promise<void>;
  status(): Promise<UpgradeStatus>;
  /**
   * Begins the restart of this server, which continues without the caller. Rejects with HF-UPGRADE-101, -102 or -104.
   */
  begin(force: boolean, by: string): Promise<UpgradeStatus>;
}

/** Returns whether a server has left its work, or has not got all of it back. */
export const isAway = (step: UpgradeStep | null): step is UpgradeStep =>
  step !== null && step.phase !== 'undone';
