/**
 * Saves and restores what `protect` has made of a server. The application's configuration is stored
 * as a snapshot of `sync`, so a fresh machine is made equal to it just as to another server.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { textOf } from '../machine/places.ts';
import { CronJobs } from '../machine/jobs/cron-jobs.ts';
import { keptEqualBy, nothingLearned } from '../machine/observation/learned.ts';
import { learnedKind, settingsOf } from '../agent/observation/service.ts';
import { allowedBy } from '../sync/approval.ts';
import { contentsIn } from '../sync/candidate.ts';
import { findDifference } from '../sync/difference.ts';
import { syncFolderOf } from '../sync/run.ts';
import { type Snapshot, takeSnapshot, unpack } from '../sync/snapshot.ts';
import { reloadUnits, SyncStore } from '../sync/store.ts';
import type { ModuleConfig } from '../config/model.ts';
import { moduleDirs } from '../module/name.ts';
import { systemctl } from './commands.ts';
import { makeGuestFolders } from './guest-files.ts';
import { claim } from './local-server.ts';
import { writeFiles } from './preset-files.ts';
import { recordKind } from './record.ts';
import { createMissing, pruneEmpty } from './set-aside.ts';
import { statesOf, withHelpers } from './unit-states.ts';
import { makePrivateFolder } from '../system/durable.ts';
import type { Paths } from '../system/paths.ts';
import { readRegular } from '../system/safe-path.ts';
import { DurableFile } from '../system/store.ts';

const texts = z.record(z.string(), z.string());
const Saved = z.object({
  record: z.unknown().transform((content) => recordKind.parse(content, 1)),
  /** The files that `protect` has written, and the application's cron jobs. */
  written: texts,
  jobs: texts,
  snapshot: z.string(),
  /** The files of the snapshot in base64, by their checksums. */
  contents: texts,
});

/** Code and pages may be large, and are no configuration. */
const elsewhere = ['/home', '/opt', '/root', '/srv', '/usr', '/var'];

export async function saveProtected(paths: Paths, config: ModuleConfig): Promise<string | null> {
  const { name } = config;
  const record = await DurableFile.inspect(join(paths.state, `protect/${name}.json`), recordKind);
  if (record?.isDone !== true || record.ending !== null) return null;
  const learned = await DurableFile.inspect(
    join(moduleDirs(paths, name).state, 'learned.json'),
    learnedKind,
  );
  const settings = settingsOf(config);
  const equal = keptEqualBy(settings, learned ?? nothingLearned);
  const { plan, everywhere, files } = record;
  const scope = {
    ...{ ...settings, ...equal, ignored: [...equal.ignored, ...elsewhere], packages: [] },
    ...{ units: [...plan.units, ...everywhere], users: plan.users, stocks: [] },
    owners: { user: [], group: [] },
  };
  const order = { folder: syncFolderOf(paths, name), naming: { own: {}, other: {} }, named: [] };
  const { packed } = await takeSnapshot({ ...order, scope, isFirst: false, widens: false });
  const { files: found, limits } = unpack(packed) as Snapshot;
  const isAllowed = allowedBy(limits?.granted ?? { shown: [], named: [] });
  const contents = Object.entries(found)
    .filter(([path, { kind }]) => kind === 'file' && isAllowed(path))
    .map(([path, { content }]) => [content, readRegular(path).toString('base64')] as const);
  return JSON.stringify({
    record: { ...record, open: undefined },
    written: Object.fromEntries(files.map(({ path }) => [path, textOf(path)])),
    jobs: (await (await CronJobs.open(paths.state, name))?.offer())?.shares ?? {},
    snapshot: packed,
    contents: Object.fromEntries(contents),
  });
}

/** Can be repeated. The files that it replaces are kept, as by `sync`. */
export async function restoreProtected(paths: Paths, node: string, text: string): Promise<void> {
  const { record, written, jobs, snapshot, contents } = Saved.parse(JSON.parse(text));
  const { module, units } = record.plan;
  const folder = syncFolderOf(paths, module);
  const store = new SyncStore(folder);
  await store.finish();
  const { id, uploads } = await findDifference({
    ...{ node, folder, snapshot, ignored: [], others: [], replicas: [] },
    ...{ choices: { overwrite: true }, isFirst: false, purpose: 'stage' },
  });
  for (const { checksum } of uploads)
    writeFileSync(join(contentsIn(store.staged), checksum), contents[checksum] ?? '', 'base64');
  if (id !== null) await store.commit();
  await writeFiles(Object.entries(written).map(([path, text]) => ({ path, text })));
  await reloadUnits();
  await claim(paths, record, true);
  await (await CronJobs.open(paths.state, module))?.accept(jobs, true);
  await systemctl('stop', await withHelpers((await statesOf(units)).active));
  // A secondary begins with empty directories, and a package leaves folders such as 15/main there.
  for (const { path } of record.plan.directories) await pruneEmpty(path);
  await createMissing(record.folders);
  if (record.plan.guest !== undefined) makeGuestFolders(record.plan.guest);
  // The verdict names a unit whose package is still missing.
  await systemctl('enable', record.everywhere).catch(() => null);
  makePrivateFolder(join(paths.state, 'protect'));
  const { file } = await DurableFile.open(join(paths.state, `protect/${module}.json`), recordKind);
  const outcome = await file.write(record);
  if (!outcome.ok) throw outcome.error;
}
