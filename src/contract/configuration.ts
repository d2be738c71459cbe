/** The part of the agent that helps people to configure modules. */
import type { Amendment, ModuleUpdate } from './module-update.ts';

/** A configuration of a module that was applied at some time. */
export interface ConfigVersion {
  readonly id: string;
  readonly xml: string;
  /** When it came into force; 0 if that is unknown. */
  readonly wallMs: number;
  /** Who applied it; empty if that is unknown. */
  readonly by: string;
}

export interface StoredConfig {
  /** The userconfig.xml on the disk of this server. */
  readonly xml: string;
  /** The text in force, or null if no configuration was ever accepted. */
  readonly inForce: string | null;
  /** The versions that were in force before, newest first. */
  readonly versions: readonly ConfigVersion[];
}

/** A module that may not be installed yet. */
export interface Draft {
  /** The ready-made module that it is made from, or null for an installed module. */
  readonly template: string | null;
  /** Its userconfig.xml; null means the installed one. */
  readonly xml: string | null;
  readonly trial?: Trial | undefined;
}

/** Asks only whether the checks, scripts and devices of `<float>` work. This runs the checks. */
export interface Trial {
  /** The commands that the module's notify script calls. They are read, but not run. */
  readonly notifiers: readonly string[];
}

/** What a module needs on a server, and what the server has. */
export interface Prepared {
  readonly prerequisites: readonly Prerequisite[];
  readonly shared: readonly SharedFact[];
  /** True if the directories that the module replicates contain files. */
  readonly hasFiles: boolean;
}

export interface ConfigurationCommands {
  /**
   * Returns what a module needs on this server before its first start. With `doIt`, does what is
   * safe, such as creating its directories.
   */
  prerequisites(name: string, draft: Draft, doIt: boolean): Promise<Prepared>;
  /** Returns the configuration of a module as it is stored, with the versions before it. */
  storedConfig(name: string): Promise<StoredConfig>;
  /** Updates a module from its template without stopping it. A failure leaves it as it was. */
  updateModule(name: string, isDryRun: boolean, amend?: Amendment): Promise<ModuleUpdate>;
}

/** Something that a module needs on a server. */
export interface Prerequisite {
  /**
   * `missing`: the module would not work without it. `automatic`: Holdfast does it when the module is installed.
   * `advice`: the module works, but would work better with it.
   */
  readonly state: 'met' | 'automatic' | 'advice' | 'missing';
  readonly text: string;
  /** The command that helps, for root on this server; empty if there is none. */
  readonly command: string;
  /** In a trial, the command or the device that this is about. */
  readonly subject?: string;
}

/** A fact that must or should be the same on all servers of the module. */
export interface SharedFact {
  readonly name: string;
  readonly value: string;
  /** What a difference means. */
  readonly state: 'advice' | 'missing';
}
