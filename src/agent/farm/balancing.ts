/** Bars a farm while another server shares the clients by other rules (core/farm/balancing.ts), and says so. */
import { isDeepStrictEqual } from 'node:util';
import { type BalancingRule, balancingRival, isConflict } from '../../core/farm/balancing.ts';
import type { FarmState } from '../../core/farm/machine.ts';
import { HoldfastError } from '../../errors.ts';

export interface BalancingPorts {
  readonly nodeName: (node: number) => string;
  /** Returns the rules of this module on another node, or null if that has not reported any. */
  readonly rulesOf: (node: number) => readonly BalancingRule[] | null;
  /** Raises the alert about different rules, or ends it if the error is null. */
  readonly alertRules: (error: HoldfastError | null) => void;
}

/** New rules reach the servers one after the other, so a difference is an alert only if it lasts this long. */
const alertMs = 5000;

export class FarmBalancing {
  readonly #module: string;
  readonly #own: readonly BalancingRule[];
  readonly #ports: BalancingPorts;
  /** The rules of peers that have been compared with the own ones, and whether they conflict. */
  readonly #compared = new WeakMap<readonly BalancingRule[], boolean>();
  #rival: number | null = null;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(module: string, own: readonly BalancingRule[], ports: BalancingPorts) {
    this.#module = module;
    this.#own = own;
    this.#ports = ports;
  }

  /** Why this server answers no clients; null unless other rules are the reason. */
  get error(): HoldfastError | null {
    if (this.#rival === null) return null;
    const node = this.#ports.nodeName(this.#rival);
    return new HoldfastError('HF-AGENT-030', { module: this.#module, node });
  }

  /** Returns true if the farm must accept no clients in this state. */
  judge(state: FarmState): boolean {
    const peers = state.role === 'stopped' ? [] : state.others;
    const conflicting = peers.filter((node) => this.#conflictsWith(this.#ports.rulesOf(node)));
    this.#setRival(balancingRival(state, conflicting));
    return this.#rival !== null;
  }

  #conflictsWith(rules: readonly BalancingRule[] | null): boolean {
    if (rules === null) return false;
    const conflicts =
      this.#compared.get(rules) ??
      (!isDeepStrictEqual(rules, this.#own) && isConflict(rules, this.#own));
    this.#compared.set(rules, conflicts);
    return conflicts;
  }

  stop(): void {
    this.#setRival(null);
  }

  #setRival(rival: number | null): void {
    const wasBarred = this.#rival !== null;
    this.#rival = rival;
    if (wasBarred === (rival !== null)) return;
    clearTimeout(this.#timer);
    if (rival === null) this.#ports.alertRules(null);
    else this.#timer = setTimeout(() => this.#ports.alertRules(this.error), alertMs).unref();
  }
}
