/** Carries out the orders of operators for a farm: draining a server, or changing its share. */
import { HoldfastError } from '../../errors.ts';
import type {
  Agent,
  DrainedModule,
  ModuleStatus,
  RemoteAgent,
  NewEvent,
} from '../../contract/agent.ts';
import type { Farm } from '../farm/runner.ts';
import { FloatFarm } from '../float/runner.ts';
import type { Hosted } from '../hosted-module.ts';

export interface FarmOrderPorts {
  /** This server. */
  readonly node: string;
  readonly nowMs: () => number;
  readonly remote: (node: string) => RemoteAgent;
  readonly hosted: (module: string) => Hosted;
  readonly record: (module: string, ...event: NewEvent) => void;
}

/**
 * How long before the end of `drain_timeout` the remaining buckets of a drained server are counted.
 */
const drainCountMs = 100;

export class FarmOrders implements Pick<Agent, 'drain' | 'power'> {
  readonly #ports: FarmOrderPorts;

  constructor(ports: FarmOrderPorts) {
    this.#ports = ports;
  }

  /**
   * Resolves when the server has given up its buckets and its connections have ended, or when their
   * time is over.
   */
  async drain(module: string, node: string, on: boolean): Promise<DrainedModule> {
    const { remote, hosted: find, record, nowMs } = this.#ports;
    if (node !== this.#ports.node) return remote(node).drain(module, node, on);
    const hosted = find(module);
    const farm = farmOf(module, hosted);
    farm.dispatch({ kind: 'drain', on });
    const order = on ? 'farm drain' : 'farm undrain';
    record(module, 'command', on ? 'drain' : 'end of drain', { event: 'order', order, on });
    if (!on) return hosted.status();
    const waitMs = Math.max(0, hosted.config.drainTimeoutMs - drainCountMs);
    const drain = await farm.drained(nowMs() + waitMs);
    return { ...hosted.status(), drain };
  }

  /** Moves floating addresses. Returns null if the module has none. */
  swap(module: string): Promise<ModuleStatus> | null {
    const hosted = this.#ports.hosted(module);
    if (hosted.config.float === undefined) return null;
    if (hosted.farm instanceof FloatFarm) return hosted.farm.swap().then(() => hosted.status());
    throw new HoldfastError('HF-FLOATING-011', { module });
  }

  async power(
    module: string,
    node: string,
    group: string | null,
    power: number,
  ): Promise<ModuleStatus> {
    const { remote, hosted: find, record } = this.#ports;
    if (node !== this.#ports.node) return remote(node).power(module, node, group, power);
    const hosted = find(module);
    const farm = farmOf(module, hosted);
    if (farm instanceof FloatFarm) throw new HoldfastError('HF-FLOATING-014', { module });
    const groups = hosted.config.vip?.groups ?? [];
    const index = group === null ? null : groups.findIndex((entry) => entry.name === group);
    if (index === -1) {
      const rule = `one of ${groups.map((entry) => entry.name).join(', ')}`;
      throw new HoldfastError('HF-AGENT-010', { what: 'group', value: String(group), rule });
    }
    farm.dispatch({ kind: 'power', group: index, power });
    record(module, 'command', `power ${power}`, { group, power });
    return hosted.status();
  }
}

/**
 * Returns the farm of a module. Throws HF-AGENT-007 if the module is not a farm, and HF-AGENT-005
 * if it is not running.
 */
function farmOf(module: string, hosted: Hosted): Farm {
  if (hosted.config.service.mode !== 'farm') throw new HoldfastError('HF-AGENT-007', { module });
  if (hosted.farm === null) {
    const { state } = hosted.status();
    throw new HoldfastError('HF-AGENT-005', { module, state, verb: 'drain or power' });
  }
  return hosted.farm;
}
