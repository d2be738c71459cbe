/**
 * Limits how long clients wait after a planned move, because the server that it has left was working. That server names
 * the limit in its status messages. The new primary gives up a start that takes longer as if it had failed, and the
 * core then takes the service back. After a crash, or a move away from a fault, nobody names a limit.
 */
import type { Message, MirrorState } from '../../../core/mirror/machine.ts';
import { has, isAnswering } from '../../../core/mirror/state.ts';
import { timerMs } from '../../../system/timers.ts';

/** A standby may be slower than the primary, and its caches are cold. */
const factor = 3;
const marginMs = 45_000;
const startsKept = 5;

/** How long the last starts of the application took on this server. */
export interface StartTimes {
  read(): readonly number[];
  write(startsMs: readonly number[]): void;
}

export interface StartLimitPorts {
  readonly nowMs: () => number;
  readonly times: StartTimes | undefined;
  readonly giveUp: (limitMs: number) => void;
}

/** The field that the agents add to the core's status message. Older versions ignore it. */
type Extended = Message & { readonly startLimitMs?: number | undefined };

const isStarting = ({ phase }: MirrorState): boolean =>
  phase === 'primStarting' || phase === 'primGate';

export class StartLimit {
  readonly #ports: StartLimitPorts;
  #state: MirrorState | null = null;
  #isPlanning = false;
  /** The limit that this server names since it has left, and the one that the other server names. */
  #named: number | undefined;
  #heard: number | undefined;
  /** When the present start began, if this agent has seen that. */
  #startMs: number | null = null;
  /** Since when the limit has been running. */
  #sinceMs: number | null = null;
  #isAlive = false;
  #hasGivenUp = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(ports: StartLimitPorts) {
    this.#ports = ports;
  }

  /** Null as long as no start has been measured here. */
  get limitMs(): number | null {
    const times = this.#ports.times?.read() ?? [];
    if (times.length === 0) return null;
    return marginMs + Math.ceil((factor * Math.max(...times)) / 1000) * 1000;
  }

  /** Calls `order`. If that makes this server hand over, the move is a planned one. */
  planned(order: () => void): void {
    this.#isPlanning = true;
    try {
      order();
    } finally {
      this.#isPlanning = false;
    }
  }

  outgoing(message: Message): Extended {
    if (message.kind !== 'status' || this.#named === undefined) return message;
    return { ...message, startLimitMs: this.#named };
  }

  incoming(message: Extended): void {
    if (message.kind === 'status') this.#heard = message.startLimitMs;
  }

  /** An application that asks its clients to wait is not hung. The limit begins again when it stops doing so. */
  setAlive(isAlive: boolean): void {
    if (this.#isAlive && !isAlive) this.#sinceMs = null;
    this.#isAlive = isAlive;
  }

  /** Call this after every step of the core, before its effects are performed. */
  follow(now: MirrorState): void {
    const before = this.#state;
    this.#state = now;
    if (before !== null) {
      this.#measure(before, now);
      this.#name(before, now);
    }
    if (!now.phase.startsWith('prim')) this.#isAlive = false;
    // A further attempt before the former server has caught up belongs to the same move, and gets no new time.
    if (this.#heard === undefined || ['prim', 'second', 'stopped'].includes(now.phase)) {
      this.#sinceMs = null;
      this.#hasGivenUp = false;
    } else if (now.isOnTrial && isStarting(now)) this.#sinceMs ??= now.nowMs;
    this.#arm(now);
  }

  end(): void {
    clearTimeout(this.#timer);
  }

  #measure(before: MirrorState, now: MirrorState): void {
    if (now.phase === 'primStarting' && before.phase !== now.phase) this.#startMs = now.nowMs;
    if (this.#startMs === null || isStarting(now)) return;
    const { times } = this.#ports;
    const tookMs = Math.round(now.nowMs - this.#startMs);
    this.#startMs = null;
    if (now.phase === 'prim') times?.write([...times.read(), tookMs].slice(-startsKept));
  }

  #name(before: MirrorState, now: MirrorState): void {
    const isLeaving = before.phase === 'prim' && now.phase !== 'prim' && now.action === 'swap';
    const goesHome = now.swapTried && !before.swapTried;
    if (isLeaving && (this.#isPlanning || goesHome)) this.#named = this.limitMs ?? undefined;
    const { role, readiness } = now.peer.status ?? {};
    const hasArrived = role === 'primary' && readiness === 'Ready';
    if (hasArrived || isStarting(now) || now.phase === 'stopped') this.#named = undefined;
  }

  #arm(now: MirrorState): void {
    clearTimeout(this.#timer);
    if (this.#heard === undefined || this.#sinceMs === null || this.#isAlive) return;
    const isHeldUp = now.phase === 'primGate' ? !isAnswering(now) : now.phase === 'primStarting';
    if (!isHeldUp || !now.isOnTrial || now.pendingDown !== null || !this.#canReturn(now)) return;
    const limitMs = Math.max(this.#heard, this.limitMs ?? 0);
    const leftMs = this.#sinceMs + limitMs - this.#ports.nowMs();
    this.#timer = setTimeout(
      () => {
        this.#hasGivenUp = true;
        this.#ports.giveUp(limitMs);
      },
      timerMs(Math.max(0, leftMs)),
    ).unref();
  }

  /** A server that has left without following, as in an evacuation, follows again when it hears of the failure. */
  #canReturn({ peer: { reach, status }, durable, config }: MirrorState): boolean {
    if (reach !== 'both' || status === null) return false;
    if (status.role === 'none') return !this.#hasGivenUp;
    return (
      status.role === 'secondary' && status.refuses === null && has(durable.record, config.peer)
    );
  }
}
