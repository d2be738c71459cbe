/** Carries out a probe for another server: resolves its virtual IP, connects, and sends the request. */
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { probeGreeting } from '../../checkers/greetings.ts';
import { probeHttp } from '../../checkers/probes.ts';
import { duration, isLinkLocal } from '../../config/values.ts';
import { type Observation, pingPort, type PortResult } from '../../core/path/types.ts';
import { messageOf } from '../../errors.ts';
import { Connection } from './connection.ts';
import type { ProbeOrder, ProbeRequest } from './orders.ts';
import { macBytes, macText, type Station } from './packets.ts';
import type { Origin } from './surroundings.ts';
import { ipBytes, Wire } from './wire.ts';

export interface Viewpoint extends Origin {
  /** Returns the tag with which a packet from this server names a bucket. */
  readonly tagOf: (bucket: number) => number;
  /** True if this server's packet filter knows the address, and so hides the answers from its firewall. */
  readonly isFiltered: boolean;
  /** Returns whether a MAC address belongs to another server that has the address by right. */
  readonly isMember: (mac: string) => boolean;
}

/** In this time, a stranger's ARP reply arrives, and connections end in order. */
const lingerMs = 50;
/** In this time, a proxy passes a connection on, or closes it for lack of a server. */
const holdMs = 400;
const tooManyRequests = 429;

export const blind: Observation = { way: 'blind', stranger: null, ports: [] };

export class Probe {
  readonly #order: ProbeOrder;
  readonly #view: Viewpoint;
  readonly #wire: Wire;
  readonly #ip: Buffer;
  readonly #claimants = new Set<string>();
  readonly #connections: Connection[] = [];

  constructor(order: ProbeOrder, view: Viewpoint) {
    this.#order = order;
    this.#view = view;
    this.#ip = ipBytes(order.addr);
    this.#wire = new Wire(view.device, view.addr, true);
    this.#wire.listen((packet) => {
      if (packet.kind === 'neighbour' && packet.from.equals(this.#ip))
        this.#claimants.add(macText(packet.mac));
    });
  }

