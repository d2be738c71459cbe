/** The state, events and effects of a manual mirror. `machine.ts` describes the machine. */
import type { ChecksOrder } from '../checks/machine.ts';
import type { ModuleEvent, ModuleSettings } from '../module/types.ts';
import type { Tries } from '../recovery/ladder.ts';
import type { ManualRules } from './rules.ts';
import type { Report } from '../../messages/events.ts';
import type { Why } from '../../messages/reason.ts';

export const manualPhases = [
  'stopped',
  'prestart',
  'opening',
  'waiting',
  'starting',
  'serving',
  'stopping',
  'forcing',
  'unmounting',
  'poststop',
] as const;

export type ManualPhase = (typeof manualPhases)[number];

export type ManualRole = 'prim' | 'second';

/** The requested state. `force` is a stop without the first run of the stop script. */
export type ManualGoal = 'up' | 'stop' | 'force' | 'restart';

/** The requested action, as passed to the scripts. */
export type ManualAction = 'start' | 'stop' | 'restart';

export type ManualStateName = 'STOP' | 'WAIT' | 'ALONE' | 'PRIM' | 'SECOND';

export type ManualScript = 'prestart' | 'poststop' | `${'start' | 'stop'}_${ManualRole}`;

export interface ManualShown {
  readonly state: ManualStateName;
  readonly readiness: 'NotReady' | 'Transient' | 'Ready';
}

export interface Recovery extends Tries {
  /** A monitor has had the application stopped, and it has not been started successfully since. */
  readonly isActive: boolean;
  /** Why a monitor does not allow the primary's application to run; null if it may run. */
  readonly hold: Why | null;
  /** The last result of the health gate. Until it has succeeded once, it may be misconfigured, and has no effect. */
  readonly gate: 'untried' | 'up' | 'busy' | 'down';
}

/** What the next agent needs in order to continue during the same boot. */
export interface ManualSaved {
  readonly phase: ManualPhase;
  readonly role: ManualRole;
  readonly goal: ManualGoal;
  /** Agents of earlier versions do not write it. */
  readonly recovery?: Recovery | undefined;
}

/** How to open the copy: the operator's order, and what the other servers reported before. */
export interface ManualWay {
  readonly order: 'force' | 'fullsync' | 'discard' | null;
  readonly heard: {
    /** Id of the server that is primary, or null. */
    readonly primary: number | null;
    /** The highest epoch that any of them knows. That server accepts no data of an older one. */
    readonly epoch: number;
  };
}

export interface PrimOrder {
  readonly verb: 'prim';
  readonly alone: boolean;
  readonly force: boolean;
  /** What this copy lacks if it is a distant one, in words. */
  readonly lacks: string;
}

export interface SecondOrder {
  readonly verb: 'second';
  readonly way: 'plain' | 'fullsync' | 'discard';
}

export type ManualOrder =
  | PrimOrder
  | SecondOrder
  | { readonly verb: 'start' | 'stop' | 'restart' | 'stopstart' | 'forcestop' };

/** What an order waits for before it is answered. */
export type Stage =
  /** The other servers are asked for their roles, before the module starts. */
  | { readonly stage: 'asking'; readonly order: PrimOrder | SecondOrder }
  /** The module starts. After `byMs`, the answer no longer waits for the start script. */
  | { readonly stage: 'rising'; readonly order: PrimOrder | SecondOrder; readonly byMs: number }
  /** The other servers are asked again, before the primary continues alone. */
  | { readonly stage: 'checking' }
  /** The epoch in which it continues alone goes to the disk, and then to the engine. */
  | { readonly stage: 'storing' | 'telling'; readonly epoch: number }
  /** The order has taken effect, and waits for the scripts. */
  | { readonly stage: 'alone' | 'restarting' | 'stopping' };

export type Pending = Stage & { readonly id: number };

/** The effect whose end the phases wait for. `former` waits for the event `adopt`. */
export type Busy = 'former' | 'settle' | 'attach' | 'address' | 'run' | 'open' | 'close';

export interface ManualState extends ManualSaved {
  readonly recovery: Recovery;
  /** Why a monitor does not allow the primary's application to start; null if it may start. */
  readonly veto: Why | null;
  /** When a silent application must have answered. */
  readonly answerByMs: number | null;
  readonly action: ManualAction;
  /** It is not saved, so the next agent does not order this again. */
  readonly way: ManualWay;
  readonly busy: Busy | null;
  /** True if the previous agent was opening the copy, and may have left an engine. */
  readonly mayHaveEngine: boolean;
  readonly isAbandoned: boolean;
  readonly pending: readonly Pending[];
  /** What has gone wrong since the last order, newest first. */
  readonly why: readonly Why[];
}

/** What the host knows at the moment of an event. */
export interface ManualFacts {
  readonly nowMs: number;
  readonly settings: Omit<ModuleSettings, 'mayReboot' | 'closeTimeoutMs'>;
  /** Whether the copy on this server is a distant copy. */
  readonly isDistant: boolean;
  /** The TCP port for replication. */
  readonly port: number;
  /** The highest epoch that the agent or its engine knows. */
  readonly epoch: number;
  /** Whether the engine's processes answer. */
  readonly connected: boolean;
  readonly peerConnected: boolean;
  /** Whether a primary's synchronous writes are answered, or a secondary is in sync. */
  readonly ready: boolean;
  /** Whether a primary's peer has stopped answering, although it still counts as connected. */
  readonly stalled: boolean;
  /** Whether the primary acknowledges writes without its peer. */
  readonly alone: boolean;
  /** Whether the secondary could not write. */
  readonly failed: boolean;
  /** Whether `open` waits for an address that may still appear. */
  readonly waits: boolean;
}

