/** Routes for what a person looks at first: the state of all servers in few words. */
import * as z from 'zod';
import { readPreview } from '../preview/read.ts';
import { previewVerbs } from '../preview/situation.ts';
import { count, json, of, type Route, route, type RouteContext } from '../route.ts';

const PreviewQuery = z.strictObject({
  verb: z.enum(previewVerbs).describe('The order, named as on the command line'),
});
const WaitQuery = z.strictObject({
  waitMs: count(0, 30_000, 0).describe('Waits up to this time for the end of the operation'),
});

export function overviewRoutes({ agent, views }: RouteContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/summary',
      role: 'monitor',
      summary: 'The state of this server and its modules in few words',
      answer: 'ServerSummary',
      handle: () => json(views.own.current()),
    },
    {
      method: 'GET',
      path: '/cluster/overview',
      role: 'monitor',
      summary:
        'The summaries of all servers within a second; a silent one with the age of what is known',
      answer: 'Overview',
      handle: async () => json(await views.overview.read()),
    },
    route({
      method: 'GET',
      path: '/modules/:module/preview',
      role: 'monitor',
      summary:
        'What an order (verb) would do on this server, how dangerous it is, and why it would be refused',
      answer: 'Preview',
      query: PreviewQuery,
      handle: async ({ params, query: { verb } }) =>
        json(await readPreview(agent, views.overview, of(params), verb)),
    }),
    {
      method: 'GET',
      path: '/operations',
      role: 'monitor',
      summary:
        'The orders of callers that did not wait for the answer, oldest first, without results',
      answer: 'Operation[]',
      handle: () => json(views.operations.list()),
    },
    route({
      method: 'GET',
      path: '/operations/:id',
      role: 'monitor',
      summary: 'One of them, with its result; waitMs: waits that long for its end',
      answer: 'Operation',
      query: WaitQuery,
      handle: async ({ params, query: { waitMs }, caller }) =>
        json(await views.operations.read(params['id'] ?? '', waitMs, caller.role ?? 'monitor')),
    }),
  ];
}
