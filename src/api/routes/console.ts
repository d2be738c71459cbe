/** Routes that only the console's process can use. They are not for people. */
import * as z from 'zod';
import { auditLogin } from '../audit.ts';
import { json, roles, type Route, route, type RouteContext } from '../route.ts';

const AccessQuery = z.strictObject({ after: z.string().max(64).optional() });
const PasswordBody = z.strictObject({
  name: z.string().max(600),
  /** The salted hash; the agent never sees a password. */
  password: z.string().min(1).max(1000),
  invitation: z.string().max(200).nullable(),
});
const text = z.string().max(500);
const LogoutBody = z.strictObject({
  person: text,
  isDisplay: z.boolean(),
  expiresWallMs: z.number(),
});
const LoginReport = z.strictObject({
  event: z.enum(['login', 'logout']),
  method: z.enum(['password', 'invitation', 'oidc']).optional(),
  by: text,
  from: text,
  role: z.enum(roles).optional(),
  error: z.strictObject({ code: text, message: text }).optional(),
  count: z.int().optional(),
});

export function consoleRoutes(context: RouteContext): Route[] {
  const { people, access } = context.people;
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
    route({
      method: 'POST',
      path: '/console/logout',
      console: true,
      summary: 'Ends one session on all servers',
      answer: 'null',
      body: LogoutBody,
      audit: 'never',
      handle: async ({ body }) => {
        await people.endSession(body);
        return json(null);
      },
    }),
    route({
      method: 'POST',
      path: '/console/audit',
      console: true,
      summary: 'Adds logins and logouts to the audit',
      answer: 'null',
      body: z.strictObject({ reports: z.array(LoginReport).max(100) }),
      audit: 'never',
      handle: ({ body: { reports } }) => {
        for (const report of reports) auditLogin(context, report);
        return json(null);
      },
    }),
  ];
}
