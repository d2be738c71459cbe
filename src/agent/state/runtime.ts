/**
 * What an agent leaves to its successor during the same boot: the state of each module, and what its filter
 * enforced. It is kept in memory, in /run, so that it correctly disappears at a reboot and a full disk does not
 * affect it. It is written at every change, without waiting for a disk.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { alertId } from '../../messages/alert-ids.ts';
import type { Snapshot } from '../../core/farm/types.ts';
import { type Ladder, noLadder } from '../../core/recovery/ladder.ts';
import type { After, ModulePhase } from '../../core/module/machine.ts';
import { decodeJson, encodeJson, snapshotSchema } from '../../system/codec.ts';
import type { Alert } from '../../contract/agent.ts';
import { messageOf } from '../../errors.ts';
import type { Why } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';

/** Six bytes as hex in lower case. */
export const macSchema = z.string().regex(/^([0-9a-f]{2}:){5}[0-9a-f]{2}$/);

/** What operators have ordered for a farm on this server. It applies until they stop the module. */
export type Orders = Pick<Snapshot, 'draining' | 'powers'>;

export interface ModuleRuntime {
  readonly phase: ModulePhase;
  readonly after: After;
  readonly loops: readonly number[];
  readonly ladder: Ladder;
  /** Why a check does not allow the application to run; null if it may run. */
  readonly hold: Why | null;
  readonly leaseSlot: number;
  readonly farm: Snapshot | null;
  /** What operators have ordered for a farm that is stopped for a restart. */
  readonly orders: Orders | null;
  /** The boot number of the holdfastd that announced the farm; null in the state of older versions. */
  readonly beatBoot: string | null;
}

/**
 * Returns what a new agent takes over of a farm. If holdfastd has been restarted, its heartbeats have not announced
 * the farm for a while, and the other servers are free to take its clients.
 */
export function farmToAdopt({ farm, beatBoot }: ModuleRuntime, bootNow: string): Snapshot | null {
  return (beatBoot ?? bootNow) === bootNow ? farm : unsettled(farm);
}

/** Returns the snapshot of a farm that must announce its claim again before it answers clients. */
export function unsettled(farm: Snapshot | null): Snapshot | null {
  return farm === null ? null : { ...farm, settled: false };
}

/** Missing in the state of older versions. */
export const ladderSchema: z.ZodType<Ladder> = z
  .object({
    readyMs: z.number().nullable(),
    tried: z.record(z.string(), z.enum(['repair', 'restart', 'stopstart', 'reboot'])),
    // Agents of earlier versions write neither of these.
    counts: z.record(z.string(), z.int()).default({}),
    setback: z
      .object({
        kind: z.enum(['start', 'crash', 'refusal']),
        role: z.enum(['prim', 'second', 'both']),
        why: z.string(),
        count: z.int(),
        untilMs: z.number(),
      })
      .nullable()
      .default(null),
  })
  .default({ ...noLadder, setback: null });

/** Converts the reasons of a hold and of the last failure. They are saved as sentences, which every version reads. */
export function mapRecovery<T extends Pick<ModuleRuntime, 'hold' | 'ladder'>>(
  state: T,
  convert: (why: Why) => Why,
): T {
  const { hold, ladder } = state;
  const setback = ladder.setback && { ...ladder.setback, why: convert(ladder.setback.why) };
  return { ...state, hold: hold && convert(hold), ladder: { ...ladder, setback } };
}

const runtimeSchema: z.ZodType<ModuleRuntime> = z.object({
  phase: z.enum([
    'stopped',
    'prestart',
    'waiting',
    'starting',
    'opening',
    'serving',
    'closing',
    'stopping',
    'forcing',
    'poststop',
  ]),
  after: z.enum(['stop', 'start', 'restart']),
  loops: z.array(z.number()).max(1000),
  ladder: ladderSchema,
  // Agents of earlier versions do not write it.
  hold: z.string().nullable().default(null),
  leaseSlot: z.int().min(0).max(63),
  farm: snapshotSchema.nullable(),
  // Missing in the state of older versions.
  orders: snapshotSchema.pick({ draining: true, powers: true }).nullable().default(null),
  beatBoot: z.string().nullable().default(null),
});

/** MAC address of each node's device on each network, by node id and name of the network. */
export type NodeMacs = Readonly<Record<string, Readonly<Record<string, string>>>>;

const macsSchema: z.ZodType<NodeMacs> = z.record(
  z.string().max(2),
  z.record(z.string().max(64), macSchema),
);

/** A small file in /run, written on every change without waiting for a disk. */
export class Kept<T> {
  readonly #file: string;
  readonly #schema: z.ZodType<T>;
  readonly #encode: (value: unknown) => string;

  /** If the value is plain JSON, `JSON.stringify` encodes it several times as fast. */
  constructor(file: string, schema: z.ZodType<T>, encode: (value: unknown) => string = encodeJson) {
    this.#encode = encode;
    this.#file = file;
    this.#schema = schema;
  }

  /**
   * Returns null if the file does not exist or cannot be read. The agent then starts without
   * previous state.
   */
  read(): T | null {
    try {
      const parsed = this.#schema.safeParse(decodeJson(readFileSync(this.#file, 'utf8')));
      return parsed.success ? parsed.data : null;
    } catch {
      return null;
    }
  }

  /** @throws if /run cannot be written. The caller continues to serve, and raises an alert. */
  write(value: T): void {
    const folder = dirname(this.#file);
    if (!existsSync(folder)) mkdirSync(folder, { recursive: true, mode: 0o700 });
    const fresh = `${this.#file}.new`;
    writeFileSync(fresh, this.#encode(value), { mode: 0o600 });
    renameSync(fresh, this.#file);
  }

  remove(): void {
    rmSync(this.#file, { force: true });
  }
}

/** The runtime file of one module. */
export class RuntimeFile extends Kept<ModuleRuntime> {
  constructor(runFolder: string, module: string) {
    super(join(runFolder, 'modules', `${module}.state`), runtimeSchema);
  }

  override write(runtime: ModuleRuntime): void {
    super.write(mapRecovery(runtime, sentenceOf));
  }
}

/**
 * What the peers have reported about their devices. A server that forwards packets needs this
 * before they report it again.
 */
export class MacFile extends Kept<NodeMacs> {
  constructor(runFolder: string) {
    super(join(runFolder, 'macs'), macsSchema);
  }
}

/**
 * Writes what the next agent needs for a module. If that fails, there is an alert, and the module
 * continues to serve.
 */
export function keepForNext(
  module: string,
  alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void,
  write: () => void,
): void {
  const id = alertId('runtime', { module });
  try {
    write();
    alert(id, false, 'warning', '');
  } catch (error) {
    const reason = messageOf(error);
    alert(id, true, 'warning', `state of module ${module} cannot be kept in /run: ${reason}`);
  }
}
