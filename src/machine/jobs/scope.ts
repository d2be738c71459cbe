/** Says which jobs belong to an application, and what a server remembers about them. */
import { join } from 'node:path';
import * as z from 'zod';
import type { StoreKind } from '../../system/store.ts';
import { isWithin } from '../places.ts';
import { isAtBoot, type Job } from './crontab.ts';

const texts = z.array(z.string()).readonly();

export const HostName = z.object({ name: z.string(), full: z.string() });
export type HostName = z.infer<typeof HostName>;

export const Scope = z.object({
  users: texts,
  packages: texts,
  /** The cron files and timers of these packages. */
  packaged: texts,
  /** Packages bring their cron files even to servers that have no cron. */
  hasCron: z.boolean().optional(),
  /** The files whose jobs stay with each server. */
  ignored: texts,
  /** The name that the application sees on both servers. */
  hostName: HostName.nullable(),
  /** False if presets vouch that the data does not depend on that name. */
  seeksName: z.boolean(),
});
export type Scope = z.infer<typeof Scope>;

/** The jobs of a module, as one text for each path that has any. */
export const Shares = z.record(z.string(), z.string());
export type Shares = z.infer<typeof Shares>;

const JobsRecord = z.object({
  scope: Scope,
  /** What this server had in each file before the other one's jobs replaced it. */
  own: Shares,
  /** The meaning of each share when the servers last had the same; null if they never had. */
  agreed: Shares.nullable(),
});
export type JobsRecord = z.infer<typeof JobsRecord>;

export const jobsKind: StoreKind<JobsRecord> = {
  kind: 'jobs',
  version: 1,
  parse: (content) => JobsRecord.parse(content),
};

export const jobsFile = (state: string, module: string): string =>
  join(state, 'jobs', `${module}.json`);

/** An administrator gives a module any other job by writing its guard. */
export function belongs(job: Job, path: string, scope: Scope, module: string | null): boolean {
  if (isWithin(path, scope.ignored)) return false;
  if (job.module !== null) return job.module === module;
  return !isAtBoot(job) && (scope.users.includes(job.user) || scope.packaged.includes(path));
}
