/**
 * The certificate of the console. All servers use the same one, so that a browser which has accepted it once
 * accepts every server. docs/decisions/the-console-has-its-own-certificate.md explains why the CA of the cluster
 * does not sign it.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import { join } from 'node:path';
import { inSubprocess } from '../../system/subprocess.ts';
import { consoleOf } from '../../config/console.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { ConsoleCertificate } from '../../contract/answers/users.ts';
import type { KeyPair } from '../certificates/pki.ts';
import type { signCertificate } from './self-signed.ts';

/** The certificate is renewed this long before it expires. */
const renewMs = 30 * 24 * 3600_000;
const limitMs = 60_000;

/** Returns the names and addresses at which browsers reach the console. */
export function consoleHosts(cluster: ClusterConfig): readonly string[] {
  const { publicUrl } = consoleOf(cluster);
  const own = publicUrl === null ? [] : [new URL(publicUrl).hostname.replace(/^\[|\]$/g, '')];
  const addrs = cluster.lans.flatMap(({ nodes }) => nodes.map(({ addr }) => addr));
  return [...new Set([...own, ...cluster.nodes.map(({ name }) => name), ...addrs])];
}

/**
 * Creates a key on the curve P-256, and a certificate that it signs itself. Loading the library alone takes longer than
 * the lease of a fast mirror, so another process does it.
 */
export function makeConsoleCertificate(hosts: readonly string[], nowMs: number): Promise<KeyPair> {
  return inSubprocess<typeof signCertificate>('certificate', { hosts, nowMs }, limitMs);
}

/** Returns whether a browser refuses the certificate because a server made it while its clock was ahead. */
export function beginsLater(cert: string, nowMs: number): boolean {
  return Date.parse(new X509Certificate(cert).validFrom) > nowMs;
}

/** Returns whether the certificate should be replaced, because it expires soon. */
export function expiresSoon(cert: string, nowMs: number): boolean {
  return Date.parse(new X509Certificate(cert).validTo) - renewMs < nowMs;
}

/** Describes a certificate in PEM format, or the one that does not exist yet if it is null. */
export function describe(
  pem: string | null,
  isOperators: boolean,
  hosts: readonly string[],
): ConsoleCertificate {
  const from = isOperators ? 'operator' : 'own';
  if (pem === null) return { fingerprint: '', from, expiresWallMs: 0, missing: [], pem: '' };
  const cert = new X509Certificate(pem);
  const has = (host: string): boolean =>
    (isIP(host) === 0 ? cert.checkHost(host) : cert.checkIP(host)) !== undefined;
  return {
    fingerprint: cert.fingerprint256,
    from,
    expiresWallMs: Date.parse(cert.validTo),
    missing: hosts.filter((host) => !has(host)),
    pem,
  };
}

/**
 * Returns the certificate and key that the operator has stored in this folder, or null if there are
 * none. Throws HF-PEOPLE-007 if they cannot be used.
 */
export function operatorsCertificate(folder: string): KeyPair | null {
  const [cert, key] = [readOr(join(folder, 'cert.pem')), readOr(join(folder, 'key.pem'))];
  if (cert === null && key === null) return null;
  const refuse = (reason: string, cause?: unknown): HoldfastError =>
    new HoldfastError('HF-PEOPLE-007', { folder, reason }, null, cause);
  if (cert === null || key === null) {
    throw refuse(`${cert === null ? 'cert.pem' : 'key.pem'} is missing`);
  }
  try {
    if (new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
      // Also looks at the other certificates of the file.
      createSecureContext({ cert, key });
      return { cert, key };
    }
  } catch (cause) {
    throw refuse(messageOf(cause), cause);
  }
  throw refuse('the certificate does not belong to the key');
}

function readOr(file: string): string | null {
  try {
    return readFileSync(file, 'utf8');
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return null;
    const reason = messageOf(cause);
    throw new HoldfastError('HF-PEOPLE-007', { folder: file, reason }, null, cause);
  }
}
