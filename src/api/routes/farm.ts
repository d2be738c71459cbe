/** Orders that only farms understand. */
import * as z from 'zod';
import type { Agent } from '../../contract/agent.ts';
import { always, differing, withChanged } from '../changed.ts';
import { json, name, of, type Route, route } from '../route.ts';

const DrainBody = z.strictObject({ node: name, on: z.boolean() });
const PowerBody = z.strictObject({
  node: name,
  group: name.nullable(),
  power: z
    .int()
    .min(0)
    .max(2 ** 24),
});

export function farmRoutes(agent: Agent): Route[] {
  return [
    route({
      method: 'POST',
      path: '/modules/:module/drain',
      role: 'control',
      summary:
        'Moves the buckets of a server away and waits until its connections have ended, or undoes this',
      answer: 'ChangedDrain',
      body: DrainBody,
      shown: ['node', 'on'],
      handle: async ({ params, body: { node, on } }) => {
        const order = () => agent.drain(of(params), node, on);
        const judge = node === agent.node ? differing((status) => status?.farm?.draining) : always;
        return json(await withChanged(agent, of(params), order, judge));
      },
    }),
    route({
      method: 'POST',
      path: '/modules/:module/power',
      role: 'control',
      summary: 'Sets the power of a server in one group, or in all groups if group is null',
      answer: 'ChangedModule',
      body: PowerBody,
      shown: ['node', 'group', 'power'],
      handle: async ({ params, body: { node, group, power } }) => {
        const order = () => agent.power(of(params), node, group, power);
        const powers = differing((status) => status?.farm?.groups.map((one) => one.power));
        const judge = node === agent.node ? powers : always;
        return json(await withChanged(agent, of(params), order, judge));
      },
    }),
  ];
}
