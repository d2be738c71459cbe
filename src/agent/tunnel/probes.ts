/**
 * Tests the paths of the tunnel with probes that the other server's kernel sends back. It counts
 * rounds instead of time, so that a stalled agent blames nobody.
 */
import { createSocket, type Socket } from 'node:dgram';
import { isIPv4 } from 'node:net';
import { probeDatagram, type TunnelPath } from '../../native/tunnel.ts';
import type { Tunnel } from '../network/tunnel.ts';

export const roundMs = 250;
/** A path that works is probed in one of this many rounds, and any other in each. */
const restRounds = 4;
/** After this many probes without an echo, another network is preferred, or the path has failed. */
const missesToAvoid = 3;
const missesToFail = 10;

/** `narrow`: only small probes come back. */
export type PathState = 'untested' | 'works' | 'narrow' | 'silent';

interface Series {
  state: PathState;
  /** The round of the first probe that has had no echo, or of the next one. */
  due: number;
}

export type ProbedTunnel = Pick<Tunnel, 'key' | 'port' | 'mtu' | 'paths' | 'echoed' | 'avoid'>;

export class TunnelProbes {
  readonly #tunnel: ProbedTunnel;
  readonly #sockets = new Map<string, Socket>();
  #series: ReadonlyMap<string, Series> = new Map();
  #round = 0;

  constructor(tunnel: ProbedTunnel) {
    this.#tunnel = tunnel;
  }

  stateOf({ remote }: TunnelPath): PathState {
    return this.#series.get(remote)?.state ?? 'untested';
  }

  /** Reads the echoes from these servers, and sends the next probes. Others are forgotten. */
  round(nodes: ReadonlySet<number>): void {
    this.#round += 1;
    const paths = this.#tunnel.paths.filter(({ node }) => nodes.has(node));
    this.#series = new Map(paths.map((path) => [path.remote, this.#read(path)]));
    const missesOf = ({ remote }: TunnelPath) => this.#round - (this.#series.get(remote)?.due ?? 0);
    const avoided = paths.filter((path) => missesOf(path) >= missesToAvoid);
    // This may replace the programs, and with them the echoes, so it comes before the probes.
    this.#tunnel.avoid(new Set(avoided.map(({ remote }) => remote)));
    for (const path of paths) {
      if (missesOf(path) >= 0) this.#send(path, this.#tunnel.mtu);
      if (missesOf(path) > 0) this.#send(path);
    }
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.close();
    this.#sockets.clear();
    this.#series = new Map();
  }

  #read({ remote }: TunnelPath): Series {
    const round = this.#round;
    const series = this.#series.get(remote) ?? { state: 'untested', due: round };
    if (round <= series.due) return series;
    const { small, full } = this.#tunnel.echoed(remote);
    // A later round belongs to a probe of the former agent.
    if (full >= series.due && full < round) return { state: 'works', due: round + restRounds - 1 };
    if (round - series.due < missesToFail) return series;
    return { ...series, state: small > round - missesToFail ? 'narrow' : 'silent' };
  }

  #send({ local, remote }: TunnelPath, fullBytes?: number): void {
    const { key, port } = this.#tunnel;
    const socket = this.#sockets.get(local) ?? this.#bind(local);
    // A probe that cannot be sent counts as lost.
    socket.send(probeDatagram(key, this.#round, fullBytes), port, remote, () => undefined);
  }

  #bind(local: string): Socket {
    const socket = createSocket(isIPv4(local) ? 'udp4' : 'udp6').unref();
    this.#sockets.set(local, socket);
    socket.on('error', () => {
      if (this.#sockets.get(local) !== socket) return;
      this.#sockets.delete(local);
      socket.close();
    });
    return socket.bind(0, local);
  }
}
