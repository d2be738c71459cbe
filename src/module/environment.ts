import { lstatSync, readlinkSync, symlinkSync, unlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Paths } from '../system/paths.ts';
import { packageBase, packageRoot } from '../system/version.ts';
import { moduleDirs } from './name.ts';

/** States of a module as its scripts see them. */
export type ScriptState = 'STOP' | 'WAIT' | 'ALONE' | 'UP' | 'PRIM' | 'SECOND';

/** What a script learns about its module. */
export interface ScriptModule {
  readonly name: string;
  /** The name of this node in cluster.xml. */
  readonly node: string;
  /** The variables from `<user><var>` in the module's configuration. */
  readonly vars: Readonly<Record<string, string>>;
}

/** Programs of the product, such as `holdfast`. An application may outlive the release that started it. */
const productBin = join(packageBase === null ? packageRoot : join(packageBase, 'current'), 'bin');
const nodeBin = packageBase === null ? dirname(process.execPath) : productBin;
const systemPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/**
 * Creates `safekit` where SafeKit's scripts look for it, at `$SAFE/safekit`. A file that an
 * operator has put there is kept. If the folder is not writable, scripts find `safekit` only
 * through PATH.
 */
export function linkSafekit(paths: Paths): void {
  const link = join(paths.etc, 'safekit');
  const program = join(productBin, 'safekit');
  try {
    const is = lstatSync(link, { throwIfNoEntry: false });
    if (is !== undefined && (!is.isSymbolicLink() || readlinkSync(link) === program)) return;
    if (is !== undefined) unlinkSync(link);
    symlinkSync(program, link);
  } catch {
    return;
  }
}

/**
 * Returns the whole environment of a module's scripts and checks: SafeKit's variables and the
 * module's own. Of the agent's environment only the language is passed on, so that a script behaves
 * the same no matter who started the agent. Module variables cannot override the product's
 * variables.
 */
export function scriptEnvironment(
  paths: Paths,
  module: ScriptModule,
  state: ScriptState,
): Record<string, string> {
  const dirs = moduleDirs(paths, module.name);
  const root = process.env['HOLDFAST_ROOT'];
  return {
    ...module.vars,
    // The agent's own Node.js comes last in PATH. It runs JavaScript scripts on servers without
    // another Node.js.
    PATH: `${systemPath}:${productBin}:${nodeBin}`,
    LANG: process.env['LANG'] ?? 'C.UTF-8',
    HOME: '/root',
    SAFE: paths.etc,
    SAFEMODULE: module.name,
    SAFEBIN: productBin,
    SAFEUSERBIN: dirs.bin,
    SAFEUSERCONF: dirs.conf,
    SAFEVAR: paths.state,
    SAFEUSERVAR: dirs.userVar,
    SAFELOG: dirs.log,
    HOLDFAST_NODE: module.node,
    HOLDFAST_MODULE: module.name,
    HOLDFAST_STATE: state,
    // A script's `holdfast` commands must reach the agent that runs the script.
    ...(root === undefined ? {} : { HOLDFAST_ROOT: root }),
  };
}
