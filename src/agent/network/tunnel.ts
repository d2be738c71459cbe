/**
 * Keeps this server's end of the tunnel as its farms need it: one VXLAN device for all of them,
 * which exists only while one of them runs. It outlives the agent, as the packet filters do.
 */
import { createHmac } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { ClusterConfig } from '../../config/model.ts';
import { tunnelPortOf } from '../../config/tunnel.ts';
import { messageOf } from '../../errors.ts';
import type { Link, LinkDevice } from '../../native/link.ts';
import {
  attachTunnel,
  createVxlan,
  type Echoes,
  overheadTo,
  removeDevice,
  type TunnelConfig,
  type TunnelKey,
  tunnelMac,
  type TunnelPath,
  type TunnelPrograms,
} from '../../native/tunnel.ts';
import type { FarmDevice } from './device.ts';

export interface TunnelPorts {
  readonly me: number;
  readonly hashKey: Uint8Array;
  readonly link: Link;
  readonly cluster: () => ClusterConfig;
  readonly devices: () => readonly Pick<FarmDevice, 'name' | 'tunnelled' | 'setTunnel'>[];
}

const isTunnelDevice = ({ name }: LinkDevice): boolean => /^holdfast-v\d+$/.test(name);

export class Tunnel {
  readonly key: TunnelKey;
  /** Why it cannot be set up. */
  failure: string | null = null;
  /** The paths on the networks of the farms. The first one to each server is the usual one. */
  paths: readonly TunnelPath[] = [];
  /** The largest packet of a client that fits through all of them. */
  mtu = 0;
  readonly #ports: TunnelPorts;
  #attached: { readonly config: TunnelConfig; readonly programs: TunnelPrograms } | null = null;
  #avoided: ReadonlySet<string> = new Set();
  /** A former agent may have left a device. */
  #mayExist = true;

  constructor(ports: TunnelPorts) {
    this.#ports = ports;
    const secret = createHmac('sha256', ports.hashKey).update('tunnel').digest();
    // The first byte makes the token a locally administered unicast address.
    this.key = { vni: secret.readUIntBE(0, 3), token: Uint8Array.of(2, ...secret.subarray(3, 8)) };
  }

  get port(): number {
    return tunnelPortOf(this.#ports.cluster());
  }

  get name(): string {
    return `holdfast-v${this.port}`;
  }

  get mac(): string {
    return tunnelMac(this.#ports.me);
  }

  echoed(remote: string): Echoes {
    return this.#attached?.programs.echoed(remote) ?? { small: 0, full: 0 };
  }

  /** Sets the addresses of other servers that are used only if these have no other. */
  avoid(remotes: ReadonlySet<string>): void {
    if (isDeepStrictEqual(remotes, this.#avoided)) return;
    this.#avoided = remotes;
    this.update();
  }

  /** Creates, adapts, repairs or removes the device. Returns what others had removed. */
  update(): readonly string[] {
    this.failure = null;
    try {
      if (this.#ports.devices().some((card) => card.tunnelled().length > 0)) return this.#open();
      if (this.#mayExist) this.#close();
    } catch (error) {
      this.failure = messageOf(error);
    }
    return [];
  }

  #open(): readonly string[] {
    const { link, devices } = this.#ports;
    const all = link.devices();
    // The port of the cluster has changed.
    if (all.some((one) => isTunnelDevice(one) && one.name !== this.name)) this.#close();
    this.#mayExist = true;
    const config = this.#plan(all);
    const found = all.find(({ name }) => name === this.name);
    const { index, up } = found ?? this.#create();
    const former = this.#attached;
    const runs = former?.programs.runs() === true;
    isolate(this.name);
    if (!runs || !isDeepStrictEqual(config, former.config)) {
      this.#attached = { config, programs: attachTunnel(this.name, config) };
      former?.programs.close();
    }
    for (const card of devices()) card.setTunnel({ index, mtu: this.mtu });
    if (!up) link.switchDevice(this.name, true);
    if (former === null || (runs && up)) return [];
    return [found === undefined ? 'the tunnel' : `the tunnel's ${runs ? 'link' : 'programs'}`];
  }

  #create(): LinkDevice {
    createVxlan(this.name, this.port);
    const device = this.#ports.link.devices().find(({ name }) => name === this.name);
    if (device === undefined) throw new Error(`another program has removed ${this.name}`);
    return device;
  }

  #close(): void {
    for (const { index } of this.#ports.link.devices().filter(isTunnelDevice)) removeDevice(index);
    this.#attached?.programs.close();
    this.#attached = null;
    this.paths = [];
    this.#mayExist = false;
  }

  #plan(all: readonly LinkDevice[]): TunnelConfig {
    const { me, link, cluster, devices } = this.#ports;
    const named = (device?: string) => all.filter(({ name }) => name === device);
    const served = devices().flatMap((one) =>
      named(one.name).flatMap((card) => one.tunnelled().map((vip) => ({ ...vip, card }))),
    );
    const known = pathsOf(cluster(), me);
    const lans = [...new Set(served.flatMap(({ tunnelLans = [] }) => tunnelLans))];
    const wanted = lans.flatMap((name) => known.filter(({ lan }) => lan === name));
    // A network may have been renamed under a running farm.
    const spare = known.filter(({ node }) => !wanted.some((path) => path.node === node));
    this.paths = [...wanted, ...spare];
    const addresses = link.addresses();
    const rooms = [...new Set(this.paths.map(({ local }) => local))].flatMap((local) => {
      const device = addresses.find(({ addr }) => addr === local)?.device;
      // An address on the loopback device says nothing about the network.
      const below = device === 'lo' ? served.map(({ card }) => card) : named(device);
      return below.map(({ mtu }) => mtu - overheadTo(local));
    });
    this.mtu = Math.min(Math.max(0, ...served.map(({ card }) => card.mtu)), ...rooms);
    const ranked = [
      ...this.paths.filter(({ remote }) => !this.#avoided.has(remote)),
      ...this.paths,
    ];
    const sends = (path: TunnelPath) => ranked.find(({ node }) => node === path.node) === path;
    return {
      ...this.key,
      paths: known.map((path) => ({ ...path, sends: sends(path) })),
      cards: served.map(({ addr, card: { index, mac } }) => ({ vip: addr, index, mac })),
    };
  }
}

function pathsOf({ lans }: ClusterConfig, me: number): readonly (TunnelPath & { lan: string })[] {
  return lans.flatMap(({ name: lan, nodes }) => {
    const local = nodes.find(({ node }) => node === me)?.laddr;
    if (local === undefined) return [];
    return nodes.flatMap(({ node, addr }) =>
      node === me ? [] : { lan, node, local, remote: addr },
    );
  });
}

/**
 * Makes the kernel refuse packets from the device itself, in case somebody removes its programs.
 * On a device without addresses, every kind of reverse path filter drops everything.
 */
function isolate(device: string): void {
  for (const name of [`ipv4/conf/${device}/rp_filter`, `ipv6/conf/${device}/disable_ipv6`]) {
    const file = `/proc/sys/net/${name}`;
    if (existsSync(file) && readFileSync(file, 'utf8').trim() === '0') writeFileSync(file, '1');
  }
}
