/**
 * Stores the state of an automatic mirror: its promises on disk, and in /run everything that the next agent
 * needs to continue during the same boot.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { blankDurable, type Durable, type MirrorState } from '../../../core/mirror/machine.ts';
import type { TimerName } from '../../../core/mirror/types.ts';
import type { HoldfastError } from '../../../errors.ts';
import { copySchema, linksSchema, recordSchema, statusSchema } from './wire.ts';
import { Kept, ladderSchema, mapRecovery } from '../../state/runtime.ts';
import { DurableFile, type StoreKind } from '../../../system/store.ts';
import type { Why } from '../../../messages/reason.ts';
import { sentenceOf, wording } from '../../../messages/wording.ts';
import { readHold, readSentence } from '../../../messages/legacy.ts';

const count = z.int().min(0);
const time = z.number();
const text = z.string();
const node = z.int().min(0).max(63);

const durableSchema: z.ZodType<Durable> = z.object({
  promised: count,
  record: recordSchema.nullable(),
  incarnation: count,
  failover: z.boolean(),
  home: node.nullable(),
  lacksData: text.optional(),
  agreed: count.optional(),
});

export const pairKind: StoreKind<Durable> = {
  kind: 'pair',
  version: 1,
  parse: (content) => durableSchema.parse(content),
};

/** Stores what must be durable before anything relies on it. */
export class AutomaticRecord {
  readonly #file: DurableFile<Durable>;
  /** The content of the file when it was opened. */
  readonly value: Durable;

  private constructor(file: DurableFile<Durable>, value: Durable) {
    this.#file = file;
    this.value = value;
  }

  /** `failover` is the configured value, for a server that has not stored anything yet. */
  static async open(
    stateFolder: string,
    failover: boolean,
    onTrouble: (error: HoldfastError | null) => void,
  ): Promise<AutomaticRecord> {
    const { file, stored } = await DurableFile.open(join(stateFolder, 'pair.json'), pairKind);
    onTrouble(stored.damage);
    return new AutomaticRecord(file, stored.value ?? { ...blankDurable, failover });
  }

  /**
   * Resolves with null once the data is durable, or with the reason why not; the previous content
   * then stays.
   */
  async write(durable: Durable): Promise<string | null> {
    const outcome = await this.#file.write(durable);
    return outcome.ok ? null : outcome.error.message;
  }
}

const phaseSchema = z.enum([
  'stopped',
  'prestart',
  'waiting',
  'secondOpening',
  'secondStarting',
  'second',
  'secondStopping',
  'secondForcing',
  'secondClosing',
  'primOpening',
  'primStarting',
  'primGate',
  'prim',
  'primStopping',
  'primForcing',
  'primResting',
  'primClosing',
  'poststop',
]);
const afterSchema = z.enum(['stop', 'start', 'wait', 'prim', 'restart']);
const actionSchema = z.enum([
  'start',
  'stop',
  'stopstart',
  'stopwait',
  'restart',
  'swap',
  'failover',
]);
const orderSchema = z.enum([
  'start',
  'prim',
  'primforce',
  'second',
  'secondFullsync',
  'secondDiscard',
]);
const engineOrderSchema = z.union([
  z.object({ what: z.literal('prim'), epoch: count, force: z.boolean() }),
  z.object({ what: z.literal('alone'), epoch: count }),
  z.object({ what: z.literal('joined'), epoch: count }),
  z.object({
    what: z.literal('second'),
    floor: count,
    way: z.enum(['plain', 'fullsync', 'discard']),
  }),
  z.object({ what: z.literal('close') }),
]);
/**
 * All timers. A state with any other timer cannot be read, and the application of that mirror is
 * restarted.
 */
const timers = {
  ask: 'ask',
  headStart: 'headStart',
  link: 'link',
  giveWay: 'giveWay',
  peerLink: 'peerLink',
  grace: 'grace',
  retry: 'retry',
  leave: 'leave',
  status: 'status',
  look: 'look',
  answer: 'answer',
  call: 'call',
  namesake: 'namesake',
} as const satisfies { readonly [Name in TimerName]: Name };

/**
 * The state defined in core/mirror/types.ts, without the configuration, which the new agent reads
 * itself.
 */
