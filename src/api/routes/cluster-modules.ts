/** Routes that configure modules and their arbiter on all servers at once. */
import * as z from 'zod';
import type { TogetherAnswer } from '../../contract/answers/configuration.ts';
import { startModes } from '../../contract/deployment.ts';
import { HoldfastError } from '../../errors.ts';
import { secretChars } from '../../alerts/limits.ts';
import { storeCredentials } from '../bucket-form.ts';
import { arbiterForm, setArbiter, testWitness } from '../arbiter-form.ts';
import {
  checkTogether,
  configureTogether,
  installTogether,
} from '../../cluster/modules/cluster-modules.ts';
import { nextStep } from '../overview/next-step.ts';
import {
  attributes,
  Empty,
  json,
  maxArchiveBytes,
  name,
  of,
  type Route,
  route,
  type RouteContext,
  xml,
} from '../route.ts';

const nodes = z.array(name).min(1).max(64).nullable().default(null);
const InstallBody = z.strictObject({ template: name, xml: xml.nullable().default(null), nodes });
const CheckBody = z.strictObject({
  template: name.nullable().default(null),
  xml: xml.nullable().default(null),
  nodes,
});
const RaceBody = z.strictObject({ xml, id: z.uuid() });
const ConfigBody = z.strictObject({ xml, nodes, force: z.boolean().default(false) });
const DeployBody = z.strictObject({
  archives: z.array(z.string()).max(64).default([]),
  servers: z
    .array(
      z.strictObject({ node: name, archive: z.int().min(0).or(z.literal('installed')).nullable() }),
    )
    .min(1)
    .max(64),
  primary: name.optional(),
  start: z.enum(startModes).default('ready'),
  replace: z.boolean().default(false),
  stopFirst: z.boolean().default(false),
});
const WitnessBody = z.strictObject({ values: attributes });
const ArbiterBody = z.strictObject({
  type: name,
  values: attributes,
  credentials: z
    .string()
    .min(1)
    .max(secretChars)
    .nullable()
    .default(null)
    .describe('For a bucket: its access key ID and secret key; null keeps the stored ones'),
});

export function togetherRoutes({
  agent,
  cluster,
  deployer,
  alertDesk,
  views: { turns },
}: RouteContext): Route[] {
  const servers = { agent, cluster };
  // Otherwise, some servers could end with the configuration of one administrator, and the others with that of another.
  const inTurn = async (module: string, order: () => Promise<TogetherAnswer>) =>
    json(await turns.take(module, order));
  return [
    route({
      method: 'POST',
      path: '/cluster/modules/:module/check',
      summary:
        'What a module needs on the named servers (null: all) before its first start, whether it is installed or a template',
      answer: 'PrerequisitesAnswer',
      body: CheckBody,
      audit: 'never',
      handle: async ({ params, body }) => json(await checkTogether(servers, of(params), body)),
    }),
    route({
      method: 'POST',
      path: '/cluster/modules/:module',
      summary:
        'Installs a ready-made module with a userconfig.xml on the named servers (null: all), or on none if one refuses it',
      answer: 'TogetherAnswer',
      body: InstallBody,
      shown: ['template', 'nodes'],
      handle: async ({ params, body }) =>
        inTurn(of(params), () => installTogether(servers, of(params), body, deployer)),
    }),
    route({
      method: 'POST',
      path: '/cluster/modules/:module/deploy',
      summary:
        'Installs archives on the named servers, starts the module and waits until it is ready; a failure is undone',
      answer: 'Deployed',
      body: DeployBody.refine(
        (order) =>
          order.start !== 'watch' || order.servers.every(({ node }) => node === agent.node),
        'a service is watched by its own server only',
      ).refine(
        ({ primary, servers: named }) => named.some(({ node }) => node === (primary ?? node)),
        'the primary must be one of the servers',
      ),
      limit: 2 * maxArchiveBytes,
      shown: ['servers', 'primary', 'start', 'replace', 'stopFirst'],
      handle: async ({ params, body }) => {
        if (deployer === undefined) {
          const path = `/cluster/modules/${of(params)}/deploy`;
          throw new HoldfastError('HF-API-003', { method: 'POST', path });
        }
        return json(await deployer.deploy(of(params), body));
      },
    }),
    route({
      method: 'PUT',
      path: '/cluster/modules/:module/config',
      summary:
        'Applies a userconfig.xml on the named servers (null: all that have the module), or on none if one refuses it; force: even if some do not answer',
      answer: 'TogetherAnswer',
      body: ConfigBody,
      shown: ['nodes', 'force'],
      handle: async ({ params, body }) =>
        inTurn(of(params), () => configureTogether(servers, of(params), body)),
    }),
    {
      method: 'GET',
      path: '/cluster/modules/:module/next',
      role: 'control',
      summary: 'Which order the module needs next, for instance at its first start',
      answer: 'NextStep',
      handle: async ({ params }) => json(await nextStep(servers, of(params))),
    },
    ...arbiterRoutes({ ...servers, alertDesk }),
  ];
}

function arbiterRoutes(servers: Pick<RouteContext, 'agent' | 'cluster' | 'alertDesk'>): Route[] {
  return [
    {
      method: 'GET',
      path: '/cluster/arbiter',
      summary: 'The arbiter of the cluster, and which others it could have',
      answer: 'ArbiterAnswer',
      handle: () => json(arbiterForm(servers)),
    },
    route({
      method: 'PUT',
      path: '/cluster/arbiter',
      summary: 'Sets the arbiter in the cluster.xml of all servers; operator: none',
      answer: 'ChangedCluster',
      body: ArbiterBody,
      shown: ['type'],
      handle: async ({ body: { type, values, credentials }, caller }) => {
        const complete =
          type === 'bucket'
            ? await storeCredentials(servers, values, credentials, caller.person ?? '')
            : values;
        return json(await setArbiter(servers, type, complete));
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/arbiter/retest',
      summary: 'Tests the bucket that is the arbiter; if it passes, this server trusts it again',
      answer: 'ArbiterAnswer',
      body: Empty,
      handle: async () => {
        await servers.agent.retestArbiter?.();
        return json(arbiterForm(servers));
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/arbiter/race',
      summary:
        'Competes for a test object in the bucket of a cluster.xml with the servers that get the same id at the same time',
      answer: 'BucketRace',
      body: RaceBody,
      audit: 'never',
      handle: async ({ body }) => {
        if (servers.agent.raceForArbiter === undefined) throw new HoldfastError('HF-BUCKET-009');
        return json(await servers.agent.raceForArbiter(body.xml, body.id));
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/witness/test',
      summary:
        'Whether this server reaches a witness with these attributes, which need not be the arbiter yet',
      answer: 'WitnessTest',
      body: WitnessBody,
      audit: 'never',
      handle: async ({ body }) => json(await testWitness(servers, body.values)),
    }),
  ];
}
