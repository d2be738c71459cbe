/**
 * The member list, and the rule by which every port admits a peer: it needs a certificate of the cluster CA for the key
 * of a present member. The agent writes the list, and native/common applies the same rule in the replication engines
 * and the witness.
 */
import { createHash, type KeyObject, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface MemberLine {
  /** A `former` key was retired by a renewal. It opens no connection, but one that is open may continue. */
  readonly kind: 'server' | 'former' | 'witness';
  readonly name: string;
  /** The fingerprint of a public key, or `anyKey`. */
  readonly key: string;
}

/** Null where no agent has written a list yet. The name in a certificate is then enough. */
export type MemberList = readonly MemberLine[] | null;

/** Stands for the key of a server that has not reported it since an update from a version without the list. */
export const anyKey = '*';

/** Returns the SHA-256 of a public key in DER format, as hex. */
export function keyFingerprint(key: KeyObject): string {
  return createHash('sha256')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest('hex');
}

/** Returns the fingerprint of the key in a certificate, which is in PEM or DER format. */
export function certifiedKey(cert: string | Uint8Array): string {
  return keyFingerprint(new X509Certificate(cert).publicKey);
}

/** Returns the path of the list, which lies beside the certificate of the CA. */
export const memberListFile = (caCertFile: string): string => join(dirname(caCertFile), 'members');

/** A witness never replaces its list by one with a lower `serial`. */
export function renderMemberList(serial: number, lines: readonly MemberLine[]): string {
  const rows = lines.map(({ kind, name, key }) => `${kind} ${name} ${key}\n`);
  return `holdfast-members 1 ${serial}\n${rows.join('')}`;
}

/** Throws if the file is damaged. */
export function readMemberList(caCertFile: string): MemberList {
  const file = memberListFile(caCertFile);
  if (!existsSync(file)) return null;
  const text = readFileSync(file, 'utf8');
  if (!/^holdfast-members 1 \d+\n(.*\n)*$/.test(text)) throw new Error(`${file} is damaged`);
  const rows = text.matchAll(/^(server|former|witness) (\S+) (\S+)$/gm);
  return [...rows].map(([, kind, name, key]) => ({ kind, name, key }) as MemberLine);
}

/** Returns whether the list has this key for a member. TLS must have verified its certificate for that name. */
export function admits(list: MemberList, { kind, name, key }: MemberLine): boolean {
  if (list === null) return true;
  const own = list.filter((line) => line.kind === kind && line.name === name);
  // A witness that joined under an earlier version is listed only when it has first been seen.
  if (kind === 'witness' && own.length === 0) return true;
  return own.some((line) => line.key === key || line.key === anyKey);
}

/** A machine has answered with the certificate of a member, but for another key. */
export class UnlistedKey extends Error {
  readonly key: string;

  constructor(key: string, message = 'its key is not the one that the cluster lists for it') {
    super(message);
    this.key = key;
  }
}

/** Returns the unlisted key that has caused an error, or null if it has another cause. */
export function unlistedKeyIn(error: unknown): string | null {
  if (error instanceof UnlistedKey) return error.key;
  return error instanceof Error ? unlistedKeyIn(error.cause) : null;
}
