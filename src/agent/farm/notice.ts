import type { ModuleConfig } from '../../config/model.ts';

/** Returns how long a balancer may still send clients to a member whose health port has closed. */
export function noticeMsOf({ service, float, balancer }: ModuleConfig): number {
  // Where one server serves at a time, waiting would only delay its successor.
  return service.mode === 'farm' && float === undefined ? (balancer?.noticeMs ?? 0) : 0;
}

/** Counts that time from the moment at which this member last took clients. */
export class BalancerNotice {
  readonly #noticeMs: number;
  readonly #nowMs: () => number;
  #tookClients = false;
  #untilMs = 0;

  constructor(config: ModuleConfig, nowMs: () => number) {
    this.#noticeMs = noticeMsOf(config);
    this.#nowMs = nowMs;
  }

  /** Call it after each step of the farm. */
  follow(farm: { readonly takesClients: boolean }): void {
    if (this.#noticeMs === 0) return;
    if (this.#tookClients) this.#untilMs = this.#nowMs() + this.#noticeMs;
    this.#tookClients = farm.takesClients;
  }

  leftMs(): number {
    return Math.max(0, this.#untilMs - this.#nowMs());
  }
}
