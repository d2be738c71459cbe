/** The state of a mirror that must survive the agent (in /run) and a reboot (on disk). */
import { join } from 'node:path';
import * as z from 'zod';
import {
  type ManualPhase,
  manualPhases,
  type ManualRole,
  type ManualSaved,
} from '../../core/manual/types.ts';
import { HoldfastError } from '../../errors.ts';
import { Kept, ladderSchema, mapRecovery } from '../state/runtime.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { sentenceOf } from '../../messages/wording.ts';

export type MirrorPhase = ManualPhase;

export type MirrorRole = ManualRole;

export interface MirrorRuntime extends ManualSaved {
  /** Lease slot of the virtual IPs, on the server of a distant copy. */
  readonly leaseSlot?: number | undefined;
}

const runtimeSchema: z.ZodType<MirrorRuntime> = z.object({
  phase: z.enum(manualPhases),
  role: z.enum(['prim', 'second']),
  goal: z.enum(['up', 'stop', 'force', 'restart']),
  recovery: z
    .object({
      ladder: ladderSchema,
      loops: z.array(z.number()),
      isActive: z.boolean(),
      hold: z.string().nullable(),
      gate: z.enum(['untried', 'up', 'busy', 'down']),
    })
    .optional(),
  leaseSlot: z.int().min(0).optional(),
});

/** Stores the state of the module for the next agent during the same boot. */
export class MirrorRuntimeFile extends Kept<MirrorRuntime> {
  constructor(runFolder: string, module: string) {
    super(join(runFolder, 'modules', `${module}.mirror`), runtimeSchema);
  }

  override write({ recovery, ...rest }: MirrorRuntime): void {
    super.write(recovery ? { ...rest, recovery: mapRecovery(recovery, sentenceOf) } : rest);
  }
}

interface Stored {
  readonly epoch: number;
}

export const mirrorKind: StoreKind<Stored> = {
  kind: 'mirror',
  version: 1,
  parse: (content) => z.object({ epoch: z.int().min(0) }).parse(content),
};

/** Stores the highest epoch that this server knows. It never decreases. */
export class MirrorRecord {
  readonly #file: DurableFile<Stored>;
  #epoch: number;
  /** Lower than the epoch while it is being written, or if that has failed. */
  #durable: number;

  private constructor(file: DurableFile<Stored>, epoch: number) {
    this.#file = file;
    this.#epoch = this.#durable = epoch;
  }

  /** `stateFolder` is the state folder of the module. */
  static async open(
    stateFolder: string,
    onTrouble: (error: HoldfastError | null) => void,
  ): Promise<MirrorRecord> {
    const { file, stored } = await DurableFile.open(join(stateFolder, 'mirror.json'), mirrorKind);
    onTrouble(stored.damage);
    return new MirrorRecord(file, stored.value?.epoch ?? 0);
  }

  get epoch(): number {
    return this.#epoch;
  }

  /**
   * Resolves with the epoch once it is durable. Rejects with HF-AGENT-100 if it cannot be stored.
   */
  async raise(epoch: number): Promise<number> {
    if (epoch <= this.#durable) return this.#epoch;
    const highest = Math.max(epoch, this.#epoch);
    this.#epoch = highest;
    const outcome = await this.#file.write({ epoch: highest });
    if (!outcome.ok) throw outcome.error;
    this.#durable = Math.max(highest, this.#durable);
    return highest;
  }
}
