/** The types of a module's life cycle: its states, its input (events) and its output (effects). */
import type { Ladder, LadderLimit, LadderOrder, Tries } from '../recovery/ladder.ts';
import type { Report } from '../../messages/events.ts';
import type { Why } from '../../messages/reason.ts';

export type ModulePhase =
  | 'stopped'
  | 'prestart'
  | 'waiting'
  | 'starting'
  | 'opening'
  | 'serving'
  | 'closing'
  | 'stopping'
  | 'forcing'
  | 'poststop';

/** What follows once the module has stopped. */
export type After = 'stop' | 'start' | 'restart';
export type ModuleVerb = 'start' | 'stop' | 'restart' | 'stopstart' | 'forcestop';
export type HealthAction = 'restart' | 'stopstart' | 'stop' | 'wait' | 'noaction' | 'reboot';
export type ScriptAction = 'start' | 'stop' | 'stopstart' | 'restart';

export interface ModuleSettings extends LadderLimit {
  /** If false, the module counts as healthy once start_both has succeeded. */
  readonly hasHealth: boolean;
  readonly healthAction: HealthAction;
  /** How long the first answer after start_both may take; 0: no limit. */
  readonly startMs: number;
  /** How long leaving the farm may take before the application is stopped anyway. */
  readonly closeTimeoutMs: number;
}

export interface ModuleState extends Tries {
  readonly settings: ModuleSettings;
  readonly phase: ModulePhase;
  readonly after: After;
  readonly action: ScriptAction;
  /** Latest result of the health check since the application was started; null if there is none yet. */
  readonly health: boolean | null;
  readonly healthWhy: string;
  /** Since when the application has had time for its first answer; null once it has answered. */
  readonly awaitedSinceMs: number | null;
  /** When `closing` ends even without a `closed` event. */
  readonly closeByMs: number | null;
  /** Why the module is not in the requested state, newest reason first. */
  readonly why: readonly Why[];
  /** A stop requested while a start script is running; carried out when the script ends. */
  readonly pending: 'stop' | 'stopstart' | 'restart' | 'forcestop' | null;
  /** Why the application must not run: a check with the action `wait` is down. */
  readonly hold: Why | null;
  /** Why the application must not be started yet: a check has no result. */
  readonly veto: Why | null;
  /** Why the next attempt waits after a failure (core/recovery/backoff.ts). */
  readonly pause: Why | null;
}

export type ModuleEvent =
  /** An automatic action that follows from a check or a rule, which `by` names. */
  | (LadderOrder & {
      readonly nowMs: number;
      readonly verb: 'stop' | 'stopstart' | 'restart' | 'reboot';
      readonly by: Why;
    })
  | { readonly kind: 'hold'; readonly nowMs: number; readonly why: Why | null }
  | { readonly kind: 'veto'; readonly nowMs: number; readonly why: Why | null }
  | { readonly kind: 'command'; readonly nowMs: number; readonly verb: ModuleVerb }
  | {
      readonly kind: 'scriptDone';
      readonly nowMs: number;
      readonly ok: boolean;
      /** What went wrong, as part of a sentence; empty if ok. */
      readonly why: string;
      /** The script says that only an operator can help. */
      readonly isRefusal?: boolean;
    }
  | {
      readonly kind: 'health';
      readonly nowMs: number;
      readonly up: boolean;
      readonly why: string;
      /** Maintenance prevented the action when the application stopped answering, and has ended. */
      readonly overdue?: boolean;
      /** True if the application is alive but not ready, and false in the first result after that. */
      readonly alive?: boolean;
    }
  /** This node no longer owns any bucket. */
  | { readonly kind: 'closed'; readonly nowMs: number }
  /** A new agent takes over the module as the previous agent left it. */
  | {
      readonly kind: 'adopt';
      readonly nowMs: number;
      readonly phase: ModulePhase;
      readonly after: After;
      readonly loops: readonly number[];
      readonly ladder: Ladder;
      /** Why the application was not allowed to run; null if it was. */
      readonly hold: Why | null;
    }
  | { readonly kind: 'settings'; readonly nowMs: number; readonly settings: ModuleSettings }
  | { readonly kind: 'tick'; readonly nowMs: number };

export type ModuleEffect =
  | {
      readonly kind: 'run';
      readonly script: 'prestart' | 'start_both' | 'stop_both' | 'poststop';
      readonly current: 'STOP' | 'WAIT' | 'UP';
      readonly next: 'STOP' | 'WAIT' | 'UP';
      readonly action: ScriptAction;
      readonly force: boolean;
    }
  /** Ends the running script, which is still answered by scriptDone. */
  | { readonly kind: 'cancel' }
  /** Joins the farm (the filter is on the device, without buckets yet), or leaves it. */
  | { readonly kind: 'farm'; readonly on: boolean }
  /** Opens this node to clients, or closes it. Closing is answered by `closed`. */
  | { readonly kind: 'gate'; readonly open: boolean }
  | { readonly kind: 'watch'; readonly on: boolean }
  /** Runs the repair script of the check that `by` names. */
  | { readonly kind: 'repair'; readonly by: Why }
  /** Asks for a reboot of the server. The module stops, whether the server reboots or not. */
  | { readonly kind: 'reboot'; readonly by: Why }
  | Report<'transition' | 'refusal' | 'check'>;
