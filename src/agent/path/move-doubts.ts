/** Finds reasons for which clients might not follow a module to this server, before it has to move. */
import { join } from 'node:path';
import * as z from 'zod';
import { arrivalOf, arrivesBy, clientAddrsOf } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { type CodedReason, reason } from '../../messages/reason.ts';
import { moduleDirs } from '../../module/name.ts';
import { cloudOf } from '../../system/cloud.ts';
import { isMovedByScript } from '../network/arrival.ts';
import type { NodeContext } from '../node-parts.ts';
import { Kept } from '../state/runtime.ts';
import { BalancerChecks } from './balancer-checks.ts';

export type DoubtPorts = Pick<NodeContext, 'node' | 'nowMs' | 'paths' | 'fabric'>;

export class MoveDoubts {
  readonly #config: ModuleConfig;
  readonly #ports: DoubtPorts;
  readonly #checks: BalancerChecks | null;
  /** The addresses at which this server has answered although it is in a cloud. */
  readonly #answered: Kept<string[]>;
  /** The cloud of each address that relies on ARP, and has never answered here. */
  #unproven: Map<string, string> | null = null;

  constructor(config: ModuleConfig, ports: DoubtPorts) {
    const { balancer, name } = config;
    this.#config = config;
    this.#ports = ports;
    this.#checks =
      balancer && arrivesBy(config, 'balancer') ? new BalancerChecks(balancer.port) : null;
    const file = join(moduleDirs(ports.paths, name).state, 'answered.json');
    this.#answered = new Kept(file, z.array(z.string()));
  }

  /** Call this about once a second while the module runs. */
  look(): readonly CodedReason[] {
    const { node, nowMs } = this.#ports;
    this.#unproven ??= this.#findUnproven();
    const doubts = [...(this.#unproven ?? [])].map(([addr, vendor]) =>
      reason('HF-PATH-035', { node, addr, vendor }),
    );
    if (this.#checks?.look(nowMs()) !== false) return doubts;
    return [...doubts, reason('HF-PATH-032', { node, port: this.#checks.port })];
  }

  onAnswered(addr: string): void {
    if (this.#unproven?.delete(addr))
      this.#answered.write([...(this.#answered.read() ?? []), addr]);
  }

  close(): void {
    this.#checks?.close();
  }

  /** Returns null while a device is missing. */
  #findUnproven(): Map<string, string> | null {
    const { fabric, paths } = this.#ports;
    const found = new Map<string, string>();
    if (isMovedByScript(this.#config, paths)) return found;
    for (const iface of this.#config.vip?.interfaces ?? []) {
      if (arrivalOf(iface) !== 'arp') continue;
      const name = fabric.deviceName(this.#config, iface);
      const device = fabric.link.devices().find((one) => one.name === name);
      if (device === undefined) return null;
      const vendor = cloudOf(device);
      if (vendor !== null) for (const addr of clientAddrsOf(iface)) found.set(addr, vendor);
    }
    for (const addr of this.#answered.read() ?? []) found.delete(addr);
    return found;
  }
}
