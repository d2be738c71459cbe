/** Routes for the people who may use the console. */
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { spreadPath } from '../../cluster/users/replication.ts';
import { Oidc, StateSchema } from '../../cluster/users/store.ts';
import { Empty, json, type Route, route, type RouteContext, roles } from '../route.ts';

const role = z.enum(roles);
const RoleBody = z.strictObject({ role });
const InviteBody = z.strictObject({ role: role.nullable().default(null) });
const OidcBody = z.strictObject({ provider: Oidc.nullable() });

/** Returns the person whom the path of a request names. */
const named = (params: Readonly<Record<string, string>>): string => params['name'] ?? '';

export function peopleRoutes({ people: { people, store } }: RouteContext): Route[] {
  const order = (pending: readonly string[]) => json({ pending });
  return [
    {
      method: 'GET',
      path: '/people',
      summary: 'Who may use the console, with which role',
      answer: 'Person[]',
      handle: () => json(people.list()),
    },
    route({
      method: 'POST',
      path: '/people/:name/invitation',
      summary:
        'Invites somebody to the console, or lets them choose another password; the link works once, for 30 minutes',
      answer: 'Invitation',
      body: InviteBody,
      shown: ['role'],
      handle: async ({ params, body: { role: wanted } }) =>
        json(await people.invite(named(params), wanted)),
    }),
    route({
      method: 'PUT',
      path: '/people/:name',
      summary: 'Gives somebody another role, and ends their sessions',
      answer: 'Spread',
      body: RoleBody,
      shown: ['role'],
      handle: async ({ params, body: { role: wanted } }) =>
        order(await people.setRole(named(params), wanted)),
    }),
    {
      method: 'DELETE',
      path: '/people/:name',
      summary: 'Removes somebody from the console, and ends their sessions',
      answer: 'Spread',
      handle: async ({ params }) => order(await people.remove(named(params))),
    },
    route({
      method: 'POST',
      path: '/people/:name/logout',
      summary: 'Ends all sessions of somebody',
      answer: 'Spread',
      body: Empty,
      handle: async ({ params }) => order(await people.logout(named(params))),
    }),
    {
      method: 'GET',
      path: '/cluster/console/certificate',
      summary: "The console's certificate",
      answer: 'ConsoleCertificate',
      handle: () => json(people.certificate()),
    },
    route({
      method: 'POST',
      path: '/cluster/console/certificate',
      summary: "Replaces the console's certificate on all servers",
      answer: 'ReplacedCertificate',
      body: Empty,
      handle: async () => {
        const pending = await people.renewCertificate();
        return json({ ...people.certificate(), pending });
      },
    }),
    {
      method: 'GET',
      path: '/cluster/console/oidc',
      summary: 'The OpenID Connect provider that vouches for people, without its secret',
      answer: 'OidcAccess | null',
      handle: () => json(people.oidc === null ? null : { ...people.oidc, clientSecret: '' }),
    },
    route({
      method: 'PUT',
      path: '/cluster/console/oidc',
      summary: 'Lets an OpenID Connect provider vouch for people, or ends that',
      answer: 'Spread',
      body: OidcBody,
      handle: async ({ body: { provider } }) => order(await people.setOidc(provider)),
    }),
    route({
      method: 'PUT',
      path: spreadPath,
      summary: 'Exchanges with another server what both remember about the console',
      answer: 'ConsoleState',
      body: StateSchema,
      audit: 'console',
      handle: async ({ body, caller }) => {
        // The answer contains keys and hashes, which no person needs to see.
        if (caller.person !== '') throw new HoldfastError('HF-API-002');
        // It applies even if it cannot be stored.
        await store.take(body).catch(() => null);
        return json(store.state);
      },
    }),
  ];
}
