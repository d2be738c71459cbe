/** Routes for the backups of a mirror's data. */
import * as z from 'zod';
import { BackupStep } from '../../operations/backup/ports.ts';
import type { Backups } from '../../operations/backup/service.ts';
import { secretChars } from '../../alerts/limits.ts';
import { HoldfastError } from '../../errors.ts';
import { Empty, json, name, of, type Route, route, type RouteContext } from '../route.ts';
import { checked } from '../validation.ts';

const text = (most: number, about: string) => z.string().max(most).optional().describe(about);
const Order = z.strictObject({
  repository: text(1024, 'A path that both servers have mounted, or another location of restic'),
  every: text(64, 'The time between backups, such as 1h, or off'),
  keep: text(256, 'An age such as 30d, counts such as "daily=7 monthly=12", or all'),
  rehearse: text(64, 'The time between rehearsals of the latest backup, or off'),
  password: text(1024, 'By default, it is the stored one, or a random one for a new repository'),
  credentials: text(secretChars - 1200, 'Lines of the form NAME=VALUE, with variables of restic'),
  adopt: z.boolean().optional().describe("Accept another cluster's backups of this module"),
});

export function backupsOf({ backups, agent }: RouteContext): Backups {
  if (backups === undefined) throw new HoldfastError('HF-BACKUP-211', { node: agent.node });
  return backups;
}

export function backupRoutes(context: RouteContext): Route[] {
  const backups = () => backupsOf(context);
  return [
    {
      method: 'GET',
      path: '/modules/:module/backups',
      role: 'monitor',
      summary: 'The backups in the repository, newest first',
      answer: 'Backup[]',
      handle: async ({ params }) => json(await backups().list(of(params))),
    },
    route({
      method: 'POST',
      path: '/modules/:module/backup',
      role: 'control',
      summary: 'Makes a backup on the secondary, and returns it',
      answer: 'Backup',
      body: Empty,
      handle: async ({ params }) => json(await backups().now(of(params))),
    }),
    route({
      method: 'POST',
      path: '/modules/:module/backups/rehearse',
      role: 'control',
      summary: 'Starts the application on the latest backup, in a sandbox on the secondary',
      answer: 'BackupProof',
      body: Empty,
      handle: async ({ params }) => json(await backups().rehearse(of(params))),
    }),
    route({
      method: 'PUT',
      path: '/modules/:module/backups/settings',
      summary: 'Sets the repository, the interval and what to keep, on all servers',
      answer: 'BackupSetup',
      body: Order,
      // The repository may come with a password in its URL.
      shown: ['every', 'keep', 'rehearse', 'adopt'],
      handle: async ({ params, body }) => json(await backups().set(of(params), body)),
    }),
    {
      method: 'DELETE',
      path: '/modules/:module/backups/settings',
      summary: 'Turns backups off; the repository and its password stay',
      answer: 'BackupSetup',
      handle: async ({ params }) => json(await backups().set(of(params), null)),
    },
    route({
      method: 'POST',
      path: '/modules/:module/backups/step',
      summary: 'One step of the backups, which the servers ask of each other',
      answer: 'ProtectStep',
      body: z.looseObject({ step: name }),
      audit: 'console',
      shown: ['step'],
      handle: async ({ params, body }) => {
        const step = checked(BackupStep, body, 'body') as BackupStep;
        return json({ ...(await backups().step(of(params), step)) });
      },
    }),
  ];
}
