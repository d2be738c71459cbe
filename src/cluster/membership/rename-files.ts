/**
 * The part of a renaming that each server does on its own disk. It first stores the plan. The new name applies from the
 * moment at which it stores a cluster.xml with that name; its agent then ends, and the next one changes all other files
 * before it reads them. Whenever that is interrupted, the next start completes it.
 */
import { constants, copyFileSync, existsSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { parseClusterConfig, readConfigText } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { renamedCluster, renamedModule } from '../../config/renamed.ts';
import { storeCluster } from '../../agent/state/cluster-file.ts';
import { AlertSettings } from '../../agent/alerts/settings.ts';
import { RecordFile } from '../../agent/state/module-record.ts';
import { moduleDirs } from '../../module/name.ts';
import { listModules, readUserconfig, writeUserconfig } from '../../module/package.ts';
import type { Paths } from '../../system/paths.ts';
import { syncFolder, writeDurable } from '../../system/durable.ts';
import { keyFiles } from '../certificates/pki.ts';

const pem = z.string().max(8192);

export const RenamePlan = z.object({
  id: z.int().min(0),
  from: z.string().max(80),
  to: z.string().max(80),
  /** Only for the server that is renamed. Until all servers know the new name, its certificate has both. */
  certs: z.object({ both: pem, final: pem }).nullable(),
});
export type RenamePlan = z.infer<typeof RenamePlan>;

const planFile = (paths: Paths): string => join(paths.pki, 'rename.json');
const nextCert = (paths: Paths): string => `${keyFiles(paths).cert}.next`;

/** Returns the plan of a renaming that has not been finished, or null. */
export function readPlan(paths: Paths): RenamePlan | null {
  try {
    return RenamePlan.parse(JSON.parse(readFileSync(planFile(paths), 'utf8')));
  } catch {
    return null;
  }
}

/** Returns whether a cluster has the new name in the place of the former one. */
export function isRenamed(
  config: ClusterConfig | null,
  { id, from, to }: Omit<RenamePlan, 'certs'>,
): boolean {
  const nodes = config?.nodes ?? [];
  const hasNew = nodes.some((node) => node.id === id && node.name === to);
  return hasNew && !nodes.some(({ name }) => name === from);
}

/** Stores a plan, and everything that needs space on the disk and does no harm under the former name. */
export function prepareRename(paths: Paths, config: ClusterConfig, plan: RenamePlan): void {
  finishRename(paths, config);
  if (plan.certs !== null) writeDurable(nextCert(paths), plan.certs.both);
  const [former, next] = switchFiles(config, plan);
  if (former !== undefined && next !== undefined && existsSync(former) && !existsSync(next)) {
    copyFileSync(former, next, constants.COPYFILE_EXCL);
  }
  writeDurable(planFile(paths), JSON.stringify(plan));
}

/** Removes what is left of the former name, or the plan of a renaming that has never begun. */
export function finishRename(paths: Paths, config: ClusterConfig): void {
  const plan = readPlan(paths);
  if (plan === null) return;
  const [former, next] = switchFiles(config, plan);
  if (isRenamed(config, plan)) {
    if (plan.certs !== null) writeDurable(keyFiles(paths).cert, plan.certs.final);
    const isCopied = former !== undefined && next !== undefined && existsSync(next);
    if (isCopied) rmSync(former, { force: true });
  }
  rmSync(planFile(paths));
  rmSync(nextCert(paths), { force: true });
}

/** Returns the files that describe the power switch of the server, under its former and its new name. */
function switchFiles({ arbiter }: ClusterConfig, { from, to }: RenamePlan): string[] {
  return arbiter?.type === 'fence'
    ? [from, to].map((name) => join(arbiter.path, `${name}.conf`))
    : [];
}

/** Opens the stored state of a module. */
export function recordOf(paths: Paths, module: string): Promise<RecordFile> {
  return RecordFile.open(join(moduleDirs(paths, module).state, 'active.json'), () => undefined);
}

/** Adapts all files to a new name that has come into force. The agent calls this before it reads any of them. */
export async function followRename(paths: Paths): Promise<void> {
  const plan = readPlan(paths);
  if (plan === null) return;
  const { from, to } = plan;
  const texts = [paths.clusterXml, paths.formerClusterXml].map((file) =>
    existsSync(file) ? readConfigText(file) : '',
  );
  const renamed = texts.filter((text) => isRenamed(parseClusterConfig(text).config, plan));
  if (renamed[0] === undefined) return;
  // If only one of the two files had the new name, the server would count as a new one, and get another id.
  if (renamed.length < texts.length) await storeCluster(paths, renamed[0]);
  if (existsSync(nextCert(paths))) {
    renameSync(nextCert(paths), keyFiles(paths).cert);
    syncFolder(paths.pki);
  }
  // A module whose files cannot be written continues with its previous configuration, and an alert says so.
  const modules = await listModules(paths);
  await Promise.allSettled([
    ...modules.map((module) => renameInModule(paths, module, plan)),
    renameSilences(paths, from.toLowerCase(), to.toLowerCase()),
  ]);
}

async function renameInModule(paths: Paths, module: string, plan: RenamePlan): Promise<void> {
  const { from, to } = plan;
  const record = await recordOf(paths, module);
  const { xml, cluster } = record.value;
  if (xml !== null) {
    await record.change({
      xml: renamedModule(xml, from, to),
      cluster: cluster === null ? null : renamedCluster(cluster, from, to),
    });
    record.close();
  }
  await writeUserconfig(
    paths,
    module,
    renamedModule(await readUserconfig(paths, module), from, to),
  );
}

async function renameSilences(paths: Paths, from: string, to: string): Promise<void> {
  if (from === to) return;
  const settings = await AlertSettings.open(paths.state, () => undefined);
  for (const silence of settings.inForce('silence')) {
    if (!silence.name.startsWith(`${from}/`)) continue;
    await settings.set({ ...silence, name: `${to}${silence.name.slice(from.length)}` });
    await settings.set({ ...silence, value: null });
  }
}
