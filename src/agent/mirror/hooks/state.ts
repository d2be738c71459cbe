/** What the followers of a mirror (hooks.ts) are told, and what they leave to the next agent. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import type { Term } from '../../../dns/claim.ts';
import type { ScriptState } from '../../../module/environment.ts';
import type { ScriptAction } from '../../../module/scripts.ts';
import type { Readiness } from '../../../contract/agent.ts';
import { Kept } from '../../state/runtime.ts';

/** The state of a mirror on this server at one moment. */
export interface Moment {
  readonly state: ScriptState;
  readonly readiness: Readiness;
  /** The action that has led to the state. */
  readonly action: ScriptAction;
  readonly incarnation: number;
  readonly epoch: number;
}

/** One call of the script `transition`. */
export interface Change extends Moment {
  readonly from: ScriptState;
}

export interface FollowMemory {
  /** The newest moment of which `transition` has been or will be told; null before the first. */
  readonly last: Moment | null;
  /** The calls of `transition` that have not succeeded yet, oldest first. */
  readonly due: readonly Change[];
  /** Null unless this server is primary. */
  readonly term: Term | null;
  /** Whether `move_clients` has succeeded in this term. */
  readonly moved: boolean;
}

/** The memory, as the followers share it. */
export interface Remembering {
  readonly value: FollowMemory;
  change(part: Partial<FollowMemory>): void;
}

const count = z.int().min(0);
const state = z.enum(['STOP', 'WAIT', 'ALONE', 'UP', 'PRIM', 'SECOND']);
const moment = z.object({
  state,
  readiness: z.enum(['NotReady', 'Transient', 'Ready']),
  action: z.enum(['start', 'stop', 'stopstart', 'stopwait', 'restart', 'swap', 'failover']),
  incarnation: count,
  epoch: count,
});
const schema: z.ZodType<FollowMemory & { readonly boot: string }> = z.object({
  boot: z.string(),
  last: moment.nullable(),
  due: z.array(moment.extend({ from: state })),
  term: z
    .object({ incarnation: count, epoch: count, sinceS: count, forced: z.boolean() })
    .nullable(),
  moved: z.boolean(),
});

/** Stores the memory for the next agent during the same boot. */
export class FollowFile {
  readonly #kept: Kept<z.infer<typeof schema>>;
  readonly #boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();

  constructor(runFolder: string, module: string) {
    this.#kept = new Kept(join(runFolder, 'modules', `${module}.follow`), schema);
  }

  read(): FollowMemory {
    const found = this.#kept.read();
    return found?.boot === this.#boot ? found : { last: null, due: [], term: null, moved: false };
  }

  /** @throws if /run cannot be written. */
  write(memory: FollowMemory): void {
    if (memory.due.length === 0 && memory.last?.state === 'STOP') this.#kept.remove();
    else this.#kept.write({ ...memory, boot: this.#boot });
  }
}
