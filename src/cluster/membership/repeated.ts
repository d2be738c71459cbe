/** Recognises a `cluster init` or `cluster join` whose result is already there. It reads only this server's files. */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { parseClusterConfig } from '../../config/cluster.ts';
import { decodeText } from '../../config/text.ts';
import { parseAddress } from '../../config/values.ts';
import { caSubject, fingerprint, keyFiles, loadKeys, sameBytes } from '../certificates/pki.ts';
import { parseToken } from './join-token.ts';
import type { InitOptions, InitResult, JoinOptions, JoinResult } from './join.ts';

/** Returns null unless this server has the key of its cluster's CA, and everything that the options name. */
export async function repeatedInit(
  options: InitOptions,
): Promise<Omit<InitResult, 'token' | 'joinLine'> | null> {
  const found = await membership(options);
  if (found === null || !existsSync(keyFiles(options.paths).caKey)) return null;
  const { clusterXml, caCert } = found;
  const { subject } = new X509Certificate(caCert).toLegacyObject();
  if (options.name !== undefined && subject.CN !== caSubject(options.name)) return null;
  return { clusterXml, caFingerprint: fingerprint(caCert).toString('hex') };
}

/** Returns null unless this server is in the cluster of the token, which may be used or expired. Throws HF-CLUSTER-003. */
export async function repeatedJoin(options: JoinOptions): Promise<JoinResult | null> {
  const found = await membership(options);
  if (found === null) return null;
  const { caCert, nodes, lans } = found;
  const { node, token, on = lans } = options;
  const isSame =
    sameBytes(parseToken(token).caFingerprint, fingerprint(caCert)) &&
    on.every((lan) => lans.includes(lan)) &&
    lans.every((lan) => on.includes(lan));
  return isSame ? { node, nodes, lans, pending: [] } : null;
}

/** Returns null unless this server is in a cluster, with that name and those addresses. */
async function membership({ node, lans = [], paths }: InitOptions | JoinOptions) {
  if (!existsSync(paths.clusterXml) || !existsSync(keyFiles(paths).cert)) return null;
  const clusterXml = decodeText(await readFile(paths.clusterXml)) ?? '';
  const { config } = parseClusterConfig(clusterXml);
  const id = config?.nodes.find(({ name }) => name === node)?.id;
  if (config === null || id === undefined) return null;
  const { node: certified, caCert } = loadKeys(paths);
  const own = config.lans.flatMap(({ name, nodes }) =>
    nodes.filter((at) => at.node === id).map(({ addr }) => ({ name, addr })),
  );
  const plain = (addr: string): string => parseAddress(addr)?.text ?? addr.toLowerCase();
  const hasAll = lans.every(({ name, addr }) =>
    own.some((at) => at.name === name && plain(at.addr) === plain(addr)),
  );
  if (certified !== node || !hasAll) return null;
  const nodes = config.nodes.map(({ name }) => name);
  return { clusterXml, caCert, nodes, lans: own.map(({ name }) => name) };
}
