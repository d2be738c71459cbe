/** Routes for the restart with which a server changes to the installed release. */
import * as z from 'zod';
import { json, type Route, route, type RouteContext } from '../route.ts';

const UpgradeBody = z.strictObject({ force: z.boolean().default(false) });

export function upgradeRoutes({ upgrade }: RouteContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/upgrade',
      role: 'monitor',
      summary: 'Whether this server can restart itself, and how far its restart has come',
      answer: 'UpgradeStatus',
      handle: async () => json(await upgrade.status()),
    },
    route({
      method: 'POST',
      path: '/upgrade',
      summary:
        'Begins to drain the farms, swap the mirrors away, restart the unit and start what ran before; force: even if a service is interrupted',
      answer: 'UpgradeStatus',
      body: UpgradeBody,
      shown: ['force'],
      handle: async ({ body: { force }, caller }) =>
        json(await upgrade.begin(force, caller.person ?? '')),
    }),
  ];
}
