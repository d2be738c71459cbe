/** Finds the jobs, sockets and names of a mirror of `protect` that would not move with it. */
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import type { RiskFinding } from '../../contract/protection.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { readUnits } from '../../system/units.ts';
import { spool } from '../jobs/cron-files.ts';
import { CronJobs } from '../jobs/cron-jobs.ts';
import { findJobs, packagedJobs, runsCron } from '../jobs/find.ts';
import { inputsOf } from '../jobs/inputs.ts';
import { isEngine } from '../observation/rules.ts';
import type { Scope } from '../jobs/scope.ts';
import { type BackendSearch, backendsOf } from './backends.ts';
import type { FilesOrder } from './files.ts';
import { namedAfter, nameLibrary } from './host-name.ts';
import { isWithin, textOf } from '../places.ts';
import { socketOwners } from './socket-owners.ts';

/** `units` are the full names, with those of the workers. */
type Order = Pick<
  FilesOrder,
  'module' | 'role' | 'state' | 'units' | 'dirs' | 'ignored' | 'compared' | 'foreign'
> &
  Pick<BackendSearch, 'configuration' | 'pids'>;

/** Also returns the files that the jobs will read. */
export async function inspectAttachments(
  order: Order,
): Promise<{ findings: RiskFinding[]; inputs: string[] }> {
  const { module, role, state } = order;
  const jobs = role === 'idle' ? null : await CronJobs.open(state, module);
  if (jobs === null) return { findings: [], inputs: [] };
  const scope = { ...jobs.scope, ignored: [...jobs.scope.ignored, ...order.ignored] };
  const found = role === 'serving' ? await newcomers(order, scope) : null;
  const reasons = [
    ...(await jobs.changed()).map((path) => reason('HF-RISK-130', { module, path })),
    ...(found?.reasons ?? (await cronFaults(module, jobs))),
    ...(await nameFaults(order, scope)),
  ];
  const findings = reasons.map((why) => ({ reason: why, blocksSwap: false }));
  return { findings, inputs: found?.inputs ?? [] };
}

async function cronFaults(module: string, jobs: CronJobs): Promise<Reason[]> {
  if (!jobs.hasAgreed) return [reason('HF-RISK-136', { module })];
  const paths = Object.keys((await jobs.offer()).shares);
  const isNeeded = paths.some((path) => jobs.scope.hasCron === true || isWithin(path, [spool]));
  return isNeeded && !(await runsCron()) ? [reason('HF-RISK-133', { module })] : [];
}

async function newcomers(order: Order, scope: Scope) {
  const { module, units, dirs, compared } = order;
  const packaged = packagedJobs(scope.packages);
  const found = await findJobs({ module, units, dirs, scope: { ...scope, packaged } });
  const shipped = packaged.filter((path) => !scope.packaged.includes(path));
  const others = [
    ...found.timers.map(({ id, path }) => ({ unit: id, path })),
    ...found.cronFiles.flatMap((path) => (shipped.includes(path) ? { unit: path, path } : [])),
    ...(await socketOwners(dirs, scope.ignored)),
  ];
  const settled = [...dirs, ...scope.ignored, ...order.foreign];
  const backends = await backendsOf({ ...order, users: scope.users, settled });
  const reasons = [
    ...backends.map((unit) =>
      reason(isEngine(unit) ? 'HF-RISK-139' : 'HF-RISK-138', { module, unit }),
    ),
    ...others
      .filter(({ unit }) => !units.includes(unit))
      .map((one) => reason('HF-RISK-131', { module, ...one })),
    ...found.misguarded.map((path) => reason('HF-RISK-137', { module, path })),
    ...found.used
      .filter((path) => !isWithin(path, compared))
      .map((path) => reason('HF-RISK-132', { module, path })),
  ];
  return { reasons, inputs: inputsOf(found.commands, found.used) };
}

async function nameFaults({ module, role, units, dirs }: Order, scope: Scope): Promise<Reason[]> {
  const { hostName, seeksName, ignored } = scope;
  if (hostName === null) {
    const path = seeksName && role === 'serving' ? namedAfter(hostname(), dirs, ignored) : null;
    return path === null ? [] : [reason('HF-RISK-134', { module, path })];
  }
  const all = await readUnits(units, { properties: ['MainPID', 'Environment'] });
  return all
    .filter(({ field }) => field('Environment').includes('HOLDFAST_HOST_NAME='))
    .filter(({ field }) => {
      const maps = textOf(`/proc/${field('MainPID')}/maps`);
      return !existsSync(nameLibrary) || (maps !== '' && !maps.includes(nameLibrary));
    })
    .map(({ id: unit }) => reason('HF-RISK-135', { unit, name: hostName.name }));
}
