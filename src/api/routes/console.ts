/** Routes that only the console's process can use. They are not for people. */
import * as z from 'zod';
import { json, type Route, route, type RouteContext } from '../route.ts';

const AccessQuery = z.strictObject({ after: z.string().max(64).optional() });
const PasswordBody = z.strictObject({
  name: z.string().max(600),
  /** The salted hash; the agent never sees a password. */
  password: z.string().min(1).max(1000),
  invitation: z.string().max(200).nullable(),
});

export function consoleRoutes({ people: { people, access } }: RouteContext): Route[] {
  return [
    route({
      method: 'GET',
      path: '/console/access',
      console: true,
      summary:
        'Whom to let in, with which certificate and keys; with after=REVISION, waits up to 20 s for a change',
      answer: 'ConsoleAccess | null',
      query: AccessQuery,
      handle: async ({ query: { after } }) => json(await access.next(after)),
    }),
    route({
      method: 'PUT',
      path: '/console/password',
      console: true,
      summary: 'Stores the hash of a password, and uses up the invitation that allows it',
      answer: 'null',
      body: PasswordBody,
      shown: ['name'],
      handle: async ({ body: { name, password, invitation } }) => {
        await people.setPassword(name, password, invitation);
        return json(null);
      },
    }),
  ];
}
