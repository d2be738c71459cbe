/** The forms in which alerts and messages are stored, and sent to the other servers. */
import * as z from 'zod';
import type { Message } from './message.ts';

const severity = z.enum(['info', 'warning', 'critical']);
const texts = z.array(z.string()).readonly();

const message = z.object({
  id: z.string().regex(/^[\w.-]+$/),
  beginId: z.string().regex(/^[\w.-]+$/),
  key: z.string(),
  kind: z.enum(['begin', 'repeat', 'flapping', 'end', 'notice']),
  code: z.string(),
  severity,
  cluster: z.string(),
  clusterId: z.string(),
  node: z.string(),
  module: z.string().nullable(),
  text: z.string(),
  impact: z.string().optional(),
  cause: z.string().optional(),
  story: texts,
  hint: z.string(),
  sinceWallMs: z.number(),
  wallMs: z.number(),
  link: z.string().nullable(),
  isTest: z.boolean(),
}) satisfies z.ZodType<Message>;

/** An alert or a notice, with what the catalogue says about it. */
export const Fact = z.object({
  id: z.string(),
  key: z.string(),
  code: z.string(),
  severity,
  module: z.string().nullable(),
  text: z.string(),
  hint: z.string(),
  sinceWallMs: z.number(),
  /** The server from whose loss this may follow, or null. */
  cause: z.string().nullable(),
  /** The server that reports it. */
  node: z.string().optional(),
  /** For a notice that has been sent to some channels: the others. */
  withheld: texts.optional(),
});
export type Fact = Readonly<z.infer<typeof Fact>>;

/** What people have been told about an incident. */
const Told = z.object({
  /** The keys of its consequences. */
  keys: texts,
  /** The modules that were down. */
  down: texts,
});

/** A message with the channels that it is for. It is a record of the journal. */
export const Envelope = z.object({
  message,
  to: texts,
  /** The other alerts and notices that this message tells, by `partName`. */
  covers: texts,
  /** The channels for people that do not get it, as long as another message speaks for it. */
  withheld: texts.optional(),
  told: Told.optional(),
  /**
   * `relayed`: this server sends it in the place of a lost one. `inherited`: a lost server has sent it, and it is
   * not sent again; this server sends what follows. `extra`: it changes nothing in what this server remembers.
   */
  origin: z.enum(['own', 'relayed', 'inherited', 'extra']),
});
export type Envelope = Readonly<z.infer<typeof Envelope>>;

/** An alert whose begin has been sent, and whose end has not. */
export const Sent = z.object({
  fact: Fact,
  beginId: z.string(),
  to: texts,
  covers: texts,
  withheld: texts.optional(),
  told: Told.optional(),
  /** The time of the last message about it. */
  lastWallMs: z.number(),
  isFlapping: z.boolean(),
});
export type Sent = Readonly<z.infer<typeof Sent>>;

/** What is remembered about one key. */
export const Tracked = z.object({
  fact: Fact,
  /** The ids of the alerts that last. Several can have one key. */
  ids: z.array(z.string()),
  /** When the last of them ended. */
  endedWallMs: z.number(),
  /** True if it has ended unsent, and will not be sent. */
  isSettled: z.boolean(),
  /** The recent times that it lasted, each with its begin and its end. */
  past: z.array(z.tuple([z.number(), z.number()])),
  sent: Sent.nullable(),
  /** The consequences that have come after its message. Its end names them. */
  later: z.array(Fact).optional(),
});
export type Tracked = z.infer<typeof Tracked>;

export const Memory = z.object({ tracked: z.array(Tracked), notices: z.array(Fact) });
export type Memory = z.infer<typeof Memory>;

/** From the last record of a server until it started its modules after a boot. */
const Away = z.object({ fromWallMs: z.number(), untilWallMs: z.number() });
export type Away = Readonly<z.infer<typeof Away>>;

/** What a server tells the others, so that one of them sends what several see, and what a dead one would have sent. */
export const Word = z.object({
  /** True while it takes over a mirror. The message about the lost server waits for the outcome. */
  isBusy: z.boolean(),
  /** The keys of the shared alerts that it sees. */
  seen: texts,
  sent: z.array(Sent).readonly(),
  /** The ids of the begins among these that some channel still lacks. */
  undelivered: texts,
  /** What it would add to a message about a silent server. */
  parts: z.array(Fact).readonly(),
  /** Its oldest messages that are not delivered, each with the channels that lack it. */
  waiting: z.array(Envelope).readonly(),
  /** The ids of messages that it has delivered in the place of another server. */
  relayed: texts,
  /** Its open alerts and waiting notices. An older server reports none, and nothing is folded beneath its alerts. */
  open: z.array(Fact).readonly().optional(),
  /** The modules on which it carries out an order, or has just done so. */
  planned: texts.optional(),
  /** Its name, the modules that an evacuation has stopped, and whether no other one runs there. */
  evacuated: z.object({ node: z.string(), modules: texts, isIdle: z.boolean() }).optional(),
  /** True while a fault of its network keeps it from delivering. */
  isStranded: z.boolean().optional(),
  away: Away.optional(),
});
export type Word = Readonly<z.infer<typeof Word>>;

/** A secret or a silence. All servers keep the newest one of each name; a null value removes it. */
export const Setting = z.object({
  kind: z.enum(['secret', 'silence']),
  name: z.string(),
  value: z.string().nullable(),
  untilWallMs: z.number(),
  by: z.string(),
  setWallMs: z.number(),
});
export type Setting = Readonly<z.infer<typeof Setting>>;
