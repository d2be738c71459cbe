/**
 * Keeps a mirror or floating addresses from moving by choice to a server that could not offer them.
 * A takeover still happens. A fault that the servers share holds nothing back, or an old holdfastd
 * on all of them would prevent the upgrade that cures it.
 */
import type { ModuleConfig } from '../../config/model.ts';
import type { Risk, RiskFinding } from '../../contract/protection.ts';
import { FloatFarm } from '../float/runner.ts';
import type { Hosted } from '../hosted-module.ts';
import { inspectEveryMs } from '../protection/inspector.ts';
import { needsHealthPort } from '../policy/offers.ts';

export interface FitnessPorts {
  readonly node: string;
  readonly nowMs: () => number;
  readonly nodeName: (node: number) => string;
  readonly modules: () => Iterable<readonly [string, Hosted]>;
  readonly risksOf: (module: string) => readonly Risk[];
  /** Inspects the health port as for a standby. The regular inspection comes too late after a boot. */
  readonly inspect: (config: ModuleConfig) => Promise<readonly RiskFinding[]>;
  readonly changed: () => void;
}

/** Null while the first answer is awaited. */
export type Fails = boolean | null;

interface Watched {
  readonly config: ModuleConfig;
  isUnreachable: Fails;
  inspectAtMs: number;
  /** Since when another server has been better for floating addresses. */
  worseSinceMs: number | null;
}

const inspectFaultyMs = 5000;
/** A holder waits this long to hear whether the others have the same fault. */
const graceMs = 5000;

export class OfferFitness {
  readonly #ports: FitnessPorts;
  #watched = new Map<string, Watched>();

  constructor(ports: FitnessPorts) {
    this.#ports = ports;
  }

  /** @param failsOf returns whether holdfastd cannot make an offer on which clients depend */
  judge(failsOf: (module: string) => Fails): void {
    const former = this.#watched;
    this.#watched = new Map();
    for (const [name, hosted] of this.#ports.modules()) {
      const { config, farm, pair, stopped } = hosted;
      if (stopped || (pair === null && config.float === undefined)) continue;
      const watched = this.#watch(config, former.get(name));
      const answers = [failsOf(name), watched.isUnreachable];
      const fails = answers.includes(true) || (answers.includes(null) ? null : false);
      pair?.onUnoffered?.(fails === true && this.#isWorseStandby(hosted));
      if (!(farm instanceof FloatFarm)) continue;
      if (fails === false) watched.worseSinceMs = null;
      farm.setUnoffered(fails !== false && this.#yields(farm, watched) ? fails : false);
    }
  }

  #watch(config: ModuleConfig, former?: Watched): Watched {
    const { nowMs, inspect, changed } = this.#ports;
    const isNeeded = needsHealthPort(config);
    const watched: Watched =
      former?.config === config
        ? former
        : { config, isUnreachable: isNeeded ? null : false, inspectAtMs: 0, worseSinceMs: null };
    this.#watched.set(config.name, watched);
    if (!isNeeded || nowMs() < watched.inspectAtMs) return watched;
    watched.inspectAtMs = Infinity;
    const take = (findings: readonly RiskFinding[]): void => {
      watched.isUnreachable = findings.some(({ blocksSwap }) => blocksSwap);
      watched.inspectAtMs = nowMs() + (watched.isUnreachable ? inspectFaultyMs : inspectEveryMs);
      changed();
    };
    // The regular inspection reports such a failure.
    void inspect(config).then(take, () => take([]));
    return watched;
  }

  #isWorseStandby(hosted: Hosted): boolean {
    const { state } = hosted.status();
    return state !== 'PRIM' && state !== 'ALONE' && this.#faultyOthers(hosted.config).length === 0;
  }

  #yields(farm: FloatFarm, watched: Watched): boolean {
    const { nowMs, nodeName } = this.#ports;
    const faulty = this.#faultyOthers(watched.config);
    const { role, holder } = farm.floatStatus();
    // A standby gets no grace, because its priority could win the addresses at once.
    if (role !== 'holder' && holder !== null && !faulty.includes(holder)) {
      watched.worseSinceMs = -Infinity;
    } else if (farm.hasStandIn((node) => !faulty.includes(nodeName(node)))) {
      watched.worseSinceMs ??= nowMs();
    } else watched.worseSinceMs = null;
    return watched.worseSinceMs !== null && nowMs() - watched.worseSinceMs >= graceMs;
  }

  /** Returns the other servers that have reported a fault of their offers. */
  #faultyOthers({ name, balancer }: ModuleConfig): readonly string[] {
    return this.#ports.risksOf(name).flatMap(({ node, reason: { code, values } }) => {
      const isFault =
        (code === 'HF-RISK-018' && values['name'] === 'offer') ||
        (code === 'HF-RISK-055' && values['port'] === balancer?.port) ||
        code === 'HF-RISK-160';
      return isFault && node !== null && node !== this.#ports.node ? node : [];
    });
  }
}
