/**
 * Delivers the messages of the journal. Each channel is a cursor: the number of the last record that it has dealt
 * with. A cursor moves only after the receiver has answered, so a crash may repeat a message, but never drops one.
 */
import type { Envelope } from './forms.ts';
import { asDeliveryError, type DeliveryError, type Message } from './message.ts';

export interface OutboxPorts {
  deliver(channel: string, messages: readonly Message[]): Promise<string>;
  /** Returns how many messages one delivery may contain. */
  batchOf(channel: string): number;
  /** Resolves when the journal and the cursors are on disk, or when that has taken too long. */
  stored(): Promise<unknown>;
  /** Returns true if another server has delivered a message in the place of this one. */
  readonly isRelayed: (message: Message) => boolean;
  /** Reports each attempt. `error` is null if it succeeded. */
  onAttempt(
    channel: string,
    messages: readonly Message[],
    answer: string,
    error: DeliveryError | null,
  ): void;
  onLost(channel: string, count: number): void;
  /** A cursor has moved. */
  onProgress(): void;
  /** The pauses after failures; the last one repeats. */
  readonly pausesMs?: readonly number[];
  /** After a delivery, a channel that can send several messages as one collects them for this long. */
  readonly collectMs?: number;
  readonly waitingMax?: number;
}

export interface ChannelState {
  readonly waiting: number;
  /** The number of failures in a row, and the reason for the last one. */
  readonly failures: number;
  readonly error: string | null;
}

interface Entry {
  readonly seq: number;
  readonly envelope: Envelope;
}

interface Line {
  /** The entries after the cursor that are for this channel. */
  entries: Entry[];
  failures: number;
  error: string | null;
  /** The last message that was delivered from here. */
  last: Message | null;
  isRunning: boolean;
  /** Ends the present pause. */
  wake: (() => void) | null;
}

const pauses = [1000, 5000, 30_000, 300_000];
const collect = 10_000;
const waitingMost = 5000;
const retryAfterMaxMs = 3600_000;

export class Outbox {
  readonly #ports: OutboxPorts;
  readonly #lines = new Map<string, Line>();

  constructor(ports: OutboxPorts) {
    this.#ports = ports;
  }

