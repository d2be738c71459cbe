/** Runs the inspections of one module on this server, and remembers the last one. */
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Inspection } from '../../contract/protection.ts';
import type { InspectionResult } from '../../core/protection/types.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { within } from '../../system/time-limit.ts';
import { overtimeMs } from '../../system/work-limit.ts';

export const inspectEveryMs = 120_000;
export const outdatedMs = 300_000;
export const inspectionLimitMs = 45_000 + overtimeMs;

export interface InspectorPorts {
  readonly nowMs: () => number;
  readonly status: (module: string) => ModuleStatus;
  readonly inspect: (module: string) => Promise<Inspection>;
  /** Reads the register of a mirror. Resolves with the reason why that has failed, or with null. */
  readonly probeArbiter: (module: string) => Promise<string | null>;
}

/** An inspection says nothing about another role or another configuration. */
export const basisOf = ({ state, signature }: ModuleStatus): string =>
  `${state === 'ALONE' ? 'PRIM' : state} ${signature}`;

export class Inspector {
  /** A secondary asks the arbiter nothing until it takes over, so only a probe shows whether it could. */
  arbiterFault: string | null = null;
  readonly #module: string;
  readonly #ports: InspectorPorts;
  #last: {
    readonly result: InspectionResult;
    readonly basis: string;
    readonly atMs: number;
    /** The number of changes before it began. */
    readonly changes: number;
  } | null = null;
  #changes = 0;
  #dueMs: number;
  #running: Promise<void> | null = null;
  #next: Promise<void> | null = null;

  constructor(module: string, ports: InspectorPorts) {
    this.#module = module;
    this.#ports = ports;
    this.#dueMs = ports.nowMs();
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  get hasFindings(): boolean {
    return (this.#last?.result.findings.length ?? 0) > 0;
  }

  /** When the next inspection should begin. */
  get dueMs(): number {
    return this.#dueMs;
  }

  makeDue(): void {
    this.#dueMs = Math.min(this.#dueMs, this.#ports.nowMs());
  }

  outdate(): void {
    this.#changes += 1;
    this.makeDue();
  }

  /** Returns the last inspection, and forgets it if the module has got another role or configuration since. */
  last(status: ModuleStatus): { inspection: InspectionResult | null; isOutdated: boolean } {
    if (this.#last !== null && this.#last.basis !== basisOf(status)) {
      this.#last = null;
      if (!this.isRunning) this.makeDue();
    }
    if (this.#last === null) return { inspection: null, isOutdated: false };
    const { result, atMs, changes } = this.#last;
    const isOld = this.#ports.nowMs() - atMs > outdatedMs;
    return { inspection: result, isOutdated: isOld || changes !== this.#changes };
  }

  /** Resolves after an inspection that has begun no earlier than this call. Never rejects. */
  run(): Promise<void> {
    if (this.#running === null) {
      return (this.#running = this.#run().finally(() => (this.#running = null)));
    }
    return (this.#next ??= this.#running.then(() => {
      this.#next = null;
      return this.run();
    }));
  }

  async probe(): Promise<void> {
    this.arbiterFault = await this.#ports.probeArbiter(this.#module).catch(messageOf);
  }

  async #run(): Promise<void> {
    const { nowMs, status, inspect } = this.#ports;
    this.#dueMs = Infinity;
    const changes = this.#changes;
    let basis = '';
    let result: InspectionResult;
    try {
      basis = basisOf(status(this.#module));
      const late = () => Promise.reject(new Error(`it took over ${inspectionLimitMs / 1000} s`));
      const both = Promise.all([inspect(this.#module), this.probe()]);
      const [found] = await within(inspectionLimitMs, both, late);
      result = { ...found, failure: null };
    } catch (error) {
      // It has given way to a change of roles, and is repeated after that.
      if (error instanceof HoldfastError && error.code === 'HF-RISK-057') return this.makeDue();
      const { findings = [], traits = [] } = this.#last?.basis === basis ? this.#last.result : {};
      result = { wallMs: Date.now(), findings, traits, failure: messageOf(error) };
    }
    this.#last = { result, basis, changes, atMs: nowMs() };
    // Counted from its beginning, a slow inspection would be followed by the next one at once.
    this.#dueMs = Math.min(this.#dueMs, nowMs() + inspectEveryMs);
  }
}
