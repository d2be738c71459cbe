import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import type { Paths } from '../system/paths.ts';

/** Where the files of a module are on this node. */
export interface ModuleDirs {
  /** The installed module with conf/ and bin/, which is SAFE/modules/NAME in SafeKit. */
  readonly root: string;
  readonly conf: string;
  readonly bin: string;
  readonly userconfig: string;
  /** What the agent stores about the module. */
  readonly state: string;
  /**
   * The scripts' own folder for pid files and the like (SAFEUSERVAR). The agent never touches its
   * content.
   */
  readonly userVar: string;
  /** Previous configurations; the highest number is the newest. */
  readonly history: string;
  /** Records which script is running. It is in /run because it means nothing after a reboot. */
  readonly running: string;
  /** The same for a script that runs beside the others. */
  beside(script: string): string;
  /** Records the process of a custom monitor, in /run for the same reason. */
  checker(ident: string): string;
  /** The user logs. */
  readonly log: string;
}

const syntax = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,31}$/;

/**
 * Returns true for 1 to 32 letters, digits, `_`, `-` and `.`, where the first character is a letter
 * or a digit.
 */
export function isModuleName(name: string): boolean {
  return syntax.test(name);
}

/** Throws HF-MODULE-001 unless the name is valid. A valid name is safe as a path component. */
export function checkModuleName(name: string): void {
  if (!isModuleName(name)) throw new HoldfastError('HF-MODULE-001', { name: name.slice(0, 64) });
}

/** Returns the folders of a module. Throws HF-MODULE-001 if the name is not valid. */
export function moduleDirs(paths: Paths, name: string): ModuleDirs {
  checkModuleName(name);
  const root = join(paths.modules, name);
  const state = join(paths.state, 'modules', name);
  return {
    root,
    conf: join(root, 'conf'),
    bin: join(root, 'bin'),
    userconfig: join(root, 'conf/userconfig.xml'),
    state,
    userVar: join(state, 'var'),
    history: join(state, 'history'),
    running: join(paths.run, 'modules', `${name}.script`),
    beside: (script) => join(paths.run, 'modules', `${name}.script.${script}`),
    checker: (ident) => join(paths.run, 'modules', `${name}.check.${encodeURIComponent(ident)}`),
    log: join(paths.log, 'modules', name),
  };
}
