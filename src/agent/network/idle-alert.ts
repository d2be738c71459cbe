/**
 * Raises `module.NAME.idle` for a module that is Ready although no clients reach it. It reads the counters of the packet
 * filter, and leaves the decision to core/network/idle-address.ts.
 *
 * The servers of a module learn from each other. A secondary thus knows what is usual before it takes over, which is
 * when an address is most likely to be unreachable. And a server of a farm knows of the clients that it does not see.
 */
import { setImmediate as breathe } from 'node:timers/promises';
import { alertId } from '../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../config/model.ts';
import {
  type Idleness,
  idleness,
  marks,
  slotOf,
  slotsKept,
} from '../../core/network/idle-address.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { ClientPackets, FarmDevice } from './device.ts';
import type { ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import { addressKey, type TrafficBook, trafficSchema } from './traffic.ts';

export interface IdlePorts {
  readonly book: TrafficBook;
  readonly alerts: Pick<Alerts, 'set'>;
  readonly devices: () => readonly Pick<FarmDevice, 'clientPackets'>[];
  readonly configs: () => readonly Pick<ModuleConfig, 'name' | 'vip'>[];
  /** Asks another server for the last marks of its addresses. */
  readonly ask: (node: string, slots: number) => Promise<unknown>;
  readonly wallMs: () => number;
}

/** A server that has answered within this many slots is only asked for as many. */
const recentSlots = 12;

export class IdleWatch {
  readonly #ports: IdlePorts;
  /** The last counters of the addresses that are served here, by module. */
  #served: ReadonlyMap<string, readonly ClientPackets[]> = new Map();
  /** The modules that have the alert. */
  readonly #raised = new Set<string>();
  /** When each server last answered, and which addresses were of interest then. */
  readonly #answered = new Map<string, { readonly slot: number; readonly wanted: string }>();
  /** The slot of the last look. */
  #slot = 0;
  #roundSlot: number | null = null;
  #isInRound = false;

  constructor(ports: IdlePorts) {
    this.#ports = ports;
  }

  /** Call this every few seconds. An alert ends at the next call, and begins only once in 5 minutes. */
  async look(status: Pick<NodeStatus, 'modules' | 'peers'>): Promise<void> {
    const slot = slotOf(this.#ports.wallMs());
    const before = this.#served;
    this.#slot = slot;
    const reached = this.#count(status.modules.filter(isServing), slot);
    for (const module of this.#raised) {
      if (reached.has(module) || !this.#served.has(module)) this.#judge(module);
    }
    // A new agent takes up the alert of the previous one without waiting for other servers.
    for (const module of this.#served.keys()) if (!before.has(module)) this.#judge(module);
    if (slot === this.#roundSlot || this.#isInRound) return;
    this.#roundSlot = slot;
    this.#isInRound = true;
    try {
      await this.#round(status, slot);
    } finally {
      this.#isInRound = false;
    }
  }

  /** Notes which addresses are served, and returns the modules for which packets have arrived. */
  #count(serving: readonly ModuleStatus[], slot: number): ReadonlySet<string> {
    const { book, devices } = this.#ports;
    const served = new Map<string, readonly ClientPackets[]>();
    const reached = new Set<string>();
    for (const { name } of serving) {
      if (this.#limitOf(name) === 'off') continue;
      const counters = devices().flatMap((device) => device.clientPackets(name));
      for (const { addr, rules, packets } of counters) {
        const before = this.#served.get(name)?.find((one) => one.addr === addr);
        const isBusy = before?.rules === rules && packets > before.packets;
        if (isBusy) reached.add(name);
        book.note(name, addr, slot, isBusy ? marks.busy : marks.quiet);
      }
      served.set(name, counters);
    }
    this.#served = served;
    return reached;
  }

  async #round(status: Pick<NodeStatus, 'modules' | 'peers'>, slot: number): Promise<void> {
    const { book } = this.#ports;
    const watched = status.modules.filter(({ name }) => this.#limitOf(name) !== 'off');
    const partners = new Set(watched.flatMap(partnersOf));
    for (const { node, reach, connected } of status.peers) {
      if (reach === 'self' || !connected || !partners.has(node)) continue;
      // oxlint-disable-next-line no-await-in-loop
      await this.#learnFrom(node, slot);
    }
    for (const module of this.#served.keys()) {
      this.#judge(module);
      // oxlint-disable-next-line no-await-in-loop
      await breathe();
    }
    book.tidy(new Set(status.modules.map(({ name }) => name)), slot);
    // A disk that does not respond must not hold up the next round.
    void book.save();
  }

  async #learnFrom(node: string, slot: number): Promise<void> {
    const { ask, book, configs } = this.#ports;
    const own = new Set(configs().flatMap(keysOf));
    const wanted = [...own].join();
    const last = this.#answered.get(node);
    const isRecent = last?.wanted === wanted && Math.abs(slot - last.slot) < recentSlots - 1;
    // A server that does not answer, or has an older version, is asked again in the next round.
    const answer = await ask(node, isRecent ? recentSlots : slotsKept).catch(() => null);
    const { data } = trafficSchema.safeParse(answer);
    if (data === undefined) return;
    for (const one of data) {
      if (own.has(addressKey(one.module, one.addr))) book.learn(one, this.#slot);
      // oxlint-disable-next-line no-await-in-loop
      await breathe();
    }
    this.#answered.set(node, { slot, wanted });
  }

  #judge(module: string): void {
    const { alerts, book } = this.#ports;
    const limit = this.#limitOf(module);
    const idle = (this.#served.get(module) ?? []).flatMap(({ addr }) => {
      const found = limit === 'off' ? null : idleness(book.of(module, addr), this.#slot, limit);
      return found === null ? [] : [{ addr, ...found }];
    });
    if (idle.length === 0) this.#raised.delete(module);
    else this.#raised.add(module);
    const text = idle.length === 0 ? '' : sentence(module, idle, limit === 'auto');
    alerts.set(alertId('idle', { module }), idle.length > 0, 'warning', text);
  }

  #limitOf(module: string): number | 'auto' | 'off' {
    return this.#ports.configs().find(({ name }) => name === module)?.vip?.idleMs ?? 'off';
  }
}

/** Returns whether clients are expected on this server. During maintenance, they may have been sent away. */
function isServing({ readiness, state, farm, pair, maintenance }: ModuleStatus): boolean {
  if (readiness !== 'Ready' || (maintenance ?? null) !== null) return false;
  if (farm === null) return (state === 'PRIM' || state === 'ALONE') && pair?.vip?.open !== false;
  return farm.serving && !farm.draining && farm.groups.some(({ buckets }) => buckets > 0);
}

function partnersOf({ farm, pair }: ModuleStatus): readonly string[] {
  return farm?.members ?? (pair === null ? [] : [pair.peer.node]);
}

function keysOf({ name, vip }: Pick<ModuleConfig, 'name' | 'vip'>): readonly string[] {
  if (vip === null || vip.idleMs === 'off') return [];
  const addrs = vip.interfaces.flatMap(({ virtualInterface }) => virtualInterface?.addrs ?? []);
  return addrs.map(({ addr }) => addressKey(name, addr));
}

function sentence(
  module: string,
  idle: readonly (Idleness & { readonly addr: string })[],
  isLearned: boolean,
): string {
  const minutes = Math.min(...idle.map(({ forMs }) => forMs)) / 60_000;
  const hours = Math.floor(minutes / 60);
  const time = hours < 2 ? `${minutes} minutes` : `${hours} hours`;
  const addrs = idle.map(({ addr }) => addr).join(' or ');
  const why = isLearned ? 'is unusual at this time of the week' : 'exceeds the limit in <vip idle>';
  return `${module} is Ready, but no client packet has reached ${addrs} for ${time}, which ${why}`;
}
