/** The route that replaces the agent with the installed one. */
import * as z from 'zod';
import { json, type Route, route, type RouteContext } from '../route.ts';

const Order = z.strictObject({
  now: z
    .boolean()
    .default(false)
    .describe('Does not wait for operations, scripts and changes of roles to end'),
});

export function successionRoutes({ replacement, views }: RouteContext): Route[] {
  const isOrdered = (): boolean => views.running.needsAgent;
  return [
    route({
      method: 'POST',
      path: '/agent/replace',
      summary:
        'Checks the installed agent, which then replaces the running one without stopping anything',
      answer: 'AgentReplacement',
      body: Order,
      shown: ['now'],
      handle: async ({ body: { now } }) =>
        json({ replaces: (await replacement?.order({ now, isOrdered })) ?? false }),
    }),
  ];
}
