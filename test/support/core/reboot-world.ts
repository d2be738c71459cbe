/**
 * A server whose application keeps failing, for the machine of core/recovery/reboot.ts: its disk may stop taking writes, its
 * power is pulled, its agent killed or blocked, and its wall clock jumps. The world knows what really happened, and throws a
 * Violation if the machine reboots too often, refuses without reason, never gets to the reboot, or cannot explain it.
 */
import {
  beginReboots,
  rebootBefore,
  rebootDeadline,
  type RebootEffect,
  type RebootEvent,
  type RebootLimits,
  type RebootRecord,
  type RebootRules,
  type RebootState,
  stepReboots,
} from '../../../src/core/recovery/reboot.ts';
import { Chance, Trace, Violation } from '../../../src/sim/kit.ts';

const second = 1000;
const minute = 60 * second;
const hour = 60 * minute;

export const limits: RebootLimits = { max: 2, withinMs: 24 * hour, graceMs: minute, last: 'reset' };
/** A reboot counts from its order on, and the server goes down a little later. */
const downMs = 10 * minute;
/** Recording, leaving and one more `grace`, twice: the agent may be killed in between. */
const rebootsWithinMs = 2 * (10 * second + 2 * limits.graceMs);

type Untimed<E> = E extends RebootEvent ? Omit<E, 'nowMs'> : never;

export class RebootWorld {
  readonly chance: Chance;
  readonly trace = new Trace(30);
  readonly #rules: RebootRules;
  readonly #queue: { readonly atMs: number; readonly act: () => void }[] = [];
  #nowMs = 0;
  #wallMs = Date.UTC(2026, 0, 1);
  #boot = 0;
  #bootedMs = 0;
  #agent = 0;
  /** Only the newest timer of the agent counts. */
  #wake = 0;
  #state: RebootState | null = null;
  #kept: RebootRecord | null = null;
  #disk: RebootRecord | null = null;
  #diskWorks = true;
  /** Running time of the server in earlier boots. */
  #ranMs = 0;
  /** The part of it that never reached the disk, and when the disk was last up to date. */
  #lostMs = 0;
  #writtenMs = 0;
  /** Until then, the agent runs no timer, and its writes make no progress. */
  #blockedMs = 0;
  #durableMs = 0;
  /** The ends of boots that should count since the last order of an operator. */
  #ends: { readonly ranMs: number; readonly knownMs: number; readonly byHoldfast: boolean }[] = [];
  /** The server is on its way down. */
  #falling = false;
  reboots = 0;
  refusals = 0;

  constructor(seed: number, rules: RebootRules) {
    this.chance = new Chance(seed);
    this.#rules = rules;
    this.#begin();
    this.#trouble();
  }

