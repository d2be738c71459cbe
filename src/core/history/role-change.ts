/**
 * Tells the last change of roles of a module in one sentence. takeover-timing.ts knows every time that a service came to this
 * server. This file adds the other side: starts, stops, and servers that left a farm or returned to it.
 */
import {
  type PastEvent,
  type Takeover,
  type TakeoverContext,
  takeoversOf,
} from './takeover-timing.ts';
import type { HoldfastEvent } from '../../messages/events.ts';
import { eventOf, isRelayedSwap } from '../../messages/legacy.ts';

/** A change of who serves the clients of a module. */
export interface RoleChange {
  /**
   * `failure`, `handover` and `restart` are those of a takeover. `start`: a server began to serve. `leave`: it ceased
   * to. `follow`: it became secondary. `stop`: its module was stopped. `drain`, `undrain`, `loss` and `join` concern
   * the servers of a farm.
   */
  readonly kind:
    | Takeover['kind']
    | 'start'
    | 'leave'
    | 'follow'
    | 'stop'
    | 'drain'
    | 'undrain'
    | 'loss'
    | 'join';
  /** The server of which the sentence tells. Several are separated by commas. */
  readonly node: string;
  /** The time of the change, by the clock of the server that recorded it. */
  readonly wallMs: number;
  /** What happened, when and why, and how long clients waited if that is known. */
  readonly text: string;
  /** How long clients waited, or null if that is not known. */
  readonly waitedMs: number | null;
  /** The epoch of an automatic mirror. It orders the changes of two servers whose clocks differ. */
  readonly epoch: number | null;
  /** The server's part in the last handover: why it gave up the service, or who ordered the swap there. */
  readonly handoverCause: string | null;
  /** True if the cause is a swap that was ordered on the other server. Servers with older versions do not report it. */
  readonly isRelayed?: boolean;
}

const orders = /^(?:boot|start|stop|stopstart|forcestop|restart|swap|prim|primforce|second)\b/;
const stops = ['force', 'stop', 'stopstart', 'forcestop', 'restart', 'swap', 'swap nosync'];
const swaps = /^swap\b/;
/** The phases in which a module is at rest while it runs. */
const serving = new Set(['prim', 'serving']);
/** The phases of a primary that does not serve yet. */
const starting = new Set(['primOpening', 'primStarting', 'primGate']);

const because = (cause: string): string => (cause === '' ? '' : `: ${cause}`);

function ordered(order: string, by: string): string {
  if (order === 'boot') return 'it was started at boot';
  return by === '' ? `\`${order}\` was ordered` : `${by} ordered \`${order}\``;
}

/** Returns the last change that the journal of one server shows, or null. `events` are as for `takeoversOf`. */
export function lastChangeOf(
  events: readonly PastEvent[],
  context: TakeoverContext,
): RoleChange | null {
  const takeovers = new Map(takeoversOf(events, context).map((one) => [one.endedWallMs, one]));
  const story = new Story(context);
  for (const event of events) {
    if (event.module !== null && event.module !== context.module) continue;
    const fact = eventOf(event);
    if (fact?.event === 'reach') story.onReach(fact);
    if (event.module === null) continue;
    if (fact !== null) story.onModuleEvent(event, fact);
    const takeover = takeovers.get(Math.round(event.wallMs));
    if (takeover !== undefined) story.onTakeover(takeover);
  }
  return story.last;
}

class Story {
  last: RoleChange | null = null;
  readonly #context: TakeoverContext;
  #phase = 'stopped';
  #isServing = false;
  /** Whether it serves after an interruption, rather than after a start. */
  #isBack = false;
  #epoch: number | null = null;
  #handoverCause: string | null = null;
  #isRelayed = false;
  /** The last order that has not been carried out completely. */
  #order: { readonly verb: string; readonly by: string } | null = null;
  /** The automatic action that is stopping a farm or light module, whose transitions look like those of an order. */
  #action: string | null = null;
  /** Whether the module was running when its server failed, until it runs again. */
  #wasCutOff = false;
  #members: readonly string[] | null = null;
  /** What is wrong with each server that is silent or hangs. */
  readonly #trouble = new Map<string, string>();
  /** How each server that is missing from a farm went. */
  readonly #gone = new Map<string, string>();

  constructor(context: TakeoverContext) {
    this.#context = context;
  }

  onReach({ node, reach, hung }: HoldfastEvent<'reach'>): void {
    if (reach === 'silent') this.#trouble.set(node, 'no heartbeat arrived');
    else if (hung) this.#trouble.set(node, 'its agent did not respond');
    else this.#trouble.delete(node);
  }

