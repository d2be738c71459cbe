/**
 * Turns the answer of a replication engine to `status` into typed values. The answer itself is text,
 * and stays so in the API, because it also has the keys of newer engines.
 */

type Answer = Readonly<Record<string, string>>;

const number = (text: string): number => Number(text);
const flag = (text: string): boolean => text !== '0';
const list = (text: string): readonly string[] => (text === '' ? [] : text.split(','));
/** A newer engine may send other words, which are passed on. */
const word = <Word extends string>(text: string): Word => text as Word;

/** What a primary reports about its secondary, and about each distant copy. */
const linkFields = {
  peer: word<'connected' | 'lost' | 'refused'>,
  insync: flag,
  /** The number of the present resynchronisation, or 0. */
  resync: number,
  resyncKind: word<'' | 'catch_up' | 'resume' | 'dirty' | 'roll_back' | 'compare' | 'first_copy'>,
  /** These three are in bytes, and in bytes per second. */
  resyncSent: number,
  resyncLeft: number,
  resyncRate: number,
  dirtyBytes: number,
  /** True if the changes are not known, so that everything must be compared. */
  dirtyEverything: flag,
};

export const distantFields = {
  ...linkFields,
  /** Why the copy is refused. */
  reason: word,
  lagBytes: number,
  lagMs: number,
  /** In bytes. */
  sent: number,
  diverted: number,
};

export const engineFields = {
  // The processes.
  role: word<'none' | 'prim' | 'second' | 'mount'>,
  phase: word<'none' | 'opening' | 'open' | 'closing' | 'resuming'>,
  controlLowest: number,
  controlHighest: number,
  worker: number,
  holder: number,
  restarts: number,
  rootFds: list,

  // The connection.
  ...linkFields,
  /** The id of the other server plus 1, or 0 if it is not known. */
  peerNode: number,
  peerCopy: word<'none' | 'resync' | 'caught_up' | 'in_sync'>,
  epoch: number,
  permit: number,
  alone: flag,
  addrListen: list,
  addrPeer: list,
  addrDistant: list,
  addrFrom: list,

  // The LSN of the last change at each stage.
  last: number,
  sent: number,
  received: number,
  durable: number,
  applied: number,
  checkpointed: number,

  // The copy on this server.
  state: word<'none' | 'in_sync' | 'outdated' | 'failed' | 'inconsistent'>,
  /** A secondary reports a failure of its copy here, and a primary in `ownFailed`. */
  failed: flag,
  ownFailed: flag,
  bypassed: flag,
  diskWaitMs: number,
  /** These four describe the disk on which a primary's write has last failed for lack of space, if any has. */
  enospcAgoMs: number,
  diskSize: number,
  diskFree: number,
  peerDiskFree: number,
  baseEpoch: number,
  baseLsn: number,
  undoBytes: number,
  leftOut: number,
  quarantined: number,
  markWrites: number,

  // Changes on their way.
  waiters: number,
  ringUsed: number,
  ringSize: number,
  journalUsed: number,
  backlogBytes: number,
  takeoverMs: number,
  allowedRate: number,
  throttled: number,
  bytesSent: number,
  syncs: number,
  syncP50Us: number,
  syncP99Us: number,
  syncTotalUs: number,
  syncCounts: word,

  // Resynchronisations and comparisons.
  resyncSpeed: word<'none' | 'normal' | 'hurry' | 'yield'>,
  resyncRead: number,
  resyncSecondsLeft: number,
  dirtyFiles: number,
  dirtyNames: number,
  verifyFiles: number,
  verifyBytes: number,
};

type Fields = Readonly<Record<string, (text: string) => unknown>>;
type Parsed<Table extends Fields> = { readonly [Name in keyof Table]?: ReturnType<Table[Name]> };

/** A value is absent if the engine does not answer, is older, or does not have it in its role. */
export interface EngineStatus extends Parsed<typeof engineFields> {
  /** The distant copies of a primary, in the order of the configuration. */
  readonly distant: readonly Parsed<typeof distantFields>[];
}

/** Returns the engine's key for a field: `ring_used` for `ringUsed`. */
export const engineKey = (field: string): string => field.replace(/[A-Z]/g, '_$&').toLowerCase();

function parse<Table extends Fields>(table: Table, answer: Answer, prefix = ''): Parsed<Table> {
  const entries = Object.entries(table).flatMap(([field, read]) => {
    const text = answer[prefix + engineKey(field)];
    return text === undefined ? [] : [[field, read(text)] as const];
  });
  return Object.fromEntries(entries) as Parsed<Table>;
}

const parsed = new WeakMap<Answer, EngineStatus>();
const silence: Answer = {};

/** Each answer is parsed only once, however many parts of the agent look at it. */
export function engineStatus(answer: Answer = silence): EngineStatus {
  let status = parsed.get(answer);
  if (status !== undefined) return status;
  const distant = [];
  for (let index = 0; `distant${index}_peer` in answer; index++)
    distant.push(parse(distantFields, answer, `distant${index}_`));
  status = { ...parse(engineFields, answer), distant };
  parsed.set(answer, status);
  return status;
}
