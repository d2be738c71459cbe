/**
 * Finds out which release each process of this server runs, and which one is installed. It asks the kernel and not the
 * processes, because holdfastd and the engines may be of any earlier version.
 */
import { readFile, readlink, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { engineStatus } from '../native/engine-status.ts';
import { packageRoot, version } from '../system/version.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import type { MetricsPage } from '../system/prometheus-format.ts';
import type { ReleasePart, ReleaseStatus } from '../contract/upgrade.ts';

/** The id of a checkout is its version. */
export interface Release {
  readonly version: string;
  readonly id: string;
}

/** A build has replaced the program, and with it everything that could tell its version. */
const replaced: Release = { version: 'an earlier build', id: 'an earlier build' };
const everyMs = 5000;
/** If the system disk does not answer within this time, the previous result is used. */
const patienceMs = 500;
const deleted = ' (deleted)';

const textOf = (file: string): Promise<string | null> => readFile(file, 'utf8').catch(() => null);

/** The last release that was read in each folder, with the identity of its package.json. */
const known = new Map<string, { readonly stamp: string; readonly release: Release }>();

/** Returns the release in a folder, or null if there is none. */
async function releaseAt(root: string): Promise<Release | null> {
  try {
    const file = join(root, 'package.json');
    const { dev, ino, size, ctimeNs } = await stat(file, { bigint: true });
    const stamp = [dev, ino, size, ctimeNs].join();
    const last = known.get(root);
    const found =
      last?.stamp === stamp ? last.release : (JSON.parse(await readFile(file, 'utf8')) as Release);
    const id = (await textOf(join(root, 'release')))?.trim() ?? found.version;
    const release = { version: found.version, id };
    known.set(root, { stamp, release });
    return release;
  } catch {
    return null;
  }
}

/** Returns the release of a process that runs a program of build/Release, or null if it has ended. */
export async function releaseOfProcess(pid: number): Promise<Release | null> {
  const program = await readlink(`/proc/${pid}/exe`).catch(() => null);
  if (program === null) return null;
  const found = await releaseAt(join(program, '../../..'));
  // The files of a packaged release are only ever replaced with equal ones.
  const isRebuilt = program.endsWith(deleted) && found?.id === found?.version;
  return found === null || isRebuilt ? replaced : found;
}

/** Returns the holdfastd that has started this agent, directly or through a script. */
export async function daemonPid(): Promise<number | null> {
  for (let pid = process.ppid; pid > 1;) {
    const status = (await textOf(`/proc/${pid}/status`)) ?? '';
    if (/^Name:\tholdfastd$/m.test(status)) return pid;
    pid = Number(/^PPid:\t(\d+)$/m.exec(status)?.[1] ?? 0);
  }
  return null;
}

type Running = Pick<ReleasePart, 'part' | 'module'> & { readonly release: Release };

/** Compares what runs with what is installed. */
export function compareReleases(installed: Release, running: readonly Running[]): ReleaseStatus {
  const old = running.filter(({ release }) => release.id !== installed.id);
  // Two builds of one version differ only in their ids.
  const name = old.some(({ release }) => release.version === installed.version) ? 'id' : 'version';
  const runs = [...new Set(old.map(({ release }) => release[name]))].join(' and ');
  const isAgentOld = old.some(({ part }) => part === 'agent');
  return {
    runs: old.length === 0 ? installed[name] : runs,
    installed: installed[name],
    next: isAgentOld ? 'upgrade agent' : old.length > 0 ? 'upgrade' : null,
    parts: running.map(({ part, module, release }) => ({
      ...{ part, module, release: release.id },
      isInstalled: release.id === installed.id,
    })),
  };
}

export class ReleaseWatch {
  readonly #modules: () => readonly ModuleStatus[];
  #own: Release | null = null;
  /** When the program of this agent had been built. */
  #builtMs: number | null = null;
  #looking: Promise<void> | null = null;
  #last: ReleaseStatus | null = null;

  constructor(modules: () => readonly ModuleStatus[]) {
    this.#modules = modules;
  }

  /** The result of the last look; null before the first one. */
  get last(): ReleaseStatus | null {
    return this.#last;
  }

  /** Begins to look, for as long as the process runs. */
  start(): void {
    void this.look();
    setInterval(() => void this.look(), everyMs).unref();
  }

  /** Brings `last` up to date. Never rejects. */
  async look(): Promise<void> {
    this.#looking ??= this.#read().finally(() => {
      this.#looking = null;
    });
    await Promise.race([this.#looking, delay(patienceMs, null, { ref: false })]);
  }

  async #read(): Promise<void> {
    const isPackaged = basename(dirname(packageRoot)) === 'releases';
    const current = isPackaged ? await releaseAt(join(packageRoot, '../../current')) : null;
    const installed = current ?? (await releaseAt(packageRoot));
    if (installed === null) return;
    const running: Running[] = [{ part: 'agent', module: null, release: await this.#agent() }];
    const add = async (part: Running['part'], module: string | null, pid: number) => {
      const release = pid > 0 ? await releaseOfProcess(pid) : null;
      if (release !== null) running.push({ part, module, release });
    };
    await add('holdfastd', null, (await daemonPid()) ?? 0);
    // The two processes of an engine start each other from their own program.
    for (const { name, replica } of this.#modules()) {
      await add('engine', name, engineStatus(replica?.engine).worker ?? 0);
    }
    this.#last = compareReleases(installed, running);
  }

  async #agent(): Promise<Release> {
    this.#own ??= { version, id: (await textOf(join(packageRoot, 'release')))?.trim() ?? version };
    if (this.#own.id !== version) return this.#own;
    const program = await stat(join(packageRoot, 'dist/programs/agent.js')).catch(() => null);
    this.#builtMs ??= program?.mtimeMs ?? null;
    const isRebuilt = program !== null && program.mtimeMs !== this.#builtMs;
    const isSameVersion = (await releaseAt(packageRoot))?.version === version;
    return isRebuilt && isSameVersion ? replaced : this.#own;
  }
}

/** Adds the metric that shows whether an update is unfinished. */
export function writeRelease(page: MetricsPage, release: ReleaseStatus | undefined): void {
  if (release === undefined) return;
  const { runs, installed, next } = release;
  const help = '1 while a process runs another release than the installed one.';
  page.gauge('holdfast_upgrade_pending', help, next === null ? 0 : 1, { runs, installed });
}
