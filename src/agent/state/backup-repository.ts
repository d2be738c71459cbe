/** Opens a module's repository for a command of root. The API never hands out a secret. */
import { access, constants } from 'node:fs/promises';
import { join } from 'node:path';
import { passwordIn, repositoryOf, secretFor } from '../../backup/repository.ts';
import { parseRepository } from '../../config/backup-values.ts';
import { parseClusterConfig } from '../../config/cluster.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { parseModuleConfig } from '../../config/module.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import type { Paths } from '../../system/paths.ts';
import { DurableFile } from '../../system/store.ts';
import { storedSecrets } from '../alerts/settings.ts';
import { recordKind as moduleKind } from './module-record.ts';
import { recordKind, recordPath } from '../../backup/record.ts';

async function configInForce(paths: Paths, node: string, name: string): Promise<ModuleConfig> {
  const stored = await DurableFile.inspect(
    join(moduleDirs(paths, name).state, 'active.json'),
    moduleKind,
  );
  if (stored === null) throw new HoldfastError('HF-AGENT-003', { module: name, node });
  const cluster = parseClusterConfig(stored.cluster ?? '').config;
  const env = { ...process.env, HOLDFAST_NODE: node };
  const parsed =
    cluster && stored.xml ? parseModuleConfig(stored.xml, { name, cluster, env }) : null;
  if (parsed?.config) return parsed.config;
  throw parsed?.errors[0] ?? new HoldfastError('HF-AGENT-004', { module: name });
}

/** The password outlasts the module and its settings. Rejects with HF-BACKUP-219. */
export async function storedPassword(paths: Paths, location: string): Promise<string> {
  await access(paths.state, constants.W_OK);
  const secrets = await storedSecrets(paths.state);
  const secret = secrets.get(secretFor(parseRepository(location) ?? location));
  if (!secret) throw new HoldfastError('HF-BACKUP-219');
  return passwordIn(secret);
}

/** Rejects with HF-BACKUP-201 or -208. */
export async function openLocally(paths: Paths, node: string, module: string) {
  // To another user, the files of the agent would seem to be damaged.
  await access(paths.state, constants.W_OK);
  const config = await configInForce(paths, node, module);
  if (config.backup === undefined) throw new HoldfastError('HF-BACKUP-201', { module });
  const secrets = await storedSecrets(paths.state);
  const record = await DurableFile.inspect(recordPath(paths, module), recordKind).catch(() => null);
  const user = { module, node, paths, secretOf: (name: string) => secrets.get(name) ?? null };
  return { node, config, repository: repositoryOf(user, config.backup, record?.rejected) };
}
