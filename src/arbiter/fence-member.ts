/**
 * The register of two servers that fence each other. Each of them has all records on its disk. A record counts once
 * both have it or, if the other server is confirmed off, once this one has it.
 *
 * - The server with the lower id is the head, and the other one the tail. The head decides swaps, one after another. It
 *   writes the record first on the tail, then on itself. Only then has the swap succeeded, and may be reported.
 *   Everything that was ever reported is therefore on both disks.
 * - solo (durable): the other server was confirmed off, and has not joined since. Only the remaining server writes. At
 *   most one server is solo, because one that was off must join before it may fence, and joining first ends the solo
 *   state of the other one, durably.
 * - A server that has started and is not solo does nothing until it has communicated with the other one
 *   (wait-for-all), because that one may be solo, or about to be.
 */
import * as z from 'zod';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import {
  compare,
  isEqual,
  moduleForm,
  parseAnswer,
  questionForm,
  recordForm,
  type RegisterQuestion,
} from './record.ts';
import { isCall } from '../core/mirror/writer.ts';
import { NotAsked } from './static.ts';

export type Records = Readonly<Record<string, ArbiterRecord>>;

/** The state that a member has on its disk. */
export interface MemberState {
  readonly solo: boolean;
  readonly records: Records;
}

export interface MemberPorts {
  /** True for the server with the lower id. */
  readonly isHead: boolean;
  /** Saves the state, which is durable when the promise resolves. Only one call runs at a time. */
  readonly save: (state: MemberState) => Promise<void>;
  /** Asks the other member. Rejects with NotAsked if the question was certainly not sent. */
  readonly ask: (question: unknown) => Promise<unknown>;
  /**
   * Cuts the power of the other server. Resolves to null once it is confirmed off, and otherwise to the reason why
   * it is not.
   */
  readonly fence: () => Promise<string | null>;
  /** Called once it is recorded that this server writes alone. The other server may then be switched on again. */
  readonly fenced: () => void;
  /**
   * Returns why the other server must not be fenced yet, although a question of this kind has waited for
   * `waitedMs`, or null if it may be.
   */
  readonly whyNotYet: (isIncumbent: boolean, waitedMs: number) => string | null;
  /** Whether the two servers have communicated since this one was started (the server, not the agent). */
  readonly spoke: { get(): boolean; set(): void };
  readonly nowMs: () => number;
  readonly pause: (ms: number) => Promise<void>;
}

const recordsForm = z.record(moduleForm, recordForm);
const messageForm = z.union([
  questionForm,
  z.strictObject({ kind: z.literal('join'), records: recordsForm }),
  z.strictObject({
    kind: z.literal('store'),
    module: moduleForm,
    from: recordForm.nullable(),
    to: recordForm,
  }),
]);
/** ok: both members now have the same records. mine: the member that answers was solo, so its records count. */
const joinForm = z.strictObject({ ok: z.boolean(), mine: z.boolean(), records: recordsForm });
/** held: the record that the member has, if it did not store the new one. solo: the member writes alone. */
const storeForm = z.strictObject({
  stored: z.boolean(),
  solo: z.boolean(),
  held: recordForm.nullable(),
});
interface Joined {
  readonly ok: boolean;
  readonly mine: boolean;
  readonly records: Records;
}
type Swap = Extract<RegisterQuestion, { kind: 'swap' }>;

/** Time between two attempts to reach the other server. */
const retryMs = 250;
/** Number of rounds in which a member tries to join. If its records keep changing, it tries again later. */
const joinRounds = 5;

export class FenceMember {
  readonly #ports: MemberPorts;
  #state: MemberState;
  /**
   * Since this process began, both members have had the same records, and the other one has answered all questions.
   */
  #joined = false;
  /** On the tail: modules whose record is stored here, but perhaps not on the head yet. */
  readonly #open = new Set<string>();
  #operation: Promise<unknown> = Promise.resolve();
  #saving: Promise<unknown> = Promise.resolve();
  #fencing: Promise<string | null> | null = null;
  #fault = '';

