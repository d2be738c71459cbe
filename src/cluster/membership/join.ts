/**
 * `cluster init` and `cluster join`, which the command line runs on a server that does not belong to a cluster
 * yet.
 */
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { existsSync, rmSync } from 'node:fs';
import { isIP } from 'node:net';
import { connect, type DetailedPeerCertificate, type TLSSocket } from 'node:tls';
import { parseClusterConfig, renderClusterXml } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import { exchange } from '../../client/client.ts';
import { joinLine } from './service.ts';
import { apiPort, hostPort } from '../transport/dial.ts';
import { makePrivateFolder, writeDurable } from '../../system/durable.ts';
import { JoinAnswer, type JoinRequest } from './node-allocation.ts';
import {
  checkNodeName,
  checkPair,
  fingerprint,
  keyFiles,
  makeCa,
  makeRequest,
  type NodeKeys,
  pemOfCertificate,
  sameBytes,
  signRequest,
  writeKeys,
} from '../certificates/pki.ts';
import { writeKeyState } from '../keys/files.ts';
import { parseToken, TokenStore, tokenTtlMs } from './join-token.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';

/** An address of this server on one network of the cluster. */
export interface LanAddress {
  readonly name: string;
  readonly addr: string;
}

export interface InitOptions {
  /** Appears only in the CA certificate. */
  readonly name?: string;
  readonly node: string;
  /** The first one becomes the command network. If empty, this server's only address is used. */
  readonly lans: readonly LanAddress[];
  readonly paths: Paths;
  /** Port of the API, for the join command. */
  readonly port?: number;
}

export interface InitResult {
  readonly clusterXml: string;
  readonly caFingerprint: string;
  readonly token: string;
  readonly joinLine: string;
}

/**
 * Creates a cluster that consists of this server: CA, keys, cluster.xml and a first join token. No
 * agent is needed. Rejects with HF-CLUSTER-001 if there is already a cluster. cluster.xml is
 * written last, so an earlier crash leaves no cluster behind.
 */
export async function clusterInit(options: InitOptions): Promise<InitResult> {
  const { node, paths } = options;
  refuseExisting(paths);
  checkNodeName(node);
  const lans = options.lans.length > 0 ? options.lans : [{ name: 'default', addr: onlyAddress() }];
  const clusterXml = renderClusterXml({
    nodes: [{ id: 0, name: node }],
    lans: lans.map(({ name, addr }, index) => ({
      name,
      command: index === 0,
      nodes: [{ node: 0, addr, laddr: addr }],
    })),
  });
  const config = accepted(clusterXml);
  const ca = await makeCa(options.name ?? node);
  const { key, request } = await makeRequest(node);
  const addrs = [...new Set(lans.map((lan) => lan.addr))];
  const cert = await signRequest(ca, request, node, addrs);
  const keys: NodeKeys = { node, caCert: ca.cert, cert, key, secret: randomBytes(32) };
  writeKeys(paths, keys, ca.key);
  const tokens = new TokenStore(keyFiles(paths).tokens, node);
  const token = tokens.issue(fingerprint(ca.cert), tokenTtlMs, null);
  makePrivateFolder(paths.etc);
  // This file belongs to a cluster that this server was in before. Its ids mean nothing here.
  rmSync(paths.formerClusterXml, { force: true });
  writeDurable(paths.clusterXml, clusterXml, 0o644);
  return {
    clusterXml,
    caFingerprint: fingerprint(ca.cert).toString('hex'),
    token,
    joinLine: joinLine(config, node, options.port ?? apiPort, token),
  };
}

export interface JoinOptions {
  /** `ADDR`, `ADDR:PORT` or `[ADDR]:PORT` of a server in the cluster. */
  readonly addr: string;
  readonly token: string;
  readonly node: string;
  /** Addresses on networks for which the subnet does not determine the address. */
  readonly lans?: readonly LanAddress[];
  /** The networks that the server should be on; all by default. */
  readonly on?: readonly string[];
  readonly paths: Paths;
}

