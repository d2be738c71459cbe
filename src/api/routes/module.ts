/** Routes of modules: their state, orders, packages and configurations. */
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { maintenanceMaxMs, maintenancePresetMs } from '../../core/checks/maintenance.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { amendmentFor } from '../../protect/update.ts';
import { always, differing, withChanged } from '../changed.ts';
import { Empty, json, of, type Route, route, type RouteContext } from '../route.ts';
import { configurationRoutes } from './configuration.ts';
import { farmRoutes } from './farm.ts';
import { mirrorRoutes } from './mirror.ts';

const CheckerBody = z.strictObject({
  on: z.boolean(),
  forMs: z.int().min(1000).max(maintenanceMaxMs).default(maintenancePresetMs),
  reason: z.string().max(256).default(''),
});

export function moduleRoutes({ agent, cluster, serverPaths }: RouteContext): Route[] {
  const verbs = ['start', 'stop', 'restart', 'stopstart', 'forcestop'] as const;
  const one = (module: string): ModuleStatus => {
    const found = agent.status().modules.find((status) => status.name === module);
    if (found === undefined) throw new HoldfastError('HF-MODULE-002', { name: module });
    return found;
  };
  return [
    {
      method: 'GET',
      path: '/modules',
      role: 'monitor',
      summary: 'The installed modules',
      answer: 'ModuleStatus[]',
      handle: () => json(agent.status().modules),
    },
    {
      method: 'GET',
      path: '/modules/:module',
      role: 'monitor',
      summary: 'One module',
      answer: 'ModuleStatus',
      handle: ({ params }) => json(one(of(params))),
    },
    ...verbs.map(
      (verb): Route => ({
        method: 'POST',
        path: `/modules/:module/${verb}`,
        role: 'control',
        summary: `Carries out ${verb}, and returns when it is done`,
        answer: 'ChangedModule',
        body: Empty,
        handle: async ({ params }) => {
          const module = of(params);
          const judge = verb === 'restart' || verb === 'stopstart' ? always : undefined;
          return json(await withChanged(agent, module, () => agent.command(module, verb), judge));
        },
      }),
    ),
    route({
      method: 'POST',
      path: '/modules/:module/checker',
      role: 'control',
      summary:
        'on: false begins maintenance for the time forMs, during which the checks of the module lead to no action on this server; on: true ends it',
      answer: 'ChangedModule',
      body: CheckerBody,
      shown: ['on', 'forMs', 'reason'],
      handle: async ({ params, body: { on, forMs, reason } }) => {
        const order = on ? null : { forMs, reason };
        const judge = on ? differing((status) => status?.maintenance ?? null) : always;
        const maintain = () => agent.maintain(of(params), order);
        return json(await withChanged(agent, of(params), maintain, judge));
      },
    }),
    ...mirrorRoutes(agent),
    {
      method: 'GET',
      path: '/modules/:module/why',
      role: 'monitor',
      summary: 'Why the module is in its state',
      answer: 'string[]',
      handle: ({ params }) => json(agent.why(of(params))),
    },
    ...configurationRoutes(
      agent,
      serverPaths && ((module) => amendmentFor({ agent, cluster }, serverPaths, module)),
    ),
    ...farmRoutes(agent),
  ];
}