  constructor(state: MemberState, ports: MemberPorts) {
    this.#state = state;
    this.#ports = ports;
  }

  get solo(): boolean {
    return this.#state.solo;
  }

  /** Answers by `byMs`, or soon after. */
  answer(question: RegisterQuestion, byMs: number): Promise<ArbiterAnswer> {
    return this.#inTurn(byMs, () =>
      question.kind === 'read'
        ? this.#read(question.module, byMs)
        : this.#ports.isHead || this.#state.solo
          ? this.#decide(question, byMs)
          : this.#forward(question, byMs),
    );
  }

  /**
   * Contacts the other server, if that has not happened yet. This cannot wait for a question to the register: a
   * secondary asks none, and could not take over if the two had never communicated.
   */
  async meet(byMs: number): Promise<void> {
    if (this.#state.solo || this.#joined) return;
    await this.#inTurn(byMs, async () => unreachable((await this.#ready(byMs, null)) ?? ''));
  }

  /** Answers a question of the other member. Throws ZodError if the message is not a question. */
  async serve(message: unknown, byMs: number): Promise<unknown> {
    const asked = messageForm.parse(message);
    if (asked.kind === 'join') return this.#onJoin(asked.records);
    if (asked.kind === 'store') return this.#onStore(asked);
    if (!this.#ports.isHead) return unreachable('it is not the head of the register');
    return this.answer(asked, byMs);
  }

  async #read(module: string, byMs: number): Promise<ArbiterAnswer> {
    const why = await this.#ready(byMs, null);
    if (why !== null) return unreachable(why);
    if (this.#ports.isHead || this.#state.solo || !this.#open.has(module)) {
      return { outcome: 'record', record: this.#held(module) };
    }
    const answer = parseAnswer(await this.#tryAsk({ kind: 'read', module }));
    if (answer.outcome === 'record' && isEqual(answer.record, this.#held(module))) {
      this.#open.delete(module);
    }
    return answer;
  }

  /** Decides a swap, as the head or as the only member that writes. */
  async #decide(swap: Swap, byMs: number): Promise<ArbiterAnswer> {
    const { module, from, to } = swap;
    const why = await this.#ready(byMs, swap);
    if (why !== null) return unreachable(why);
    const found = compare(this.#held(module), from, to);
    if (found === 'won') return { outcome: 'won' };
    if (found === 'lost') return { outcome: 'lost', record: this.#held(module) };
    const { solo } = this.#state;
    const left = solo ? null : await this.#storeThere(swap, byMs);
    if (left !== null) return left;
    const answer = await this.#putHere(swap, solo);
    // The other server has joined in the meantime, and must get the record first.
    return answer ?? (this.#ports.isHead ? this.#decide(swap, byMs) : this.#forward(swap, byMs));
  }

  /** Returns null if the other server has stored the record, or is off. */
  async #storeThere(swap: Swap, byMs: number): Promise<ArbiterAnswer | null> {
    const { module, from, to } = swap;
    const beganMs = this.#ports.nowMs();
    for (;;) {
      const answer = await this.#askMember({ kind: 'store', module, from, to }, storeForm);
      if (answer?.stored === true) return null;
      if (answer !== null) {
        // It has a different record, or none. Joining will show which one is right.
        this.#joined = false;
        return { outcome: 'unknown', why: 'the other server has another record' };
      }
      const why = await this.#fenceAfter(swap, beganMs);
      if (this.#state.solo) return null;
      if (this.#ports.nowMs() >= byMs) {
        this.#joined = false;
        return { outcome: 'unknown', why };
      }
      await this.#ports.pause(retryMs);
    }
  }

  /** Lets the head decide, as the tail, unless the head is off. */
  async #forward(swap: Swap, byMs: number): Promise<ArbiterAnswer> {
    const why = await this.#ready(byMs, swap);
    if (why !== null) return unreachable(why);
    const beganMs = this.#ports.nowMs();
    let mayLand = false;
    for (;;) {
      if (this.#state.solo) return this.#decide(swap, byMs);
      try {
        const answer = parseAnswer(await this.#ports.ask(swap));
        const isDone = answer.outcome === 'won' || answer.outcome === 'lost';
        if (answer.outcome === 'won' && isEqual(this.#held(swap.module), swap.to)) {
          this.#open.delete(swap.module);
        }
        if (isDone) return answer;
        mayLand ||= answer.outcome === 'unknown';
        return mayLand ? { outcome: 'unknown', why: whyOf(answer) } : answer;
      } catch (error) {
        mayLand ||= !(error instanceof NotAsked);
      }
      const left = await this.#fenceAfter(swap, beganMs);
      if (this.#state.solo) continue;
      if (this.#ports.nowMs() >= byMs) {
        return mayLand ? { outcome: 'unknown', why: left } : unreachable(left);
      }
      await this.#ports.pause(retryMs);
    }
  }

  /** Returns null if this server was to write alone, but no longer may. */
  #putHere({ module, from, to }: Swap, asSolo: boolean): Promise<ArbiterAnswer | null> {
    return this.#locked(async () => {
      if (asSolo && !this.#state.solo) return null;
      // A join may have brought the record in the meantime.
      const found = compare(this.#held(module), from, to);
      if (found === 'lost') return { outcome: 'lost', record: this.#held(module) };
      if (found === 'write') {
        const why = await this.#save({ records: { ...this.#state.records, [module]: to } });
        if (why !== null) return { outcome: 'unknown', why };
      }
      return { outcome: 'won' };
    });
  }

  /**
   * Returns null if this server may report what the register holds, and otherwise the reason. A swap may have the
   * other server fenced.
   */
  async #ready(byMs: number, swap: Swap | null): Promise<string | null> {
    const beganMs = this.#ports.nowMs();
    for (;;) {
      if (this.#state.solo || this.#joined) return null;
      if (await this.#join()) return null;
      let why = 'the other server does not answer';
      if (!this.#ports.spoke.get()) {
        why =
          'waiting for the other server: the two have not communicated since this one was started';
      } else if (swap !== null) why = await this.#fenceAfter(swap, beganMs);
      if (this.#state.solo) return null;
      if (swap === null || this.#ports.nowMs() >= byMs) return why;
      await this.#ports.pause(retryMs);
    }
  }

  async #join(): Promise<boolean> {
    for (let round = 0; round < joinRounds; round += 1) {
      const { records } = this.#state;
      const answer = await this.#askMember({ kind: 'join', records }, joinForm);
      if (answer === null) return false;
      if (answer.ok) {
        this.#joined = true;
        this.#open.clear();
        this.#ports.spoke.set();
        return true;
      }
      const isSaved = await this.#locked(async () => {
        if (this.#state.solo) return false;
        const next = answer.mine ? answer.records : later(this.#state.records, answer.records);
        return (await this.#save({ records: next })) === null;
      });
      if (!isSaved) return false;
    }
    return false;
  }

  #onJoin(records: Records): Promise<Joined> {
    return this.#locked(async () => {
      // The other server must be recorded as off first, and must find that if it has started again since.
      if (this.#fencing !== null) return { ok: false, mine: false, records: {} };
      const mine = this.#state.solo;
      const next = mine ? this.#state.records : later(this.#state.records, records);
      const isSame = sameRecords(next, records);
      const isChange = !sameRecords(next, this.#state.records) || (mine && isSame);
      const why = isChange ? await this.#save({ solo: mine && !isSame, records: next }) : null;
      const ok = isSame && why === null;
      if (ok) {
        this.#joined = true;
        this.#ports.spoke.set();
      }
      return { ok, mine, records: this.#state.records };
    });
  }

  #onStore(asked: Swap | { module: string; from: ArbiterRecord | null; to: ArbiterRecord }) {
    const { module, from, to } = asked;
    return this.#locked(async () => {
      const held = this.#held(module);
      const { solo } = this.#state;
      if (solo || this.#ports.isHead) return { stored: false, solo, held };
      const found = compare(held, from, to);
      if (found === 'write') {
        this.#open.add(module);
        const why = await this.#save({ records: { ...this.#state.records, [module]: to } });
        return { stored: why === null, solo, held: this.#held(module) };
      }
      return { stored: found === 'won', solo, held };
    });
  }

  /** Fences the other server if that is due. Returns why it is not due, or what went wrong. */
  async #fenceAfter(swap: Swap, beganMs: number): Promise<string> {
    const { from, to } = swap;
    // A call leaves the primary unchanged, but comes from a server that has just started.
    const isIncumbent = from !== null && from.primary === to.primary && !isCall(to);
    const why = this.#ports.whyNotYet(isIncumbent, this.#ports.nowMs() - beganMs);
    if (this.#fencing === null && why !== null) return why;
    this.#fencing ??= this.#fence();
    await this.#fencing;
    return this.#fault;
  }

  async #fence(): Promise<string | null> {
    try {
      this.#fault = (await this.#ports.fence()) ?? '';
      if (this.#fault !== '') return this.#fault;
      await this.#locked(async () => {
        const why = await this.#save({ solo: true });
        if (why !== null) this.#fault = why;
        else {
          this.#joined = false;
          this.#open.clear();
          this.#ports.fenced();
        }
      });
      return this.#fault;
    } finally {
      this.#fencing = null;
    }
  }

  #held(module: string): ArbiterRecord | null {
    return Object.hasOwn(this.#state.records, module)
      ? (this.#state.records[module] ?? null)
      : null;
  }

  /**
   * Returns null once the state is durable, and otherwise the reason. In that case, the next start reads from the
   * disk what holds.
   */
  async #save(change: Partial<MemberState>): Promise<string | null> {
    const next = { ...this.#state, ...change };
    try {
      await this.#ports.save(next);
      this.#state = next;
      return null;
    } catch (error) {
      return `its disk cannot store the register: ${String(error)}`;
    }
  }

  /** Returns null if there is no answer, or none that can be read. */
  async #askMember<T>(question: unknown, form: z.ZodType<T>): Promise<T | null> {
    try {
      const parsed = form.safeParse(await this.#ports.ask(question));
      return parsed.success ? parsed.data : null;
    } catch {
      return null;
    }
  }

  async #tryAsk(question: RegisterQuestion): Promise<unknown> {
    return this.#ports.ask(question).catch((error: unknown) => unreachable(String(error)));
  }

  /** Runs changes of the state one after another. None of them waits for the other server. */
  #locked<T>(work: () => Promise<T>): Promise<T> {
    const next = this.#saving.then(work);
    this.#saving = next.catch(() => undefined);
    return next;
  }

  /** Handles questions one after another. A question whose turn comes too late is not started. */
  #inTurn(byMs: number, work: () => Promise<ArbiterAnswer>): Promise<ArbiterAnswer> {
    const next = this.#operation.then(() =>
      this.#ports.nowMs() >= byMs ? unreachable('other questions come first') : work(),
    );
    this.#operation = next.catch(() => undefined);
    return next.catch((error: unknown) => ({ outcome: 'unknown' as const, why: String(error) }));
  }
}

const unreachable = (why: string): ArbiterAnswer => ({ outcome: 'unreachable', why });
const whyOf = (answer: ArbiterAnswer): string => ('why' in answer ? answer.why : '');

/** Returns the later record of each module. */
function later(a: Records, b: Records): Records {
  const merged: Record<string, ArbiterRecord> = { ...a };
  for (const [module, record] of Object.entries(b)) {
    const own = Object.hasOwn(a, module) ? a[module] : undefined;
    const isLater =
      own === undefined ||
      record.incarnation > own.incarnation ||
      (record.incarnation === own.incarnation && record.epoch > own.epoch);
    if (isLater) merged[module] = record;
  }
  return merged;
}

function sameRecords(a: Records, b: Records): boolean {
  const names = Object.keys(a);
  if (names.length !== Object.keys(b).length) return false;
  return names.every((name) => Object.hasOwn(b, name) && isEqual(a[name] ?? null, b[name] ?? null));
}
