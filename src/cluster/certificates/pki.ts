/**
 * The keys of a cluster. `cluster init` creates one CA (EC P-256). Each node has a certificate from it, which
 * serves as both server and client certificate. The common name of the subject is the name of the node. The
 * addresses are in the alternative names for other tools; Holdfast does not use them.
 *
 * Certificates do not expire. A node is admitted because the member list has its key, which is checked at each
 * connection, and a wrong clock must never lock a server out (RFC 5280, section 4.1.2.5, gives 99991231235959Z
 * this meaning).
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  randomBytes,
  timingSafeEqual,
  webcrypto,
  X509Certificate,
} from 'node:crypto';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { Pkcs10CertificateRequest, PublicKey } from '@peculiar/x509';
import { witnessSubject } from '../../arbiter/witness.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { memberListFile } from '../../system/member-list.ts';
import type { Paths } from '../../system/paths.ts';
import { makePrivateFolder, writeDurable } from '../../system/durable.ts';

/** A certificate and its private key, both in PEM format. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** What a node needs to communicate with the others. */
export interface NodeKeys extends KeyPair {
  readonly node: string;
  /** Certificate of the cluster CA in PEM format. */
  readonly caCert: string;
  /** The first secret of the cluster: 32 random bytes that all nodes share; see clusterKeys. */
  readonly secret: Uint8Array;
  /** Present in an agent, where `cert` and `key` may change. Without it, a peer's certified name is enough. */
  readonly live?: LiveKeys;
}

/** What a key is to the server that its certificate names. Only a `listed` one opens a connection. */
export type Standing = 'listed' | 'former' | 'replaced' | 'unknown';

/** The part of the keys that changes while an agent runs; see ../keys/keyring.ts. */
export interface LiveKeys {
  readonly sessionKey: Uint8Array;
  standing(node: string, key: string): Standing;
  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void;
}

/**
 * Values derived from a secret of the cluster. `sipKey` and `clusterId` always come from its first one, because a
 * change would move clients and orphan records. The others follow each renewal.
 */
export interface ClusterKeys {
  /** HMAC-SHA256 key for heartbeats, 32 bytes. */
  readonly beatKey: Uint8Array;
  /** SipHash key for assigning clients to buckets, 16 bytes. */
  readonly sipKey: Uint8Array;
  /** 8 bytes as hex, which identify the cluster in heartbeats. */
  readonly clusterId: string;
  /** Key with which the console signs sessions, 32 bytes. */
  readonly sessionKey: Uint8Array;
}

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const notBefore = new Date('1970-01-01T00:00:00Z');
const notAfter = new Date('9999-12-31T23:59:59Z');
/** A valid request has about 500 bytes. */
const maxRequestBytes = 4096;
const nodeName = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

export const isNodeName = (name: string): boolean => nodeName.test(name);

/** Throws HF-CLUSTER-008 if the name is not valid for a node. */
export function checkNodeName(name: string): void {
  if (!isNodeName(name)) throw new HoldfastError('HF-CLUSTER-008', { name: name.slice(0, 80) });
}

/** Loads the X.509 library on demand, because that takes 180 ms and only init and join need it. */
export async function loadX509() {
  await import('reflect-metadata');
  return await import('@peculiar/x509');
}

export async function exportKey(key: webcrypto.CryptoKey): Promise<string> {
  const der = await webcrypto.subtle.exportKey('pkcs8', key);
  return pem('PRIVATE KEY', Buffer.from(der));
}

