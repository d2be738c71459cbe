/** Makes modules for services that run already. */
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { orderFor } from '../../cluster/modules/archive-deployment.ts';
import { throwErrors } from '../../cluster/modules/deploy-request.ts';
import { withoutDeployer } from '../../cluster/modules/start-modes.ts';
import { designWatch } from '../../agent/watch/design.ts';
import { checkText, moduleName } from '../../agent/templates/service-module.ts';
import type { WatchedService } from '../../contract/answers/watched.ts';
import { json, type Route, route, type RouteContext } from '../route.ts';

type Context = Pick<RouteContext, 'agent' | 'deployer'>;

const WatchBody = z.strictObject({ unit: z.string().min(1).max(256) });

export function watchRoutes(context: Context): Route[] {
  return [
    route({
      method: 'POST',
      path: '/watch',
      summary:
        'Makes a module that watches a running systemd service and its ports, as `holdfast watch` does',
      answer: 'WatchedService',
      body: WatchBody,
      handle: async ({ body }) => json(await watch(context, body.unit)),
    }),
  ];
}

/** Throws HF-CLI-030 if the service does not run. */
async function watch({ agent, deployer }: Context, unit: string): Promise<WatchedService> {
  const service = (await agent.processes()).find((one) => one.unit === unit);
  if (service === undefined) {
    throw new HoldfastError('HF-CLI-030', { name: unit, suggestion: '' });
  }
  const modules = () => agent.status().modules;
  if (service.module !== null) {
    const status = modules().find((one) => one.name === service.module) ?? null;
    return { unit, module: service.module, changed: false, checks: [], status };
  }
  const wishes = { ports: null, http: null, greeting: null };
  const { checks, archive } = await designWatch({ ...service, unit }, wishes);
  const taken = modules().map((one) => one.name);
  const module = moduleName(unit, taken);
  const order = orderFor(archive, [agent.node], 'watch');
  const { errors } = await (deployer ?? withoutDeployer(agent)).deploy(module, order);
  throwErrors(errors.slice(0, 1));
  const status = modules().find((one) => one.name === module) ?? null;
  return { unit, module, changed: true, checks: checks.map(checkText), status };
}
