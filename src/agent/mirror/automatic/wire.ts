/** Validates the messages between the two agents of a mirror, because the peer may have another version. */
import * as z from 'zod';
import type {
  ArbiterRecord,
  CopyState,
  Message,
  StatusMessage,
} from '../../../core/mirror/machine.ts';
import { allLinked } from '../../../core/mirror/messages.ts';
import type { Why } from '../../../messages/reason.ts';
import { sentenceOf } from '../../../messages/wording.ts';

/** Maximum length of sentences and other texts; a longer one is not valid. */
const textMax = 4096;
const count = z.int().min(0);
const node = z.int().min(0).max(63);

export const recordSchema: z.ZodType<ArbiterRecord> = z.object({
  incarnation: count,
  epoch: count,
  primary: node,
  inSync: z.array(node).max(2),
  leaseMs: count,
});

export const copySchema: z.ZodType<CopyState> = z.enum([
  'none',
  'inSync',
  'stale',
  'inconsistent',
  'failed',
]);

export const linksSchema = z
  .object({
    down: z.array(z.string().max(textMax)).readonly(),
    dead: z.array(z.string().max(textMax)).readonly().optional(),
    cutsStream: z.boolean(),
    inMaintenance: z.boolean(),
  })
  .default(allLinked);

export const statusSchema: z.ZodType<StatusMessage> = z.object({
  kind: z.literal('status'),
  state: z.enum(['STOP', 'WAIT', 'ALONE', 'PRIM', 'SECOND']),
  readiness: z.enum(['NotReady', 'Transient', 'Ready']),
  role: z.enum(['none', 'primary', 'secondary']),
  record: recordSchema.nullable(),
  promised: count,
  incarnation: count,
  copy: copySchema,
  files: z.boolean().nullable().default(null),
  released: count,
  leaving: z.boolean(),
  handOver: z.boolean(),
  refuses: z.string().max(textMax).nullable(),
  awaitsLeader: z.boolean().optional(),
  awaitsOrder: z.boolean().optional(),
  stalled: z.string().max(textMax).nullable().default(null),
  links: linksSchema,
  offers: z.boolean().default(false),
  doubtsArbiter: z.boolean().optional(),
  reachesArbiter: z.boolean().optional(),
  proposes: count.optional(),
  accepts: count.optional(),
  home: node.nullable(),
  failover: z.boolean(),
  failure: z.string().max(textMax).nullable().default(null),
  leaseMs: count.default(0),
  hello: z.boolean(),
  // This is for the agent, not for the core; see start-limit.ts.
  startLimitMs: count.optional(),
});

const messageSchema: z.ZodType<Message> = z.union([
  statusSchema,
  z.object({ kind: z.literal('swap'), sync: z.boolean() }),
]);

/**
 * Returns a mirror's message from a peer, or null if it is not valid (another version, a damaged
 * frame).
 */
export function parsePairMessage(value: unknown): Message | null {
  const parsed = messageSchema.safeParse(value);
  return parsed.success ? parsed.data : null;
}

/** Returns a message as it is sent. The peer only quotes its reasons, so they travel as sentences, which every version accepts. */
export function forWire(message: Message): Message {
  if (message.kind !== 'status') return message;
  const worded = (why: Why | null) => why && sentenceOf(why).slice(0, textMax);
  const { refuses, stalled, failure } = message;
  return {
    ...message,
    refuses: worded(refuses),
    stalled: worded(stalled),
    failure: worded(failure),
  };
}
