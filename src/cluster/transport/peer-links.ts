/**
 * Messages between agents over mutual TLS 1.3. Each node connects to every other one, and sends only on the
 * connection that it opened. On accepted connections, it only receives and answers pings. It is therefore always
 * clear which of two connections to use, and a path that works in only one direction is visible as such.
 *
 * Messages are delivered in order and at most once. Messages that were queued when a connection broke are lost;
 * the protocols of the senders repeat whatever matters.
 */
import { connect, type PeerCertificate, type TLSSocket } from 'node:tls';
import type { PeerChannel } from '../../contract/agent.ts';
import {
  certificateNode,
  contextOf,
  identityOf,
  nodeWith,
  type NodeAddress,
  peerPort,
  standingOf,
} from './dial.ts';
import {
  type Codec,
  decodeFrame,
  encodeFrame,
  type Frame,
  FrameReader,
  hostCodec,
} from './frames.ts';
import { type Counter, counterNames, Link } from './peer-link.ts';
import { PeerPort, peerProtocol } from './peer-port.ts';
import type { NodeKeys } from '../certificates/pki.ts';

/** Bytes waiting in a connection beyond which messages are refused. A view has about 10 KiB. */
const maxQueueBytes = 4 * 1024 * 1024;
/** A path is dead if a ping has no answer for this long. Heartbeats notice a dead peer much earlier. */
const silenceMs = 3000;
/**
 * A ping travels with a message if the last one is at least `rideMs` old, and alone after `pingMs`. Farms send a
 * status every second, so their pings cost neither side a write or a wake-up of their own.
 */
const rideMs = 750;
const pingMs = 1100;
const tickMs = 250;
/** An open connection on which nothing was answered for this long may date from before a failure. */
const staleMs = 1500;
/** Time limit for the peer's first answer. It takes 5 ms on a LAN, and about 100 ms under load. */
const attemptMs = 2000;
/**
 * If the peer's kernel accepted the connection but its agent was too slow, the limit is doubled, up to this value.
 * Otherwise, an overloaded agent would spend its time on handshakes that are never completed.
 */
const attemptMaxMs = 8000;
/** When a peer's heartbeats return, an attempt older than this is replaced with a new one. */
const hungMs = 200;
/** Pauses between attempts; the last one repeats. Jitter shortens them by up to a quarter. */
const backoffMs: readonly number[] = [20, 50, 100, 200, 500, 1000];

export interface PeerOptions {
  readonly keys: NodeKeys;
  readonly peers: readonly NodeAddress[];
  /** True if this node has the key of the cluster CA, and therefore writes cluster.xml. */
  readonly admits?: boolean;
  /** Signature of the cluster configuration in force; sent with each ping. */
  readonly signature: () => string;
  readonly port?: number;
  /** Address on which to accept connections; all by default. */
  readonly listenAddr?: string;
  readonly codec?: Codec;
}

/** See the top of this file. Created by openPeers. */
export class PeerLinks implements PeerChannel {
  readonly #options: PeerOptions;
  readonly #codec: Codec;
  readonly #port: number;
  /** The certificates that the peers have shown on the connections in both directions. */
  readonly #shown = new WeakMap<TLSSocket, PeerCertificate>();
  readonly #links = new Map<number, Link>();
  readonly #incoming = new Map<number, TLSSocket>();
  readonly #listener: PeerPort;
  readonly #messageListeners: ((from: number, message: unknown) => void)[] = [];
  readonly #connectionListeners: ((node: number, connected: boolean) => void)[] = [];
  readonly #refusalListeners: ((node: number, admits: boolean) => void)[] = [];
  readonly #signatureListeners: ((node: NodeAddress, signature: string) => void)[] = [];
  readonly #counters = Object.fromEntries(counterNames.map((name) => [name, 0])) as Record<
    Counter,
    number
  >;
  #timer: NodeJS.Timeout | null = null;
  #tickedMs = performance.now();
  #closed = false;

  constructor(options: PeerOptions) {
    this.#options = options;
    this.#codec = options.codec ?? hostCodec;
    this.#port = options.port ?? peerPort;
    options.keys.live?.onChange(() => this.#dropReplaced());
    this.#listener = new PeerPort(options.keys, {
      onCall: (socket) => this.#accept(socket),
      onFailedHandshake: () => this.#count('refused_handshake'),
      isPeerAddress: (address) =>
        [...this.#links.values()].some(({ peer }) => peer.addrs.includes(address)),
    });
  }

