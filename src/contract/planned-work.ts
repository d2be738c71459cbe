/** What the API and the command line see of drills and evacuations. */
import type { Preview } from './answers/operation.ts';
import type { DrillReport } from './protection.ts';

/** Planned work that is under way for a module on one server. */
export type Activity = 'rehearsal' | 'liveDrill' | 'evacuation' | 'return';

export const activityNames: Readonly<Record<Activity, string>> = {
  rehearsal: 'a rehearsal',
  liveDrill: 'a live drill',
  evacuation: 'an evacuation',
  return: 'the return from an evacuation',
};

/** The report of a drill as people see it. */
export interface ExplainedDrill extends DrillReport {
  /** Why it has not passed, and what to do about that. Both are empty if it has passed. */
  readonly text: string;
  readonly remedy: string;
}

export interface DrillCommands {
  /** Says what a live drill would do, or why it would be refused. */
  preview(module: string): Promise<Preview>;
  /** Runs a drill, which continues without the caller. With `here`, only this server's part is run. */
  run(module: string, live: boolean, here: boolean): Promise<ExplainedDrill>;
  /** Returns the reports, newest first. It first fetches those of the server `source`, or of all if that is null. */
  reports(module: string, source: string | null): Promise<readonly ExplainedDrill[]>;
}

/** What the evacuation of a server does. */
export interface EvacuationPlan {
  readonly node: string;
  /** What happens to each running module, as sentences. */
  readonly steps: readonly string[];
  /** The services that would suffer, as sentences. Unless it is empty, the evacuation needs force. */
  readonly risks: readonly string[];
}

export interface EvacuationCommands {
  plan(): Promise<EvacuationPlan>;
  /**
   * Resolves when nothing runs on this server any more. It continues without the caller. With `offline`, the services of
   * the modules cannot be started afterwards, and no copy here counts as up to date.
   */
  leave(force: boolean, offline?: boolean): Promise<EvacuationPlan>;
  /** Starts what the evacuation has stopped, and resolves with the names of these modules. */
  undo(): Promise<readonly string[]>;
}
