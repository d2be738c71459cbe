/** Collects what the servers of an application must have in common. It runs on each of them, in a process of its own. */
import { existsSync, statfsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { traitsOfPath } from '../machine/inspection/checksums.ts';
import { isWithin, leadsTo, readMounts, replicatedType, textOf } from '../machine/places.ts';
import { inspectUnits } from '../machine/inspection/units.ts';
import { isDynamic } from '../sync/accounts.ts';
import { checkFileSystem, checkFuse } from '../doctor/platform.ts';
import type { Finding } from '../module/prerequisites.ts';
import { inspectPreset } from '../presets/ask.ts';
import { isOwn, ownPresets, readPresets } from '../presets/catalogue.ts';
import { checksumOf } from '../presets/module-files.ts';
import { type AccountKind, databases, parseAccounts } from '../system/accounts.ts';
import { accountsOf, readUnits, scan, unique } from './commands.ts';
import { contentsOf } from './contents.ts';
import { SurveyedGuest, surveyGuest } from './guest-plan.ts';
import { problemsIn } from './preset-findings.ts';
import { SurveyedVolume, surveyVolume } from './volume-plan.ts';

const texts = z.array(z.string()).readonly();
export const SurveyOrder = z.object({
  units: texts,
  presets: texts,
  /** The port that the scripts of the presets receive. */
  port: z.int().optional(),
  directories: z.array(z.object({ path: z.string(), given: z.string(), source: z.string() })),
  volumes: z.array(SurveyedVolume).readonly().optional(),
  guest: SurveyedGuest.optional(),
  needed: texts,
  compared: texts,
  ignored: texts,
  /** The key of the checksums. */
  key: z.string(),
  /** The owners of the data; null on the server that has it, which finds them. */
  owners: z.object({ user: texts, group: texts }).nullable(),
});
export type SurveyOrder = z.infer<typeof SurveyOrder>;
export type Survey = Awaited<ReturnType<typeof survey>>;

/** Returns the numbers of all users or groups. A directory service may tell only those that are asked for. */
async function accountsIn(kind: AccountKind, names: readonly string[]) {
  const { lines } = await scan('getent', [databases[kind]]);
  const all = [...parseAccounts(kind, lines.join('\n')), ...(await accountsOf(kind, names))];
  const distinct = new Map(all.map(({ name, number }) => [`${name}:${number}`, { name, number }]));
  return [...distinct.values()].filter(({ number }) => !isDynamic(number));
}

const above = (path: string): string[] => (path === '/' ? [] : [...above(dirname(path)), path]);

function placeOf({ path, given }: SurveyOrder['directories'][number], bytes = 0) {
  const existing = above(path).filter((one) => existsSync(one));
  const { bavail, bsize } = statfsSync(existing.at(-1) ?? '/');
  return {
    // systemd makes the link of DynamicUser= at the first start.
    real: leadsTo(path.startsWith('/var/lib/private/') ? path : given),
    bytes,
    freeBytes: bavail * bsize,
    folders: existing.map((one) => {
      const { mode, uid, gid } = statSync(one);
      return { path: one, mode, uid, gid };
    }),
  };
}

async function problemsOf(
  { directories, volumes = [] }: SurveyOrder,
  replicated: readonly string[],
) {
  const served = directories.filter(({ path }) => volumes.every(({ dir }) => dir !== path));
  const findings = await Promise.all([
    ...(directories.length === 0 ? [] : [checkFuse('critical', false)]),
    ...served.map(({ path }) => checkFileSystem(path, 'critical', replicated)),
  ]);
  const problems = findings
    .filter(({ level }) => level === 'critical')
    .map(({ text, remedy }) => ({ problem: text, remedy }));
  for (const { point, type, isWritable } of readMounts()) {
    const above = directories.find(({ path }) => point.startsWith(`${path}/`))?.path;
    const hasData =
      isWritable && type !== replicatedType && replicated.some((dir) => isWithin(dir, [point]));
    if (above !== undefined && hasData) {
      const problem = `A mirror of ${above} would hide the disk that is mounted at ${point}.`;
      problems.push({ problem, remedy: `Name the other directories in ${above} instead.` });
    }
  }
  if (textOf('/sys/fs/selinux/enforce').trim() !== '1') return problems;
  const problem =
    'SELinux is enforcing, and would deny the application its replicated and copied files.';
  const remedy =
    'Make it permissive, or write the module by hand, with a context for each directory.';
  return [...problems, { problem, remedy }];
}

/** Runs the inspection of each preset. */
function askPresets({ presets, units, port, owners }: SurveyOrder): Promise<Finding[]> {
  const answers = presets.map(async (name): Promise<Finding> => {
    const [preset] = await readPresets([name]);
    const folder = join(ownPresets(), name);
    if (preset === undefined) {
      const text = `It lacks the preset ${folder}, which every server needs.`;
      return { found: [{ state: 'missing', text, command: '' }], shared: [] };
    }
    const finding = await inspectPreset(preset, { units, port, isServing: owners === null });
    const value = isOwn(preset) ? checksumOf(JSON.stringify(preset.scripts)).slice(0, 8) : 'none';
    const scripts = { name: `the checksum of ${folder}`, value, state: 'missing' } as const;
    return { ...finding, shared: [...finding.shared, scripts] };
  });
  return Promise.all(answers);
}

/** `replicated` are the directories of other mirrors. */
export async function survey(order: SurveyOrder & { readonly replicated: readonly string[] }) {
  const { directories, key } = order;
  const dirs = directories.map(({ path }) => path);
  // A measurement ends at the mount of a directory that is already replicated.
  const inner = order.replicated.filter((dir) => dirs.some((one) => dir.startsWith(`${one}/`)));
  const measured = order.owners === null && order.guest === undefined ? [...dirs, ...inner] : [];
  const contents = await Promise.all(measured.map((dir) => contentsOf(dir)));
  const bytesIn = (dir: string): number =>
    order.guest?.bytes[dir] ??
    contents.reduce((sum, { path, bytes }) => sum + (isWithin(path, [dir]) ? bytes : 0), 0);
  const guest = order.guest && (await surveyGuest(order.guest, order.owners === null));
  const findings = guest ? [guest.finding] : await askPresets(order);
  const ofPresets = findings.flatMap(({ volumes = [] }) => volumes);
  // The numbers in a container's files do not mean the accounts of its server.
  const owned = contents.filter(({ path }) => !ofPresets.includes(path));
  const owners = order.owners ?? {
    user: unique(owned.flatMap(({ users }) => users)),
    group: unique(owned.flatMap(({ groups }) => groups)),
  };
  const { names, traits, lacks } = await inspectUnits(order.units, dirs, key);
  const files = order.compared.flatMap(
    (path) => traitsOfPath(path, path, [...order.ignored, ...dirs], key) ?? [],
  );
  const volumes = await Promise.all(
    (order.volumes ?? []).map((one) =>
      surveyVolume(one, order.owners === null, ofPresets.includes(one.dir)),
    ),
  );
  return {
    // A server before 0.3.0 omits them.
    ...({ findings } as { findings?: Finding[] }),
    owners,
    /** The units and their workers. */
    names,
    lacks,
    unusable: (await readUnits(order.units))
      .map(({ id, field }) => ({
        unit: id,
        state: field('Transient') === 'yes' ? 'transient' : field('LoadState'),
      }))
      .filter(({ state }) => state !== 'loaded'),
    traits: [...traits, ...files],
    missing: order.needed.filter((path) => !existsSync(path)),
    accounts: {
      user: await accountsIn('user', owners.user),
      group: await accountsIn('group', owners.group),
    },
    places: directories.map((one) => placeOf(one, bytesIn(one.path))),
    ...(contents.length > 0 && { contents }),
    ...(volumes.length > 0 && { volumes }),
    ...(guest && { guest }),
    problems: [...(await problemsOf(order, order.replicated)), ...findings.flatMap(problemsIn)],
  };
}
