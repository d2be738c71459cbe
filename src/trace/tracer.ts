/** The part of one agent in `holdfast trace`: it finds the device, and lets a subprocess capture. */
import { arrivalOf, interfaceOf } from '../config/arrival.ts';
import type { Fabric } from '../agent/network/fabric.ts';
import { virtualAddrsOf } from '../config/conflicts.ts';
import type { ModuleConfig, VipInterface } from '../config/model.ts';
import { isTunnelled } from '../config/tunnel.ts';
import { nearest } from '../config/reach.ts';
import {
  type Capture,
  overheadMs,
  type ServerTrace,
  type TraceRequest,
} from '../contract/trace.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import type { LinkDevice } from '../native/link.ts';
import { inSubprocess } from '../system/subprocess.ts';
import type { capture, CaptureOrder } from './capture.ts';

const tracesMax = 2;

interface TracedAgent {
  readonly node: string;
  configs(): readonly ModuleConfig[];
}

export class Tracer {
  readonly #agent: TracedAgent;
  readonly #fabric: Fabric;
  readonly #pinDir: string;
  #running = 0;

  constructor(agent: TracedAgent, fabric: Fabric, pinDir: string) {
    this.#agent = agent;
    this.#fabric = fabric;
    this.#pinDir = pinDir;
  }

  /** Rejects with HF-TRACE-001 to -004. */
  async trace(request: TraceRequest): Promise<ServerTrace> {
    const askedWallMs = Date.now();
    const { addr } = request;
    const { config, iface } = this.#find(addr);
    const { name: device, mac, up } = this.#device(config, iface);
    const before = this.#sample(device, addr);
    const virtual = this.#agent.configs().flatMap(virtualAddrsOf);
    const own = this.#fabric.link.addresses().filter((one) => !virtual.includes(one.addr));
    const onDevice = own.filter((one) => one.device === device);
    // Nobody need answer ARP for an address that arrives in another way, so it is not asked for.
    const ownAddr = arrivalOf(iface) === 'arp' ? (nearest(onDevice, addr)?.addr ?? null) : null;
    const pinDir = before.hook === null ? null : this.#pinDir;
    const order = { ...request, device, mac, pinDir, ownAddr, askedWallMs };
    const captured = up ? await this.#capture(order) : null;
    const after = this.#sample(device, addr);
    const counted = Object.entries(after.counters).map(
      ([reason, count]) => [reason, count - (before.counters[reason] ?? 0)] as const,
    );
    const isFarm = config.service.mode === 'farm' && config.float === undefined;
    return {
      node: this.#agent.node,
      module: config.name,
      mode: isFarm && iface.virtualInterface ? iface.virtualInterface.type : 'single',
      device,
      mac,
      ...(isTunnelled(config, iface) && { tunnelMac: this.#fabric.tunnel.mac }),
      addrs: own.map((one) => one.addr),
      hasAddress: before.hasAddress || after.hasAddress,
      hasMoved: before.hasAddress !== after.hasAddress,
      hook: after.hook ?? before.hook,
      counters: Object.fromEntries(counted.filter(([, count]) => count > 0)),
      capture: captured,
    };
  }

  #find(addr: string): { config: ModuleConfig; iface: VipInterface } {
    const configs = this.#agent.configs();
    for (const config of configs) {
      const iface = interfaceOf(config, addr);
      if (iface?.proxied) throw new HoldfastError('HF-TRACE-009', { addr, module: config.name });
      if (iface !== undefined) return { config, iface };
    }
    const known = configs.flatMap(virtualAddrsOf).join(', ') || 'none';
    throw new HoldfastError('HF-TRACE-001', { addr, known, node: this.#agent.node });
  }

  #device(config: ModuleConfig, iface: VipInterface): LinkDevice {
    const name = this.#fabric.deviceName(config, iface);
    const device = this.#fabric.link.devices().find((one) => one.name === name);
    if (device !== undefined) return device;
    throw new HoldfastError('HF-TRACE-003', { reason: 'the device of the virtual IP is missing' });
  }

  #sample(device: string, addr: string): Pick<ServerTrace, 'hasAddress' | 'hook' | 'counters'> {
    const filter = this.#fabric.devices().find(({ name }) => name === device);
    return {
      hasAddress: this.#fabric.link.addresses().some((one) => one.addr === addr),
      hook: filter?.info().hook ?? null,
      counters: filter?.counters().reasons ?? {},
    };
  }

  async #capture(order: CaptureOrder): Promise<Capture> {
    if (this.#running >= tracesMax) throw new HoldfastError('HF-TRACE-004', { count: tracesMax });
    this.#running++;
    try {
      const limitMs = order.seconds * 1000 + overheadMs;
      const result = await inSubprocess<typeof capture>('trace', order, limitMs);
      const answers = result.answers.map((one) => ({
        ...one,
        node: this.#fabric.serverOf(one.fromMac),
      }));
      return { ...result, answers };
    } catch (cause) {
      if (cause instanceof HoldfastError) throw cause;
      throw new HoldfastError('HF-TRACE-003', { reason: messageOf(cause) }, null, cause);
    } finally {
      this.#running--;
    }
  }
}