export interface JoinResult {
  readonly node: string;
  readonly nodes: readonly string[];
  /** The networks that the server has been added to. */
  readonly lans: readonly string[];
  /** Nodes that were away. They learn of this one when they return. */
  readonly pending: readonly string[];
}

/**
 * Makes this server a node of the cluster that issued the token. The private key is created here
 * and never leaves this server. Nothing, not even the token, is sent until the other server has
 * proved that it belongs to that cluster. No agent is needed here. Rejects with HF-CLUSTER-001,
 * -003, -006, -016, -017, or an error from the other server.
 */
export async function clusterJoin(options: JoinOptions): Promise<JoinResult> {
  const { node, paths, token } = options;
  refuseExisting(paths);
  checkNodeName(node);
  const { caFingerprint } = parseToken(token);
  const { host, port } = splitAddr(options.addr);
  const where = hostPort(host, port);
  const caCert = await fetchCa(host, port, caFingerprint);
  const { key, request } = await makeRequest(node);
  const body: JoinRequest = {
    token,
    node,
    request,
    lans: [...(options.lans ?? [])],
    addrs: ownAddresses(),
    // Clusters of older versions do not support this field.
    ...(options.on === undefined ? {} : { on: [...options.on] }),
  };
  const bytes = await exchange(
    { dial: () => open(host, port, caCert), where },
    { method: 'POST', path: '/api/v1/cluster/join', json: body, timeoutMs: joinTimeoutMs },
  );
  const bad = (reason: string, cause?: unknown): HoldfastError =>
    new HoldfastError('HF-CLUSTER-017', { addr: where, reason }, null, cause);
  let keys: NodeKeys;
  let answer: JoinAnswer;
  try {
    answer = JoinAnswer.parse(JSON.parse(bytes.toString('utf8')));
    const { cert } = answer;
    if (checkPair({ cert, key }, caCert) !== node)
      throw new Error('the certificate belongs to another server');
    keys = { node, caCert, cert, key, secret: Buffer.from(answer.secret, 'hex') };
  } catch (cause) {
    throw bad(messageOf(cause), cause);
  }
  const config = accepted(answer.clusterXml);
  const id = config.nodes.find((at) => at.name === node)?.id;
  if (id === undefined) throw bad('cluster.xml lacks this server');
  writeKeys(paths, keys, null);
  if (answer.keys !== undefined) {
    await writeKeyState(paths, { state: answer.keys, ids: config.nodes.map((at) => at.id) });
  }
  rmSync(paths.formerClusterXml, { force: true });
  writeDurable(paths.clusterXml, answer.clusterXml, 0o644);
  const lans = config.lans.filter(({ nodes }) => nodes.some((at) => at.node === id));
  return {
    node,
    nodes: config.nodes.map((at) => at.name),
    lans: lans.map(({ name }) => name),
    pending: answer.pending,
  };
}

/**
 * The issuing node informs all others before it answers, and each one that is away delays it by a
 * few seconds.
 */
const joinTimeoutMs = 60_000;
const connectTimeoutMs = 5000;

function refuseExisting(paths: Paths): void {
  if (existsSync(paths.clusterXml)) {
    throw new HoldfastError('HF-CLUSTER-001', { file: paths.clusterXml });
  }
}

function accepted(xml: string): ClusterConfig {
  const { config, errors } = parseClusterConfig(xml);
  if (errors[0] !== undefined) throw errors[0];
  if (config === null) throw new HoldfastError('HF-CLUSTER-012', { reason: 'no configuration' });
  return config;
}

/** Splits `a`, `a:1`, `[v6]:1` or a bare IPv6 address. */
function splitAddr(text: string): { readonly host: string; readonly port: number } {
  if (isIP(text) !== 0) return { host: text, port: apiPort };
  const parts = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text);
  const host = parts?.[1] ?? parts?.[2];
  const port = parts?.[3] === undefined ? apiPort : Number(parts[3]);
  if (host === undefined || port < 1 || port > 65535) {
    throw new HoldfastError('HF-CLUSTER-016', {
      addr: text,
      reason: 'it does not have the form ADDR:PORT',
    });
  }
  return { host, port };
}

