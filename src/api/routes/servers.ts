/** Routes that remove and rename servers, and that move the key of the cluster CA. */
import * as z from 'zod';
import { json, name, type Route, route, type RouteContext } from '../route.ts';
import { RenameStep } from '../../cluster/membership/rename.ts';

const isTrial = z.boolean().default(false).describe('Only check it, and change nothing');
const RemoveBody = z.strictObject({
  node: name,
  force: z.boolean().default(false).describe('Remove the server even if it does not answer'),
  isTrial,
  tell: z.boolean().default(true).describe('Tell the server to drop its keys and end its agent'),
});
const LeaveBody = z.strictObject({
  force: z
    .boolean()
    .default(false)
    .describe('Leave even if a mirror or the key of the cluster CA is lost'),
});
const RenameBody = z.strictObject({ from: name, to: z.string().max(80), isTrial });
const KeyBody = z.strictObject({
  key: z.string().max(4096).describe('The private key of the cluster CA in PEM format'),
  sinceMs: z.number().min(0).default(0),
  force: z.boolean().default(false),
});
const HeirBody = z.strictObject({ node: name });

export function serverRoutes(context: RouteContext): Route[] {
  return [...changeRoutes(context), ...authorityRoutes(context)];
}

function changeRoutes({ servers }: RouteContext): Route[] {
  return [
    route({
      method: 'POST',
      path: '/cluster/remove',
      summary:
        'Stops the modules of another server and removes it, unless a module or the arbiter needs it; drain its farms first',
      answer: 'Removal',
      body: RemoveBody,
      shown: ['node', 'force', 'isTrial'],
      handle: async ({ body }) => json(await servers.remove(body)),
    }),
    route({
      method: 'POST',
      path: '/cluster/leave',
      summary:
        'Stops the modules of this server, removes its keys and cluster.xml, and ends its agent; needs force if a mirror depends on it or it has the key of the cluster CA',
      answer: 'null',
      body: LeaveBody,
      shown: ['force'],
      handle: async ({ body }) => {
        await servers.leave(body.force);
        return json(null);
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/rename',
      summary:
        'Begins to rename a server, or finishes that when all servers have the new name; only on the server with the key of the cluster CA',
      answer: 'Renaming',
      body: RenameBody,
      shown: ['from', 'to', 'isTrial'],
      handle: async ({ body: order }) =>
        json(await servers.renamer.advance(order.from, order.to, order.isTrial)),
    }),
    route({
      method: 'PUT',
      path: '/cluster/rename/step',
      summary: 'Carries out the part of a renaming that another server asks of this one',
      answer: 'RenameView',
      body: RenameStep,
      audit: 'console',
      shown: ['from', 'to', 'step'],
      handle: async ({ body }) => json(await servers.renamer.step(body)),
    }),
  ];
}

function authorityRoutes({ servers }: RouteContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/cluster/authority',
      role: 'monitor',
      summary: 'Whether this server has the key of the cluster CA, and since when',
      answer: 'AuthorityStatus',
      handle: () => json(servers.authority()),
    },
    route({
      method: 'PUT',
      path: '/cluster/authority',
      summary:
        'Gives this server the key of the cluster CA, unless another one has it; force: even if some do not answer',
      answer: 'AuthorityStatus',
      body: KeyBody,
      shown: ['force'],
      handle: async ({ body: { key, sinceMs, force } }) => {
        await servers.takeAuthority(key, sinceMs, force);
        return json(servers.authority());
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/authority/move',
      summary: 'Hands the key of the cluster CA from this server to another one',
      answer: 'AuthorityStatus',
      body: HeirBody,
      shown: ['node'],
      handle: async ({ body }) => {
        await servers.handOver(body.node);
        return json(servers.authority());
      },
    }),
  ];
}
