/** Drives an automatic mirror (core/mirror/driver) with the clock and the I/O of a server. */
import { type DriverActs, MirrorDriver } from '../../../core/mirror/driver.ts';
import type { Durable, MirrorEffect, MirrorState } from '../../../core/mirror/machine.ts';
import { timerMs } from '../../../system/timers.ts';
import type { DirectoryGuard } from './read-only-guard.ts';
import { forWire } from './wire.ts';

type Of<K extends MirrorEffect['kind']> = Extract<MirrorEffect, { kind: K }>;

/**
 * How each effect is performed. If the result of an effect is an event, it is passed to
 * `MirrorDriver.take`.
 */
export interface AutomaticActs extends Pick<DriverActs, 'nowMs' | 'consent'> {
  /** Resolves with null once the data is durable, or with the reason why it is not. */
  readonly persist: (durable: Durable) => Promise<string | null>;
  readonly arbiter: (question: Of<'arbiterRead'> | Of<'arbiterSwap'>) => void;
  readonly send: (effect: Of<'send'>) => void;
  readonly engine: (effect: Of<'engine'>) => void;
  /** Resolves when the heartbeats contain the announcement. */
  readonly announce: (effect: Of<'announce'>) => Promise<void> | void;
  /** Resolves when the change is in force. */
  readonly vip: (vip: Of<'vip'>['vip']) => Promise<void> | void;
  readonly run: (effect: Of<'run'>) => void;
  /** Is told each state. `poststop` waits for it, because that script may need the plain directories. */
  readonly guard?: Pick<DirectoryGuard, 'follow' | 'done'>;
  readonly cancel: () => void;
  readonly transition: (effect: Of<'transition'>) => void;
  readonly watch: (on: boolean) => void;
  readonly recover: (effect: Of<'repair' | 'reboot'>) => void;
  readonly record: (effect: Of<'record'>) => void;
  /** Delivers pending events, so that they are handled before a timer that has expired. */
  readonly poll: () => void;
  /** Stores the state for the next agent. */
  readonly keep: (state: MirrorState) => void;
  /** Called when something that is waited for or shown may have changed. */
  readonly changed: () => void;
}

export function automaticLoop(state: MirrorState, acts: AutomaticActs): MirrorDriver {
  const { nowMs, consent, keep } = acts;
  let timer: NodeJS.Timeout | undefined;
  const loop = new MirrorDriver(state, {
    nowMs,
    consent,
    stepped: (now) => {
      keep(now);
      acts.guard?.follow(now);
    },
    perform: (effect) => {
      const pending = perform(acts, effect);
      void pending?.then((why) => loop.performed(why ?? null));
      return pending === undefined;
    },
    wake: (atMs) => {
      clearTimeout(timer);
      if (atMs === null) return;
      const ms = timerMs(atMs - nowMs());
      timer = setTimeout(() => {
        acts.poll();
        loop.take({ kind: 'tick' });
      }, ms);
    },
    rested: acts.changed,
  });
  return loop;
}

/** Performs an effect. Returns undefined if that is already complete. */
function perform(
  acts: AutomaticActs,
  effect: MirrorEffect,
): Promise<string | null | void> | undefined {
  switch (effect.kind) {
    case 'persist':
      return acts.persist(effect.durable);
    case 'vip':
      return acts.vip(effect.vip) ?? undefined;
    case 'announce':
      return acts.announce(effect) ?? undefined;
    case 'arbiterRead':
    case 'arbiterSwap':
      acts.arbiter(effect);
      break;
    case 'send':
      acts.send({ ...effect, message: forWire(effect.message) });
      break;
    case 'engine':
      acts.engine(effect);
      break;
    case 'run':
      if (effect.script === 'poststop' && acts.guard !== undefined) {
        return acts.guard.done.then(() => acts.run(effect));
      }
      acts.run(effect);
      break;
    case 'cancel':
      acts.cancel();
      break;
    case 'transition':
      acts.transition(effect);
      break;
    case 'watch':
      acts.watch(effect.on);
      break;
    case 'repair':
    case 'reboot':
      acts.recover(effect);
      break;
    case 'record':
      acts.record(effect);
      break;
  }
  return undefined;
}
