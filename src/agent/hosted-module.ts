import { alertId } from '../messages/alert-ids.ts';
import type { ModuleConfig } from '../config/model.ts';
import type { Message } from '../core/mirror/types.ts';
import { failureOf, type Setback } from '../core/recovery/backoff.ts';
import { HoldfastError } from '../errors.ts';
import type { ModuleStatus, ModuleVerb } from '../contract/agent.ts';
import type { Supervisor } from './app/supervisor.ts';
import type { Farm } from './farm/runner.ts';
import type { PeerNews } from './peers/peer-heartbeats.ts';
import type { Intake } from './policy/offers.ts';
import { asReason, type Why } from '../messages/reason.ts';
import { sentenceOf, whyFields } from '../messages/wording.ts';

/** Receives news of the other nodes for an automatic mirror. */
export interface AutomaticIntake {
  /** Handles news from a node's heartbeats. */
  onPeer(node: number, news: PeerNews): void;
  /** Handles a message from a node's agent. */
  onMessage(from: number, message: Message): void;
  /** Handles that the kernel's lease of the virtual IP is renewed again, or has expired. */
  onLease(held: boolean): void;
  /** Handles whether the other server is better for want of a BGP session on this one. */
  onUnrouted?(on: boolean): void;
  /** The same for a health port or a route that this server could not offer. */
  onUnoffered?(on: boolean): void;
}

/** An installed module on this node, whatever its mode. */
export interface Hosted {
  readonly name: string;
  readonly config: ModuleConfig;
  /** Null while the module does not take part in a farm. */
  readonly farm: Farm | null;
  /** Null unless the module is an automatic mirror. */
  readonly pair: AutomaticIntake | null;
  readonly supervisor: Pick<Supervisor, 'setResource'> & Partial<Pick<Supervisor, 'isOverdue'>>;
  /** True for a distant copy of a mirror, which runs no monitors. */
  readonly isDistant?: boolean;
  readonly stopped: boolean;
  /** Finds what a previous agent left during this boot. If it returns true, `adopt` must follow. */
  findFormer(): Promise<boolean>;
  /** Takes over what was found, without waiting for anything. */
  adopt(): void;
  /** Resolves when the module has reached the requested state, or cannot reach it. */
  command(verb: ModuleVerb): Promise<void>;
  /**
   * Returns what part of a configuration cannot change while the module is running, or null if it
   * can be applied now.
   */
  stopNeeded(config: ModuleConfig): string | null;
  /** Applies another configuration. Throws HF-AGENT-006 if the module must be stopped for that. */
  setConfig(config: ModuleConfig): void;
  /** Cancels a drain that a farm would resume when it runs again, for example after `stopstart`. */
  forgetDrain?(): void;
  /** While maintenance is on, checks and the health gate lead to no action. */
  maintain(on: boolean): void;
  why(): readonly Why[];
  status(): ModuleStatus;
  /** Returns whether this server should get new clients. */
  intake?(): Intake;
  /** Leaves the application and the kernel as they are, so that the next agent can take over. */
  abandon(): void;
}

/** Returns the part of a module's status that describes its automatic actions. */
export function triesStatus(
  { maxloop, keepsTrying, loopIntervalMs }: ModuleConfig['service'],
  loopCount: number,
  setback: Setback | null,
): Pick<ModuleStatus, 'loopCount' | 'maxloop' | 'keepsTrying' | 'failure'> {
  const why = failureOf(setback);
  const needsOperator = setback?.kind === 'refusal';
  return {
    loopCount,
    maxloop,
    ...(keepsTrying || loopIntervalMs === 0 ? { keepsTrying: true } : {}),
    ...(why === null
      ? {}
      : { failure: { why: sentenceOf(why), reason: asReason(why), needsOperator } }),
  };
}

/** Returns the alert about an application that a check with the action `wait` keeps stopped. Without a hold, it ends. */
export function heldAlert(module: string, hold: Why | null) {
  const text = `the application of ${module} is stopped, and waits: ${sentenceOf(hold ?? '')}`;
  return [alertId('ended', { module }), hold !== null, 'critical', text] as const;
}

/** Returns true if a module that was ordered to start has stopped, or waits after a failure. */
export const hasNotStarted = ({ state, readiness, failure }: ModuleStatus): boolean =>
  readiness === 'NotReady' && (state === 'STOP' || failure !== undefined);

/** Throws HF-AGENT-006 if the module must be stopped for a configuration. */
export function checkStopped(
  hosted: Pick<Hosted, 'name' | 'stopNeeded'>,
  config: ModuleConfig,
): void {
  const what = hosted.stopNeeded(config);
  if (what !== null) throw new HoldfastError('HF-AGENT-006', { module: hosted.name, what });
}

/**
 * Returns the status of a module without a valid configuration. Its intended mode is taken from the
 * text of userconfig.xml.
 */
export function withoutConfig(name: string, why: readonly string[], xml: string): ModuleStatus {
  const text = xml.replace(/<!--[^]*?-->/g, '');
  const said = /<service\b[^>]*\smode\s*=\s*["'](mirror|light|farm)["']/.exec(text)?.[1];
  const mode = said === 'mirror' || said === 'light' ? said : 'farm';
  const nothing = { farm: null, replica: null, pair: null, resources: {}, signature: '' };
  const stopped = { state: 'STOP', readiness: 'NotReady', loopCount: 0, maxloop: 0 } as const;
  return { name, mode, ...whyFields(why), ...stopped, ...nothing };
}
