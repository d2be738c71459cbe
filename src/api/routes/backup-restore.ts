/** Routes for the restore of a whole mirror. */
import { randomUUID } from 'node:crypto';
import * as z from 'zod';
import { backupIdSchema } from '../../backup/restore-note.ts';
import { HoldfastError } from '../../errors.ts';
import { json, of, type Route, route, type RouteContext } from '../route.ts';

const path = '/modules/:module/restore';
const passedOn = 'Only for a server that passes the order on to another one';

const RestoreBody = z.strictObject({
  backup: backupIdSchema.describe('The id of the backup'),
  save: z.boolean().default(true).describe('Whether the present data is backed up first'),
  id: z.uuid().optional().describe(passedOn),
  hops: z.int().min(0).default(0).describe(passedOn),
});
const StatusQuery = z.strictObject({
  from: z.enum(['all', 'own']).default('all').describe('Whether the other servers are asked, too'),
});

export function restoreRoutes(context: RouteContext): Route[] {
  const restores = (method: string) => {
    if (context.restores === undefined) throw new HoldfastError('HF-API-003', { method, path });
    return context.restores;
  };
  return [
    route({
      method: 'POST',
      path,
      summary: 'Begins to replace all data of a mirror with a backup, and returns at once',
      answer: 'RestoreStatus',
      body: RestoreBody,
      shown: ['backup', 'save'],
      handle: async ({ params, body: { backup, save, id = randomUUID(), hops } }) =>
        json(await restores('POST').begin(of(params), { id, backup, save }, hops)),
    }),
    route({
      method: 'GET',
      path,
      role: 'monitor',
      summary: 'The latest restore of each server, newest first',
      answer: 'RestoreStatus[]',
      query: StatusQuery,
      handle: async ({ params, query }) =>
        json(await restores('GET').statuses(of(params), query.from)),
    }),
    route({
      method: 'GET',
      path: `${path}/preview`,
      role: 'monitor',
      summary: 'What a restore would stop, replace and start',
      answer: 'RestorePlan',
      handle: async ({ params }) => json(await restores('GET').plan(of(params))),
    }),
  ];
}
