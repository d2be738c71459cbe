/** The state of a module that must survive a reboot. */
import * as z from 'zod';
import type { Maintenance } from '../../core/checks/maintenance.ts';
import type { HoldfastError } from '../../errors.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { type Ran, ranSchema } from './former-run.ts';

export interface ModuleRecord {
  /** The text of the configuration in force, or null if none has ever been accepted. */
  readonly xml: string | null;
  /**
   * The cluster.xml for which the configuration was accepted; both are in force together. Null if
   * an older version wrote this.
   */
  readonly cluster: string | null;
  /** True if an administrator has started the module and not stopped it since. */
  readonly wanted: boolean;
  /**
   * The number from 1 that was chosen at installation (agent/state/module-numbers.ts), or 0 if there is none
   * yet. Ports are derived from it.
   */
  readonly number: number;
  /** Null unless the module is in maintenance. */
  readonly maintenance: Maintenance | null;
  /**
   * Monitors that have not succeeded since they were configured, so that no action follows from them. Null means all of
   * them: a version accepted the configuration in which the monitors of farm and light modules had no effect. For an
   * automatic mirror, null means none, because its monitors have always led to actions.
   */
  readonly untried: readonly string[] | null;
  /** The same for a manual mirror, whose monitors took effect in a later version. */
  readonly untriedManual: readonly string[] | null;
  /** How the module ran before this server was evacuated. While this is present, the module does not start by itself. */
  readonly evacuated?: Ran | undefined;
  /** How long the last starts of a mirror's application took on this server, oldest first. */
  readonly startsMs?: readonly number[] | undefined;
}

const maintenanceSchema: z.ZodType<Maintenance> = z.object({
  reason: z.string(),
  leftMs: z.number().min(0),
  atMs: z.number(),
  boot: z.string(),
});

export const recordKind: StoreKind<ModuleRecord> = {
  kind: 'module',
  version: 2,
  // Version 1 had no numbers.
  parse: (content) =>
    z
      .object({
        xml: z.string().nullable(),
        cluster: z.string().nullable().default(null),
        wanted: z.boolean(),
        number: z.int().min(0).default(0),
        // Damage to it must not cost the rest of the record. Older versions do not write it.
        maintenance: maintenanceSchema.nullable().default(null).catch(null),
        untried: z.array(z.string()).nullable().default(null),
        untriedManual: z.array(z.string()).nullable().default(null),
        evacuated: ranSchema.optional(),
        startsMs: z.array(z.number().min(0)).optional().catch(undefined),
      })
      .parse(content),
};

const nothing: ModuleRecord = {
  xml: null,
  cluster: null,
  wanted: false,
  number: 0,
  maintenance: null,
  untried: [],
  untriedManual: [],
};

/** Returns the lowest number from 1 that is free. */
export function freeNumber(taken: readonly number[]): number {
  let number = 1;
  while (taken.includes(number)) number += 1;
  return number;
}

/** Time until a record that could not be written is tried again. */
const againMs = 5000;

/**
 * The record of a module. `onTrouble` receives an error when the current content cannot be written,
 * and null when it has been.
 */
export class RecordFile {
  readonly #file: DurableFile<ModuleRecord>;
  readonly #onTrouble: (error: HoldfastError | null) => void;
  #value: ModuleRecord;
  #again: NodeJS.Timeout | null = null;

  private constructor(
    file: DurableFile<ModuleRecord>,
    value: ModuleRecord,
    onTrouble: (error: HoldfastError | null) => void,
  ) {
    this.#file = file;
    this.#value = value;
    this.#onTrouble = onTrouble;
  }

  static async open(
    path: string,
    onTrouble: (error: HoldfastError | null) => void,
  ): Promise<RecordFile> {
    const { file, stored } = await DurableFile.open(path, recordKind);
    onTrouble(stored.damage);
    return new RecordFile(file, stored.value ?? nothing, onTrouble);
  }

  get value(): ModuleRecord {
    return this.#value;
  }

  /**
   * Changes the record. Resolves when it has been written or that has failed, in which case it is
   * tried again.
   */
  async change(change: Partial<ModuleRecord>): Promise<void> {
    this.#value = { ...this.#value, ...change };
    await this.#write();
  }

  /** Cancels a pending attempt to write, for example when the module is uninstalled. */
  close(): void {
    if (this.#again !== null) clearTimeout(this.#again);
    this.#again = null;
  }

  async #write(): Promise<void> {
    this.close();
    const outcome = await this.#file.write(this.#value);
    this.#onTrouble(outcome.ok ? null : outcome.error);
    if (!outcome.ok) this.#again ??= setTimeout(() => void this.#write(), againMs).unref();
  }
}