  async run(): Promise<Observation> {
    try {
      const found = await this.#reach();
      await delay(lingerMs);
      const stranger = this.#order.carrier ? null : await this.#stranger();
      return this.#wire.isFlooded ? blind : { ...found, stranger };
    } finally {
      for (const connection of this.#connections) connection.abandon();
      this.#wire.close();
    }
  }

  async #reach(): Promise<Omit<Observation, 'stranger'>> {
    const { arpBucket, macs, carrier } = this.#order;
    if (carrier !== undefined) return this.#throughCarrier();
    if (arpBucket === null) return { way: 'direct', ports: await this.#tryAll(macBytes(macs[0])) };
    const tag = this.#view.tagOf(arpBucket);
    const mac = await this.#wire.resolve(this.#ip, tag);
    if (mac === null) return this.#throughRouter();
    const ports = await this.#tryAll(mac);
    const isLost =
      isSilence(ports) && !(await this.#wire.delivers({ mac, ip: this.#ip }, tag, macs));
    return { way: isLost ? 'undelivered' : 'direct', ports };
  }

  async #throughRouter(): Promise<Omit<Observation, 'stranger'>> {
    const [mac] = await this.#routerMacs();
    // A server that does not reach its routers either cannot blame the other one.
    if (mac === undefined && this.#view.routers.length > 0) return blind;
    const ports = mac === undefined ? [] : await this.#tryAll(mac);
    return { way: isSilence(ports) ? 'unresolved' : 'router', ports };
  }

  /** Asks for the address only where a client would, since the server might answer in any case. */
  async #throughCarrier(): Promise<Omit<Observation, 'stranger'>> {
    const asks = this.#view.isOnLink && this.#order.carrier !== 'route';
    const direct = asks ? await this.#wire.resolve(this.#ip) : null;
    const mac = direct ?? (await this.#routerMacs())[0];
    if (mac) return { way: direct ? 'direct' : 'router', ports: await this.#tryAll(mac) };
    if (!asks || this.#view.routers.length > 0) return blind;
    const silent = { outcome: 'silent', detail: '' } as const;
    return { way: 'unresolved', ports: this.#order.ports.map(({ port }) => ({ port, ...silent })) };
  }

  async #routerMacs(): Promise<readonly Buffer[]> {
    const asked = this.#view.routers.map(({ router }) => this.#wire.resolve(ipBytes(router)));
    return (await Promise.all(asked)).filter((mac) => mac !== null);
  }

  async #stranger(): Promise<string | null> {
    const others = [...this.#claimants].filter(
      (mac) => !this.#order.macs.includes(mac) && !this.#view.isMember(mac),
    );
    if (others.length === 0) return null;
    // In a private VLAN or a cloud, the router answers in place of every host.
    if (others.length < this.#claimants.size) return others[0] ?? null;
    const proxies = (await this.#routerMacs()).map(macText);
    return others.find((mac) => !proxies.includes(mac)) ?? null;
  }

  #tryAll(mac: Buffer): Promise<PortResult[]> {
    return Promise.all(this.#order.ports.map((one) => this.#try({ mac, ip: this.#ip }, one)));
  }

  async #try(to: Station, target: ProbeOrder['ports'][number]): Promise<PortResult> {
    const { port, bucket, request } = target;
    const tag = this.#view.tagOf(bucket);
    if (port === pingPort) {
      const isAnswered = await this.#wire.ping(this.#wire.own, to, tag);
      return { port, outcome: isAnswered ? 'accepted' : 'silent', detail: '' };
    }
    const connection = new Connection(this.#wire, { ...to, port, tag });
    this.#connections.push(connection);
    const outcome = await connection.knock();
    if (outcome !== 'accepted' || request === null) return { port, outcome, detail: '' };
    // Without the filter, the address is not on this server, so the kernel can connect to it.
    return this.#request(port, request, this.#view.isFiltered ? connection : undefined);
  }

  async #request(port: number, request: ProbeRequest, raw?: Connection): Promise<PortResult> {
    const { addr, timeoutMs, carrier } = this.#order;
    if (request.kind === 'connection') return holdConnection(addr, port, timeoutMs);
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), timeoutMs);
    // A link-local address needs a zone, which must not appear in the request.
    const host = `${addr}%${this.#view.device.name}`;
    const stream = raw?.establish() ?? (isLinkLocal(addr) ? connect({ host, port }) : undefined);
    const place = { addr, port, stream };
    let status = 0;
    const onAnswer = (code: number): void => void (status = code);
    const asked =
      request.kind === 'http'
        ? probeHttp({ ...request, ...place, ca: null, onAnswer }, limit.signal)
        : probeGreeting(request.protocol, place, limit.signal);
    const why = await asked.catch(messageOf);
    clearTimeout(timer);
    if (why === null) {
      const detail = request.kind === 'http' ? `GET ${request.path}` : request.protocol;
      return { port, outcome: 'answered', detail };
    }
    if (status === tooManyRequests) return { port, outcome: 'accepted', detail: '' };
    if (limit.signal.aborted)
      return { port, outcome: 'failed', detail: `no answer within ${duration(timeoutMs)}` };
    const detail = why.replace(`${addr}:${port} `, '').replace(/^(?=[a-z])/, 'it ');
    // A proxy without a server closes the connection.
    const isDropped = carrier === 'proxy' && status === 0;
    return {
      port,
      outcome: request.kind === 'http' && status < 500 && !isDropped ? 'declined' : 'failed',
      detail,
    };
  }
}

/** Keeps a connection for a moment. It counts as answered if the server speaks first. */
function holdConnection(host: string, port: number, timeout: number): Promise<PortResult> {
  const socket = connect({ host, port, timeout });
  return new Promise<PortResult>((resolve) => {
    const end = (outcome: PortResult['outcome'], detail = '') => resolve({ port, outcome, detail });
    socket.on('connect', () => socket.setTimeout(holdMs));
    socket.on('timeout', () => end(socket.connecting ? 'silent' : 'accepted'));
    socket.on('data', () => end('answered', 'a connection'));
    socket.on('end', () => end('failed', 'the proxy closes the connection'));
    socket.on('error', (error) => end('failed', messageOf(error)));
  }).finally(() => socket.destroy());
}

const isSilence = (ports: readonly PortResult[]): boolean =>
  ports.every(({ outcome }) => outcome === 'silent');