  run(forMs: number): void {
    const end = this.#nowMs + forMs;
    for (;;) {
      const next = this.#queue.reduce((a, b) => (b.atMs < a.atMs ? b : a), {
        atMs: end,
        act: () => undefined,
      });
      if (next.atMs >= end) return;
      this.#queue.splice(this.#queue.indexOf(next), 1);
      // What was due while the server was off follows at once.
      const atMs = Math.max(this.#nowMs, next.atMs);
      this.#wallMs += atMs - this.#nowMs;
      this.#nowMs = atMs;
      next.act();
    }
  }

  get #ranNowMs(): number {
    return this.#ranMs + this.#nowMs - this.#bootedMs;
  }

  get #clockMs(): number {
    return this.#nowMs - this.#bootedMs;
  }

  #after(ms: number, act: () => void): void {
    this.#queue.push({ atMs: this.#nowMs + ms, act });
  }

  /** Lets an answer reach only the agent that asked. */
  #say(text: string): void {
    this.trace.add(this.#nowMs, `b${this.#boot} ${text}`);
  }

  #answer(ms: number, event: Untimed<RebootEvent>): void {
    const agent = this.#agent;
    this.#after(ms, () => agent === this.#agent && this.#take(event));
  }

  #begin(): void {
    this.#agent += 1;
    const now = { boot: `b${this.#boot}`, nowMs: this.#clockMs, wallMs: this.#wallMs };
    const [state, effects] = beginReboots(this.#disk, this.#kept, now, this.#rules);
    this.#state = state;
    this.#perform(effects);
    this.#take({ kind: 'armed', on: true });
  }

  #take(event: Untimed<RebootEvent>): void {
    if (this.#state === null) return;
    const timed = { ...event, nowMs: this.#clockMs } as RebootEvent;
    const [state, effects] = stepReboots(this.#state, timed, this.#rules);
    const led = effects.map(({ kind }) => kind).join(' ');
    const counted = state.record.reboots.map(({ boot }) => boot).join(' ');
    if (led !== '' && (event.kind !== 'tick' || led !== 'write'))
      this.#say(`${event.kind}: ${state.phase}, ${led} (${counted})`);
    this.#state = state;
    this.#perform(effects);
    const at = rebootDeadline(state);
    this.#wake += 1;
    const wake = this.#wake;
    if (at === null) return;
    this.#after(Math.max(1, at - this.#clockMs + 1, this.#blockedMs - this.#nowMs), () => {
      if (wake === this.#wake) this.#take({ kind: 'tick' });
    });
  }

  #perform(effects: readonly RebootEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'write') this.#write(effect.record);
      else if (effect.kind === 'leave')
        this.#answer(this.chance.below(90 * second), { kind: 'left' });
      else if (effect.kind === 'refuse') this.#refused(effect.why);
      else if (effect.kind === 'reboot') {
        // The service manager may hang, but the kernel does not.
        const works = effect.way === 'reset' || this.chance.unit() < 0.8;
        if (works && !this.#falling) this.#fall();
      }
    }
  }

  #write(record: RebootRecord): void {
    this.#kept = record;
    const boot = this.#boot;
    // Writes reach the disk in their order.
    this.#writtenMs =
      Math.max(this.#writtenMs, this.#nowMs, this.#blockedMs) + this.chance.below(20);
    const agent = this.#agent;
    this.#after(this.#writtenMs - this.#nowMs, () => {
      if (boot !== this.#boot) return;
      const ok = this.#diskWorks;
      // A disk that has failed either says so, or hangs.
      if (!ok && this.chance.unit() < 0.5) return;
      if (ok) {
        this.#disk = record;
        this.#durableMs = this.#nowMs;
      }
      if (agent !== this.#agent) return;
      if (ok) this.#take({ kind: 'stored', record });
      // The logs may be on another disk, which is slow.
      this.#answer(this.chance.unit() < 0.2 ? 7 * second : 0, { kind: 'written', record, ok });
    });
  }

  /** The server reboots as the machine wants, with an orderly end of the agent first, or without. */
  #fall(): void {
    this.#falling = true;
    const cause = this.#diskWorks;
    if (this.chance.unit() < 0.7) this.#take({ kind: 'end' });
    this.#agent += 1;
    this.#state = null;
    this.#after(second, () => {
      this.reboots += 1;
      this.#restart(true);
      const recent = this.#ends.filter(
        ({ ranMs, byHoldfast }) => byHoldfast && this.#ranNowMs - ranMs < limits.withinMs - downMs,
      );
      if (recent.length > limits.max) {
        throw new Violation('limit', `${recent.length} reboots within ${limits.withinMs} ms`);
      }
      const explained = this.#state !== null && rebootBefore(this.#state.record, this.#clockMs);
      if (cause && !explained) throw new Violation('reason', 'nobody can say who restarted it');
    });
  }

  /** `byHoldfast` is null for an end that does not count. */
  #restart(byHoldfast: boolean | null): void {
    this.#ranMs = this.#ranNowMs;
    this.#lostMs += this.#nowMs - Math.max(this.#durableMs, this.#bootedMs);
    const knownMs = this.#ranMs - this.#lostMs;
    if (byHoldfast !== null) this.#ends.push({ ranMs: this.#ranMs, knownMs, byHoldfast });
    this.#boot += 1;
    this.#say('boots');
    this.#nowMs += minute;
    this.#wallMs += minute;
    this.#bootedMs = this.#nowMs;
    this.#falling = false;
    this.#kept = null;
    this.#diskWorks = this.chance.unit() < 0.9;
    // The application may fail at once, while the agent is still loading its packet filter.
    const isBlocked = this.chance.unit() < 0.1;
    if (isBlocked) this.#blockedMs = this.#nowMs + 8 * second;
    this.#begin();
    if (isBlocked) this.#after(0, () => this.#falling || this.#want());
  }

  #refused(why: string): void {
    this.refusals += 1;
    // Within a boot, a disk that works has always worked.
    const isFalse = this.#diskWorks && why.includes('takes no record');
    if (isFalse) throw new Violation('blame', 'refused because of a disk that works');
    if (!why.includes('did not help')) return;
    const nowMs = this.#ranNowMs - this.#lostMs;
    const recent = this.#ends.filter(({ knownMs }) => nowMs - knownMs < limits.withinMs + downMs);
    if (recent.length < limits.max) {
      throw new Violation('refusal', `refused after only ${recent.length} reboots`);
    }
  }

  #trouble(): void {
    this.#after(this.chance.between(minute, 8 * hour), () => {
      if (!this.#falling) this.#strike();
      this.#trouble();
    });
  }

  #strike(): void {
    const kind = this.chance.below(20);
    if (kind < 10) this.#fail();
    else if (kind < 12) this.#pull();
    else if (kind < 14) this.#wallMs += this.chance.between(-10, 10) * 365 * 24 * hour;
    else if (kind < 16) {
      this.#diskWorks = false;
      this.#say('the disk fails');
    } else if (kind < 18) this.#begin();
    else if (kind < 19) {
      // Without a disk, the server would remember the reboots after the next one.
      if (!this.#diskWorks) return;
      this.#ends = [];
      this.#take({ kind: 'order', module: 'web' });
    } else {
      // An operator restarts the server, which does not count if the disk can say so.
      this.#take({ kind: 'end' });
      this.#after(second, () => this.#restart(this.#diskWorks ? null : false));
      this.#falling = true;
    }
  }

  /** An operator restarts the agent. */
  #renew(): void {
    const boot = this.#boot;
    this.#take({ kind: 'end' });
    this.#agent += 1;
    this.#state = null;
    this.#after(second, () => {
      if (boot === this.#boot && !this.#falling) this.#begin();
    });
  }

  #want(): void {
    this.#take({ kind: 'want', module: 'web', cause: 'x', wallMs: this.#wallMs, limits });
  }

  #pull(): void {
    this.#agent += 1;
    this.#restart(false);
  }

  /** The application needs a reboot. Sometimes the power fails, or the agent is killed or restarted, right after that. */
  #fail(): void {
    const refusals = this.refusals;
    const boot = this.#boot;
    if (this.#state?.phase !== 'idle') return;
    this.#want();
    const soonMs = this.chance.below(limits.graceMs);
    const accident = this.chance.below(6);
    if (accident < 3) {
      this.#after(soonMs, () => {
        if (boot !== this.#boot || this.#falling) return;
        if (accident === 0) this.#pull();
        else if (accident === 1) this.#begin();
        else this.#renew();
      });
    }
    this.#after(rebootsWithinMs + 3 * limits.graceMs, () => {
      if (boot !== this.#boot || this.#falling || refusals < this.refusals) return;
      throw new Violation('progress', `no reboot, but ${this.#state?.phase}`);
    });
  }
}