/** Opens a TLS connection. Without a CA, the other side is not authenticated. */
function open(host: string, port: number, caCert: string | null): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      host,
      port,
      minVersion: 'TLSv1.3',
      rejectUnauthorized: caCert !== null,
      // Any node of that cluster may answer, because only its CA issues such certificates.
      checkServerIdentity: () => undefined,
      ...(caCert === null ? {} : { ca: caCert }),
    });
    const timer = setTimeout(
      () => socket.destroy(new Error(`no answer within ${connectTimeoutMs} ms`)),
      connectTimeoutMs,
    );
    socket.once('error', (cause) => {
      clearTimeout(timer);
      const values = { addr: hostPort(host, port), reason: cause.message };
      reject(new HoldfastError('HF-CLUSTER-016', values, null, cause));
    });
    socket.once('secureConnect', () => {
      clearTimeout(timer);
      socket.removeAllListeners('error');
      resolve(socket);
    });
  });
}

/**
 * Gets the CA certificate that a server presents, and compares it with the token. This is only a
 * first check: the request itself uses a second connection, on which TLS verifies the server with
 * this CA.
 */
async function fetchCa(host: string, port: number, expected: Uint8Array): Promise<string> {
  const socket = await open(host, port, null);
  socket.on('error', () => undefined);
  const leaf = socket.getPeerCertificate(true);
  socket.destroy();
  let cert: DetailedPeerCertificate | undefined = leaf;
  for (let depth = 0; cert?.raw !== undefined && depth < 4; depth += 1) {
    if (sameBytes(fingerprint(cert.raw), expected)) return pemOfCertificate(cert.raw);
    cert = cert.issuerCertificate === cert ? undefined : cert.issuerCertificate;
  }
  throw new HoldfastError('HF-CLUSTER-006', { addr: hostPort(host, port) });
}

/** Returns this server's addresses that others can use, with their prefix lengths. */
export function ownAddresses(): { addr: string; prefix: number }[] {
  return Object.values(ownInterfaces())
    .flatMap((list) => list ?? [])
    .filter(({ internal, address }) => !internal && !address.toLowerCase().startsWith('fe80:'))
    .map(({ address, cidr }) => ({ addr: address, prefix: Number(cidr?.split('/')[1] ?? 0) }))
    .filter(({ prefix }) => prefix > 0)
    .slice(0, 64);
}

/**
 * Returns HF-CLUSTER-026 for each address that this server does not have. It may be a typing error,
 * or its network may appear later.
 */
export async function missingAddresses(
  lans: readonly LanAddress[],
): Promise<readonly HoldfastError[]> {
  const found = await Promise.all(
    lans.map(async ({ name, addr }) =>
      (await isOwn(addr)) ? [] : [new HoldfastError('HF-CLUSTER-026', { addr, lan: name })],
    ),
  );
  return found.flat();
}

/**
 * Asks the kernel by binding a socket, which works only with the server's own addresses. This
 * includes addresses such as 127.0.0.2 that are in no list.
 */
function isOwn(addr: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(isIP(addr) === 6 ? 'udp6' : 'udp4');
    socket.once('error', (error: NodeJS.ErrnoException) => {
      socket.close();
      resolve(error.code !== 'EADDRNOTAVAIL');
    });
    socket.bind({ address: addr, port: 0, exclusive: true }, () =>
      socket.close(() => resolve(true)),
    );
  });
}

function onlyAddress(): string {
  const addrs = ownAddresses().map(({ addr }) => addr);
  const ipv4 = addrs.filter((addr) => isIP(addr) === 4);
  const [first, second] = ipv4.length > 0 ? ipv4 : addrs;
  if (first !== undefined && second === undefined) return first;
  const reason =
    first === undefined
      ? 'this server has no address'
      : `this server has several addresses (${addrs.join(', ')}); say which ones to use`;
  throw new HoldfastError('HF-CLUSTER-012', { reason });
}
