/** Whether a module would survive the failure of a server, and the evidence for that. */
import type { CodedReason } from '../messages/reason.ts';

/** `protected`: clients are served, and would be again after a failure. `atRisk`: they are served. `down`: they are not. */
export type Verdict = 'protected' | 'atRisk' | 'down';

/** Something that endangers a module. The code of its reason is in the registry of errors, whose hint is the remedy. */
export interface RiskFinding {
  readonly reason: CodedReason;
  /** True if the service would fail or lack data after a move, so that a swap needs force. */
  readonly blocksSwap: boolean;
}

/** A finding as people see it. */
export interface Risk extends RiskFinding {
  /** The server that it concerns, or null if it concerns all. */
  readonly node: string | null;
  readonly text: string;
  readonly remedy: string;
  /** An accepted risk is shown, but raises no alert. */
  readonly accepted: boolean;
}

/** The verdict on a module, with its reasons. */
export interface Protection {
  readonly verdict: Verdict;
  readonly risks: readonly Risk[];
  /** The time of the oldest inspection that it rests on, or null if there is none yet. */
  readonly inspectedWallMs: number | null;
  readonly lastDrill: DrillReport | null;
}

/** Something that should be the same on all servers of a module, such as a version or the checksum of a file. */
export interface Trait {
  readonly name: string;
  readonly value: string;
  /** True if a difference would make the service fail after a move. */
  readonly blocksSwap: boolean;
}

/** What one server has found out about one module by looking at itself. */
export interface Inspection {
  readonly wallMs: number;
  readonly findings: readonly RiskFinding[];
  readonly traits: readonly Trait[];
}

/** The result of a drill. */
export interface DrillReport {
  readonly module: string;
  /** A `rehearsal` starts the application on a disposable view of the copy. A `live` drill really moves the service. */
  readonly kind: 'rehearsal' | 'live';
  /** The server that ran it. */
  readonly node: string;
  readonly beganWallMs: number;
  readonly endedWallMs: number;
  /** An `interrupted` drill gave way to something more important, and proves nothing. */
  readonly outcome: 'passed' | 'failed' | 'interrupted';
  /** How long the application took to answer, or null if it never did. */
  readonly recoveryMs: number | null;
  /** Why it has not passed, or null if it has. */
  readonly reason: CodedReason | null;
  /** The steps that were taken, and the last output of a script that failed. */
  readonly log: readonly string[];
}
