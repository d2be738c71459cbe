/** What a rehearsal of systemd units does before and after the steps that all rehearsals share. */
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { ReadyConfig } from '../../config/model.ts';
import { redirectedSetting } from '../../core/protection/data-use.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { execute } from '../../system/spawn.ts';
import { isWithin } from '../../machine/places.ts';
import { isIdentity, isNameService, isOfSystem } from '../../machine/observation/rules.ts';
import { bootSystemd } from './boot.ts';
import {
  copyAt,
  examineUse,
  pathSettings,
  type UseOrder,
  withWorkers,
} from '../../machine/data-use.ts';
import { startOnDemand } from './helpers.ts';
import { applyCandidate, readCandidate } from '../../sync/candidate.ts';
import { soughtAddresses } from './network.ts';
import { spareDatabaseFiles } from './postgresql.ts';
import type { Surroundings } from './surroundings.ts';

export interface UnitsOrder {
  readonly around: Surroundings;
  readonly use: UseOrder;
  /** The requests that must be answered besides that of the health gate. */
  readonly requests: readonly ReadyConfig[];
  readonly memoryBytes: number;
  /** The folder of a staged change, which is applied to the view first. */
  readonly candidate: string | null;
  /** The units are known to run in a sandbox, so a failure is their own. */
  readonly hasPassed: boolean;
}

/** An application may answer before it has opened its data, or end right after its start. */
const settleMs = 1000;
const lookMs = 1000;
/** A recovery that mostly waits for its disk still uses a larger share of a core. */
const idleShare = 0.005;
/** A unit may need another start, for example after it has removed a stale lock. */
const restartsMax = 1;
const errorWord = /(?<![\w/.-])(?:error|fatal|invalid)(?![\w/-]|\.\w)/i;
const denial = /permission denied/i;
const refusal =
  /^.*(?:\/sys\/.*Read-only file system|\/dev\/\w.*No such file|status=\d+\/(?:NAMESPACE|LIMITS|BPF)).*$/m;

export class UnitSteps {
  readonly #order: UnitsOrder;
  readonly #log: string[];
  readonly #helpers = new Set<string>();
  readonly #newHelpers: Promise<void>[] = [];
  #redirected: Reason | null = null;
  #changed: readonly string[] = [];

  constructor(order: UnitsOrder, log: string[]) {
    this.#order = order;
    this.#log = log;
  }

