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

export type FileRule =
  | 'written'
  | 'stray'
  | 'tooMany'
  | 'link'
  | 'replicated'
  | 'otherMirror'
  | 'compared'
  | 'read'
  | 'reached'
  | 'ignored'
  | 'identity'
  | 'system'
  | 'package'
  | 'generated'
  | 'disposable';

/** A file, or a directory with what the application uses in it. */
export interface UsedFile {
  readonly path: string;
  readonly treatment: 'atRisk' | 'replicated' | 'keptEqual' | 'ignored';
  /** The reason for the treatment. */
  readonly rule: FileRule;
  /** That reason in words. */
  readonly text: string;
  /** True if it is compared, but not copied before an administrator approves it. */
  readonly needsApproval?: boolean;
}

/** What one server knows about the files of an application. */
export interface UsedFiles {
  readonly node: string;
  /** How much it has seen since the start. With `opensOnly`, it misses renames and deletions. */
  readonly observation: 'complete' | 'opensOnly' | 'incomplete' | 'off';
  readonly files: readonly UsedFile[];
  /** The packages whose files the application has used. */
  readonly packages: readonly string[];
}

/** The treatments in words. */
export const treatments: Readonly<Record<UsedFile['treatment'], string>> = {
  atRisk: 'at risk',
  replicated: 'replicated',
  keptEqual: 'kept equal',
  ignored: 'ignored',
};

/** Returns what happens to a file now. One that waits for approval is not copied yet. */
export const treatmentOf = ({ treatment, needsApproval }: UsedFile): string =>
  needsApproval ? 'compared' : treatments[treatment];

/** Each of these follows the name of a server. */
export const extents: Readonly<Record<UsedFiles['observation'], string>> = {
  complete: 'has observed the application since its start',
  opensOnly: 'sees which files are opened, but its kernel does not show renames and deletions',
  incomplete: 'has not observed the application since its start, so this list may lack files',
  off: 'does not observe the application; that needs units in SERVICES, and <inspect observe="on">',
};

/** Each of these throws HF-AGENT-003 if the module is not installed. */
export interface ObservationCommands {
  /** Includes all that this server has seen until now, and what the others have told it. */
  keptEqual(module: string): Promise<KeptEqual>;
  files(module: string): Promise<UsedFiles>;
}
