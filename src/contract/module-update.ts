/** What the agent tells about the update of a module from its template. */
import type { ErrorRecord } from '../errors.ts';

/** A file in which a module differs from its template. */
export interface FileUpdate {
  /** The path in the folder of the module. */
  readonly path: string;
  /** `merged`: it has the changes of both the user and the template. `kept`: it stays as the user has it. */
  readonly action: 'added' | 'replaced' | 'removed' | 'merged' | 'kept';
  /** A unified diff from the installed file to the merged one, or from a kept file to that of the template. Otherwise empty. */
  readonly diff: string;
  /** Sentences about the changes of the template that the file does not get. */
  readonly notes: readonly string[];
}

/** What an update has done, or would do. */
export interface ModuleUpdate {
  readonly module: string;
  /** The ready-made module from which it was made, or `watch`. */
  readonly template: string;
  /** A checksum of that template and of the module's presets. A server before 0.3.0 omits it. */
  readonly source?: string;
  /** True if the module was not up to date. */
  readonly available: boolean;
  /** True if the update was carried out. */
  readonly changed: boolean;
  readonly files: readonly FileUpdate[];
  /** Why the update would be refused. Only a dry run has any. */
  readonly errors: readonly ErrorRecord[];
}

/** Makes changes to a userconfig.xml that do not come from its template. */
export type Amendment = (xml: string) => string;
