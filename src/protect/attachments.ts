/** Adds to an application what must move with it: its jobs, its host name, and units with sockets in its directories. */
import { socketOwners } from '../machine/inspection/socket-owners.ts';
import { familyOf, findJobs, packagedJobs, runsCron } from '../machine/jobs/find.ts';
import { environmentOf, guardOf } from '../machine/jobs/guard.ts';
import type { Scope } from '../machine/jobs/scope.ts';
import type { RunningService } from '../contract/agent.ts';
import { HoldfastError } from '../errors.ts';
import { optionalUnits } from '../presets/ask.ts';
import { namesUnit } from '../presets/catalogue.ts';
import type { PresetFile } from '../presets/preset.ts';
import { quoted, readUnits, unique } from './commands.ts';
import { type Application, discover, type DiscoveryOrder } from './discover.ts';
import { discoverGuest } from './guest-plan.ts';
import { dropInName, nameFiles, type Naming, namingOf } from './host-name.ts';
import { bootMasks } from './unit-links.ts';
import { workersOf } from './units.ts';

export interface Attachments {
  /** Null if the jobs stay with each server. */
  readonly scope: Scope | null;
  readonly cronFiles: readonly string[];
  readonly atBoot: readonly string[];
  readonly foreign: readonly string[];
  readonly naming: Naming | null;
  /** The files that take generated units out of the boot. */
  readonly masks: readonly string[];
}

const none: Attachments = {
  ...{ scope: null, naming: null },
  ...{ cronFiles: [], atBoot: [], foreign: [], masks: [] },
};

/** Unrelated services run as these users. */
const sharedUsers = ['nobody', 'daemon'];

const dirsOf = ({ directories }: Application): string[] => directories.map(({ path }) => path);

async function withWorkers(names: readonly string[]) {
  const units = await readUnits(names);
  return [...units, ...(await workersOf(units))];
}

/** Returns the other units that listen on sockets in the directories. */
export async function guestsOf(
  units: readonly string[],
  dirs: readonly string[],
  ignored: readonly string[],
): Promise<string[]> {
  const owners = await socketOwners(dirs, ignored);
  const own = owners.length === 0 ? [] : await withWorkers(units);
  return owners.map(({ unit }) => unit).filter((unit) => own.every(({ id }) => id !== unit));
}

export async function discoverAll({ order, services }: DiscoveryOrder): Promise<Application> {
  if (order.vm !== undefined) return discoverGuest(order);
  const alone = await discover({ order, services });
  const guests = await guestsOf(
    [...alone.units, ...alone.everywhere],
    dirsOf(alone),
    alone.ignored,
  );
  if (guests.length === 0) return withAttachments(alone, services, alone.hasUnknown, null);
  const app = await discover({ order: { ...order, units: [...order.units, ...guests] }, services });
  // The application is their client, so they start first.
  const units = [...app.units.filter((unit) => !alone.units.includes(unit)), ...alone.units];
  return withAttachments({ ...app, units }, services, alone.hasUnknown, null);
}

export async function withAttachments(
  app: Application,
  services: readonly RunningService[],
  seeksName: boolean,
  module: string | null,
): Promise<Application> {
  const working = await withWorkers(app.units);
  const ids = working.map(({ id }) => id);
  const sources = working
    .map(({ field }) => field('SourcePath'))
    .filter((path) => path.startsWith('/etc/containers/'));
  const compared = unique([...app.compared, ...sources]);
  if (app.mode === 'farm')
    return { ...app, compared, attachments: { ...none, masks: await bootMasks(ids) } };
  const [dirs, { ignored }] = [dirsOf(app), app];
  const packages = familyOf(working);
  const scope: Scope = {
    ...{ packages, ignored, seeksName, hostName: null },
    users: app.users.filter((user) => !sharedUsers.includes(user)),
    packaged: packagedJobs(packages),
    hasCron: await runsCron(),
  };
  const { timers, used, cronFiles, atBoot, foreign } = await findJobs({
    module,
    units: ids,
    dirs,
    scope,
  });
  const added = timers.map(({ id }) => id).filter((id) => !ids.includes(id));
  const timed = timers.map(({ service }) => service).filter((id) => !ids.includes(id));
  const unknown = [...working, ...(await readUnits(timed))].filter(
    ({ id }) => id.endsWith('.service') && !app.presets.some((one) => namesUnit(one, id)),
  );
  const naming = seeksName ? await namingOf(unknown, services, dirs, ignored) : null;
  const hostName = naming?.obstacle === null ? { name: naming.name, full: naming.full } : null;
  const masks = await bootMasks([...ids, ...added]);
  const optional = await optionalUnits(app.presets, app.units);
  return {
    ...app,
    units: [...app.units, ...added],
    // A timer that somebody has stopped is no reason to restart the application.
    onDemand: unique([...app.onDemand, ...added, ...optional]),
    compared: unique([...compared, ...used]),
    attachments: { cronFiles, atBoot, foreign, naming, masks, scope: { ...scope, hostName } },
  };
}

/** Leaves out what servers of an earlier version cannot do. */
export function besideOlder(app: Application, older: readonly string[]): Application {
  if (older.length === 0) return app;
  const { attachments = none } = app;
  const obstacle = `${older.join(', ')} needs an update for that`;
  const naming = attachments.naming && { ...attachments.naming, obstacle };
  return { ...app, attachments: { ...attachments, naming, scope: null, foreign: [] } };
}

export function filesFor(module: string, { attachments = none }: Application): PresetFile[] {
  const { masks, naming } = attachments;
  return [
    ...masks.map((path) => ({ path, text: '' })),
    ...(naming?.obstacle === null ? nameFiles(module, naming) : []),
  ];
}

/** Returns what a plan says about them. */
export function describeAttachments(module: string, { attachments = none }: Application) {
  const { scope, cronFiles, atBoot, foreign, naming, masks } = attachments;
  const steps = masks.map(
    (path) => `Write the empty file ${path}, which masks a link of the boot.`,
  );
  const notes = [
    ...atBoot.map((path) => `The @reboot jobs in ${path} stay with this server.`),
    ...foreign.map((place) => {
      const remedy = place.endsWith('.timer')
        ? 'name it as a further unit'
        : `run it from a crontab, after \`${guardOf(module, false).trim()}\``;
      return `A job in ${place} mentions a replicated directory, but stays on this server. To move it, ${remedy}.`;
    }),
  ];
  const obstacles: HoldfastError[] = [];
  const jobs = `cron jobs in ${cronFiles.join(', ')}`;
  if (cronFiles.length > 0 && scope === null)
    notes.push(
      `The ${jobs} do not move until you update all servers and run \`holdfast protect ${module}\`.`,
    );
  else if (cronFiles.length > 0)
    steps.push(`Give both servers the application's ${jobs}, and run them only on the primary.`);
  if (naming === null) return { steps, notes, obstacles };
  const { name, path, obstacle: reason } = naming;
  if (reason === null) {
    // An earlier order has done this already.
    if (!path.endsWith(dropInName))
      steps.push(`Show the application the host name ${name} on both servers, because of ${path}.`);
    notes.push(
      `Its own tools need that name too: run them as \`${environmentOf(module)} COMMAND\`.`,
    );
  } else obstacles.push(new HoldfastError('HF-PROTECT-060', { path: quoted(path), name, reason }));
  return { steps, notes, obstacles };
}
