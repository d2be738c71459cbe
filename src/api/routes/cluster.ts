/** Routes of the cluster as a whole. */
import * as z from 'zod';
import { JoinRequest } from '../../cluster/membership/node-allocation.ts';
import { json, name, type Route, route, type RouteContext, text, xml } from '../route.ts';
import { WitnessRequest } from '../../cluster/membership/witness-join.ts';

const ClusterCheckBody = z.strictObject({
  xml,
  scope: z.enum(['node', 'cluster']).default('cluster'),
});
const ClusterBody = ClusterCheckBody.extend({
  force: z.boolean().default(false),
  setMs: z.number().min(0).nullable().default(null),
});
const TokenBody = z.strictObject({
  ttlMs: z
    .int()
    .min(1000)
    .max(7 * 24 * 3600_000)
    .optional(),
  replaces: name.nullable().optional(),
  witness: z.boolean().optional().describe('Admit only a witness'),
});

export function clusterRoutes({ agent, cluster, limitJoin }: RouteContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/cluster',
      role: 'monitor',
      summary: 'The nodes of the cluster as this server sees them',
      answer: 'ClusterStatus',
      handle: () => json(cluster.status()),
    },
    {
      method: 'GET',
      path: '/cluster/config',
      summary: 'The cluster.xml in force',
      answer: 'xml',
      handle: () => text(agent.cluster().xml, 'application/xml; charset=utf-8'),
    },
    route({
      method: 'POST',
      path: '/cluster/config/check',
      summary:
        'Lists the modules that a cluster.xml would leave without a valid configuration, here or on all nodes, without applying it',
      answer: 'ClusterCheck',
      body: ClusterCheckBody,
      audit: 'never',
      handle: async ({ body: { xml, scope } }) => json(await cluster.check(xml, scope)),
    }),
    route({
      method: 'PUT',
      path: '/cluster/config',
      summary:
        'Checks and applies a cluster.xml, here or on all nodes; force: even if modules lose their valid configuration',
      answer: 'ChangedCluster',
      body: ClusterBody,
      shown: ['scope', 'force'],
      handle: async ({ body: { xml, scope, force, setMs }, from }) => {
        // A caller on the unix socket is an operator of this server.
        const atMs = setMs ?? (from === '' ? cluster.nextMs : null);
        // A file with `setMs` is already in force in the cluster, so this server must follow.
        if (scope === 'node' && setMs === null) await agent.checkArbiter?.(xml);
        const before = cluster.status();
        const after =
          scope === 'cluster'
            ? await cluster.applyFromAnywhere(xml, force)
            : await cluster.apply(xml, scope, force, atMs);
        const isSame =
          before.signature === after.signature &&
          before.nodes.every(({ sameConfig }) => sameConfig !== false);
        return json({ ...after, changed: !isSame });
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/tokens',
      summary: 'Issues a join token; only on the server with the key of the cluster CA',
      answer: 'IssuedToken',
      body: TokenBody,
      shown: ['ttlMs', 'replaces', 'witness'],
      handle: ({ body: { ttlMs, replaces, witness } }) =>
        json(cluster.issueToken(ttlMs, replaces ?? null, witness)),
    }),
    route({
      method: 'POST',
      path: '/cluster/join',
      summary: 'Admits a server that presents a join token',
      answer: 'JoinAnswer',
      open: true,
      body: JoinRequest,
      shown: ['node'],
      limit: 16 * 1024,
      handle: async ({ body, from }) => {
        limitJoin(from);
        return json(await cluster.join(body));
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/witness',
      summary: 'Issues the certificate of a witness to a machine that presents a join token',
      answer: 'WitnessAnswer',
      open: true,
      body: WitnessRequest,
      shown: ['name'],
      limit: 16 * 1024,
      handle: async ({ body, from }) => {
        limitJoin(from);
        return json(await cluster.admitWitness(body));
      },
    }),
  ];
}
