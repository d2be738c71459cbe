/** Writes a backup of this server's part of the cluster. It reads the files itself, so no agent is needed. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { parseClusterConfig, readConfigText } from '../../config/cluster.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { parseModuleConfig } from '../../config/module.ts';
import { HoldfastError } from '../../errors.ts';
import { listModules, packageModule } from '../../module/package.ts';
import type { Paths } from '../../system/paths.ts';
import { version } from '../../system/version.ts';
import { ClusterAge } from '../membership/config-age.ts';
import { writeDurable } from '../../system/durable.ts';
import { loadKeys } from '../certificates/pki.ts';
import { type BackupEntry, openBackup, packBackup, stateFiles } from './format.ts';
import { noteBackup } from './last-backup.ts';
import { recordOf } from '../membership/rename-files.ts';

export interface BackupResult {
  readonly file: string;
  readonly bytes: number;
  readonly node: string;
  readonly hasCaKey: boolean;
  readonly modules: readonly string[];
  /** The replicated directories, which need a backup of their own. */
  readonly replicated: readonly string[];
  /** What is in /etc/holdfast, but is neither a file nor a folder, or is too large. */
  readonly skipped: readonly string[];
}

/** Below /etc/holdfast: what is stored in another form, and what must not come back. */
const leftOut =
  /^(modules|cluster\.xml|pki\/(tokens|members|.*\.(new|tmp)|rename\.json|node\.crt\.next|ca\.key\..*))$/;
const maxFileBytes = 16 * 1024 * 1024;

/** Rejects with HF-CLUSTER-002, -014, -015 or -070. */
export async function writeBackup(
  paths: Paths,
  file: string,
  replace: boolean,
  saveProtected?: (paths: Paths, config: ModuleConfig) => Promise<string | null>,
): Promise<BackupResult> {
  if (!existsSync(paths.clusterXml))
    throw new HoldfastError('HF-CLUSTER-002', { file: paths.clusterXml });
  const { node } = loadKeys(paths);
  const found = statSync(file, { throwIfNoEntry: false });
  if (found?.isFile() === false) {
    throw new HoldfastError('HF-CLI-004', { file, reason: 'it is not an ordinary file' });
  }
  const folder = dirname(resolve(file));
  if (!existsSync(folder)) {
    throw new HoldfastError('HF-CLI-004', { file, reason: `there is no directory ${folder}` });
  }
  if (found !== undefined && !replace) throw new HoldfastError('HF-CLUSTER-070', { file });
  // The agent keeps the file that is in force, which an edit by hand does not change.
  const xml = readConfigText(
    existsSync(paths.formerClusterXml) ? paths.formerClusterXml : paths.clusterXml,
  );
  const entries: BackupEntry[] = [{ name: 'etc/cluster.xml', mode: 0o644, data: Buffer.from(xml) }];
  const skipped = collect(paths.etc, '', resolve(file), entries);
  for (const name of stateFiles) {
    const path = join(paths.state, name);
    if (existsSync(path))
      entries.push({ name: `state/${name}`, mode: 0o600, data: readFileSync(path) });
  }
  const modules = [];
  for (const name of await listModules(paths)) {
    const { number, xml: inForce } = (await recordOf(paths, name)).value;
    modules.push({ name, number, xml: inForce });
    entries.push({
      name: `modules/${name}.safe`,
      mode: 0o600,
      data: await packageModule(paths, name),
    });
    const config = configOf({ name, xml: inForce }, xml, node);
    const saved = config && (await saveProtected?.(paths, config));
    if (saved)
      entries.push({ name: `protect/${name}.json`, mode: 0o600, data: Buffer.from(saved) });
  }
  const { setMs } = await ClusterAge.open(paths);
  const archive = await packBackup(
    { holdfast: version, createdWallMs: Date.now(), setMs, modules },
    entries,
  );
  // A backup that could not be restored must not replace a good one.
  const { caKey } = openBackup(file, archive);
  writeDurable(file, archive);
  if (caKey !== null) await noteBackup(paths);
  return {
    ...{ file, bytes: archive.length, node, hasCaKey: caKey !== null, skipped },
    modules: modules.map(({ name }) => name),
    replicated: modules.flatMap((module) => replicatedBy(module, xml, node)),
  };
}

/** Adds the files of a folder below `etc`, except the backup itself. Returns the paths of those that it cannot add. */
function collect(etc: string, folder: string, own: string, entries: BackupEntry[]): string[] {
  return readdirSync(join(etc, folder), { withFileTypes: true }).flatMap((item) => {
    const name = join(folder, item.name);
    const path = join(etc, name);
    if (leftOut.test(name) || path === own) return [];
    if (item.isDirectory()) return collect(etc, name, own, entries);
    // A link to a file is stored as that file, because the fresh machine may not have its target.
    const found = statSync(path, { throwIfNoEntry: false });
    if (found?.isFile() !== true || found.size > maxFileBytes) return [path];
    entries.push({ name: `etc/${name}`, mode: found.mode & 0o777, data: readFileSync(path) });
    return [];
  });
}

type SavedModule = { readonly name: string; readonly xml: string | null };

function configOf({ name, xml }: SavedModule, clusterXml: string, node: string) {
  const { config: cluster } = parseClusterConfig(clusterXml);
  if (xml === null || cluster === null) return null;
  const env = { ...process.env, HOLDFAST_NODE: node };
  return parseModuleConfig(xml, { name, cluster, env }).config;
}

/** Returns the directories that a module replicates. */
export const replicatedBy = (module: SavedModule, clusterXml: string, node: string): string[] =>
  configOf(module, clusterXml, node)?.rfs?.directories.map(({ dir }) => dir) ?? [];
