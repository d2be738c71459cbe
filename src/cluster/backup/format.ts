/**
 * The format of a backup: a zip archive with `backup.json`, the files of /etc/holdfast below `etc/`, those of the state
 * folder below `state/`, each module as `modules/NAME.safe`, and `protect/NAME.json` (protect/saved.ts).
 * The manifest has the checksum of every other entry.
 */
import { createHash } from 'node:crypto';
import * as z from 'zod';
import { parseClusterConfig } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { readPackage } from '../../module/package.ts';
import { deflatedEntry, readZip, writeZip, type ZipEntry } from '../../module/zip.ts';
import { checkPair, type NodeKeys } from '../certificates/pki.ts';
import { isKeyOf } from '../certificates/authority.ts';

const format = 'holdfast-backup';
const formatVersion = 1;
const manifestName = 'backup.json';
export const backupLimits = { entries: 10_000, bytes: 1024 * 1024 * 1024 } as const;

/** The files of the state folder that a backup contains. None of them says anything about replicated data. */
export const stateFiles = [
  'cluster.json',
  'console.json',
  'alert-settings.json',
  'accepted-risks.json',
] as const;

const Manifest = z.object({
  /** The version of Holdfast that wrote it. */
  holdfast: z.string(),
  createdWallMs: z.number().min(0).max(8.64e15),
  /** When cluster.xml was set; see cluster/membership/config-age.ts. */
  setMs: z.number().min(0),
  /** `number` determines the port of a mirror. `xml` is the configuration in force, which the file may differ from. */
  modules: z.array(
    z.object({ name: z.string(), number: z.int().min(0), xml: z.string().nullable() }),
  ),
});
export type Manifest = z.infer<typeof Manifest>;

const Header = z.object({ format: z.literal(format), version: z.int() });
const Checksums = z.object({ sha256: z.record(z.string(), z.string()) });

export type BackupEntry = Pick<ZipEntry, 'name' | 'mode' | 'data'>;

/** A backup that has been checked completely. */
export interface Backup extends Manifest {
  readonly entries: ReadonlyMap<string, BackupEntry>;
  readonly keys: NodeKeys;
  readonly caKey: string | null;
  readonly clusterXml: string;
  readonly config: ClusterConfig;
}

const sha256 = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex');

export async function packBackup(
  manifest: Manifest,
  entries: readonly BackupEntry[],
): Promise<Uint8Array> {
  const sums = Object.fromEntries(entries.map(({ name, data }) => [name, sha256(data)]));
  const content = { format, version: formatVersion, ...manifest, sha256: sums };
  const data = Buffer.from(`${JSON.stringify(content, null, 2)}\n`);
  const all = [{ name: manifestName, mode: 0o600, data }, ...entries];
  return writeZip(await Promise.all(all.map((one) => deflatedEntry({ ...one, directory: false }))));
}

/** Throws HF-CLUSTER-071 unless everything in the archive is intact and fits together. */
export function openBackup(file: string, archive: Uint8Array): Backup {
  try {
    return checked(readZip(archive, backupLimits).filter(({ directory }) => !directory));
  } catch (cause) {
    const isForm = cause instanceof z.ZodError || cause instanceof SyntaxError;
    const said = messageOf(cause);
    const isZip = !(cause instanceof HoldfastError && cause.code === 'HF-MODULE-010');
    const reason = isForm
      ? `${manifestName} is not valid`
      : isZip
        ? said
        : 'it is incomplete, or not a zip archive';
    throw new HoldfastError('HF-CLUSTER-071', { file, reason }, null, cause);
  }
}

function checked(list: readonly BackupEntry[]): Backup {
  const entries = new Map(list.map((entry) => [entry.name, entry]));
  const dataOf = (name: string): Buffer => {
    const entry = entries.get(name);
    if (entry === undefined) throw new Error(`it lacks ${name}`);
    return Buffer.from(entry.data);
  };
  const textOf = (name: string): string => dataOf(name).toString('utf8');
  const content: unknown = JSON.parse(textOf(manifestName));
  const { version } = Header.parse(content);
  if (version > formatVersion)
    throw new Error(`a newer version of Holdfast wrote it (format ${version})`);
  entries.delete(manifestName);
  const sums = Checksums.parse(content).sha256;
  for (const name of new Set([...Object.keys(sums), ...entries.keys()])) {
    if (sha256(dataOf(name)) !== sums[name]) throw new Error(`${name} has been changed`);
  }
  const manifest = Manifest.parse(content);
  for (const { name } of manifest.modules) readPackage(name, dataOf(`modules/${name}.safe`));
  const caCert = textOf('etc/pki/ca.crt');
  const pair = { cert: textOf('etc/pki/node.crt'), key: textOf('etc/pki/node.key') };
  const secret = Buffer.from(textOf('etc/pki/cluster.secret').trim(), 'hex');
  const keys = { ...pair, caCert, secret, node: checkPair(pair, caCert) };
  const caKey = entries.has('etc/pki/ca.key') ? textOf('etc/pki/ca.key') : null;
  if (secret.length !== 32 || (caKey !== null && !isKeyOf(caCert, caKey))) {
    throw new Error('its keys do not belong together');
  }
  const clusterXml = textOf('etc/cluster.xml');
  const { config, errors } = parseClusterConfig(clusterXml);
  if (config === null) throw new Error(`its cluster.xml has errors: ${errors[0]?.message}`);
  if (!config.nodes.some(({ name }) => name === keys.node)) {
    throw new Error(`its cluster.xml lacks ${keys.node}`);
  }
  return { ...manifest, entries, keys, caKey, clusterXml, config };
}