const stateSchema = z.object({
  run: count.default(0),
  nowMs: time,
  bootMs: time,
  phase: phaseSchema,
  after: afterSchema,
  action: actionSchema,
  order: orderSchema,
  durable: durableSchema,
  unsaved: z.boolean(),
  copy: copySchema,
  files: z.boolean().nullable().default(null),
  read: z.boolean(),
  arbiterWhy: text.nullable(),
  arbiterBad: text.nullable(),
  seen: recordSchema.nullable(),
  asked: z
    .object({
      id: count,
      what: z.enum(['read', 'create', 'claim', 'degrade', 'join', 'call', 'answer']),
      from: recordSchema.nullable(),
      to: recordSchema.nullable(),
    })
    .nullable(),
  unsure: z.array(recordSchema),
  arbiterId: count,
  // Missing in the state of versions that had no calls; see core/mirror/clone-detection.ts.
  isKnown: z.boolean().default(true),
  // Missing in the state of versions that did not check this. The default keeps a waiting mirror
  // from being judged by epochs that it added itself.
  isCurrent: z.boolean().default(true),
  called: recordSchema.nullable().default(null),
  hasCalledEarly: z.boolean().default(false),
  mayPropose: z.boolean().default(false),
  proposes: count.default(0),
  accepts: count.default(0),
  peer: z.object({
    reach: z.enum(['silent', 'heard', 'both', 'unknown']),
    boot: text,
    hung: z.boolean(),
    ended: z.boolean().default(false),
    heardMs: time,
    status: statusSchema.nullable(),
    leaseMs: count.default(0),
  }),
  engine: z.object({
    role: z.enum(['none', 'prim', 'second']),
    pending: z.object({ id: count, order: engineOrderSchema }).nullable(),
    next: engineOrderSchema.nullable(),
    peer: z.enum(['unknown', 'connected', 'lost', 'left']),
    peerCopy: z.enum(['none', 'resync', 'caughtUp', 'inSync']),
    permit: count,
    alone: z.boolean(),
  }),
  engineId: count,
  released: count,
  handOver: z.boolean(),
  leaving: z.boolean(),
  suspecting: z.boolean(),
  dissentMs: time.nullable(),
  lapsed: z.boolean(),
  swapTried: z.boolean(),
  isOnTrial: z.boolean().default(false),
  unused: z.object({ record: recordSchema, peerBoot: text }).nullable().default(null),
  mayRest: z.boolean().default(false),
  hold: text.nullable(),
  // Missing in the state of versions that did not know this reason.
  data: text.nullable().default(null),
  parked: z.object({ why: text, follow: z.boolean() }).nullable(),
  veto: text.nullable(),
  links: linksSchema,
  stalled: text.nullable().default(null),
  health: z.boolean().nullable(),
  pendingDown: z
    .object({
      after: afterSchema,
      action: actionSchema,
      forced: z.boolean(),
      forHold: z.literal(true).optional(),
      mayRest: z.literal(true).optional(),
    })
    .nullable(),
  loops: z.array(time).max(1000),
  ladder: ladderSchema,
  timers: z.partialRecord(z.enum(timers), time),
  refusal: text.nullable(),
  why: z.array(text),
  told: z.object({ status: text, announce: text, shown: text }),
} satisfies { readonly [Name in keyof AutomaticMemory]: z.ZodType });

export type AutomaticMemory = Omit<MirrorState, 'config'>;

interface AutomaticRuntime {
  /**
   * The boot id of the server. The content of /run may survive a restart of the server, but the
   * processes do not.
   */
  readonly boot: string;
  readonly leaseSlot: number;
  /** It has sentences in the place of reasons, because an older agent accepts nothing else. */
  readonly state: AutomaticMemory;
  /** The reason for each of these sentences. An older agent neither reads nor writes them. */
  readonly reasons?: readonly (readonly [string, Why])[];
}

const whySchema: z.ZodType<Why> = z.lazy(() =>
  text.or(
    z.object({
      code: text.refine((code) => wording.has(code)),
      values: z.record(text, z.union([whySchema, time, z.boolean()])),
    }),
  ),
);

function mapReasons(state: AutomaticMemory, convert: (why: Why) => Why): AutomaticMemory {
  const { why, parked } = state;
  const mapped = {
    ...mapRecovery(state, convert),
    why: why.map(convert),
    parked: parked && { ...parked, why: convert(parked.why) },
  };
  for (const name of ['arbiterBad', 'data', 'veto', 'stalled', 'refusal'] as const)
    mapped[name] &&= convert(mapped[name]);
  return mapped;
}

const runtimeSchema = z.object({
  boot: text,
  leaseSlot: z.int().min(0).max(63),
  state: stateSchema,
  // The codes of a later version must not make the state unreadable.
  reasons: z.array(z.tuple([text, whySchema])).catch([]),
}) as unknown as z.ZodType<AutomaticRuntime>;

/** Stores the state of the mirror for the next agent during the same boot. */
export class MemoryFile {
  readonly #kept: Kept<AutomaticRuntime>;
  readonly #boot: string;

  constructor(runFolder: string, module: string) {
    const file = join(runFolder, 'modules', `${module}.pair`);
    this.#kept = new Kept(file, runtimeSchema, (value) => JSON.stringify(value));
    this.#boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  }

  /** Returns null if there is no state from this boot, or it cannot be read. */
  read(): Omit<AutomaticRuntime, 'boot'> | null {
    const found = this.#kept.read();
    if (found?.boot !== this.#boot) return null;
    const reasons = new Map<Why, Why>(found.reasons);
    const read = (why: Why) =>
      (why === found.state.hold ? readHold : readSentence)(sentenceOf(why));
    const state = mapReasons(found.state, (why) => reasons.get(why) ?? read(why));
    return { leaseSlot: found.leaseSlot, state };
  }

  /** @throws if /run cannot be written. */
  write(leaseSlot: number, memory: AutomaticMemory): void {
    const reasons: [string, Why][] = [];
    const state = mapReasons(memory, (why) => {
      const sentence = sentenceOf(why);
      reasons.push([sentence, why]);
      return sentence;
    });
    this.#kept.write({ boot: this.#boot, leaseSlot, state, reasons });
  }

  remove(): void {
    this.#kept.remove();
  }
}
