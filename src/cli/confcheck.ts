/** Checks configuration files on this machine, without an agent. */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import {
  broughtBy,
  type ClusterConfig,
  conflictsBetween,
  type ModuleConfig,
  type Parsed,
  parseClusterConfig,
  parseModuleConfig,
  readConfigText,
  sharedHealth,
} from '../config/index.ts';
import { vipsOf } from '../config/conflicts.ts';
import { checkReach, type ReachProblems } from '../config/reach.ts';
import { type ErrorRecord, HoldfastError } from '../errors.ts';
import { isModuleName, moduleDirs } from '../module/name.ts';
import { listModules } from '../module/package.ts';
import { scriptWarnings } from '../module/script-check.ts';
import type { Paths } from '../system/paths.ts';
import { unresolvedNames } from './names.ts';
import { dependencyFaults } from '../config/dependencies.ts';
import { ownAddresses } from '../system/own-interfaces.ts';

export interface FileReport {
  readonly file: string;
  readonly ok: boolean;
  readonly errors: readonly ErrorRecord[];
  readonly warnings: readonly ErrorRecord[];
}

interface Wanted {
  readonly file: string;
  /** The module name under which a userconfig.xml is checked. */
  readonly module: string;
  /** False if the name is only a placeholder, because the file may be a draft for any module. */
  readonly isNamed: boolean;
}

export interface ConfcheckOptions {
  readonly paths: Paths;
  /**
   * The files to check, or names of installed modules. If empty, everything that is installed is
   * checked.
   */
  readonly files: readonly string[];
  /**
   * Limits the check to this module. For a file, it is the name under which the file is checked.
   */
  readonly module: string | null;
  /**
   * The cluster.xml to check modules against. If null, it is the one among `files`, or else the
   * installed one.
   */
  readonly cluster: string | null;
}

/**
 * Returns one report for each file, with all of its errors. Throws HF-MODULE-001 for an invalid
 * module name.
 */
export async function confcheck(options: ConfcheckOptions): Promise<readonly FileReport[]> {
  const wanted = await wantedFiles(options);
  const texts = wanted.map((one) => ({ ...one, ...textOf(one.file) }));
  const isCluster = (text: string | null): boolean => text !== null && rootOf(text) === 'cluster';
  const clusterFile =
    options.cluster ?? texts.find(({ text }) => isCluster(text))?.file ?? options.paths.clusterXml;
  const context = new ClusterContext(clusterFile);
  const reports: FileReport[] = [];
  const modules: ModuleConfig[] = [];
  const isAll = options.files.length === 0 && options.module === null;
  const drafts = new Map(texts.flatMap((one) => (one.isNamed ? [[one.module, one]] : [])));
  for (const { file, module, isNamed, text, failure } of texts) {
    if (text === null) reports.push(report(file, [failure], []));
    else if (isCluster(text)) reports.push(reportOf(file, parseClusterConfig(text, { file })));
    else if (rootOf(text) !== null && rootOf(text) !== 'safe') {
      const wrong = new HoldfastError('HF-CLI-006', { file, root: rootOf(text) ?? '' });
      reports.push(report(file, [wrong], []));
    } else {
      const parsed = context.check(file, module, text);
      const { config } = parsed;
      const found = config === null ? [] : [context.onThisServer(config, file)];
      if (config !== null) found.push(await unresolvedNames(config, file));
      // If everything installed is checked, conflicts are searched for among all modules at the
      // end.
      if (config !== null && !isAll) {
        const others = await context.others(config.name, options.paths, drafts);
        found.push(besideOthers(config, others, file, isNamed));
      }
      // A file in the conf/ directory of a module has the scripts of the module beside it.
      if (nameOf(file) !== null) {
        const bin = join(dirname(dirname(file)), 'bin');
        const mode = config?.service.mode ?? null;
        found.push({ errors: [], warnings: scriptWarnings(bin, module, mode) });
      }
      const errors = [...parsed.errors, ...found.flatMap((one) => one.errors)];
      const warnings = [...parsed.warnings, ...found.flatMap((one) => one.warnings)];
      reports.push(report(file, errors, warnings));
      if (config !== null) modules.push(config);
    }
  }
  const last = reports.at(-1);
  if (!isAll || last === undefined) return reports;
  const installed = new Map(wanted.map(({ file, module }) => [module, file]));
  const conflicts = report(
    last.file,
    [
      ...conflictsBetween(modules, installed),
      ...modules.flatMap((one) =>
        dependencyFaults(one, modules, installed.get(one.name) ?? last.file),
      ),
    ],
    sharedHealth(modules, installed),
  );
  reports[reports.length - 1] = {
    file: last.file,
    ok: last.ok && conflicts.ok,
    errors: [...last.errors, ...conflicts.errors],
    warnings: [...last.warnings, ...conflicts.warnings],
  };
  return reports;
}

/** The cluster that modules are checked against. It is read when the first module needs it. */
class ClusterContext {
  readonly #file: string;
  #cluster: ClusterConfig | HoldfastError | null = null;

  constructor(file: string) {
    this.#file = file;
  }

