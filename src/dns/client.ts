/** Puts signed requests to one DNS server, over TCP, and returns only answers that it has signed. */
import { randomInt } from 'node:crypto';
import { connect } from 'node:net';
import { HoldfastError } from '../errors.ts';
import type { TsigKey } from './key.ts';
import type { DnsRules } from './rules.ts';
import { flawOf, sign } from './tsig.ts';
import { number, readReply, type Reply, type Request, writeRequest } from './wire.ts';

export interface DnsServer {
  readonly addr: string;
  readonly port: number;
  readonly key: TsigKey;
  readonly timeoutMs: number;
  /** Nothing is sent once this has aborted. */
  readonly signal: AbortSignal;
  readonly rules: DnsRules;
}

const nowS = (): number => Math.floor(Date.now() / 1000);

/** Rejects with HF-DNS-002, -003 or -004. */
export async function ask(to: DnsServer, request: Request): Promise<Reply> {
  const { addr: server, key } = to;
  const id = randomInt(0x10000);
  const { message, mac } = sign(writeRequest(id, request), key, nowS());
  const bytes = await exchange(to, message).catch((error: NodeJS.ErrnoException) => {
    const reason = reasons[error.code ?? ''] ?? error.message;
    throw new HoldfastError('HF-DNS-002', { server, reason });
  });
  const untrusted = (reason: string): Error => new HoldfastError('HF-DNS-004', { server, reason });
  try {
    const reply = readReply(bytes);
    if (!reply.isReply || reply.id !== id) throw untrusted('it does not belong to the request');
    const flaw = to.rules.answersAreVerified ? flawOf(bytes, reply, key, mac, nowS()) : null;
    if (flaw === null) return reply;
    if (flaw.kind === 'untrusted') throw untrusted(flaw.reason);
    throw new HoldfastError('HF-DNS-003', { server, key: key.name, reason: flaw.reason });
  } catch (error) {
    throw error instanceof RangeError ? untrusted(error.message) : error;
  }
}

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'it refuses the connection',
  ECONNRESET: 'it has reset the connection',
  EHOSTUNREACH: 'it cannot be reached',
  ENETUNREACH: 'there is no route to it',
};

/** Sends one message and returns the first one that comes back. */
async function exchange(to: DnsServer, message: Buffer): Promise<Buffer> {
  const { addr: host, port, timeoutMs, signal } = to;
  signal.throwIfAborted();
  const framed = Buffer.concat([number(message.length, 2), message]);
  const socket = connect({ host, port, noDelay: true });
  const end = (why: string): void => void socket.destroy(new Error(why));
  const onAbort = (): void => end('the request was withdrawn');
  const timer = setTimeout(() => end(`it has been silent for ${timeoutMs / 1000} s`), timeoutMs);
  signal.addEventListener('abort', onAbort);
  try {
    return await new Promise<Buffer>((resolve, reject) => {
      let received = Buffer.alloc(0);
      socket.on('error', reject);
      socket.on('close', () => reject(new Error('it has closed the connection')));
      socket.on('data', (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]);
        const length = received.length < 2 ? Infinity : 2 + received.readUInt16BE(0);
        if (received.length >= length) resolve(received.subarray(2, length));
      });
      socket.write(framed);
    });
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', onAbort);
    socket.destroy();
  }
}