  /** A new channel begins with the next message. Returns what the removed ones had not delivered, by their names. */
  setChannels(names: readonly string[]): ReadonlyMap<string, readonly Envelope[]> {
    const left = new Map<string, readonly Envelope[]>();
    for (const [name, line] of this.#lines) {
      if (names.includes(name)) continue;
      left.set(
        name,
        line.entries.splice(0).map(({ envelope }) => envelope),
      );
      this.#lines.delete(name);
    }
    for (const name of names) {
      if (this.#lines.has(name)) continue;
      this.#lines.set(name, {
        entries: [],
        failures: 0,
        error: null,
        last: null,
        isRunning: false,
        wake: null,
      });
    }
    return left;
  }

  /** Adds a record of the journal for those of its channels whose cursor lies before it. */
  add(seq: number, envelope: Envelope, cursors: ReadonlyMap<string, number> = new Map()): void {
    if (envelope.origin === 'inherited') return;
    for (const name of envelope.to) {
      const line = this.#lines.get(name);
      if (line === undefined || seq <= (cursors.get(name) ?? 0)) continue;
      line.entries.push({ seq, envelope });
      const most = this.#ports.waitingMax ?? waitingMost;
      if (line.entries.length <= most) continue;
      // Many at once, or the notice about each loss would cause the next one.
      this.#ports.onLost(name, line.entries.splice(0, Math.ceil(most / 2)).length);
    }
  }

  /** Returns the cursor of each channel. `lastSeq` is the newest record that was offered to `add`. */
  cursors(lastSeq: number): [string, number][] {
    const cursorOf = ({ entries: [first] }: Line) =>
      first === undefined ? lastSeq : first.seq - 1;
    return [...this.#lines].map(([name, line]) => [name, cursorOf(line)]);
  }

  /** Returns the oldest messages that are not delivered, each with the channels that lack it. */
  waiting(most: number): readonly Envelope[] {
    const found = new Map<number, Envelope>();
    for (const [name, { entries }] of this.#lines) {
      for (const { seq, envelope } of entries.slice(0, most)) {
        found.set(seq, { ...envelope, to: [...(found.get(seq)?.to ?? []), name] });
      }
    }
    const sorted = [...found].toSorted(([one], [other]) => one - other);
    return sorted.slice(0, most).map(([, envelope]) => envelope);
  }

  /** Returns the ids of all messages that some channel still lacks. */
  undelivered(): ReadonlySet<string> {
    const all = [...this.#lines.values()].flatMap(({ entries }) => entries);
    return new Set(all.map(({ envelope }) => envelope.message.id));
  }

  /** Takes back messages that need not be sent from here any more. */
  withdraw(isMeant: (envelope: Envelope, channel: string) => boolean): void {
    for (const [name, line] of this.#lines) {
      const { length } = line.entries;
      line.entries = line.entries.filter(({ envelope }) => !isMeant(envelope, name));
      if (length > 0 && line.entries.length === 0) line.wake?.();
    }
  }

  state(channel: string): ChannelState {
    const { entries = [], failures = 0, error = null } = this.#lines.get(channel) ?? {};
    return { waiting: entries.length, failures, error };
  }

  /** Begins to deliver what waits. With `atOnce`, channels that pause try again now. */
  pump(atOnce = false): void {
    for (const [name, line] of this.#lines) {
      if (atOnce) line.wake?.();
      if (!line.isRunning && line.entries.length > 0) void this.#run(name, line);
    }
  }

  async #run(name: string, line: Line): Promise<void> {
    const { pausesMs = pauses, collectMs = collect, isRelayed } = this.#ports;
    line.isRunning = true;
    // After a refusal of several messages, they are sent singly, so that only the one at fault is given up.
    let singly = 0;
    while (line.entries.length > 0) {
      // A begin that has left must be in the journal, or no later agent would send its end.
      await this.#ports.stored();
      // Once this server has repeated what another has relayed, it repeats the rest too, so that the newest comes last.
      if (line.last === null || !isRelayed(line.last)) {
        line.entries = line.entries.filter(({ envelope }) => !isRelayed(envelope.message));
      }
      const most = this.#ports.batchOf(name);
      const batch = line.entries.slice(0, singly > 0 ? 1 : most);
      const error = batch.length === 0 ? null : await this.#attempt(name, line, batch);
      if (error !== null && !error.isFinal) {
        const ownMs = pausesMs[Math.min(line.failures, pausesMs.length) - 1] ?? 0;
        await pause(line, Math.max(ownMs, Math.min(error.retryAfterMs ?? 0, retryAfterMaxMs)));
      } else if (error !== null && batch.length > 1) {
        singly = batch.length;
      } else {
        line.entries = line.entries.filter((entry) => !batch.includes(entry));
        this.#ports.onProgress();
        singly -= 1;
        if (most > 1 && singly <= 0 && line.entries.length < most) await pause(line, collectMs);
      }
    }
    line.isRunning = false;
    // With nothing left to try, no attempt would ever show that the channel works again.
    line.failures = 0;
    line.error = null;
  }

  async #attempt(name: string, line: Line, batch: readonly Entry[]): Promise<DeliveryError | null> {
    const messages = batch.map(({ envelope }) => envelope.message);
    const outcome = await this.#ports.deliver(name, messages).catch(asDeliveryError);
    const error = typeof outcome === 'string' ? null : outcome;
    line.failures = error === null || error.isFinal ? 0 : line.failures + 1;
    line.error = error?.message ?? null;
    if (error === null) line.last = messages.at(-1) ?? null;
    this.#ports.onAttempt(
      name,
      messages,
      typeof outcome === 'string' ? outcome : outcome.message,
      error,
    );
    return error;
  }
}

function pause(line: Line, ms: number): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer);
      line.wake = null;
      resolve();
    };
    const timer = setTimeout(wake, ms).unref();
    line.wake = wake;
  });
}
