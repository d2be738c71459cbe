/** Routes that make the other servers of a module equal. Both are for administrators alone. */
import * as z from 'zod';
import { inOrderOf } from '../../agent/journal/order-context.ts';
import { HoldfastError } from '../../errors.ts';
import type { SyncService } from '../../operations/sync/service.ts';
import { SyncStep } from '../../operations/sync/steps.ts';
import { json, maxArchiveBytes, name, of, type Route, route, type RouteContext } from '../route.ts';
import { checked } from '../validation.ts';

const texts = z.array(z.string().min(1).max(4096)).max(1000);
const flag = z.boolean().optional();
const Order = z.strictObject({
  dryRun: flag,
  from: name.optional(),
  to: texts.min(1).optional(),
  install: flag,
  overwrite: flag,
  include: texts.optional(),
  copy: texts.optional(),
  adapt: texts.optional(),
  force: flag,
});

export function syncRoutes({ sync }: RouteContext): Route[] {
  const service = (): SyncService => {
    if (sync === undefined) throw new HoldfastError('HF-SYNC-003', { node: 'this server' });
    return sync;
  };
  return [
    route({
      method: 'POST',
      path: '/modules/:module/sync',
      summary:
        'Brings configuration, units and accounts to the other servers, and the module to a new one',
      answer: 'Synced',
      body: Order,
      shown: ['dryRun', 'from', 'to', 'install', 'overwrite', 'include', 'copy', 'adapt', 'force'],
      handle: async ({ params, body }) => json(await service().sync(of(params), body)),
    }),
    route({
      method: 'POST',
      path: '/sync/step',
      summary: 'One step of `sync`, which the servers ask of each other',
      answer: 'ProtectStep',
      body: z.looseObject({ step: name }),
      limit: maxArchiveBytes,
      audit: 'console',
      shown: ['step', 'module'],
      handle: async ({ body, caller }) => {
        const step = () => service().step(checked(SyncStep, body, 'body') as SyncStep);
        // The audit names the person with each path that the step changes.
        return json({ ...(await (caller.person === '' ? step() : inOrderOf(caller, step))) });
      },
    }),
  ];
}
