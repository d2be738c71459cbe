/** The route for the part of this server in `holdfast trace`. */
import { isIP } from 'node:net';
import * as z from 'zod';
import { parseAddress } from '../../config/values.ts';
import { traceSeconds } from '../../contract/trace.ts';
import { HoldfastError } from '../../errors.ts';
import { json, type Route, route, type RouteContext } from '../route.ts';

/** Addresses become part of a pcap filter, and are compared as text. */
const address = z
  .string()
  .max(64)
  .overwrite((text) => parseAddress(text)?.text ?? text)
  .refine((text) => parseAddress(text) !== null, 'must be an IP address');

const TraceBody = z
  .strictObject({
    addr: address.describe('The virtual IP'),
    client: address.nullable().default(null).describe('The only client to follow'),
    seconds: z.int().min(traceSeconds.least).max(traceSeconds.most).default(traceSeconds.preset),
    frames: z.boolean().default(false).describe('Whether to return the frames'),
  })
  .refine(
    ({ addr, client }) => client === null || isIP(client) === isIP(addr),
    'addr and client must both be IPv4 or IPv6',
  );

export function traceRoutes({ tracer }: RouteContext): Route[] {
  return [
    route({
      method: 'POST',
      path: '/trace',
      summary: 'Captures the packets of a virtual IP on this server for a few seconds',
      answer: 'ServerTrace',
      body: TraceBody,
      shown: ['addr', 'client', 'seconds', 'frames'],
      handle: async ({ body }) => {
        if (tracer !== undefined) return json(await tracer.trace(body));
        throw new HoldfastError('HF-TRACE-003', { reason: 'this API belongs to no server' });
      },
    }),
  ];
}