  onModuleEvent(event: PastEvent, fact: HoldfastEvent): void {
    if (fact.event === 'order') this.#onOrder(event, fact);
    if (fact.event === 'action' && this.#context.mode !== 'mirror') this.#action = event.text;
    if (fact.event === 'view' && fact.members !== undefined) this.#onMembers(event, fact.members);
    if (fact.event === 'phase') this.#onPhase(event, fact);
    if (fact.event === 'role') this.#onRole(event, fact);
  }

  onTakeover(takeover: Takeover): void {
    const { kind, node, from, text: told, beganWallMs, endedWallMs, beganEarlier } = takeover;
    // After a stop, nobody knows whether clients waited, and a secondary has none.
    if (kind === 'restart' && !(this.#isServing && this.#isBack)) return;
    const waitedMs =
      (beganEarlier ?? takeover.unconfirmed) === true ? undefined : endedWallMs - beganWallMs;
    this.#set(kind, node, endedWallMs, told, waitedMs);
    if (kind !== 'failure' || this.#context.mode !== 'farm') return;
    for (const lost of from?.split(', ') ?? []) this.#gone.set(lost, told);
  }

  #onOrder(event: PastEvent, { order: verb, by = '' }: HoldfastEvent<'order'>): void {
    if (orders.test(verb)) {
      this.#order = { verb, by };
      this.#action = null;
    }
    const cause = ordered(verb, by);
    if (verb === 'farm drain') this.#tell('drain', event, 'began to drain', cause);
    if (verb === 'farm undrain') this.#tell('undrain', event, 'took clients again', cause);
  }

  #onPhase(event: PastEvent, { from, to, why, epoch, shown }: HoldfastEvent<'phase'>): void {
    // A server that fails leaves no record, so its next start is the only sign.
    if (from === 'stopped' && this.#phase !== 'stopped') this.#onCutOff();
    this.#phase = to;
    if (to === 'prestart' || to === 'starting') this.#action = null;
    this.#epoch = epoch ?? this.#epoch;
    const isSecondary = to === 'secondOpening' || (to === 'serving' && shown?.state === 'SECOND');
    if (isSecondary) this.#onSecondary(event);
    else if (serving.has(to)) this.#onServing(event);
    else if (to === 'poststop') this.#onStop(event, this.#cause(why));
    else if (to === 'primOpening' && this.last?.kind === 'follow') this.#onRising(event, this.last);
    else if (serving.has(from) && this.#isServing) {
      this.#isServing = false;
      this.#handoverCause = this.#cause(why);
      const isNamed = this.#order?.verb === why && this.#order.by !== '';
      this.#isRelayed = (why === 'swap' || why === 'swap nosync') && !isNamed;
      this.#tell('leave', event, 'stopped serving', this.#handoverCause);
    } else if (starting.has(from) && !starting.has(to)) {
      // A start that is given up hands the service over too, but not for the cause of the handover before.
      this.#handoverCause = this.#cause(why);
      this.#isRelayed = false;
      this.last &&= { ...this.last, handoverCause: this.#handoverCause, isRelayed: false };
    }
  }

  #onCutOff(): void {
    this.#wasCutOff = true;
    this.#isServing = false;
    this.#handoverCause = null;
    this.#members = null;
    this.#gone.clear();
    this.last = null;
  }

  #onServing(event: PastEvent): void {
    const order = this.#order;
    this.#isServing = true;
    this.#isRelayed = false;
    this.#isBack = this.last?.kind === 'leave';
    this.#handoverCause = order && swaps.test(order.verb) ? ordered(order.verb, order.by) : null;
    const what = this.#context.mode === 'mirror' ? 'became primary' : 'began to serve';
    // If the service has come from somewhere, the takeover that ends here replaces this.
    this.#tell('start', event, what, this.#startCause());
  }

  #onSecondary(event: PastEvent): void {
    const cause = this.#startCause();
    if (this.last?.kind !== 'leave') this.#tell('follow', event, 'became secondary', cause);
  }

  /** The roles have not changed until the application answers, but the takeover is the news. */
  #onRising({ wallMs }: PastEvent, last: RoleChange): void {
    const { node, clock } = this.#context;
    const text = `${node} began to take over at ${clock(wallMs)}, after it had been secondary since ${clock(last.wallMs)}`;
    this.last = { ...last, text };
  }

  #onStop(event: PastEvent, cause: string): void {
    const { last } = this;
    // The other server may already have won the next epoch, and that is the later change.
    if (last?.kind === 'leave' && this.#handoverCause === cause) this.#epoch = last.epoch;
    this.#members = null;
    this.#gone.clear();
    this.#tell('stop', event, 'stopped the module', cause);
  }

