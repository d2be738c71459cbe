/** Routes that turn running services into a mirror or a farm, and back. */
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { FloodTrial } from '../../protect/flood-trial.ts';
import type { Protector } from '../../protect/protector.ts';
import { Step } from '../../protect/steps.ts';
import { checksHere } from '../../protect/update.ts';
import { paths } from '../../system/paths.ts';
import { json, name, type Route, route, type RouteContext } from '../route.ts';
import { checked } from '../validation.ts';

const texts = z.array(z.string().min(1).max(4096)).max(64);
const Order = z.strictObject({
  units: texts,
  vm: z.string().max(4096).optional(),
  vips: texts,
  arrival: z.string().max(4096).optional(),
  dirs: texts.optional(),
  volumes: texts.optional(),
  volumeSize: z.string().max(64).optional(),
  ignore: texts.optional(),
  farm: z.boolean().optional(),
  servers: texts.optional(),
  port: z.int().min(1).max(65_535).optional(),
  health: z.string().min(1).max(4096).optional(),
  check: z.string().max(4096).optional(),
  preset: name.optional(),
  module: name.optional(),
  install: z.boolean().optional(),
  timing: z.enum(['default', 'fast', 'vm', 'wan']).optional(),
});
const Undo = z.strictObject({
  name: z.string().trim().min(1).max(256),
  force: z.boolean().optional(),
});

export function protectRoutes({ protector, agent, serverPaths = paths() }: RouteContext): Route[] {
  const service = (): Protector => {
    if (protector === undefined) throw new HoldfastError('HF-PROTECT-016', { node: 'this server' });
    return protector;
  };
  return [
    route({
      method: 'POST',
      path: '/protect/plan',
      summary: 'How services of this server would be protected, and what stands in the way',
      answer: 'ProtectPlan',
      body: Order,
      audit: 'never',
      handle: async ({ body }) => json(await service().plan(body)),
    }),
    route({
      method: 'POST',
      path: '/protect',
      summary:
        'Turns services of this server into a mirror or a farm, and returns after the first copy; a failure is undone',
      answer: 'Protected',
      body: Order,
      shown: [
        'units',
        'vm',
        'vips',
        'arrival',
        'dirs',
        'volumes',
        'volumeSize',
        'ignore',
        'servers',
        'install',
        'module',
        'preset',
        'farm',
        'timing',
      ],
      handle: async ({ body }) => json(await service().protect(body)),
    }),
    {
      method: 'GET',
      path: '/protect',
      role: 'monitor',
      summary: 'The progress of the orders to protect that this server is carrying out',
      answer: 'ProtectProgress[]',
      handle: () => json(protector?.progress() ?? []),
    },
    {
      method: 'GET',
      path: '/guests',
      role: 'monitor',
      summary:
        'The virtual machines that libvirt runs on this server, with the modules that protect them',
      answer: 'RunningGuest[]',
      handle: async () => json(await service().guests()),
    },
    route({
      method: 'POST',
      path: '/unprotect',
      summary:
        'Removes a module of `protect`, and gives its services back to systemd; force: without the servers that do not answer',
      answer: 'Unprotected',
      body: Undo,
      shown: ['name', 'force'],
      handle: async ({ body }) => json(await service().unprotect(body)),
    }),
    route({
      method: 'POST',
      path: '/protect/flooding',
      summary:
        'Takes part in a trial of whether the switch floods, which `protect` asks of each server',
      answer: 'ProtectStep',
      body: FloodTrial,
      audit: 'console',
      handle: async ({ body }) => json(await service().joinTrial(body)),
    }),
    route({
      method: 'POST',
      path: '/protect/step',
      summary: 'One step of `protect` or `unprotect`, which the servers ask of each other',
      answer: 'ProtectStep',
      body: z.looseObject({ step: name }),
      audit: 'console',
      shown: ['step', 'module'],
      handle: async ({ body }) =>
        json({ ...(await service().step(checked(Step, body, 'body') as Step)) }),
    }),
    route({
      method: 'POST',
      path: '/protect/checks',
      summary:
        'The checks that a module passes here, which the servers ask of each other in an update',
      answer: 'ProtectStep',
      body: z.strictObject({ module: name }),
      audit: 'never',
      handle: async ({ body }) =>
        json({ checks: await checksHere(agent, serverPaths, body.module) }),
    }),
  ];
}