/** The answer of another server on which the module runs. */
export interface ManualOther {
  readonly id: number;
  readonly name: string;
  readonly isDistant: boolean;
  readonly state: string;
  readonly role: ManualRole | 'none';
  readonly port: number;
  readonly epoch: number;
}

export type ManualEvent =
  | { readonly kind: 'order'; readonly id: number; readonly order: ManualOrder }
  /** The agent has looked for the state of its predecessor. */
  | { readonly kind: 'found'; readonly saved: ManualSaved | null }
  | { readonly kind: 'adopt' | 'abandon' | 'tick' }
  /** The engine's status or the configuration has changed. */
  | { readonly kind: 'changed' }
  /** The engine or one of its directories is gone. */
  | { readonly kind: 'gone' }
  | { readonly kind: 'settled' | 'addressed' }
  | { readonly kind: 'attached'; readonly isThere: boolean }
  /** `why` is null if the effect has succeeded. */
  | {
      readonly kind: 'ran' | 'opened' | 'closed';
      readonly why: Why | null;
      readonly isRefusal?: boolean;
    }
  /** A monitor asks for an action. */
  | {
      readonly kind: 'fault';
      readonly verb: ChecksOrder;
      readonly by: Why;
      readonly canRepair: boolean;
    }
  | { readonly kind: 'hold' | 'veto'; readonly why: Why | null }
  | Omit<Extract<ModuleEvent, { kind: 'health' }>, 'nowMs'>
  /** Servers that are stopped, or did not answer in time, are left out. */
  | { readonly kind: 'answers'; readonly id: number; readonly others: readonly ManualOther[] }
  /** The effect `store` or `alone` of an order has succeeded. */
  | { readonly kind: 'done'; readonly id: number }
  /** An effect of an order has failed. The machine passes `cause` on without looking at it. */
  | { readonly kind: 'failed'; readonly id: number; readonly cause: unknown };

/** Why an order is refused. The host has an error of the registry for each reason. */
export type ManualRefusal =
  | { readonly reason: 'onlyAutomatic'; readonly verb: string }
  | { readonly reason: 'notServing' | 'impossible'; readonly state: string; readonly verb: string }
  | {
      readonly reason: 'roleTaken';
      readonly state: string;
      readonly node: string;
      readonly verb: string;
    }
  | {
      readonly reason: 'otherPort';
      readonly own: number;
      readonly other: number;
      readonly node: string;
    }
  | { readonly reason: 'needsAlone' | 'needsForce' }
  | { readonly reason: 'notStarted'; readonly role: ManualRole; readonly why: Why }
  | { readonly reason: 'failed'; readonly cause: unknown };

export interface RunEffect {
  readonly kind: 'run';
  readonly script: ManualScript;
  readonly force: boolean;
  readonly current: ManualStateName;
  readonly next: ManualStateName;
  readonly action: ManualAction;
}

/** Effects are begun in order. Those that take time are answered by the event in their comment. */
export type ManualEffect =
  /** Keeps the state for the next agent; null removes it. */
  | { readonly kind: 'save'; readonly saved: ManualSaved | null }
  /** Runs the repair script of a monitor. */
  | { readonly kind: 'repair'; readonly by: Why }
  /** Records an automatic action. */
  | Report<'transition' | 'check'>
  /** Records a problem that does not prevent the order. */
  | { readonly kind: 'warn'; readonly refusal: ManualRefusal }
  /** Informs the names in DNS and the scripts `transition` and `move_clients`. */
  | {
      readonly kind: 'follow';
      readonly shown: ManualShown;
      readonly action: ManualAction;
      readonly role: 'none' | 'primary' | 'forced';
    }
  | { readonly kind: 'answer'; readonly id: number; readonly refusal: ManualRefusal | null }
  /** Ends the running script, which still reports its end. */
  | { readonly kind: 'cancel' }
  /** Waits for a script of the previous agent: `settled`. */
  | { readonly kind: 'settle' }
  /** Looks for the engine of the previous agent: `attached`. */
  | { readonly kind: 'attach'; readonly role: ManualRole }
  /** Brings the virtual IPs of a distant copy into the state for this phase: `addressed`. */
  | { readonly kind: 'address'; readonly phase: ManualPhase; readonly role: ManualRole }
  /** Runs a script: `ran`. */
  | RunEffect
  /**
   * Gives the engine its role: `opened`. The host first makes the epoch durable. That of a primary
   * is the next one after `way.heard.epoch` and all that the disks of this server know.
   */
  | { readonly kind: 'open'; readonly role: ManualRole; readonly way: ManualWay }
  /** Ends the engine: `closed`. */
  | { readonly kind: 'close' }
  /** Asks the other servers for their roles: `answers` or `failed`. */
  | { readonly kind: 'ask'; readonly id: number }
  /** Makes an epoch durable, or lets the engine continue alone in it: `done` or `failed`. */
  | { readonly kind: 'store' | 'alone'; readonly id: number; readonly epoch: number };

/** One step while it is being computed. */
export interface ManualWork {
  readonly state: { -readonly [Key in keyof ManualState]: ManualState[Key] };
  readonly effects: ManualEffect[];
  readonly facts: ManualFacts;
  readonly rules: ManualRules;
}
