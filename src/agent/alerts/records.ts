/** How alerts, notices and messages stand in the event journal, and how a ledger follows them. */
import { codeOf, describe, kindOf, type Names } from '../../alerts/catalogue.ts';
import { Envelope, Fact } from '../../alerts/forms.ts';
import type { Ledger } from '../../alerts/ledger.ts';
import type { AlertChange } from './active-alerts.ts';
import type { EventRecord } from '../../contract/agent.ts';
import type { JournalEntry } from '../journal/journal.ts';
import type { Notice } from './derived-alerts.ts';
import type { HoldfastEvent } from '../../messages/events.ts';
import { eventOf } from '../../messages/legacy.ts';

export interface Surroundings extends Names {
  /** Returns the other server of a mirror, or null. */
  partnerOf(module: string): string | null;
}

/** Enough for the longest message with the longest story. */
const envelopeChars = 64_000;
const messageChars = 1000;

/** @param isStale true for an end that happened while no agent was running */
export function changeEntry({ raised, alert }: AlertChange, isStale = false): JournalEntry {
  const { id, severity, sinceWallMs } = alert;
  const code = codeOf(kindOf(id));
  // The journal would leave out the whole event for a very long message.
  const message = alert.message.slice(0, messageChars);
  const event: HoldfastEvent = { event: 'alert', id, raised, message, sinceWallMs };
  return {
    kind: 'alert',
    text: `${raised ? 'raised' : 'ended'}: ${message}`,
    data: { ...event, severity, code, ...(isStale ? { stale: true } : {}) },
  };
}

export function noticeEntry({ id, severity, text, cause }: Notice, names: Names): JournalEntry {
  const { code, module } = describe(id, names);
  return { kind: 'alert', module, text, data: { id, severity, notice: true, code, cause } };
}

export function messageEntry(envelope: Envelope): JournalEntry {
  const { message, to, origin } = envelope;
  const what = `the ${message.kind === 'flapping' ? 'flapping' : message.kind} of ${message.key}`;
  const text =
    origin === 'inherited'
      ? `this server will send the end of ${message.key} in the place of a lost one`
      : `sending ${message.kind === 'notice' ? message.key : what} to ${to.join(', ') || 'nobody'}`;
  return { kind: 'alert', text, data: { envelope }, dataChars: envelopeChars };
}

export const envelopeIn = ({ kind, data }: EventRecord): Envelope | null =>
  kind === 'alert' && 'envelope' in data
    ? (Envelope.safeParse(data['envelope']).data ?? null)
    : null;

export function factOf(
  { id, severity, text, sinceWallMs }: Pick<Fact, 'id' | 'severity' | 'text' | 'sinceWallMs'>,
  around: Surroundings,
): Fact {
  const { kind, key, code, hint, module, peer } = describe(id, around);
  const partner = peer ?? (module === null ? null : around.partnerOf(module));
  const cause = kind.follows === undefined ? null : partner;
  return { id, key, code, severity, module, text, hint, sinceWallMs, cause, node: around.node };
}

/** Applies a record about an alert, a notice or a message to the ledger. */
export function follow(ledger: Ledger, record: EventRecord, around: Surroundings): void {
  const { kind, data, wallMs } = record;
  const envelope = envelopeIn(record);
  if (envelope !== null) return ledger.wrote(envelope);
  const { id, raised, cause } = data;
  const severity = Fact.shape.severity.safeParse(data['severity']).data;
  if (kind !== 'alert' || typeof id !== 'string' || severity === undefined) return;
  if (raised === false) return ledger.end(id, wallMs, data['stale'] === true);
  const event = eventOf(record);
  const text = event?.event === 'alert' ? event.message : record.text;
  const fact = factOf({ id, severity, text, sinceWallMs: wallMs }, around);
  if (raised === true) ledger.raise(fact);
  else ledger.notice({ ...fact, cause: typeof cause === 'string' ? cause : null });
}
