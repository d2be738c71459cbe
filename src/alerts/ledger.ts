/**
 * What a server knows about its alerts and about the messages that it has written. Everything that must survive the
 * agent follows from records of the journal, so a new agent reads those since the last checkpoint and knows the same.
 */
import type { Envelope, Fact, Memory, Sent, Tracked } from './forms.ts';

/** Changes within this time count towards flapping, and a flapping alert must be steady for as long. */
export const flapWindowMs = 10 * 60_000;
const pastMax = 100;
const noticesMax = 256;
const laterMax = 40;

/** Names one occurrence of an alert or a notice. */
export const partName = ({ key, sinceWallMs }: Fact): string => `${key}@${sinceWallMs}`;

export class Ledger {
  readonly tracked: Map<string, Tracked>;
  /** Notices that have not been sent, oldest first. */
  notices: Fact[];
  /** The begins of lost servers that have been looked at. What such a server said last does not change. */
  readonly inherited = new WeakSet<Sent>();

  /** When the copies that an alert has set back were last seen catching up. */
  readonly recovering = new WeakMap<Tracked, number>();

  /** Counts the decisions not to send something. They are no records, so a checkpoint must keep them. */
  dismissed = 0;

  constructor({ tracked, notices }: Memory = { tracked: [], notices: [] }) {
    this.tracked = new Map(tracked.map((one) => [one.fact.key, one]));
    this.notices = notices;
  }

  memory(): Memory {
    return structuredClone({ tracked: [...this.tracked.values()], notices: this.notices });
  }

  /** Returns the key to which a lasting alert belongs. */
  holderOf(id: string): Tracked | undefined {
    return [...this.tracked.values()].find(({ ids }) => ids.includes(id));
  }

  /** An alert that lasts already is not new: every agent raises what it finds. */
  raise(fact: Fact): void {
    const one = this.#track(fact);
    if (fact.severity === 'critical') one.fact = { ...one.fact, severity: fact.severity };
    if (one.ids.includes(fact.id)) return;
    one.ids.push(fact.id);
    if (one.ids.length > 1) return;
    one.fact = fact;
    one.isSettled = false;
  }

  /** @param isStale true if it ended at an unknown time, while no agent was running */
  end(id: string, wallMs: number, isStale = false): void {
    const one = this.holderOf(id);
    if (one === undefined) return;
    one.ids = one.ids.filter((other) => other !== id);
    if (one.ids.length > 0) return;
    one.endedWallMs = wallMs;
    one.isSettled = isStale;
    one.past = [...one.past.slice(1 - pastMax), [one.fact.sinceWallMs, wallMs]];
  }

  notice(fact: Fact): void {
    this.notices = [...this.notices, fact].slice(-noticesMax);
  }

  /** An alert that has ended unsent will not be sent. */
  settle(one: Tracked): void {
    one.isSettled = true;
    this.dismissed += 1;
  }

  /** An alert counts as unsent again, because none of the channels that were told is left. */
  unsend(one: Tracked): void {
    one.sent = null;
    this.dismissed += 1;
  }

  /** Keeps a consequence for the message that will end its cause. */
  addLater(one: Tracked, fact: Fact): void {
    const { later = [] } = one;
    if (later.length >= laterMax || later.some(({ key }) => key === fact.key)) return;
    one.later = [...later, fact];
    this.dismissed += 1;
  }

  /** A notice will not be sent. */
  drop(fact: Fact): void {
    this.notices = this.notices.filter((other) => other !== fact);
    this.dismissed += 1;
  }

  /** Returns true if an alert with this key lasts here, or its end is still to be sent from here. */
  holds(key: string): boolean {
    const one = this.tracked.get(key);
    return one !== undefined && (one.ids.length > 0 || one.sent !== null);
  }

  /** A message has been written to the journal. */
  wrote({ message, to, covers, withheld = [], told, origin }: Envelope): void {
    if (origin === 'relayed' || origin === 'extra') return;
    const { key, kind, code, severity, module, text, hint, sinceWallMs, wallMs } = message;
    this.notices = this.notices.flatMap((one) => {
      if (!covers.includes(partName(one))) return one;
      return kind === 'notice' && withheld.length > 0 ? { ...one, withheld } : [];
    });
    if (kind === 'notice') return;
    // Only an alert that was taken over from another server is not known here.
    const one = this.#track({
      id: '',
      key,
      code,
      severity,
      module,
      text,
      hint,
      sinceWallMs,
      cause: null,
    });
    const before = one.sent;
    if (origin === 'inherited') one.endedWallMs = wallMs;
    if (kind === 'end') {
      one.sent = null;
      one.later = [];
      one.isSettled = true;
      return;
    }
    one.sent = {
      fact: { ...(before?.fact ?? one.fact), severity, module, sinceWallMs },
      beginId: message.beginId,
      to: [...new Set([...(before?.to ?? []), ...to])],
      covers: before?.covers ?? covers,
      withheld,
      told: before?.told ?? told,
      lastWallMs: wallMs,
      isFlapping: kind === 'flapping',
    };
  }

  /** Forgets what no longer matters, and corrects times that lie in the future because the clock was set back. */
  tidy(wallMs: number): void {
    for (const [key, one] of this.tracked) {
      const recent = (atMs: number): boolean => atMs > wallMs - flapWindowMs && atMs <= wallMs;
      one.past = one.past.filter(([, endedMs]) => recent(endedMs));
      one.endedWallMs = Math.min(one.endedWallMs, wallMs);
      if (one.fact.sinceWallMs > wallMs) one.fact = { ...one.fact, sinceWallMs: wallMs };
      if (one.sent !== null && one.sent.lastWallMs > wallMs) {
        one.sent = { ...one.sent, lastWallMs: wallMs };
      }
      const isOver = one.ids.length === 0 && one.sent === null && one.isSettled;
      if (isOver && one.past.length === 0) this.tracked.delete(key);
    }
  }

  #track(fact: Fact): Tracked {
    const known = this.tracked.get(fact.key);
    if (known !== undefined) return known;
    const one: Tracked = {
      fact,
      ids: [],
      endedWallMs: fact.sinceWallMs,
      isSettled: true,
      past: [],
      sent: null,
    };
    this.tracked.set(fact.key, one);
    return one;
  }
}