  /** Opens the port, then connects to the peers. Rejects with HF-PEER-002. */
  async start(): Promise<void> {
    await this.#listener.open(this.#port, this.#options.listenAddr);
    this.#timer = setInterval(() => this.#tick(), tickMs);
    this.setPeers(this.#options.peers);
  }

  /** Sets the peers. Connects to new ones, and disconnects those that were removed or changed. */
  setPeers(peers: readonly NodeAddress[]): void {
    const wanted = new Map(peers.map((peer) => [peer.id, peer]));
    for (const [id, link] of this.#links) {
      const next = wanted.get(id);
      if (next !== undefined && next.name === link.peer.name) {
        const isMoved = next.addrs.join() !== link.peer.addrs.join();
        link.peer = next;
        if (isMoved) this.#redial(link);
      } else {
        this.#links.delete(id);
        this.#end(link);
        this.#incoming.get(id)?.destroy();
        this.#incoming.delete(id);
      }
    }
    for (const peer of peers) {
      if (this.#links.has(peer.id)) continue;
      const link = new Link(peer);
      this.#links.set(peer.id, link);
      this.#dial(link);
    }
  }

  send(node: number, message: unknown): boolean {
    const link = this.#links.get(node);
    if (link === undefined || !link.open) {
      this.#count('dropped_not_connected');
      return false;
    }
    if (performance.now() - link.pingedMs < rideMs)
      return this.#write(link, { kind: 'm', message });
    link.socket?.cork();
    const isSent = this.#write(link, { kind: 'm', message });
    this.#ping(link);
    link.socket?.uncork();
    return isSent;
  }

  onMessage(listener: (from: number, message: unknown) => void): void {
    this.#messageListeners.push(listener);
  }

  onConnection(listener: (node: number, connected: boolean) => void): void {
    this.#connectionListeners.push(listener);
  }

  onRefusal(listener: (node: number, admits: boolean) => void): void {
    this.#refusalListeners.push(listener);
  }

  /** Called with a peer's cluster signature when it connects and whenever it changes. */
  onSignature(listener: (node: NodeAddress, signature: string) => void): void {
    this.#signatureListeners.push(listener);
  }

  connected(node: number): boolean {
    return this.#links.get(node)?.open ?? false;
  }

  hasEnded(node: number): boolean {
    return this.#links.get(node)?.hasEnded ?? false;
  }

  /** Returns the signature that the peer last reported for its cluster.xml, or null if unknown. */
  signatureOf(node: number): string | null {
    return this.#links.get(node)?.signature ?? null;
  }

  kick(node: number): void {
    const link = this.#links.get(node);
    if (link === undefined) return;
    const ageMs = performance.now() - link.heardMs;
    const isLate = ageMs > (link.open ? staleMs : hungMs);
    if (link.socket === null || isLate || link.isMistaken) this.#redial(link);
  }

  renew(node: number): void {
    const link = this.#links.get(node);
    if (link !== undefined) this.#redial(link);
  }

  leaveAddress(addr: string): void {
    for (const link of this.#links.values()) if (link.isFrom(addr)) this.#redial(link);
  }

  callsFrom(node: number): string | null {
    return this.#links.get(node)?.stranger ?? null;
  }

  setPath(node: number, addr: string, up: boolean): void {
    const link = this.#links.get(node);
    if (link === undefined) return;
    const { silent } = link;
    if (up) silent.delete(addr);
    else silent.add(addr);
    const isElsewhere = link.stranger !== null && link.stranger !== link.addr;
    const isBetter = isElsewhere || link.peer.addrs.some((other) => !silent.has(other));
    if (link.addr !== null && silent.has(link.addr) && isBetter) this.#redial(link);
  }

  stats(): Readonly<Record<string, number>> {
    let connected = 0;
    let queuedBytes = 0;
    for (const link of this.#links.values()) {
      if (link.open) connected += 1;
      queuedBytes += link.socket?.writableLength ?? 0;
    }
    return {
      ...this.#counters,
      connected,
      incoming: this.#incoming.size,
      queued_bytes: queuedBytes,
    };
  }

  async close(): Promise<void> {
    this.#closed = true;
    if (this.#timer !== null) clearInterval(this.#timer);
    for (const link of this.#links.values()) this.#end(link);
    this.#links.clear();
    await this.#listener.close();
  }

  /** Ends the connections with machines that are no longer members. Those with a renewed key continue. */
  #dropReplaced(): void {
    for (const { peer, socket: outgoing } of this.#links.values()) {
      for (const socket of [outgoing, this.#incoming.get(peer.id)]) {
        const cert = socket && this.#shown.get(socket);
        if (!cert) continue;
        const standing = standingOf(cert, peer.name, this.#options.keys);
        if (standing !== 'listed' && standing !== 'former') socket.destroy();
      }
    }
  }

  // ---- outgoing

  #dial(link: Link): void {
    if (link.retry !== null) clearTimeout(link.retry);
    link.retry = null;
    link.socket?.destroy();
    const { peer } = link;
    const addrs = link.addresses();
    const host = addrs[link.turn % addrs.length];
    link.turn += 1;
    if (host === undefined) return;
    link.addr = host;
    link.heardMs = performance.now();
    link.awaitedMs = null;
    const socket = connect({
      host,
      port: this.#port,
      secureContext: contextOf(this.#options.keys),
      ALPNProtocols: [peerProtocol],
      checkServerIdentity: identityOf(peer.name, this.#options.keys),
    });
    link.socket = socket;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, silenceMs);
    const limitMs = Math.min(attemptMs * 2 ** link.slowTries, attemptMaxMs);
    let timer = setTimeout(() => {
      if (socket.connecting) socket.destroy();
      else timer = setTimeout(() => this.#giveUp(link, socket), limitMs - attemptMs);
    }, attemptMs);
    socket.once('secureConnect', () => {
      this.#shown.set(socket, socket.getPeerCertificate());
      if (socket.alpnProtocol !== peerProtocol) socket.destroy();
      else this.#ping(link);
    });
    const reader = new FrameReader();
    socket.on('data', (chunk: Buffer) => {
      this.#read(socket, reader, chunk, (frame) => {
        if (frame.kind === 'x') {
          for (const listener of this.#refusalListeners) listener(link.peer.id, frame.admits);
          socket.destroy();
          return true;
        }
        if (frame.kind !== 'q') return false;
        clearTimeout(timer);
        this.#heard(link, frame.signature);
        return true;
      });
    });
    socket.once('end', () => (link.hasEnded ||= link.open && link.socket === socket));
    // A 'close' event follows and handles the failure.
    socket.on('error', () => undefined);
    socket.once('close', () => {
      clearTimeout(timer);
      if (link.socket === socket) this.#lost(link);
    });
  }

  /** Ends a connection that the peer's kernel has accepted, but on which its agent does not answer in time. */
  #giveUp(link: Link, socket: TLSSocket): void {
    link.slowTries += 1;
    socket.destroy();
  }

  #ping(link: Link): void {
    link.pingedMs = performance.now();
    link.awaitedMs ??= link.pingedMs;
    this.#write(link, { kind: 'p', signature: this.#options.signature() });
  }

  /** Handles the peer's answer to a ping. */
  #heard(link: Link, signature: string): void {
    link.heardMs = performance.now();
    link.awaitedMs = null;
    const isNews = link.signature !== signature || !link.open;
    link.signature = signature;
    if (!link.open) {
      link.open = true;
      link.hasEnded = false;
      link.attempt = 0;
      link.slowTries = 0;
      // After the next interruption, the command network is tried first again.
      link.turn = 0;
      this.#count('connects');
      for (const listener of this.#connectionListeners) listener(link.peer.id, true);
    }
    if (isNews) for (const listener of this.#signatureListeners) listener(link.peer, signature);
  }

  #lost(link: Link): void {
    const wasOpen = link.open;
    link.open = false;
    link.socket = null;
    link.signature = null;
    if (!this.#closed && this.#links.get(link.peer.id) === link) {
      const wait = backoffMs[Math.min(link.attempt, backoffMs.length - 1)] ?? 1000;
      link.attempt += 1;
      link.retry = setTimeout(() => this.#dial(link), wait * (0.75 + Math.random() / 4));
    }
    if (!wasOpen) this.#count('dial_failed');
    else {
      this.#count('disconnects');
      for (const listener of this.#connectionListeners) listener(link.peer.id, false);
    }
  }

  /** Ends a link permanently. */
  #end(link: Link): void {
    this.#drop(link);
    if (link.retry !== null) clearTimeout(link.retry);
    link.retry = null;
  }

  /** Ends the current connection or attempt. The next attempt is scheduled as after any loss. */
  #drop(link: Link): void {
    const { socket } = link;
    if (socket !== null) {
      this.#lost(link);
      socket.destroy();
    }
  }

  /** Ends the current connection or attempt, if any, and connects again immediately. */
  #redial(link: Link): void {
    this.#drop(link);
    link.attempt = 0;
    link.turn = 0;
    this.#dial(link);
  }

  #write(link: Link, frame: Frame): boolean {
    const { socket } = link;
    if (socket === null || socket.destroyed) return false;
    const bytes = encodeFrame(frame, this.#codec);
    if (bytes === null) {
      this.#count('dropped_oversize');
      return false;
    }
    if (socket.writableLength + bytes.length > maxQueueBytes) {
      this.#count('dropped_queue_full');
      return false;
    }
    socket.write(bytes);
    this.#count('sent');
    return true;
  }

  /** Sends the pings that no message has carried, and closes connections that have fallen silent. */
  #tick(): void {
    const nowMs = performance.now();
    // After a pause of this process, answers may be waiting unread, so silence is judged at the next tick.
    const wasPaused = nowMs - this.#tickedMs > 2 * tickMs;
    this.#tickedMs = nowMs;
    for (const link of this.#links.values()) {
      if (!link.open || link.socket === null) continue;
      if (!wasPaused && nowMs - (link.awaitedMs ?? nowMs) > silenceMs) {
        this.#count('silent_closed');
        this.#giveUp(link, link.socket);
      } else if (nowMs - link.pingedMs >= pingMs) this.#ping(link);
    }
  }

  // ---- incoming

  #accept(socket: TLSSocket): void {
    socket.on('error', () => undefined);
    const cert = socket.authorized ? socket.getPeerCertificate() : null;
    const name = certificateNode(cert);
    const peers = [...this.#links.values()].map((link) => link.peer);
    const peer = nodeWith(cert, peers);
    const standing = peer && standingOf(cert, peer.name, this.#options.keys);
    const isMember = cert !== null && peer !== undefined && standing === 'listed';
    if (!isMember || socket.alpnProtocol !== peerProtocol || this.#closed) {
      this.#count('refused_unknown');
      // It may not know that it was removed or replaced, and would keep serving alongside the others. An unknown
      // key proves neither, because this server's list may be the outdated one.
      const isOut =
        name !== null && (peer === undefined || standing === 'replaced') && !this.#closed;
      const word = isOut
        ? encodeFrame({ kind: 'x', admits: this.#options.admits === true }, this.#codec)
        : null;
      if (word === null || socket.alpnProtocol !== peerProtocol) socket.destroy();
      else {
        socket.setTimeout(attemptMs, () => socket.destroy());
        socket.resume().end(word);
      }
      return;
    }
    this.#listener.know(socket);
    this.#shown.set(socket, cert);
    const former = this.#incoming.get(peer.id);
    if (former !== undefined) {
      this.#count('replaced');
      former.destroy();
    }
    this.#incoming.set(peer.id, socket);
    this.#callBack(peer.id, socket.remoteAddress);
    // The other side pings about every second. Without pings, the connection is dead.
    socket.setTimeout(2 * silenceMs, () => socket.destroy());
    const reader = new FrameReader();
    socket.on('data', (chunk: Buffer) => {
      this.#read(socket, reader, chunk, (frame) => this.#take(peer.id, socket, frame));
    });
    socket.once('close', () => {
      if (reader.partial) this.#count('truncated');
      if (this.#incoming.get(peer.id) === socket) this.#incoming.delete(peer.id);
    });
  }

  /**
   * Connects to a peer that has just called, because a restarted agent must not wait for this node's next attempt.
   * A connection that the peer's kernel has accepted is kept, however slow it is. If it were replaced, the peer
   * would see a new call in turn, and two busy agents would interrupt each other's handshakes for ever.
   */
  #callBack(node: number, from: string | undefined): void {
    const link = this.#links.get(node);
    if (link === undefined) return;
    link.see(from);
    if (link.socket?.connecting !== false || link.isMistaken) this.kick(node);
  }

  #take(from: number, socket: TLSSocket, frame: Frame): boolean {
    if (frame.kind === 'q' || frame.kind === 'x') return false;
    if (frame.kind === 'p') {
      const answer = encodeFrame({ kind: 'q', signature: this.#options.signature() }, this.#codec);
      // A peer that pings without reading the answers must not fill the memory.
      if (answer === null || socket.writableLength > maxQueueBytes) return false;
      socket.write(answer);
    } else for (const listener of this.#messageListeners) listener(from, frame.message);
    return true;
  }

  /** Handles received bytes. A frame that is malformed or refused by `take` ends the connection. */
  #read(
    socket: TLSSocket,
    reader: FrameReader,
    chunk: Buffer,
    take: (frame: Frame) => boolean,
  ): void {
    const frames = reader.push(chunk);
    for (;;) {
      let frame: Frame;
      try {
        const next = frames.next();
        if (next.done === true) return;
        frame = decodeFrame(next.value, this.#codec);
      } catch {
        this.#refuse(socket);
        return;
      }
      if (socket.destroyed) return;
      if (!take(frame)) {
        this.#refuse(socket);
        return;
      }
      this.#count('received');
    }
  }

  #refuse(socket: TLSSocket): void {
    this.#count('refused_frame');
    socket.destroy();
  }

  #count(name: Counter): void {
    this.#counters[name] += 1;
  }
}

/** Opens the peer channel: its port and its connections. Rejects with HF-PEER-002. */
export async function openPeers(options: PeerOptions): Promise<PeerLinks> {
  const links = new PeerLinks(options);
  await links.start();
  return links;
}
