/**
 * Starts the application on a backup, in the sandbox of a rehearsal. It needs nothing of the mirror
 * but its configuration. The backup is extracted to a disk, because an overlay would copy each file
 * that is opened for writing into memory, and databases open their tables that way to read them.
 */
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { type Extraction, withExtracted } from '../../backup/extract.ts';
import { unusable } from '../../backup/scratch.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { errorOf } from '../../messages/explain.ts';
import { causeOf, type Reason } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';
import { entering, type Sandbox } from '../../native/sandbox.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import { listedUnits } from '../../checkers/listed-units.ts';
import {
  orderFor,
  type RehearsalOptions,
  sandboxFor,
  setupMs,
  unitsOrderFor,
} from '../../agent/drill/orders.ts';
import type { RehearsalOrder, RehearsalResult } from '../../agent/drill/rehearsal-steps.ts';
import { drillOf } from '../../agent/drill/settings.ts';
import { isWithin } from '../../machine/places.ts';
import { isRootOnly, safeRealPath } from '../../system/safe-path.ts';

export interface StartOrder extends Extraction, Omit<RehearsalOptions, 'signal' | 'candidate'> {
  readonly paths: Paths;
  readonly config: ModuleConfig;
  /** The probe may change the data, so it must not precede a command that reads them. */
  readonly runsProbe: boolean;
  readonly scratch?: string | undefined;
}

export interface Started extends Omit<RehearsalResult, 'reason'> {
  /** Null if the application runs. */
  readonly error: HoldfastError | null;
  /** The words that run a command beside it. */
  readonly enter: readonly string[];
  /** Resolves when the sandbox has ended. */
  readonly ended: Promise<unknown>;
}

const endMs = 10_000;

/** Returns the directory in which a module's backups are extracted to be started. */
export const scratchOf = (paths: Paths, { drill }: ModuleConfig): string =>
  drill?.scratch ?? paths.state;

const unconfined = (module: string, reason: string): HoldfastError =>
  new HoldfastError('HF-BACKUP-314', { module, reason });

/** The hints of a rehearsal are about takeovers, and would mislead. */
function errorFor({ config, backup }: StartOrder, why: Reason, hasFailed: boolean): HoldfastError {
  const { name: module } = config;
  if (why.code === 'HF-DRILL-014') return unconfined(module, sentenceOf(causeOf(why)));
  const reason = sentenceOf(why.code === 'HF-DRILL-006' ? causeOf(why) : why);
  const values = { module, id: backup.id.slice(0, 8), reason };
  return (hasFailed ? null : errorOf(why, module)) ?? new HoldfastError('HF-BACKUP-313', values);
}

async function rehearsalOf(start: StartOrder): Promise<RehearsalOrder> {
  const { paths, backup, runsProbe } = start;
  const { module, node } = start.repository;
  const settings = drillOf(start.config);
  if (settings === undefined) throw unconfined(module, 'it names no systemd units to start');
  const dirs = replicatedDirsOf(start.config);
  // The application would find today's files there.
  const dir = dirs.find((one) => backup.dirs.every((saved) => !isWithin(saved.dir, [one])));
  if (dir !== undefined)
    throw new HoldfastError('HF-BACKUP-312', { module, dir, id: backup.id.slice(0, 8) });
  // A backup must start even if no primary is left to say which data it uses.
  const { proof: _, ...drill } = { ...settings, probe: runsProbe ? settings.probe : null };
  const config = { ...start.config, drill };
  const use = start.use ?? {
    ...{ node, dirs, units: listedUnits(config), ignored: config.inspect?.ignored ?? [] },
    ...{ configuration: [], reference: null, openedWallMs: null },
  };
  const units = await unitsOrderFor(config, { ...start, use });
  if (units !== null && 'code' in units) throw errorFor(start, units, false);
  return { ...orderFor({ paths, node }, config), ...(units && { units }) };
}

async function startIn(sandbox: Sandbox, order: RehearsalOrder, start: StartOrder) {
  const pid = await within(setupMs, sandbox.pid, () => null);
  const limitMs = order.drill.timeoutMs + setupMs;
  const answer =
    pid === null ? null : await within(limitMs, sandbox.run(JSON.stringify(order)), () => null);
  if (pid === null || answer === null) {
    sandbox.end();
    const reason = await within(endMs, sandbox.ended, () => null);
    if (reason === null) throw new HoldfastError('HF-DRILL-013');
    throw new HoldfastError('HF-DRILL-005', { module: order.module.name, reason });
  }
  const { reason, ...result } = JSON.parse(answer) as RehearsalResult;
  return {
    ...result,
    error: reason && errorFor(start, reason, result.outcome === 'failed'),
    enter: entering(pid, order.units !== undefined),
    ended: sandbox.ended,
  };
}

/**
 * Calls `work` once the application has started or failed, and then discards everything. Rejects
 * if the signal or a filling disk has ended the sandbox earlier.
 */
export async function withStartedBackup<T>(
  start: StartOrder,
  work: (started: Started) => T | Promise<T>,
): Promise<T> {
  const { config, backup, scratch = scratchOf(start.paths, config) } = start;
  const order = await rehearsalOf(start);
  const dir = await realpath(scratch).catch((error: unknown) => {
    throw unusable(scratch, error);
  });
  if (backup.dirs.some((one) => isWithin(dir, [one.dir, one.path])))
    throw unusable(scratch, 'it is replicated');
  return withExtracted(start, { dir, wanted: [] }, async (extracted, signal) => {
    // The sandbox finds the folder by its path.
    const folder = safeRealPath(extracted.folder);
    if (!isRootOnly(folder)) throw unusable(scratch, 'a user other than root can change it');
    start.onProgress({ step: 'starting', doneBytes: 0, totalBytes: null });
    // A directory that has been widened since shows only what the backup has in it.
    const places = new Map(
      backup.dirs.map((one) => {
        const wider = replicatedDirsOf(config).find((above) => one.dir.startsWith(`${above}/`));
        return [wider ?? one.dir, wider ?? one.path];
      }),
    );
    const sandbox = sandboxFor(config, order, {
      dirs: [],
      scratch: null,
      substitutes: [...places].map(([place, path]) => ({ dir: place, folder: join(folder, path) })),
      ...(order.units && { systemd: { limitMs: Infinity } }),
    });
    signal.addEventListener('abort', () => sandbox.end());
    try {
      return await startIn(sandbox, order, start)
        .then(work)
        .finally(() => signal.throwIfAborted());
    } finally {
      sandbox.end();
      await within(endMs, sandbox.ended, () => null);
    }
  });
}