function pem(label: string, der: Buffer): string {
  const lines = der.toString('base64').match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`;
}

/** Returns a certificate in PEM format. */
export function pemOfCertificate(der: Buffer): string {
  return pem('CERTIFICATE', der);
}

export const caSubject = (cluster: string): string => `Holdfast cluster ${cluster}`;

/** Creates a new cluster CA. */
export async function makeCa(cluster: string): Promise<KeyPair> {
  const x509 = await loadX509();
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serial(),
    name: [{ CN: [caSubject(cluster)] }],
    keys,
    notBefore,
    notAfter,
    signingAlgorithm: algorithm,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key: await exportKey(keys.privateKey) };
}

/**
 * What a certificate is for. A witness's certificate gives no access to nodes, and vice versa. That of a reader is
 * only good for reading from the API; see readers.ts.
 */
export type Role = 'node' | 'witness' | 'reader';

/** No node can have a colon in its name. */
function subjectOf(name: string, role: Role): string {
  if (role === 'reader') return `reader:${name}`;
  return role === 'node' ? name : witnessSubject(name);
}

const serverAuth = '1.3.6.1.5.5.7.3.1';
const clientAuth = '1.3.6.1.5.5.7.3.2';
const documentSigning = '1.3.6.1.5.5.7.3.36';

/**
 * Returns the extended key usages. A reader must have neither of those for TLS, because before 0.4.0 they alone
 * opened the replication stream and the witness. A certificate without any would be valid for everything, so it gets one for which
 * nothing in a cluster has a use.
 */
function purposesOf(role: Role): string[] {
  return role === 'reader' ? [documentSigning] : [serverAuth, clientAuth];
}

/** Creates a private key, and a request to the CA for its certificate. */
export async function makeRequest(
  node: string,
  role: Role = 'node',
): Promise<{ key: string; request: string }> {
  const keys = await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  return { key: await exportKey(keys.privateKey), request: await requestFor(node, role, keys) };
}

/** Creates a request for another certificate with the private key that a node has. */
export async function renewRequest(node: string, key: string): Promise<string> {
  const privateKey = createPrivateKey(key);
  const pkcs8 = privateKey.export({ type: 'pkcs8', format: 'der' });
  const spki = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
  const { subtle } = crypto;
  return requestFor(node, 'node', {
    privateKey: await subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    publicKey: await subtle.importKey('spki', spki, algorithm, true, ['verify']),
  });
}

async function requestFor(
  node: string,
  role: Role,
  keys: { publicKey: CryptoKey; privateKey: CryptoKey },
): Promise<string> {
  checkNodeName(node);
  const x509 = await loadX509();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: [{ CN: [subjectOf(node, role)] }],
    keys,
    signingAlgorithm: algorithm,
  });
  return `${request.toString('pem')}\n`;
}

/**
 * Checks a certificate request: size, form, EC P-256, the signature with its own key, and that its
 * name is exactly `node`. Only the public key is taken from the request. Rejects with
 * HF-CLUSTER-007 or -008.
 */
export async function checkRequest(
  request: string,
  node: string,
  role: Role = 'node',
): Promise<Pkcs10CertificateRequest> {
  checkNodeName(node);
  const refuse = (reason: string, cause?: unknown): HoldfastError =>
    new HoldfastError('HF-CLUSTER-007', { reason }, null, cause);
  if (request.length > maxRequestBytes) throw refuse(`it exceeds ${maxRequestBytes} bytes`);
  const x509 = await loadX509();
  let parsed: Pkcs10CertificateRequest;
  let isSigned: boolean;
  try {
    parsed = new x509.Pkcs10CertificateRequest(request);
    isSigned = await parsed.verify();
  } catch (cause) {
    throw refuse('it cannot be read', cause);
  }
  const { name, namedCurve } = parsed.publicKey.algorithm as { name: string; namedCurve?: string };
  if (name !== 'ECDSA' && name !== 'ECDH') throw refuse(`its key is ${name}, not EC P-256`);
  if (namedCurve !== 'P-256') throw refuse(`its key is on ${namedCurve}, not on P-256`);
  if (!isSigned) throw refuse('its signature is not valid');
  const names = parsed.subjectName.getField('CN');
  if (names.length !== 1 || names[0] !== subjectOf(node, role)) {
    throw refuse(`its name is not that of the ${role}`);
  }
  return parsed;
}

/** Issues a certificate for a request. `addrs` contains addresses or host names. */
export async function signRequest(
  ca: KeyPair,
  request: string,
  node: string,
  addrs: readonly string[],
  role: Role = 'node',
): Promise<string> {
  const { publicKey } = await checkRequest(request, node, role);
  return issue(ca, publicKey, { node, addrs, role, formerNames: [] });
}

/**
 * Issues the certificates of a server that is renamed, for the key in its present one. `both` also has the former name,
 * for servers that do not know the new one yet. The agent does this in a process of its own (system/subprocess.ts).
 */
export async function signRenamed(order: {
  readonly ca: KeyPair;
  readonly cert: string;
  readonly from: string;
  readonly to: string;
  readonly addrs: readonly string[];
}): Promise<{ both: string; final: string }> {
  const { publicKey } = new (await loadX509()).X509Certificate(order.cert);
  const holder = { node: order.to, addrs: order.addrs, role: 'node' } as const;
  return {
    both: await issue(order.ca, publicKey, { ...holder, formerNames: [order.from] }),
    final: await issue(order.ca, publicKey, { ...holder, formerNames: [] }),
  };
}

interface Holder {
  readonly node: string;
  readonly addrs: readonly string[];
  readonly role: Role;
  readonly formerNames: readonly string[];
}

async function issue(ca: KeyPair, publicKey: PublicKey, holder: Holder): Promise<string> {
  const { node, addrs, role, formerNames } = holder;
  const x509 = await loadX509();
  const caCert = new x509.X509Certificate(ca.cert);
  const signingKey = await crypto.subtle.importKey(
    'pkcs8',
    createPrivateKey(ca.key).export({ type: 'pkcs8', format: 'der' }),
    algorithm,
    false,
    ['sign'],
  );
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: serial(),
    issuer: caCert.subjectName,
    subject: [{ CN: [subjectOf(node, role)] }],
    publicKey,
    signingKey,
    signingAlgorithm: algorithm,
    notBefore,
    notAfter,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(purposesOf(role)),
      new x509.SubjectAlternativeNameExtension([
        ...(role === 'reader' ? [] : [{ type: 'dns', value: node } as const]),
        { type: 'url', value: `holdfast:${role}:${node}` },
        ...formerNames.map((name) => ({ type: 'url', value: `holdfast:former:${name}` }) as const),
        ...addrs.map((addr) =>
          isIP(addr) === 0
            ? ({ type: 'dns', value: addr } as const)
            : ({ type: 'ip', value: addr } as const),
        ),
      ]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(caCert),
    ],
  });
  return `${cert.toString('pem')}\n`;
}

/** Issues the certificate of a reader. The agent does this in a process of its own (system/subprocess.ts). */
export function signReader(order: {
  readonly ca: KeyPair;
  readonly name: string;
  readonly request: string;
}): Promise<string> {
  return signRequest(order.ca, order.request, order.name, [], 'reader');
}

/** Issues certificates for public keys in PEM format. The agent does this in a process of its own. */
export async function signKeys(order: {
  readonly ca: KeyPair;
  readonly keys: readonly {
    readonly kind: 'server' | 'witness';
    readonly name: string;
    readonly addrs: readonly string[];
    readonly key: string;
  }[];
}): Promise<string[]> {
  const x509 = await loadX509();
  const certs = order.keys.map(({ kind, name, addrs, key }) => {
    const role = kind === 'server' ? 'node' : kind;
    return issue(order.ca, new x509.PublicKey(key), { node: name, addrs, role, formerNames: [] });
  });
  return Promise.all(certs);
}

/** Returns a random positive serial number of 127 bits as hex. */
export function serial(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}

/** Returns the SHA-256 of a certificate in DER format. A join token contains that of the CA. */
export function fingerprint(cert: string | Uint8Array): Buffer {
  const der = typeof cert === 'string' ? new X509Certificate(cert).raw : cert;
  return createHash('sha256').update(der).digest();
}

/** Derives keys from the cluster secret, with HKDF-SHA256 and a separate label for each. */
export function clusterKeys(secret: Uint8Array): ClusterKeys {
  const derive = (label: string, length: number): Buffer =>
    Buffer.from(hkdfSync('sha256', secret, '', `holdfast v1 ${label}`, length));
  return {
    beatKey: derive('heartbeat hmac', 32),
    sipKey: derive('bucket siphash', 16),
    clusterId: derive('cluster id', 8).toString('hex'),
    sessionKey: derive('console session hmac', 32),
  };
}

/** Returns the paths of the keys. Only nodes that may admit servers have the CA's private key. */
export function keyFiles(paths: Paths) {
  return {
    caCert: join(paths.pki, 'ca.crt'),
    caKey: join(paths.pki, 'ca.key'),
    cert: join(paths.pki, 'node.crt'),
    key: join(paths.pki, 'node.key'),
    secret: join(paths.pki, 'cluster.secret'),
    tokens: join(paths.pki, 'tokens'),
    members: join(paths.pki, 'members.json'),
    newCert: join(paths.pki, 'node.crt.new'),
    newKey: join(paths.pki, 'node.key.new'),
  };
}

/** Writes a node's keys durably, including the CA's key if it is given. */
export function writeKeys(paths: Paths, keys: NodeKeys, caKey: string | null): void {
  const files = keyFiles(paths);
  makePrivateFolder(paths.pki);
  // These would be left from an earlier membership.
  for (const file of [files.members, memberListFile(files.caCert), files.newCert, files.newKey]) {
    rmSync(file, { force: true });
  }
  writeDurable(files.caCert, keys.caCert);
  writeDurable(files.key, keys.key);
  writeDurable(files.cert, keys.cert);
  writeDurable(files.secret, `${Buffer.from(keys.secret).toString('hex')}\n`);
  if (caKey !== null) writeDurable(files.caKey, caKey);
}

function readPrivate(file: string): string {
  try {
    const { mode } = statSync(file);
    if ((mode & 0o077) !== 0) {
      throw new Error(`others may read it (mode ${(mode & 0o777).toString(8)})`);
    }
    return readFileSync(file, 'utf8');
  } catch (cause) {
    throw new HoldfastError('HF-CLUSTER-014', { file, reason: messageOf(cause) }, null, cause);
  }
}

/** Reads this node's keys and checks that they match. Throws HF-CLUSTER-014. */
export function loadKeys(paths: Paths): NodeKeys {
  const files = keyFiles(paths);
  const [caCert, cert, key] = [
    readPrivate(files.caCert),
    readPrivate(files.cert),
    readPrivate(files.key),
  ];
  // Decoding ends with the first line. ../keys/files.ts reads the second one.
  const secret = Buffer.from(readPrivate(files.secret).trim(), 'hex');
  const bad = (file: string, reason: string, cause?: unknown): HoldfastError =>
    new HoldfastError('HF-CLUSTER-014', { file, reason }, null, cause);
  if (secret.length !== 32) throw bad(files.secret, 'it does not hold 32 bytes');
  let node: string | null;
  try {
    node = checkPair({ cert, key }, caCert);
  } catch (cause) {
    throw bad(files.cert, messageOf(cause), cause);
  }
  return { node, caCert, cert, key, secret };
}

/**
 * Returns the node name in a certificate, after checking that it belongs to this CA and this key.
 * Throws if it does not.
 */
export function checkPair(pair: KeyPair, caCert: string): string {
  const cert = new X509Certificate(pair.cert);
  const ca = new X509Certificate(caCert);
  if (!cert.checkIssued(ca) || !cert.verify(ca.publicKey)) {
    throw new Error('it was not issued by the CA of the cluster');
  }
  if (!cert.checkPrivateKey(createPrivateKey(pair.key))) {
    throw new Error('it does not belong to the private key');
  }
  const name = /^CN=(.+)$/m.exec(cert.subject)?.[1];
  if (name === undefined) throw new Error('it names no node');
  return name;
}

/** Returns the CA's key pair if this node has it, otherwise null. */
export function loadCa(paths: Paths): KeyPair | null {
  const files = keyFiles(paths);
  if (statSync(files.caKey, { throwIfNoEntry: false }) === undefined) return null;
  return { cert: readPrivate(files.caCert), key: readPrivate(files.caKey) };
}

/** Compares fingerprints in constant time, which does not reveal where they differ. */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}
