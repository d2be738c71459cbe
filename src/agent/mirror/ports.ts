/**
 * What a mirror needs from its node, and how its configuration is translated into the `open` command of the
 * engine.
 */
import { hkdfSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { unlink } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { engineStatus } from '../../native/engine-status.ts';
import type { ClusterConfig, ModuleConfig, SkipPattern } from '../../config/model.ts';
import { directoriesMax, volumesOf } from '../../config/volumes.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { readMounts } from '../../system/mounts.ts';
import type { Paths } from '../../system/paths.ts';
import type { Mount } from '../../core/checks/filesystem.ts';
import { execute } from '../../system/spawn.ts';
import type {
  Alert,
  ModuleStatus,
  RemoteAgent,
  ReplicaStatus,
  NewEvent,
} from '../../contract/agent.ts';
import { whyNotListening } from '../network/late-addresses.ts';
import {
  distantOf,
  isDistant,
  type Places,
  placesOf,
  serversOf,
} from '../policy/mirror-endpoints.ts';
import { replicationPort } from '../state/module-numbers.ts';
import type { EngineAccess, EngineAnswer, EngineValues } from './engine/process.ts';
import type { Movers } from '../provider/open.ts';
import { within } from '../../system/time-limit.ts';

/** A peer that does not answer within this time counts as unreachable. */
const askMs = 3000;

export interface MirrorPortsOptions {
  readonly paths: Paths;
  readonly node: string;
  readonly me: number;
  /** The number of the module on this server, from 1. */
  readonly number: number;
  readonly clusterId: string;
  /** 32 bytes that all servers of the cluster share. */
  readonly secret: Uint8Array;
  readonly keyFiles: { readonly cert: string; readonly key: string; readonly caCert: string };
  readonly engine: EngineAccess;
  readonly nowMs: () => number;
  readonly cluster: () => ClusterConfig;
  /** @see Configured.clusterOf */
  readonly clusterOf: (module: string) => ClusterConfig;
  readonly remote: (node: string) => Pick<RemoteAgent, 'module'>;
  readonly record: (...event: NewEvent) => void;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
  /** Returns whether nothing has been heard from a server for this long. */
  readonly isSilent?: (node: number, forMs: number) => boolean;
  /** Called when the state of the mirror may have changed. */
  readonly changed?: (() => void) | undefined;
  readonly movers?: Movers | undefined;
  /** Tests replace this, because their addresses are on no device. */
  readonly whyNotListening?: typeof whyNotListening;
}

/** Another server on which the module runs. */
export interface OtherServer {
  readonly id: number;
  readonly name: string;
  readonly state: ModuleStatus['state'];
  readonly replica: ReplicaStatus;
}

/** The combined answers of the other servers. */
export interface Heard {
  /** Id of the server that is primary, or null. */
  readonly primary: number | null;
  /** The highest epoch that any of them knows. That server accepts no data of an older one. */
  readonly epoch: number;
}

export class MirrorPorts {
  readonly paths: Paths;
  readonly node: string;
  readonly clusterId: string;
  readonly engine: EngineAccess;
  readonly nowMs: MirrorPortsOptions['nowMs'];
  readonly record: MirrorPortsOptions['record'];
  readonly alert: MirrorPortsOptions['alert'];
  readonly whyNotListening: typeof whyNotListening;
  readonly changed: MirrorPortsOptions['changed'];
  readonly movers: MirrorPortsOptions['movers'];
  readonly #options: MirrorPortsOptions;

  constructor(options: MirrorPortsOptions) {
    this.#options = options;
    this.paths = options.paths;
    this.node = options.node;
    this.clusterId = options.clusterId;
    this.engine = options.engine;
    this.nowMs = options.nowMs;
    this.record = options.record;
    this.alert = options.alert;
    this.changed = options.changed;
    this.movers = options.movers;
    this.whyNotListening = options.whyNotListening ?? whyNotListening;
  }

  /** Returns the address of this server in the network of cluster.xml that commands use. */
  address(): string {
    const { cluster, me } = this.#options;
    const lan = cluster().lans.find(({ command }) => command);
    return lan?.nodes.find(({ node }) => node === me)?.addr ?? '';
  }

  /** Returns the TCP port for replication, which is the same on all servers of the mirror. */
  port(config: ModuleConfig): number {
    return replicationPort(config, this.#options.number);
  }

  /**
   * Returns the name of the server with which this one replicates in a role. A secondary may have
   * several. `seen` is the engine's number of the primary that was last connected, or 0 if none has
   * been.
   */
  peerName(config: ModuleConfig, role: 'prim' | 'second', seen: number): string {
    if (role === 'second' && serversOf(config).includes(seen - 1)) return this.#nameOf(seen - 1);
    const names = this.pairNames(config);
    return (role === 'prim' ? names.slice(0, 1) : names).join(' or ') || '?';
  }

  /** Returns the names of the mirror's own two servers, without this one. */
  pairNames({ servers }: ModuleConfig): readonly string[] {
    const others = servers.filter((node) => node !== this.#options.me);
    return others.map((node) => this.#nameOf(node));
  }

  /**
   * Returns whether a server has been silent long enough for the mirror to suspect it. `engineNode`
   * is its number in the engine.
   */
  isSilent({ heart }: ModuleConfig, engineNode: number): boolean {
    const { isSilent } = this.#options;
    return heart !== null && isSilent?.(engineNode - 1, heart.pace.suspectMs) === true;
  }

  /** Returns whether the copy on this server is a distant copy. */
  isDistant(config: ModuleConfig): boolean {
    return isDistant(config, this.#options.me);
  }

  /**
   * Returns the names of the distant copies that a primary on this server has, in the engine's
   * order.
   */
  distantNames(config: ModuleConfig): readonly string[] {
    return distantOf(config, this.#options.me).map((node) => this.#nameOf(node));
  }

  #nameOf(id: number): string {
    return this.#options.cluster().nodes.find((node) => node.id === id)?.name ?? '?';
  }

  /**
   * Returns this server's own address and those of the others. `primary` is the server that is
   * known to be primary, or null. Throws HF-MIRROR-009.
   */
  places(config: ModuleConfig, primary: number | null): Places {
    const { clusterOf, me } = this.#options;
    const places = placesOf(config, clusterOf(config.name), me, primary);
    if (places !== null) return places;
    const values = { node: this.node, lan: config.rfs?.lan ?? '', module: config.name };
    throw new HoldfastError('HF-MIRROR-009', values);
  }

  /** The current cluster.xml. Each change makes it another object. */
  get cluster(): ClusterConfig {
    return this.#options.cluster();
  }

  /**
   * Returns 128 bits as hex, which all servers of a mirror give to their engines. An engine refuses
   * those of other mirrors.
   */
  set(module: string): string {
    const label = `holdfast v1 mirror ${module}`;
    return Buffer.from(hkdfSync('sha256', this.#options.secret, '', label, 16)).toString('hex');
  }

  get keyFiles(): MirrorPortsOptions['keyFiles'] {
    return this.#options.keyFiles;
  }

  get engineNode(): number {
    // In the engine, 0 stands for no server.
    return this.#options.me + 1;
  }

  /**
   * Asks all other servers of the module in parallel. Returns those that answer and on which it is
   * running.
   */
  async askOthers(config: ModuleConfig): Promise<readonly OtherServer[]> {
    const ids = serversOf(config).filter((id) => id !== this.#options.me);
    const answers = await Promise.all(
      ids.map(async (id): Promise<OtherServer[]> => {
        const name = this.#nameOf(id);
        const there = await this.#ask(name, config.name);
        const replica = there?.replica ?? null;
        return there === null || replica === null
          ? []
          : [{ id, name, state: there.state, replica }];
      }),
    );
    return answers.flat();
  }

  async #ask(node: string, module: string): Promise<ModuleStatus | null> {
    try {
      return await within(askMs, this.#options.remote(node).module(module), () => null);
    } catch {
      return null;
    }
  }

  /**
   * Detaches the served mounts that a crashed engine has left, the read-only guards beneath them, or both, so that
   * plain directories remain.
   */
  async unmountLeft(
    config: ModuleConfig,
    which: 'served' | 'guards' | 'both' = 'both',
  ): Promise<void> {
    const boot = readText('/proc/sys/kernel/random/boot_id').trim();
    const state = engineFolder(this.paths, config.name);
    const guarded = [
      ...(config.rfs?.directories ?? []).entries(),
      ...volumesOf(config).map((volume, at) => [guardIndexOf(at), volume] as const),
    ];
    for (const [index, { dir }] of guarded) {
      const top = () => topMount(dir);
      if (which !== 'guards' && top()?.type === 'fuse.holdfast' && (await this.#unmount(dir))) {
        this.record('alert', `${dir} was still mounted, and has been detached`, { dir });
      }
      const mount = which === 'served' ? undefined : top();
      const note = join(state, `mounted${index}`);
      // A read-only mount belongs to the engine only if it was recorded during this boot, because
      // the kernel reuses mount ids.
      if (mount?.isWritable !== false || readText(note).trim() !== `${boot} ${mount.id}`) continue;
      if (await this.#unmount(dir)) await unlink(note).catch(() => undefined);
    }
  }

  async #unmount(dir: string): Promise<boolean> {
    const { error } = await execute('umount', ['-l', '--', dir]);
    if (error !== null)
      this.record('alert', `${dir} cannot be unmounted: ${error.message}`, { dir });
    return error === null;
  }
}

/** Returns the folder where the engine of a module keeps its own files. */
export function engineFolder(paths: Paths, module: string): string {
  return join(moduleDirs(paths, module).state, 'replica');
}

/** Returns the number of the read-only guard beneath a volume. The lower ones are the engine's. */
export const guardIndexOf = (volume: number): number => directoriesMax + volume;

/** Returns an empty text if the file cannot be read. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** A mirror must be able to stop even if the agent has no descriptor left. */
function topMount(dir: string): Mount | undefined {
  try {
    return readMounts().findLast(({ point }) => point === dir);
  } catch {
    return undefined;
  }
}

export function hostPort(addr: string, port: number): string {
  return isIPv6(addr) ? `[${addr}]:${port}` : `${addr}:${port}`;
}

/** Returns a rule in the engine's format (see native/replica/files/skip.h). */
function skipRule({ kind, value, only }: SkipPattern): string {
  // An expression that begins with "=" needs parentheses, because the engine would take it for a
  // path.
  const rule = kind === 'path' ? `=${value}` : value.startsWith('=') ? `(${value})` : value;
  return only ? `!${rule}` : rule;
}

/**
 * What an operator can order for the copy when it is opened. The command `open` has a key for each.
 */
export type OpenOrder = 'force' | 'fullsync' | 'discard';

/** How to open a copy: the operator's order, and what the other servers reported before. */
export interface OpenWay {
  readonly order: OpenOrder | null;
  readonly heard: Heard;
}

/** Returns the values for the command `open` (see "Control" in docs/internals/replication.md). */
export function openValues(
  ports: MirrorPorts,
  config: ModuleConfig,
  role: 'prim' | 'second',
  epoch: number,
  { order, heard }: OpenWay,
): EngineValues {
  const { rfs } = config;
  if (rfs === null) throw new Error(`mirror ${config.name} without <rfs>`);
  const { listen, peer, distant } = ports.places(config, heard.primary);
  const files = ports.keyFiles;
  const port = ports.port(config);
  const [first] = rfs.directories;
  const contexts = rfs.directories.map(({ context = '' }) => ['context', context] as const);
  const stores = rfs.directories.reduce((mask, { volume }, at) => mask | (volume ? 1 << at : 0), 0);
  return [
    ['role', role],
    ['set', ports.set(config.name)],
    ['node', String(ports.engineNode)],
    ['epoch', String(epoch)],
    ['state', engineFolder(ports.paths, config.name)],
    ...rfs.directories.map(({ dir }) => ['dir', dir] as const),
    // An older engine refuses these keys, so they are sent only if they are needed.
    ...(contexts.some(([, context]) => context !== '') ? contexts : []),
    ...(rfs.exported === true ? [['export', '1'] as const] : []),
    ...(stores === 0 ? [] : [['reserved', String(stores)] as const]),
    ...(rfs.journalDir === undefined ? [] : [['journaldir', rfs.journalDir] as const]),
    ['peer', hostPort(peer, port)],
    ['listen', hostPort(listen, port)],
    ...(role === 'prim' ? distant : []).map((addr) => ['distant', hostPort(addr, port)] as const),
    ['cert', files.cert],
    ['key', files.key],
    ['ca', files.caCert],
    ['async', rfs.async],
    ['ack', rfs.ack],
    ['ring', String(rfs.ringBytes)],
    ['journal', String(rfs.journalBytes)],
    ['sendtimeout', String(rfs.sendTimeoutMs)],
    ['locktimeout', String(rfs.lockTimeoutMs)],
    ['resyncrate', String(rfs.resyncBytesPerS)],
    ...(order === null ? [] : [[order, '1'] as const]),
    ...(first?.skip ?? []).map((pattern) => ['skip', skipRule(pattern)] as const),
  ];
}

export interface EngineFigures {
  readonly epoch: number;
  readonly alone: boolean;
}

/** Returns the part of the engine's status that the agent acts on. */
export function engineFigures(status: EngineAnswer): EngineFigures {
  const { epoch = 0, alone = false } = engineStatus(status);
  return { epoch, alone };
}

/**
 * Returns what cannot change while the engine is running. The ids of nodes can, because cluster.xml
 * may change.
 */
export function fixedOf({ rfs }: ModuleConfig): unknown {
  return {
    ...rfs,
    distant: rfs?.distant.map(({ name, lan }) => ({ name, lan })),
    directories: rfs?.directories.map((one) => ({ ...one, volume: one.volume?.dir, line: 0 })),
  };
}
