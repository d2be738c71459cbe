/** Routes for drills, and for the evacuation of this server. */
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { Empty, json, name, of, type Route, route, type RouteContext } from '../route.ts';

const DrillBody = z.strictObject({
  live: z.boolean().default(false),
  here: z
    .boolean()
    .default(false)
    .describe('Runs only the part of this server; the servers ask this of each other'),
});
const ReportsQuery = z.strictObject({
  from: z.enum(['all', 'own']).default('all').describe('Whether the other servers are asked, too'),
  node: name.optional().describe('The only other server that is asked'),
});
const EvacuateBody = z.strictObject({
  force: z.boolean().default(false),
  offline: z
    .boolean()
    .default(false)
    .describe('Also keeps systemd from starting the services, so that packages can be upgraded'),
});

function missing({ agent }: RouteContext): never {
  throw new HoldfastError('HF-DRILL-056', { node: agent.node });
}

export function drillRoutes(context: RouteContext): Route[] {
  const drills = () => context.drills ?? missing(context);
  return [
    route({
      method: 'POST',
      path: '/modules/:module/drill',
      role: 'control',
      summary:
        'Rehearses a takeover on the secondary, and returns the report; live: really swaps and returns, or drains each server of a farm',
      answer: 'ExplainedDrill',
      body: DrillBody,
      shown: ['live'],
      handle: async ({ params, body: { live, here } }) =>
        json(await drills().run(of(params), live, here)),
    }),
    {
      method: 'GET',
      path: '/modules/:module/drill/preview',
      role: 'monitor',
      summary: 'What a live drill would do, or why it would be refused',
      answer: 'Preview',
      handle: async ({ params }) => json(await drills().preview(of(params))),
    },
    route({
      method: 'GET',
      path: '/modules/:module/drills',
      role: 'monitor',
      summary: 'The reports of the drills, newest first',
      answer: 'ExplainedDrill[]',
      query: ReportsQuery,
      handle: async ({ params, query: { from, node = null } }) =>
        json(await drills().reports(of(params), from === 'own' ? context.agent.node : node)),
    }),
  ];
}

export function evacuationRoutes(context: RouteContext): Route[] {
  const evacuation = () => context.evacuation ?? missing(context);
  return [
    {
      method: 'GET',
      path: '/evacuate/preview',
      role: 'monitor',
      summary: 'What an evacuation of this server would do, and which services would suffer',
      answer: 'EvacuationPlan',
      handle: async () => json(await evacuation().plan()),
    },
    route({
      method: 'POST',
      path: '/evacuate',
      role: 'control',
      summary:
        'Moves the work of this server to the others, and keeps its modules stopped; force: even if a service is interrupted',
      answer: 'EvacuationPlan',
      body: EvacuateBody,
      shown: ['force', 'offline'],
      handle: async ({ body: { force, offline } }) =>
        json(await evacuation().leave(force, offline)),
    }),
    route({
      method: 'POST',
      path: '/evacuate/undo',
      role: 'control',
      summary: 'Starts the modules that the evacuation has stopped, and returns their names',
      answer: 'string[]',
      body: Empty,
      handle: async () => json(await evacuation().undo()),
    }),
  ];
}
