/** Routes for the part of this server in `holdfast doctor`. */
import * as z from 'zod';
import { runCollection, sharedCheckup } from '../../doctor/service.ts';
import { HoldfastError } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import { Empty, json, type Route, route, type RouteContext } from '../route.ts';

const BundleBody = z.strictObject({
  report: z
    .string()
    .default('')
    .describe('A text that is returned as doctor.json, without the secrets that this server knows'),
});

export function doctorRoutes({ agent, serverPaths }: RouteContext): Route[] {
  const paths = (): Paths => {
    if (serverPaths !== undefined) return serverPaths;
    throw new HoldfastError('HF-DOCTOR-001', { reason: 'this API belongs to no server' });
  };
  return [
    route({
      method: 'POST',
      path: '/doctor',
      role: 'control',
      summary:
        'Checks the kernel, the disks and the clock of this server, and its paths to the others',
      answer: 'TimedCheckup',
      body: Empty,
      audit: 'never',
      handle: async () => json(await sharedCheckup(paths(), agent.status())),
    }),
    route({
      method: 'POST',
      path: '/doctor/bundle',
      summary:
        'Collects the configuration, the state and the logs of this server for a bug report, without secrets',
      answer: 'BundlePart',
      body: BundleBody,
      handle: async ({ body: { report } }) => {
        const own = {
          'status.json': JSON.stringify(agent.status()),
          'metrics.txt': agent.metrics(),
        };
        return json(
          await runCollection({
            paths: paths(),
            node: agent.node,
            own,
            others: { 'doctor.json': report },
          }),
        );
      },
    }),
  ];
}
