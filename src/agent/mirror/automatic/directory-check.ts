/**
 * Checks that the directories of a mirror are those of its copy. A directory whose file system is not mounted
 * looks like one from which everything was removed. As long as the check fails, nothing of the mirror runs on
 * this server, and it does not claim the primary role, so the other server can. The same applies while a network
 * device is missing, because a device may appear later than the agent after a boot.
 */
import type { MirrorState, MirrorVerb } from '../../../core/mirror/machine.ts';
import { within } from '../../../system/time-limit.ts';
import { messageOf } from '../../../errors.ts';
import { isSameReason, type Why } from '../../../messages/reason.ts';

/** Returns why the directories cannot be used, or null if no reason is known. */
export type LookAtData = (force: boolean, probe: boolean) => Promise<Why | null>;

/**
 * How often the directories are checked while the mirror waits, so that it continues by itself once
 * everything is there.
 */
const everyMs = 2000;
/** How long an order waits for a disk that does not respond. */
const limitMs = 10_000;

export class AutomaticData {
  readonly #prepare: () => void;
  readonly #look: LookAtData;
  readonly #state: () => MirrorState;
  readonly #told: (why: Why | null) => void;
  readonly #timer: NodeJS.Timeout;
  /** Checks under way; the key is whether the check is for a primary by force. */
  readonly #looks = new Map<boolean, Promise<Why | null>>();
  #ended = false;

  /** `prepare` throws while something else is missing, such as the device of the virtual IP. */
  constructor(
    prepare: () => void,
    look: LookAtData,
    state: () => MirrorState,
    told: (why: Why | null) => void,
  ) {
    this.#prepare = prepare;
    this.#look = look;
    this.#state = state;
    this.#told = told;
    this.#timer = setInterval(() => void this.#again(), everyMs).unref();
  }

  /**
   * Returns why the directories cannot be used for an order, or null if no reason is known. Returns
   * undefined if a replication engine has them open.
   */
  async found(verb: MirrorVerb): Promise<Why | null | undefined> {
    if (hasEngine(this.#state())) return undefined;
    try {
      this.#prepare();
    } catch (error) {
      return messageOf(error);
    }
    // A full synchronisation accepts any directories, because it replaces their content.
    return verb === 'secondFullsync' ? null : this.#looked(verb === 'primforce');
  }

  /**
   * Reports the result to the core. A reason that forbids an order must be reported before the
   * order; that nothing forbids it, after the order.
   */
  tell(why: Why | null | undefined): void {
    const now = this.#state();
    if (why === undefined || this.#ended || hasEngine(now) || isSameReason(now.data, why)) return;
    this.#told(why);
  }

  async #again(): Promise<void> {
    const { phase, order } = this.#state();
    if (phase !== 'waiting' && phase !== 'prestart') return;
    const why = await this.found(order);
    if (this.#state().order === order) this.tell(why);
  }

  end(): void {
    this.#ended = true;
    clearInterval(this.#timer);
  }

  async #looked(force: boolean): Promise<Why | null> {
    // The probe of a file system creates files, so it runs only while the core cannot open the copy.
    const { phase, data } = this.#state();
    const probe = phase === 'stopped' || data !== null;
    // If a check hangs, later callers wait for the same check instead of starting another one.
    const look = this.#looks.get(force) ?? this.#look(force, probe);
    this.#looks.set(force, look);
    const done = look.finally(() => this.#looks.delete(force));
    return within(limitMs, done, () => 'its directories do not answer');
  }
}

function hasEngine({ engine }: MirrorState): boolean {
  return engine.role !== 'none' || engine.pending !== null;
}
