/** What the application of a module uses, and what becomes of it at a takeover. */

/** What must be the same on all servers of a module. */
export interface KeptEqual {
  /** Files, symbolic links and directories. Some may no longer exist. */
  readonly paths: readonly string[];
  /** What is left out within them, because it is ignored or replicated. */
  readonly ignored: readonly string[];
  /** The packages whose files the application has used. Some may have been removed since. */
  readonly packages: readonly string[];
}

/** Each of these throws HF-AGENT-003 if the module is not installed. */
export interface ObservationCommands {
  /** Includes all that this server has seen until now, and what the others have told it. */
  keptEqual(module: string): Promise<KeptEqual>;
}
