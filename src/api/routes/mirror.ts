/** Orders that only mirrors understand. */
import * as z from 'zod';
import { engineStatus } from '../../native/engine-status.ts';
import { type Agent, resyncSpeeds, secondWays } from '../../contract/agent.ts';
import { always, differing, withChanged } from '../changed.ts';
import { Empty, json, of, type Route, route } from '../route.ts';

const ResourceBody = z.strictObject({
  resource: z.string().min(1).max(128),
  state: z.enum(['up', 'down']),
  reason: z.string().max(256).default('set from outside'),
});
const PrimBody = z.strictObject({
  alone: z.boolean().default(false),
  force: z.boolean().default(false),
});
const SecondBody = z.strictObject({ way: z.enum(secondWays).default('plain') });
const SwapBody = z.strictObject({ sync: z.boolean().default(true), force: z.boolean().optional() });
const ResyncBody = z.strictObject({ speed: z.enum(resyncSpeeds) });
const FailoverBody = z.strictObject({ on: z.boolean() });

export function mirrorRoutes(agent: Agent): Route[] {
  return [
    route({
      method: 'POST',
      path: '/modules/:module/prim',
      role: 'control',
      summary:
        'Makes this server the primary of a mirror; alone: continue without the other server; force: even with an older copy, discarding the changes that it lacks',
      answer: 'ChangedModule',
      body: PrimBody,
      shown: ['alone', 'force'],
      // It discards changes that only the other server has.
      roleFor: (body) => (body.force ? 'admin' : 'control'),
      handle: async ({ params, body: { alone, force } }) => {
        const order = () => agent.prim(of(params), alone, force);
        return json(await withChanged(agent, of(params), order));
      },
    }),
    route({
      method: 'POST',
      path: '/modules/:module/second',
      role: 'control',
      summary:
        'Makes this server the secondary of a mirror; fullsync: replace its copy; discard: roll back what it acknowledged alone',
      answer: 'ChangedModule',
      body: SecondBody,
      shown: ['way'],
      // The other ways discard data of this server.
      roleFor: (body) => (body.way === 'plain' ? 'control' : 'admin'),
      handle: async ({ params, body: { way } }) =>
        json(await withChanged(agent, of(params), () => agent.second(of(params), way))),
    }),
    route({
      method: 'POST',
      path: '/modules/:module/swap',
      role: 'control',
      summary:
        'Moves the application of a mirror to the other server; without sync, the copy on the server that it leaves stays as it is; force: even if an inspection shows that it would fail there',
      answer: 'ChangedModule',
      body: SwapBody,
      shown: ['sync', 'force'],
      handle: async ({ params, body: { sync, force } }) => {
        const order = () => agent.swap(of(params), sync, force);
        return json(await withChanged(agent, of(params), order, always));
      },
    }),
    route({
      method: 'POST',
      path: '/modules/:module/failover',
      role: 'control',
      summary: 'Sets whether this server of a mirror takes over automatically',
      answer: 'ChangedModule',
      body: FailoverBody,
      shown: ['on'],
      handle: async ({ params, body: { on } }) => {
        const order = () => agent.failover(of(params), on);
        const judge = differing((status) => status?.pair?.failover);
        return json(await withChanged(agent, of(params), order, judge));
      },
    }),
    route({
      method: 'POST',
      path: '/modules/:module/resource',
      role: 'control',
      summary: 'Reports the result of a custom monitor: its resource is up or down',
      answer: 'ChangedModule',
      body: ResourceBody,
      audit: 'console',
      shown: ['resource', 'state', 'reason'],
      handle: async ({ params, body: { resource, state, reason } }) => {
        const order = () => agent.setResource(of(params), resource, state, reason);
        const judge = differing((status) => status?.resources[resource]);
        return json(await withChanged(agent, of(params), order, judge));
      },
    }),
    route({
      method: 'POST',
      path: '/modules/:module/resync',
      role: 'control',
      summary:
        'Makes the resynchronisation of a mirror hurry, yield to the application, or run normally',
      answer: 'ChangedModule',
      body: ResyncBody,
      shown: ['speed'],
      handle: async ({ params, body: { speed } }) => {
        const order = () => agent.resync(of(params), speed);
        const judge = differing((status) => engineStatus(status?.replica?.engine).resyncSpeed);
        return json(await withChanged(agent, of(params), order, judge));
      },
    }),
    route({
      method: 'POST',
      path: '/modules/:module/verify',
      role: 'control',
      summary: 'Compares both servers of a mirror and returns the differences',
      answer: 'VerifyStatus',
      body: Empty,
      handle: async ({ params }) => json(await agent.verify(of(params))),
    }),
  ];
}
