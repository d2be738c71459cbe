/** What `holdfast protect` must know about an application, beyond what it finds out from its units. */

/**
 * A command that root runs with `sh -c`. `$SERVICES` always contains the units that the module starts, separated by
 * spaces.
 */
export type Command = string;

/** A file that `protect` writes on every server before the units start again, and that `unprotect` removes. */
export interface PresetFile {
  readonly path: string;
  /**
   * `%LOCAL%` and `%PEER%` stand for the addresses of this server and the other one in the mirror's network, and
   * `%DEVICE%` for this server's device in it. `%VIP%` is the first virtual IP, without a prefix length.
   * `%HOLDFAST%` is the folder of the installation, by a path that survives upgrades.
   */
  readonly text: string;
  /** If this succeeds, the administrator has made the setting, and the file is not written. */
  readonly unless?: Command;
}

/** Something that must hold on every server. Otherwise, `protect` refuses, and a module that exists is at risk. */
export interface Prerequisite {
  /** Succeeds if it holds. `$DIRS` contains the directories that were given with `--dir`, one on each line. */
  readonly check: Command;
  /** A sentence that says what is wrong. */
  readonly problem: string;
  /** A sentence that says what to do. */
  readonly remedy: string;
  /** It may depend on replicated files or on those of the preset, which a server lacks at first, so only inspections check it. */
  readonly needsCopy?: true;
}

/** A running application ignores errors in its configuration, but the next one does not start. `test` names them. */
export const soundConfiguration = (test: Command, check = test): Prerequisite => ({
  check,
  problem: 'The application rejects its configuration.',
  remedy: `Correct what \`${test}\` names.`,
  needsCopy: true,
});

/** Commands of one line that the module runs. A failure before or after a start fails the start; others are only logged. */
export interface Hooks {
  /** The directories are writable, and the virtual IP is still closed. */
  readonly beforeStart?: Command;
  readonly afterStart?: Command;
  /** It also runs after a forced stop, and if nothing had started. */
  readonly afterStop?: Command;
  /** The server has become the secondary. */
  readonly onStandby?: Command;
}

export interface Preset {
  /** The value of `--preset`. */
  readonly name: string;
  /** The units by which it is recognised, without `.service`. `postfix` also stands for `postfix@-`. */
  readonly units: readonly string[];
  /** It is also recognised by a unit whose `ExecStart` runs a program with this file name. */
  readonly program?: string;
  /** A farm becomes a mirror if `--dir` is given. */
  readonly mode: 'farm' | 'mirror';
  /** Units that use the same data. Those that are running are protected too, even if they were not named. */
  readonly companions?: readonly string[];
  /** Units that stay enabled and running on both servers. They are restarted when `files` are written or removed. */
  readonly everywhere?: readonly string[];
  /**
   * The replicated directories, in the place of those that would be found; `--dir` adds to them. A command runs while
   * the application does, and prints one on each line; its exit code does not matter. Those that do not exist, or lie
   * within another, are dropped. An empty list makes a mirror without data. Inspections repeat the commands.
   */
  readonly directories?: readonly (string | { readonly printedBy: Command })[];
  /** Relative paths for `<notreplicated>`. They apply to every directory. */
  readonly notReplicated?: readonly string[];
  /** Configuration that must be equal on the servers, for `<inspect><compare>`. Paths that do not exist are dropped. */
  readonly compare?: readonly string[];
  /** Paths that may differ, or be written to without being replicated, for `<inspect><ignore>`. */
  readonly ignore?: readonly string[];
  /** The default is `strict`. `fsync` suits only an application that syncs whatever it confirms. */
  readonly ack?: 'fsync' | 'strict';
  /** Whether the module gets `<rfs export="on">`. */
  readonly exported?: boolean;
  /** Prints the ids of processes outside the units' control groups, whose ports count as those of the units. */
  readonly processes?: Command;
  /**
   * When the application is ready: when this TCP port answers, provided that it listens there, or when a command
   * succeeds. The default is a port that was found.
   */
  readonly ready?: { readonly port: number } | { readonly exec: Command };
  readonly files?: readonly PresetFile[];
  /** Lines for the section `[Service]` of a drop-in file of each unit. */
  readonly unitSettings?: readonly string[];
  readonly hooks?: Hooks;
  /** Prints the names of the users who store data, and so need the same number on both servers. */
  readonly accounts?: Command;
  readonly prerequisites?: readonly Prerequisite[];
  /** Sentences for the plan. */
  readonly notes?: readonly string[];
}
