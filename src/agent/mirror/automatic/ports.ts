/** What an automatic mirror needs from its node, and how its configuration is translated for the core. */
import type { Register } from '../../../arbiter/register.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { replyPortsOf } from '../../../config/reply-ports.ts';
import {
  type Message,
  type MirrorConfig,
  type MirrorEffect,
  mirrorTiming,
} from '../../../core/mirror/machine.ts';
import type { AutomaticStatus } from '../../../contract/agent.ts';
import type { WatchedDevice } from '../../../machine/interfaces.ts';
import { fixedOf, type MirrorPorts } from '../ports.ts';
import type { MonitorPorts } from '../../app/supervisor.ts';
import type { WatchPorts } from '../../switch-port/faults.ts';
import type { PeerNews } from '../../peers/peer-heartbeats.ts';
import type { StartTimes } from './start-limit.ts';

type Of<K extends MirrorEffect['kind']> = Extract<MirrorEffect, { kind: K }>;

/** The virtual IPs of one mirror. */
export interface MirrorAddress {
  /** One device for each `<interface>`. */
  readonly devices: readonly WatchedDevice[];
  /** Resolves when the change is in force; never rejects. */
  perform(vip: Of<'vip'>['vip']): Promise<void>;
  /** Announces the addresses to the neighbours again, if they are open. */
  reannounce(): void;
  /**
   * If nothing has been done yet, makes sure that the addresses are not on this server, and that no
   * packet leaves from them until `remove`.
   */
  guard(): void;
  /** Takes over without a gap what a previous agent left. */
  adopt(isOpen: boolean): void;
  status(): NonNullable<AutomaticStatus['vip']>;
  /** Leaves everything in the kernel for the next agent. */
  abandon(): void;
  remove(): void;
}

export interface AutomaticPorts extends MonitorPorts {
  readonly mirror: MirrorPorts;
  readonly me: number;
  readonly leaseSlot: number;
  /** Names of the nodes, by id. */
  readonly names: () => Readonly<Record<number, string>>;
  /**
   * Returns the current register of the arbiter. While the mirror is stopped, cluster.xml may name
   * another arbiter.
   */
  readonly register: () => Register;
  /** Resolves when the heartbeat thread has applied the announcement. */
  readonly announce: (effect: Of<'announce'>) => Promise<void> | void;
  /** Immediately repeats the last announcement with or without consent. */
  readonly consent: (on: boolean) => void;
  readonly send: (to: number, message: Message) => void;
  /** Returns null if the module has no virtual IP. Throws HF-AGENT-008. */
  readonly openVip: (config: ModuleConfig) => MirrorAddress | null;
  /** Removes addresses that a previous agent left and about which nothing else is known. */
  readonly clearVip: (config: ModuleConfig) => void;
  /** Returns this server's address on the network of the replication, or null if there is none. */
  readonly streamAddr: (config: ModuleConfig) => string | null;
  readonly startTimes?: StartTimes;
  readonly watchPorts?: WatchPorts | undefined;
  /** Returns what the heartbeats have reported about a node, or null if nothing yet. */
  readonly peer: (node: number) => PeerNews | null;
  /** Returns false if the lease of the virtual IP has expired. */
  readonly leaseHeld: () => boolean;
  /**
   * Returns after what time the cluster's detector reports that a node is silent or hears nothing.
   */
  readonly detectMs: () => number;
  readonly poll: () => void;
}

/** Returns the other one of a mirror's two servers, or null if this server is not one of them. */
export function peerOf({ servers }: ModuleConfig, me: number): number | null {
  if (servers.length !== 2 || !servers.includes(me)) return null;
  return servers.find((node) => node !== me) ?? null;
}

/** Translates the configuration for the core. */
export function coreConfig(
  config: ModuleConfig,
  me: number,
  peer: number,
  names: Readonly<Record<number, string>>,
): MirrorConfig {
  const { service, heart, ready, rfs } = config;
  if (heart === null) throw new Error(`${config.name} is not a mirror`);
  return {
    me,
    peer,
    names: { [me]: names[me] ?? `node ${me}`, [peer]: names[peer] ?? `node ${peer}` },
    hasData: rfs !== null,
    timing: mirrorTiming(heart.pace),
    defaultPrim: service.defaultPrim,
    maxloop: service.maxloop,
    loopIntervalMs: service.loopIntervalMs,
    keepsTrying: service.keepsTrying,
    mayReboot: service.automaticReboot,
    hasHealth: ready !== null,
    startMs: ready?.startTimeoutMs ?? 0,
    healthAction: ready?.action ?? 'noaction',
  };
}

/**
 * Returns the first difference that cannot be applied while the mirror is running, or null if there
 * is none.
 */
export function stopNeededFor(now: ModuleConfig, next: ModuleConfig): string | null {
  const differs = (a: unknown, b: unknown): boolean => JSON.stringify(a) !== JSON.stringify(b);
  if (now.service.mode !== next.service.mode) return 'mode';
  // The order of the two servers makes no difference.
  const pairOf = ({ servers }: ModuleConfig) => servers.toSorted((a, b) => a - b);
  if (differs(fixedOf(now), fixedOf(next)) || differs(pairOf(now), pairOf(next))) {
    return '<rfs>';
  }
  const addresses = (config: ModuleConfig): string =>
    JSON.stringify(config.vip ?? null, (key, item: unknown) =>
      key === 'line' || key === 'idleMs' ? undefined : item,
    );
  if (addresses(now) !== addresses(next))
    return 'virtual interfaces and addresses, including their hook';
  if (differs(replyPortsOf(now), replyPortsOf(next))) return 'UDP_REPLY_PORTS';
  return null;
}
