import { randomBytes } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import { isIPv6 } from 'node:net';
import { errnoOf } from '../system/durable.ts';
import { loadBound } from '../native/bound.ts';

/*
 * ICMP echo through the `raw-socket` package. The package must be loaded on the main thread only.
 * Its checksum function reads beyond the end of a view, so checksums are calculated here. Its
 * sockets keep the event loop alive, so a socket is open only while a reply is awaited.
 */

interface RawSocket extends EventEmitter {
  send(
    buffer: Buffer,
    offset: number,
    length: number,
    address: string,
    done: (error: Error | null) => void,
  ): void;
  setOption(level: number, option: number, value: Buffer, length: number): void;
  close(): void;
}

interface RawModule {
  createSocket(options: { protocol: number; addressFamily: number }): RawSocket;
  readonly AddressFamily: { readonly IPv4: number; readonly IPv6: number };
}

type Family = 4 | 6;

interface Wire {
  readonly protocol: number;
  readonly request: number;
  readonly reply: number;
  /** The socket option that makes the kernel pass only one ICMP type, and its value. */
  readonly filter: { readonly level: number; readonly option: number; readonly value: Buffer };
}

/**
 * Types from RFC 792 and RFC 4443. The filters are those of linux/icmp.h and linux/icmpv6.h, where
 * a set bit blocks a type.
 */
const wires: Readonly<Record<Family, Wire>> = {
  4: { protocol: 1, request: 8, reply: 0, filter: { level: 255, option: 1, value: allBut(0, 4) } },
  6: {
    protocol: 58,
    request: 128,
    reply: 129,
    filter: { level: 58, option: 1, value: allBut(129, 32) },
  },
};
const headerBytes = 8;
const nonceBytes = 16;
/**
 * A check sends one ping every few seconds, so more pings than this at a time are a bug in the
 * caller.
 */
const maxWaiting = 4096;

interface Waiting {
  readonly nonce: Buffer;
  readonly resolve: (why: string | null) => void;
}

/** Sends echo requests and matches the replies. The process has one instance. */
export class Pinger {
  readonly #waiting: Readonly<Record<Family, Map<number, Waiting>>> = {
    4: new Map(),
    6: new Map(),
  };
  readonly #sockets: Record<Family, RawSocket | null> = { 4: null, 6: null };
  readonly #id = process.pid & 0xffff;
  #sequence = 0;

  /**
   * Returns null if the address answers before the signal aborts, otherwise the reason. Never
   * rejects. The IP packet is padded to `packetBytes`.
   */
  ping(addr: string, signal: AbortSignal, packetBytes = 0): Promise<string | null> {
    const family: Family = isIPv6(addr) ? 6 : 4;
    const waiting = this.#waiting[family];
    return new Promise((resolve) => {
      if (waiting.size >= maxWaiting) return resolve('too many pings are under way');
      if (signal.aborted) return resolve('given up');
      const sequence = this.#nextSequence(waiting);
      const onAbort = (): void => finish(`${addr} does not answer`);
      const finish = (why: string | null): void => {
        if (!waiting.delete(sequence)) return;
        signal.removeEventListener('abort', onAbort);
        if (waiting.size === 0) this.#close(family);
        resolve(why);
      };
      const nonce = randomBytes(nonceBytes);
      waiting.set(sequence, { nonce, resolve: finish });
      signal.addEventListener('abort', onAbort, { once: true });
      try {
        const frame = this.#request(family, sequence, nonce, packetBytes);
        this.#open(family).send(frame, 0, frame.length, addr, (error) => {
          if (error !== null) finish(`cannot send to ${addr}: ${error.message}`);
        });
      } catch (error) {
        finish(`ping is not possible: ${errnoOf(error)}`);
      }
    });
  }

  #nextSequence(waiting: ReadonlyMap<number, Waiting>): number {
    do this.#sequence = (this.#sequence + 1) & 0xffff;
    while (waiting.has(this.#sequence));
    return this.#sequence;
  }

  #open(family: Family): RawSocket {
    const open = this.#sockets[family];
    if (open !== null) return open;
    const raw = loadBound('raw-socket') as RawModule;
    const { protocol, filter } = wires[family];
    const addressFamily = family === 6 ? raw.AddressFamily.IPv6 : raw.AddressFamily.IPv4;
    const socket = raw.createSocket({ protocol, addressFamily });
    this.#sockets[family] = socket;
    socket.setOption(filter.level, filter.option, filter.value, filter.value.length);
    socket.on('message', (packet: Buffer) => this.#receive(family, packet));
    socket.on('error', (error: Error) => {
      // The package closes a socket after an error.
      if (this.#sockets[family] === socket) this.#sockets[family] = null;
      const why = `ping is not possible: ${error.message}`;
      for (const one of this.#waiting[family].values()) one.resolve(why);
    });
    return socket;
  }

  #close(family: Family): void {
    this.#sockets[family]?.close();
    this.#sockets[family] = null;
  }

  #request(family: Family, sequence: number, nonce: Buffer, packetBytes: number): Buffer {
    const ipHeaderBytes = family === 4 ? 20 : 40;
    const frame = Buffer.alloc(Math.max(headerBytes + nonceBytes, packetBytes - ipHeaderBytes));
    frame.writeUInt8(wires[family].request, 0);
    frame.writeUInt16BE(this.#id, 4);
    frame.writeUInt16BE(sequence, 6);
    nonce.copy(frame, headerBytes);
    // On raw sockets the kernel fills in the checksum of ICMPv6 (RFC 3542, 3.1), but not that of
    // ICMP.
    if (family === 4) frame.writeUInt16BE(internetChecksum(frame), 2);
    return frame;
  }

  #receive(family: Family, packet: Buffer): void {
    const reply = readEchoReply(family, packet);
    if (reply?.id !== this.#id) return;
    const waiting = this.#waiting[family].get(reply.sequence);
    // Only a host that received the request knows the nonce, so the source address needs no check.
    if (waiting?.nonce.equals(reply.nonce) === true) waiting.resolve(null);
  }
}

/** Returns null for any other packet. */
export function readEchoReply(
  family: Family,
  packet: Buffer,
): { id: number; sequence: number; nonce: Buffer } | null {
  // IPv4 raw sockets deliver the IP header too; IPv6 ones do not.
  const icmp = packet.subarray(family === 4 ? ((packet[0] ?? 0) & 0x0f) * 4 : 0);
  const nonce = icmp.subarray(headerBytes, headerBytes + nonceBytes);
  if (nonce.length < nonceBytes || icmp[0] !== wires[family].reply) return null;
  return { id: icmp.readUInt16BE(4), sequence: icmp.readUInt16BE(6), nonce };
}

/** Calculates the checksum of RFC 1071. */
export function internetChecksum(bytes: Uint8Array): number {
  let sum = 0;
  for (let i = 0; i < bytes.length; i += 2) {
    sum += ((bytes[i] ?? 0) << 8) | (bytes[i + 1] ?? 0);
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}

/**
 * Returns a mask with all bits set except one. It consists of 32-bit words in host order, which is
 * little endian on all supported platforms.
 */
function allBut(type: number, bytes: number): Buffer {
  const mask = Buffer.alloc(bytes, 0xff);
  const at = type >> 3;
  mask.writeUInt8(0xff & ~(1 << (type & 7)), at);
  return mask;
}
