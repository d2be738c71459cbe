/** Routes that show and renew the keys of the cluster. */
import * as z from 'zod';
import type { KeyService } from '../../cluster/keys/service.ts';
import { hex256, StateForm } from '../../cluster/keys/state.ts';
import { HoldfastError } from '../../errors.ts';
import { Empty, json, name, type Route, route, type RouteContext } from '../route.ts';

const AdmitBody = z.strictObject({ name, key: hex256 });
const CertBody = z.strictObject({ cert: z.string().max(8192) });
const ReportBody = z.object({
  state: StateForm,
  signature: z.string().max(64),
  takesTwoKeys: z.boolean(),
});

export function keyRoutes({ cluster, keyService }: RouteContext): Route[] {
  const keys = (): KeyService => {
    if (keyService !== undefined) return keyService;
    throw new HoldfastError('HF-API-003', { method: 'GET', path: '/cluster/keys' });
  };
  return [
    {
      method: 'GET',
      path: '/cluster/keys',
      summary: 'The keys that this server admits, and the members that have not confirmed them',
      answer: 'KeysStatus',
      handle: async () => json(await keys().status()),
    },
    route({
      method: 'POST',
      path: '/cluster/keys/renew',
      summary:
        'Renews the keys of all members and the secret; only on the server with the key of the cluster CA',
      answer: 'KeysStatus',
      body: Empty,
      handle: async () => json(await keys().renew(cluster.authority())),
    }),
    route({
      method: 'POST',
      path: '/cluster/keys/admit',
      summary: 'Admits the key with which a member answers, instead of the listed one',
      answer: 'KeysStatus',
      body: AdmitBody,
      shown: ['name', 'key'],
      handle: async ({ body }) => json(await keys().admit(body.name, body.key)),
    }),
    route({
      method: 'PUT',
      path: '/cluster/keys/state',
      summary: 'Merges what another server knows about the keys; not for people',
      answer: 'KeyReport',
      body: ReportBody,
      audit: 'console',
      handle: async ({ body, caller }) => {
        // The answer contains the secret of the cluster.
        if (caller.person !== '') throw new HoldfastError('HF-API-002');
        return json(await keys().exchange.answer(body));
      },
    }),
    route({
      method: 'POST',
      path: '/cluster/keys/next',
      summary: 'Makes the next key of this server, as a step of a renewal',
      answer: 'PreparedKey',
      body: Empty,
      handle: async () => json(await keys().prepare()),
    }),
    route({
      method: 'PUT',
      path: '/cluster/keys/next',
      summary: 'Puts the next key of this server in use, as a step of a renewal',
      answer: 'null',
      body: CertBody,
      handle: async ({ body }) => {
        await keys().install(body.cert);
        return json(null);
      },
    }),
  ];
}