  /** A server that the others leave out gets no view that says so. Only its role shows it. */
  #onRole({ wallMs }: PastEvent, { from, to }: HoldfastEvent<'role'>): void {
    if (!this.#isServing) return;
    const { node, clock } = this.#context;
    if (to === 'excluded') {
      const told = `the other servers continued without ${node} at ${clock(wallMs)}`;
      this.#gone.set(node, told);
      this.#set('loss', node, wallMs, told);
    } else if (from === 'excluded' && this.#gone.has(node)) {
      const told = `${node} returned at ${clock(wallMs)}, after ${this.#gone.get(node)}`;
      this.#gone.delete(node);
      this.#set('join', node, wallMs, told);
    }
  }

  /** Views count only while this server serves: those before merely tell it who is there. */
  #onMembers({ wallMs }: PastEvent, members: readonly string[]): void {
    const before = this.#members;
    this.#members = members;
    if (before === null || !this.#isServing) return;
    const at = this.#context.clock(wallMs);
    const came = members.filter((name) => !before.includes(name));
    const went = before.filter((name) => !members.includes(name));
    if (came.length > 0) {
      const names = came.join(', ');
      const how = this.#gone.get(came[0] ?? '');
      const told =
        how === undefined ? `joined the farm at ${at}` : `returned at ${at}, after ${how}`;
      this.#set('join', names, wallMs, `${names} ${told}`);
    }
    if (went.length === 0) return;
    const names = went.join(', ');
    const trouble = went.map((name) => this.#trouble.get(name)).find((one) => one !== undefined);
    const lost = trouble === undefined ? null : `the farm lost ${names} at ${at}: ${trouble}`;
    for (const name of went) this.#gone.set(name, lost ?? `it had left the farm at ${at}`);
    if (lost === null) this.#set('leave', names, wallMs, `${names} left the farm at ${at}`);
    else this.#set('loss', names, wallMs, lost);
  }

  /** Returns why the module has come up, and forgets it. */
  #startCause(): string {
    const { verb = '', by = '' } = this.#order ?? {};
    // `protect` and `sync` assign the first roles themselves, which explains nothing to a reader.
    const isInternal = by === '' && /^(?:prim|second)\b/.test(verb);
    const order = verb === '' || isInternal ? '' : ordered(verb, by);
    const cut = this.#wasCutOff ? 'the server had gone down while the module was running' : '';
    this.#order = null;
    this.#wasCutOff = false;
    return [cut, order].filter((part) => part !== '').join(', and ');
  }

  /** Converts the reason of a transition, which for an order is only its name. */
  #cause(why: string): string {
    const { verb = '', by = '' } = this.#order ?? {};
    if (!stops.includes(why)) return why;
    if (this.#action !== null) return this.#action;
    const isSame = verb === why || (verb === 'forcestop' && (why === 'force' || why === 'stop'));
    return isSame ? ordered(verb, by) : ordered(why, '');
  }

  #tell(kind: RoleChange['kind'], { wallMs }: PastEvent, what: string, cause: string): void {
    const { node, clock } = this.#context;
    this.#set(kind, node, wallMs, `${node} ${what} at ${clock(wallMs)}${because(cause)}`);
  }

  #set(kind: RoleChange['kind'], node: string, wallMs: number, told: string, waitedMs?: number) {
    this.last = {
      ...{ kind, node, wallMs: Math.round(wallMs), text: told, waitedMs: waitedMs ?? null },
      ...{ epoch: this.#epoch, handoverCause: this.#handoverCause, isRelayed: this.#isRelayed },
    };
  }
}

/**
 * Returns the last change of a mirror from those of its two servers, so that both tell the same. The server that took
 * over knows how long clients waited, and the one that handed over knows why.
 */
export function mirrorChange(own: RoleChange | null, other: RoleChange | null): RoleChange | null {
  if (own === null || other === null) return own ?? other;
  const [last, former] = isLater(other, own) ? [other, own] : [own, other];
  if (last.kind !== 'handover' || former.handoverCause === null) return last;
  // The primary does not learn who has ordered a swap on the secondary.
  const cause = (isRelayedSwap(former) ? last.handoverCause : null) ?? former.handoverCause;
  const told = last.text.replace('; clients', () => `${because(cause)}; clients`);
  return { ...last, text: told, handoverCause: cause };
}

/** That a server follows the primary is no news beside how that one became primary. */
function isLater(one: RoleChange, other: RoleChange): boolean {
  if (one.kind === 'follow' || other.kind === 'follow') return one.kind !== 'follow';
  if (one.epoch === null || other.epoch === null) return one.wallMs > other.wallMs;
  if (one.epoch !== other.epoch) return one.epoch > other.epoch;
  // A primary that was paused learns only afterwards that it has been replaced.
  if ([one.kind, other.kind].toSorted().join() === 'failure,leave') return one.kind === 'failure';
  // Within one epoch, the secondary can only stop after the primary has begun to serve.
  if ((one.kind === 'stop') !== (other.kind === 'stop')) return one.kind === 'stop';
  return one.wallMs > other.wallMs;
}
