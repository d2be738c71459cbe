/** Routes for the certificates that may only read. */
import * as z from 'zod';
import { json, type Route, route, type RouteContext } from '../route.ts';

const ReaderBody = z.strictObject({
  name: z.string().max(80),
  request: z
    .string()
    .max(4096)
    .describe('A certificate request in PEM format: EC P-256, with the common name reader:NAME'),
});

export function readerRoutes({ cluster, people: { readers } }: RouteContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/cluster/readers',
      summary: 'The certificates that may only read',
      answer: 'Reader[]',
      handle: () => json(readers.list()),
    },
    route({
      method: 'POST',
      path: '/cluster/readers',
      summary:
        'Issues a certificate that may only read; only on the server with the key of the cluster CA',
      answer: 'IssuedReader',
      body: ReaderBody,
      shown: ['name'],
      handle: async ({ body: { name, request } }) =>
        json(await readers.issue(cluster.authority(), name, request)),
    }),
    {
      method: 'DELETE',
      path: '/cluster/readers/:name',
      summary: 'Withdraws such a certificate on all servers',
      answer: 'Spread',
      handle: async ({ params }) => json({ pending: await readers.withdraw(params['name'] ?? '') }),
    },
  ];
}
