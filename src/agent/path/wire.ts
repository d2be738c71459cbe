/** Asks questions on one network card, in raw frames, for the duration of one probe. */
import { randomBytes } from 'node:crypto';
import { parseAddress } from '../../config/values.ts';
import { type FrameSocket, openFrames } from '../../native/frames.ts';
import type { LinkDevice } from '../../native/link.ts';
import {
  echoRequest,
  macBytes,
  macText,
  neighbourRequest,
  type Packet,
  parseFrame,
  type Station,
} from './packets.ts';

/** A frame is sent this often, with this pause, before its answer counts as missing. */
const tries = 3;
export const againMs = 350;
/** A flood of frames ends the probe, so that it cannot keep the agent busy. */
const framesMax = 5000;

export const ipBytes = (addr: string): Buffer => Buffer.from(parseAddress(addr)?.bytes ?? []);

export class Wire {
  /** This server on that card. */
  readonly own: Station;
  readonly #socket: FrameSocket;
  readonly #listeners = new Set<(packet: Packet) => void>();
  #frames = 0;

  /** Throws HF-NATIVE-020. */
  constructor(device: LinkDevice, addr: string, needsPort: boolean) {
    this.own = { mac: macBytes(device.mac), ip: ipBytes(addr) };
    const version = this.own.ip.length === 4 ? 4 : 6;
    this.#socket = openFrames(device, (one) => this.#take(one), needsPort ? version : undefined);
  }

  get port(): number {
    return this.#socket.port;
  }

  /** If true, a missing answer proves nothing. */
  get isFlooded(): boolean {
    return this.#frames > framesMax;
  }

  send(frame: Buffer): void {
    this.#socket.send(frame);
  }

  /** Returns a function that ends the listening. */
  listen(listener: (packet: Packet) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Repeats a frame until `match` makes something of a packet. Resolves to that, or to null. */
  ask<T>(frame: Buffer, match: (packet: Packet) => T | null): Promise<T | null> {
    return new Promise((resolve) => {
      let sent = 1;
      const end = (answer: T | null): void => {
        clearInterval(timer);
        stop();
        resolve(answer);
      };
      // An agent that has stalled reads what has arrived before it gives up.
      const again = () => (sent++ < tries ? this.send(frame) : setImmediate(end, null));
      const timer = setInterval(again, againMs);
      const stop = this.listen((packet) => {
        const answer = match(packet);
        if (answer !== null) end(answer);
      });
      this.send(frame);
    });
  }

  /** Resolves to the first MAC address that answers for an address. */
  resolve(ip: Buffer, tag = 0): Promise<Buffer | null> {
    return this.ask(neighbourRequest(this.own, ip, tag), (packet) =>
      packet.kind === 'neighbour' && packet.from.equals(ip) ? packet.mac : null,
    );
  }

  /** Resolves to whether a request that is sent only to `to` is answered by one of these cards. */
  async delivers(to: Station, tag: number, cards: readonly string[]): Promise<boolean> {
    const reply = await this.ask(neighbourRequest(this.own, to.ip, tag, to.mac), (packet) => {
      if (packet.kind !== 'neighbour' || !packet.from.equals(to.ip)) return null;
      return cards.includes(macText(packet.fromMac)) ? packet : null;
    });
    return reply !== null;
  }

  /** A switch floods a reply for an unknown MAC address, so only one for `macs` counts, if given. */
  async ping(from: Station, to: Station, tag: number, macs?: readonly string[]): Promise<boolean> {
    const data = randomBytes(8);
    const reply = await this.ask(echoRequest(from, to, tag, data), (packet) => {
      if (packet.kind !== 'echo' || !packet.data.equals(data)) return null;
      return (macs?.includes(macText(packet.toMac)) ?? true) ? packet : null;
    });
    return reply !== null;
  }

  close(): void {
    this.#socket.close();
  }

  #take(frame: Buffer): void {
    if (++this.#frames > framesMax) return this.close();
    const packet = parseFrame(frame);
    if (packet !== null) for (const listener of this.#listeners) listener(packet);
  }
}
