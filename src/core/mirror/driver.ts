/**
 * Drives the machine of a mirror. It takes events one at a time, and has their effects performed strictly in
 * order. An effect that takes time delays the effects behind it, but no event. The driver has no clock and no
 * I/O of its own: src/agent/mirror/automatic/loop.ts supplies those of a server, src/sim/mirror-node.ts simulated ones.
 */
import { mirrorDeadline, mirrorStep } from './machine.ts';
import { mirrorRules, type MirrorRules } from './rules.ts';
import type { MirrorEffect, MirrorEvent, MirrorState } from './types.ts';

/** An event without its time. The driver adds the time at which it handles the event. */
export type Untimed<E = MirrorEvent> = E extends MirrorEvent ? Omit<E, 'nowMs'> : never;

export interface DriverActs {
  readonly nowMs: () => number;
  /** Called after each step, before any of its effects is performed. */
  readonly stepped: (state: MirrorState, event: MirrorEvent) => void;
  /** Returns false if the effect takes time; `MirrorDriver.performed` must then be called at its end. */
  readonly perform: (effect: MirrorEffect) => boolean;
  /** Takes effect at once. The heartbeats keep their content, with or without consent. */
  readonly consent: (on: boolean) => void;
  /** Schedules the next `tick` in place of any earlier one; null cancels it. */
  readonly wake: (atMs: number | null) => void;
  /** Called when no more events are queued. */
  readonly rested: () => void;
}

export class MirrorDriver {
  readonly #acts: DriverActs;
  readonly #rules: MirrorRules;
  readonly #events: Untimed[] = [];
  #effects: MirrorEffect[] = [];
  #state: MirrorState;
  #stepping = false;
  #performing = false;
  /** Whether the heartbeats give consent, and whether the machine wants them to. */
  #consents = false;
  #mayConsent = false;
  #ended = false;

  constructor(state: MirrorState, acts: DriverActs, rules: MirrorRules = mirrorRules) {
    this.#state = state;
    this.#acts = acts;
    this.#rules = rules;
  }

  get state(): MirrorState {
    return this.#state;
  }

  /** True if all events have been handled and all effects performed. */
  get idle(): boolean {
    return !this.#performing && this.#effects.length === 0 && this.#events.length === 0;
  }

  /** Handles an event. If another event is being handled, this one waits until that is done. */
  take(event: Untimed): void {
    if (this.#ended) return;
    this.#events.push(event);
    this.#drain();
  }

  /** Sets whether the heartbeats already give consent, as the previous agent left them. */
  assume(consents: boolean): void {
    this.#consents = this.#mayConsent = consents;
  }

  /** Changes the configuration; the machine keeps the rest of its state. */
  reconfigure(config: MirrorState['config']): void {
    this.#state = { ...this.#state, config };
    this.take({ kind: 'tick' });
  }

  /** Stops the driver. An effect that has already begun is not undone. */
  end(): void {
    this.#ended = true;
    this.#acts.wake(null);
  }

  /**
   * Reports the end of an effect that took time. `why` is the reason if the state could not be made durable, and
   * null otherwise.
   */
  performed(why: string | null): void {
    this.#performing = false;
    if (this.#ended) return;
    // Effects that follow from a state which is not durable must not be performed. All their answers are queued
    // together, because any events that they lead to must come after the last answer.
    if (why !== null) {
      const dropped = this.#effects.filter((effect) => !endsService(effect));
      this.#effects = this.#effects.filter(endsService);
      this.#events.push(...undone(dropped, why));
    }
    this.#perform();
    this.#drain();
  }

  #drain(): void {
    if (this.#stepping) return;
    this.#stepping = true;
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
        this.#effects.push(...this.#step(next));
        this.#perform();
      }
    } finally {
      this.#stepping = false;
    }
    this.#acts.wake(this.#ended ? null : mirrorDeadline(this.#state));
    this.#acts.rested();
  }

  /**
   * The grace period of a takeover counts from this step. The heartbeats must have stopped giving consent before
   * it, however long the effects ahead of the announcement take. If a step withdraws consent, the driver therefore
   * does that first, and then repeats the step with the time after it.
   */
  #step(untimed: Untimed): readonly MirrorEffect[] {
    const tried = this.#try(untimed);
    const wanted = lastConsent(tried.effects) ?? this.#mayConsent;
    if (wanted || !this.#consents || !this.#rules.consentEndsFirst) {
      this.#mayConsent = wanted;
      return this.#accept(tried);
    }
    this.#acts.consent(false);
    this.#consents = false;
    const made = this.#try(untimed);
    this.#mayConsent = lastConsent(made.effects) ?? this.#mayConsent;
    if (this.#mayConsent && !made.effects.some(({ kind }) => kind === 'announce')) {
      this.#acts.consent(true);
      this.#consents = true;
    }
    return this.#accept(made);
  }

  #try(untimed: Untimed): Tried {
    const event = { ...untimed, nowMs: this.#acts.nowMs() } as MirrorEvent;
    const [state, effects] = mirrorStep(this.#state, event, this.#rules);
    return { event, state, effects };
  }

  #accept({ event, state, effects }: Tried): readonly MirrorEffect[] {
    this.#acts.stepped(state, event);
    this.#state = state;
    return effects;
  }

  #perform(): void {
    while (!this.#performing && !this.#ended) {
      const effect = this.#effects.shift();
      if (effect === undefined) return;
      this.#performing = true;
      if (this.#acts.perform(this.#masked(effect))) this.#performing = false;
    }
  }

  /** An announcement that was queued before consent was withdrawn must not give it again. */
  #masked(effect: MirrorEffect): MirrorEffect {
    if (effect.kind !== 'announce') return effect;
    this.#consents = effect.consent && (this.#mayConsent || !this.#rules.consentEndsFirst);
    return { ...effect, consent: this.#consents };
  }
}

interface Tried {
  readonly event: MirrorEvent;
  readonly state: MirrorState;
  readonly effects: readonly MirrorEffect[];
}

/** Returns whether the newest announcement gives consent, or undefined if there is none. */
function lastConsent(effects: readonly MirrorEffect[]): boolean | undefined {
  const last = effects.findLast((effect) => effect.kind === 'announce');
  return last?.kind === 'announce' ? last.consent : undefined;
}

/** Stopping the application relies on nothing that is saved, and a full disk must not cost it its orderly stop. */
function endsService(effect: MirrorEffect): boolean {
  if (effect.kind === 'vip') return effect.vip === 'shut';
  if (effect.kind === 'watch') return !effect.on;
  return effect.kind === 'run' && effect.script === 'stop_prim';
}

/**
 * Returns failure answers to the effects behind a state that could not be made durable, and then `persistFailed`.
 */
function undone(effects: readonly MirrorEffect[], why: string): Untimed[] {
  const answers = effects.flatMap((effect): Untimed[] => {
    switch (effect.kind) {
      case 'arbiterRead':
      case 'arbiterSwap':
        return [{ kind: 'arbiter', id: effect.id, answer: { outcome: 'unreachable', why } }];
      case 'engine':
        return [{ kind: 'engineDone', id: effect.id, ok: false, why }];
      case 'run':
        return [{ kind: 'scriptDone', ok: false, why }];
      default:
        return [];
    }
  });
  return [...answers, { kind: 'persistFailed', why }];
}
