/** How a server connects to its witness: with which keys, and whom it accepts there. */
import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { connect, createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import { admits, certifiedKey, readMemberList, UnlistedKey } from '../system/member-list.ts';
import type { RegisterPorts } from './register.ts';

/**
 * How long the witness's machine may take to accept a connection. After that, the time limit of a question applies
 * to the rest. Linux repeats the request after 1 and 3 s. Beyond that, a new attempt reaches a returning machine
 * sooner.
 */
const connectMs = 3100;

/**
 * The common name in the certificate of a witness. No node can have it: names of nodes have no colon.
 */
export const witnessSubject = (name: string): string => `witness:${name}`;

export interface WitnessOptions
  extends Pick<RegisterPorts, 'clusterId' | 'keyFiles' | 'timeLimitMs'> {
  readonly name: string;
  readonly addr: string;
  readonly port: number;
}

export const witnessText = ({ name, addr, port }: WitnessOptions): string =>
  `witness ${name} (${isIPv6(addr) ? `[${addr}]` : addr}:${port})`;

/** The messages of OpenSSL if one of the two sides does not know the other's cluster. */
const foreign =
  /unrecognized name|unknown ca|self-signed certificate|unable to verify|unable to get .*issuer/;

export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  // `reason` is OpenSSL's text for an alert. The message also names source files of OpenSSL.
  const { reason } = error as { readonly reason?: unknown };
  const text = typeof reason === 'string' ? reason : error.message;
  return foreign.test(text) ? `it is not a witness of this cluster (${text})` : text;
}

/** This server's certificate, and the context that presents it. */
export interface OwnKeys {
  readonly cert: string;
  readonly context: SecureContext;
}

/**
 * Returns the present keys. That is `previous` itself if the certificate is the same, or if the files cannot be used,
 * as in the moment when a renewal has replaced only one of them.
 */
export function ownKeys({ keyFiles }: WitnessOptions, previous: OwnKeys | null = null): OwnKeys {
  try {
    const cert = readFileSync(keyFiles.cert, 'utf8');
    if (cert === previous?.cert) return previous;
    const [key, ca] = [readFileSync(keyFiles.key), readFileSync(keyFiles.caCert)];
    return { cert, context: createSecureContext({ cert, key, ca, minVersion: 'TLSv1.3' }) };
  } catch (error) {
    if (previous === null) throw error;
    return previous;
  }
}

/** Returns why the present member list does not admit a witness with this key, or null if it does. */
export function whyNotAdmitted({ name, keyFiles }: WitnessOptions, key: string): string | null {
  try {
    if (admits(readMemberList(keyFiles.caCert), { kind: 'witness', name, key })) return null;
    return 'its key is not the one that the cluster lists for this witness';
  } catch (error) {
    return `the member list cannot be read: ${reasonOf(error)}`;
  }
}

/** Begins to connect. Either `onOpen` is called with the witness's key in time, or the socket emits an error. */
export function dialWitness(
  options: WitnessOptions,
  own: OwnKeys,
  onOpen: (key: string) => void,
): TLSSocket {
  const { name, addr, port, clusterId, timeLimitMs } = options;
  let key = '';
  const socket = connect({
    host: addr,
    port,
    servername: clusterId,
    secureContext: own.context,
    checkServerIdentity: (_host, { subject, raw }) => {
      if (subject.CN !== witnessSubject(name))
        return new Error(`${String(subject.CN)} answered there`);
      key = certifiedKey(raw);
      const why = whyNotAdmitted(options, key);
      return why === null ? undefined : new UnlistedKey(key, why);
    },
  });
  socket.setNoDelay(true);
  socket.setKeepAlive(true, 5000);
  const within = (ms: number) =>
    setTimeout(() => socket.destroy(new Error(`no connection within ${ms} ms`)), ms).unref();
  let timer = within(Math.min(connectMs, timeLimitMs));
  socket.on('connect', () => {
    clearTimeout(timer);
    timer = within(timeLimitMs);
  });
  socket.on('secureConnect', () => {
    clearTimeout(timer);
    onOpen(key);
  });
  socket.on('close', () => clearTimeout(timer));
  return socket;
}