  check(file: string, module: string, text: string): Parsed<ModuleConfig> {
    this.#cluster ??= this.#read(file);
    if (this.#cluster instanceof HoldfastError) {
      return { config: null, errors: [this.#cluster], warnings: [] };
    }
    return parseModuleConfig(text, {
      file,
      name: module,
      cluster: this.#cluster,
      env: process.env,
    });
  }

  /** Returns the problems that a valid module would have with the networks of this server. */
  onThisServer(config: ModuleConfig, file: string): ReachProblems {
    if (this.#cluster === null || this.#cluster instanceof HoldfastError) return nothing;
    return checkReach(config, this.#cluster, ownAddresses(), file);
  }

  /**
   * Returns the configurations of all other modules, from the files being checked if they are among
   * them, or else as installed.
   */
  async others(
    name: string,
    paths: Paths,
    drafts: ReadonlyMap<string, { readonly file: string; readonly text: string | null }>,
  ): Promise<readonly ModuleConfig[]> {
    const names = (await listModules(paths)).filter((module) => module !== name);
    return names.flatMap((module) => {
      const { userconfig } = moduleDirs(paths, module);
      const { file, text } = drafts.get(module) ?? { file: userconfig, ...textOf(userconfig) };
      return (text === null ? null : this.check(file, module, text).config) ?? [];
    });
  }

  #read(file: string): ClusterConfig | HoldfastError {
    if (!existsSync(this.#file)) {
      return new HoldfastError('HF-CLI-010', { file, cluster: this.#file });
    }
    const { text, failure } = textOf(this.#file);
    if (text === null) return failure;
    const { config, errors } = parseClusterConfig(text, { file: this.#file });
    return config ?? errors[0] ?? new HoldfastError('HF-CLI-010', { file, cluster: this.#file });
  }
}

const nothing: ReachProblems = { errors: [], warnings: [] };

/**
 * Returns the errors and warnings that `holdfast config` would report because of the other modules.
 */
function besideOthers(
  config: ModuleConfig,
  others: readonly ModuleConfig[],
  file: string,
  isNamed: boolean,
): ReachProblems {
  if (isNamed) {
    return {
      errors: [
        ...broughtBy(config, others, conflictsBetween, file),
        ...dependencyFaults(config, others, file),
      ],
      warnings: broughtBy(config, others, sharedHealth, file),
    };
  }
  const warnings = others.flatMap((other) => {
    const theirs = new Set(vipsOf(other, null).map(({ addr }) => addr));
    return vipsOf(config, null)
      .filter(({ addr }) => theirs.has(addr))
      .map(({ addr, line }) => {
        const values = { addr, module: other.name };
        return new HoldfastError('HF-CONFIG-142', values, { file, line });
      });
  });
  return { errors: [], warnings };
}

async function wantedFiles(options: ConfcheckOptions): Promise<readonly Wanted[]> {
  const { paths, files, module } = options;
  const installed = (name: string): Wanted => ({
    file: moduleDirs(paths, name).userconfig,
    module: name,
    isNamed: true,
  });
  if (files.length > 0) {
    return files.map((given) => {
      const isDirectory = existsSync(given) && statSync(given).isDirectory();
      const mayBeName = isModuleName(given) && (isDirectory || !existsSync(given));
      if (mayBeName && existsSync(installed(given).file)) return installed(given);
      // `given` may be the directory from which a module is installed.
      const file = isDirectory ? join(given, 'conf/userconfig.xml') : given;
      const name = module ?? nameOf(file);
      return { file, module: name ?? 'module', isNamed: name !== null };
    });
  }
  const names = module === null ? await listModules(paths) : [module];
  const modules = names.map(installed);
  const cluster = { file: paths.clusterXml, module: '', isNamed: false };
  return module === null ? [cluster, ...modules] : modules;
}

/**
 * Returns the module to which a file belongs by its path, such as shop/conf/userconfig.xml, or
 * null.
 */
function nameOf(file: string): string | null {
  const folder = dirname(file);
  const name = basename(folder) === 'conf' ? basename(dirname(folder)) : '';
  return isModuleName(name) ? name : null;
}

type Text =
  | { readonly text: string; readonly failure: null }
  | { readonly text: null; readonly failure: HoldfastError };

function textOf(file: string): Text {
  try {
    return { text: readConfigText(file === '-' ? '/dev/stdin' : file), failure: null };
  } catch (failure) {
    if (!(failure instanceof HoldfastError)) throw failure;
    return { text: null, failure };
  }
}

/**
 * Returns the name of the first element. Returns null if there is none; the parser then reports the
 * error in more detail.
 */
function rootOf(text: string): string | null {
  const bare = text.replace(/<!--[^]*?-->|<\?[^]*?\?>|<![A-Za-z][^>]*>/g, '');
  return /<([A-Za-z_][\w.-]*)/.exec(bare)?.[1] ?? null;
}

function report(
  file: string,
  errors: readonly HoldfastError[],
  warnings: readonly HoldfastError[],
): FileReport {
  const records = (list: readonly HoldfastError[]) => list.map((one) => one.toRecord());
  return { file, ok: errors.length === 0, errors: records(errors), warnings: records(warnings) };
}

function reportOf(file: string, parsed: Parsed<unknown>): FileReport {
  return report(file, parsed.errors, parsed.warnings);
}
