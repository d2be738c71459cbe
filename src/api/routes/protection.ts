/** Routes for the verdict on a module, and for accepting its risks. */
import * as z from 'zod';
import type { ProtectionCommands } from '../../contract/protection.ts';
import { HoldfastError } from '../../errors.ts';
import { Empty, json, of, type Route, route, type RouteContext } from '../route.ts';

const DecisionBody = z.strictObject({
  risk: z.string().min(1).max(64),
  accepted: z.boolean(),
  reason: z.string().max(256).default(''),
});

export function protectionRoutes({ agent, sync }: RouteContext): Route[] {
  const commands = (): ProtectionCommands => {
    if (agent.protection === undefined) throw new HoldfastError('HF-RISK-045');
    return agent.protection;
  };
  return [
    route({
      method: 'POST',
      path: '/modules/:module/inspect',
      role: 'control',
      summary: 'Inspects the module on all of its servers now, and returns the verdict',
      answer: 'Protection',
      body: Empty,
      audit: 'console',
      handle: async ({ params }) => json(await commands().inspect(of(params))),
    }),
    route({
      method: 'GET',
      path: '/modules/:module/files',
      role: 'control',
      summary: 'The files that the application uses on this server, and what becomes of each',
      answer: 'UsedFiles',
      async handle({ params }) {
        if (agent.observation === undefined) throw new HoldfastError('HF-RISK-045');
        const used = await agent.observation.files(of(params));
        // The list is needed most when a directory is too large for `sync`, which is a risk already.
        return json((await sync?.explain(of(params), used).catch(() => null)) ?? used);
      },
    }),
    {
      method: 'GET',
      path: '/modules/:module/risks',
      role: 'monitor',
      summary: 'The verdict on the module, its risks, and who has accepted which',
      answer: 'RiskList',
      handle: ({ params }) => json(commands().risks(of(params))),
    },
    route({
      method: 'POST',
      path: '/modules/:module/risks',
      summary:
        'Accepts a risk for the whole cluster, so that it raises no alert, or takes that back; risk: its id, or a code for all that have it',
      answer: 'RiskList',
      body: DecisionBody,
      shown: ['risk', 'accepted', 'reason'],
      handle: async ({ params, body: { risk, accepted, reason: comment }, caller }) =>
        json(await commands().decide(of(params), { risk, accepted, comment, by: caller.person })),
    }),
  ];
}