  async boot(): Promise<void> {
    const { around, candidate } = this.#order;
    const beganMs = performance.now();
    if (candidate !== null) await this.#apply(candidate);
    await bootSystemd(around);
    await spareDatabaseFiles(this.#order.use.dirs);
    await startOnDemand(around.listeners, (unit, started) => {
      this.#log.push(`${unit} was started on demand`);
      this.#helpers.add(unit);
      this.#newHelpers.push(started);
    });
    this.#log.push(`systemd booted in ${Math.round(performance.now() - beganMs)} ms`);
  }

  /**
   * On the server, the helpers would have been running. Returns true if one was started only during
   * a failed attempt; the units are then stopped for another.
   */
  async prepareRetry(): Promise<boolean> {
    if (this.#newHelpers.length === 0) return false;
    await Promise.all(this.#newHelpers.splice(0));
    await execute('systemctl', ['stop', '--', ...this.#order.use.units]);
    return true;
  }

  /** Resolves when a unit has ended for good, so that nobody waits for its answer. */
  async untilEnded(): Promise<Reason> {
    for (;;) {
      await delay(lookMs, null, { ref: false });
      const why = await this.#whyEnded(false).catch(() => null);
      if (why !== null) return why;
    }
  }

  /** Resolves when the units have rested for this long, and so are not on their way to an answer. */
  async untilIdle(periodMs: number): Promise<void> {
    const usedMs = async (): Promise<number> => {
      const all = await withWorkers(this.#order.use.units, ['CPUUsageNSec']).catch(() => []);
      const known = all.map(({ field }) => Number(field('CPUUsageNSec'))).filter((ns) => ns > 0);
      return known.length === 0 ? Number.NaN : known.reduce((sum, ns) => sum + ns) / 1e6;
    };
    for (let formerMs = await usedMs(); ;) {
      await delay(periodMs, null, { ref: false });
      const nowMs = await usedMs();
      if (Math.abs(nowMs - formerMs) < periodMs * idleShare) return;
      formerMs = nowMs;
    }
  }

  /** Returns why an application that has answered does not pass, or null. */
  async judge(): Promise<Reason | null> {
    await delay(settleMs);
    const why =
      (await this.#whyEnded(true)) ??
      this.#redirected ??
      (await this.#complaint()) ??
      (await this.#dataOfHelpers());
    const { reference, dirs } = this.#order.use;
    if (why !== null || dirs.length === 0) return why;
    if (reference === null) {
      this.#log.push('its data was not compared, because the primary has not said what it uses');
      return null;
    }
    const { use, substitute } = await examineUse(this.#order.use);
    const { node: other, files } = reference;
    if (substitute !== null) return reason('HF-DRILL-015', { ...substitute, other });
    const shared = use.files.find(
      ({ path }) => isWithin(path, dirs) && files.some((one) => one.path === path),
    );
    this.#log.push(
      shared === undefined
        ? `it uses nothing in the place of the data of ${other}`
        : `it uses the same data as ${other}, such as ${shared.path}`,
    );
    return null;
  }

  /** Returns the last messages of the units, and why the sandbox may be to blame. */
  async explainFailure(): Promise<{ messages: readonly string[]; doubt: string | null }> {
    const { around, hasPassed } = this.#order;
    // An error can be followed by a long stack trace, and by what systemd says about it.
    const messages = (await this.#journal('--lines=50')).match(/^.{1,300}/gm) ?? [];
    if (hasPassed) return { messages, doubt: null };
    const [sought] = await soughtAddresses();
    const doubt = around.doubt ?? refusal.exec(await this.#journal('--lines=20'))?.[0];
    return {
      messages,
      doubt: doubt ?? (sought ? `it fails without an answer from ${sought}` : null),
    };
  }

  async #journal(...filters: readonly string[]): Promise<string> {
    const units = (await withWorkers(this.#order.use.units, [])).map(({ id }) => `--unit=${id}`);
    const args = [...units, ...filters, '--output=cat', '--no-pager', '--quiet'];
    return (await execute('journalctl', args, { timeout: 20_000 })).stdout;
  }

  /** An application may skip a file that is broken or denied to it, as a name server does with a zone. */
  async #complaint(): Promise<Reason | null> {
    const { kept = [], dirs } = this.#order.use;
    const lines = (await this.#journal('--lines=1000')).split('\n');
    const errors = [
      ...(await this.#journal('--lines=1000', '--priority=err')).split('\n'),
      // What a program merely prints has no priority.
      ...lines.filter((line) => errorWord.test(line) || denial.test(line)),
    ];
    for (const line of errors) {
      const words = line.match(/[\w./@+-]*\w/g) ?? [];
      const isNamed = (path: string): boolean =>
        words.some((word) => /[./]/.test(word) && (word === path || path.endsWith(`/${word}`)));
      const denied = denial.test(line) ? words : [];
      const path =
        this.#changed.find(isNamed) ??
        denied.find((word) => isWithin(word, kept) && !isWithin(word, dirs));
      if (path !== undefined) return reason('HF-DRILL-020', { path, reason: line.slice(0, 300) });
    }
    return null;
  }

  /** The primary's files have the same change, so only the former settings show what it moves. */
  async #apply(candidate: string): Promise<void> {
    const { reference, dirs } = this.#order.use;
    const before = { files: reference?.files ?? [], settings: pathSettings(this.#order.use) };
    await applyCandidate(candidate);
    this.#changed = readCandidate(candidate).changes.map(({ path }) => path);
    const copy = copyAt(dirs);
    const moved = redirectedSetting(
      before,
      { files: [], settings: pathSettings(this.#order.use) },
      copy,
    );
    if (moved !== null && reference !== null && !isWithin(moved.path, copy.dirs))
      this.#redirected = reason('HF-DRILL-015', { ...moved, other: reference.node });
  }

  /** The secondary's own database would answer the application, but with other data. */
  async #dataOfHelpers(): Promise<Reason | null> {
    const { use: order } = this.#order;
    for (const unit of [...this.#helpers].filter((one) => !isNameService(one))) {
      const { use } = await examineUse({ ...order, units: [unit], dirs: [], reference: null });
      const own = use.files.find(
        ({ path }) => !isWithin(path, order.dirs) && !isOfSystem(path) && !isIdentity(path),
      );
      if (own !== undefined) return reason('HF-DRILL-019', { unit, path: dirname(own.path) });
    }
    return null;
  }

  async #whyEnded(isFinal: boolean): Promise<Reason | null> {
    const { units: names } = this.#order.use;
    const properties = ['SubState', 'Type', 'NRestarts', 'TriggeredBy', 'ExecMainStatus'];
    const all = await withWorkers(names, properties);
    const ended = all.filter(({ id, field }) => {
      if (field('ActiveState') === 'failed' || Number(field('NRestarts')) > restartsMax)
        return true;
      if (field('SubState') === 'auto-restart') return isFinal;
      const mayRest =
        !id.endsWith('.service') || field('Type') === 'oneshot' || field('TriggeredBy') !== '';
      return !mayRest && field('ActiveState') === 'inactive';
    });
    // As in a takeover, one of several workers may be broken. The checks tell whether it matters.
    const found = all.slice(0, names.length).find((unit) => {
      const workers = ['oneshot', ''].includes(unit.field('Type')) ? unit.words('ConsistsOf') : [];
      const hasEnded = (name: string): boolean => ended.some(({ id }) => id === name);
      return hasEnded(unit.id) || (workers.length > 0 && workers.every(hasEnded));
    });
    if (found === undefined) return null;
    const status = Number(found.field('ExecMainStatus'));
    const how = status > 0 ? ` with status ${status}` : '';
    return reason('HF-DRILL-006', { reason: `${found.id} has ended${how}` });
  }
}
