/** Reports afterwards that all servers were down at once, which none of them could report at the time. */
import type { Away, Word } from '../../alerts/forms.ts';
import type { EventRecord, ModuleStatus } from '../../contract/agent.ts';
import { eventOf } from '../../messages/legacy.ts';

/** A module that has not come back by then has an alert of its own, and the report no longer waits for it. */
const patienceMs = 300_000;

/** Returns when this server was away, if this record shows that its modules had ended with the former agent. */
export function awayBefore(record: EventRecord, last: EventRecord | undefined): Away | undefined {
  const event = eventOf(record);
  if (last === undefined || event?.event !== 'order' || event.order !== 'boot') return undefined;
  return { fromWallMs: last.wallMs, untilWallMs: record.wallMs };
}

export interface Return {
  readonly wallMs: number;
  readonly me: number;
  readonly away: Away;
  readonly modules: readonly ModuleStatus[];
  /** The other servers. `word` is missing if one has not spoken since this agent started. */
  readonly others: readonly { id: number; isLost: boolean; word: Word | undefined }[];
}

/** Returns the report, null if this server has none to send, or `undefined` if that is not known yet. */
export function outageOf({ wallMs, me, away, modules, others }: Return): string | null | undefined {
  const isPatient = wallMs - away.untilWallMs < patienceMs;
  const heard = others.flatMap(({ id, word }) => (word ? { id, away: word.away } : []));
  if (heard.some(({ id }) => id < me)) return null;
  const all = [away, ...heard.flatMap((one) => one.away ?? [])];
  // A server that has just booted says so only once it starts its modules.
  const isUnknown = all.length <= others.filter(({ isLost, word }) => word || !isLost).length;
  if (isUnknown) return isPatient ? undefined : null;
  const fromWallMs = Math.max(...all.map((one) => one.fromWallMs));
  if (all.some(({ untilWallMs }) => untilWallMs <= fromWallMs)) return null;
  const running = modules.filter(({ state }) => state !== 'STOP');
  const down = running.filter(({ protection }) => protection?.verdict === 'down');
  if (isPatient && (running.length === 0 || down.length > 0)) return undefined;
  const names = down.map(({ name }) => name).join(', ');
  const now = down.length > 0 ? `still no client reaches ${names}` : 'clients are served again';
  const who = others.length === 0 ? 'this server was down' : 'all servers were down at once';
  return `${who}, from ${clockOf(fromWallMs)} at the earliest; at ${clockOf(wallMs)}, ${now}`;
}

const clockOf = (wallMs: number): string => new Date(wallMs).toLocaleString('sv');
