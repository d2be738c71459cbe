/** Routes of this server: its state, its events and its figures. */
import * as z from 'zod';
import { mirrorProfiles } from '../../core/mirror/timing.ts';
import { raiseTestAlert } from '../../agent/alerts/test-alert.ts';
import { readAudit } from '../audit.ts';
import {
  count,
  Empty,
  json,
  metricsType,
  name,
  type Route,
  route,
  type RouteContext,
  text,
} from '../route.ts';

const profiles = Object.keys(mirrorProfiles) as (keyof typeof mirrorProfiles)[];
const TimingQuery = z.strictObject({
  module: name.optional().describe('A mirror; by default, the deadlines of the cluster'),
  profile: z.enum(profiles).optional().describe('Shows what this profile would set'),
});
export const EventsQuery = z.strictObject({
  after: count(0, Number.MAX_SAFE_INTEGER, 0).describe('Only records with a higher `seq`'),
  limit: count(1, 1000, 100).describe('The greatest number of records'),
  module: name.optional().describe('Only records of this module'),
});
/**
 * Without `after`, the stream begins now. With a default value, it would contain the whole journal.
 */
export const StreamQuery = EventsQuery.pick({ module: true }).extend({
  after: z.coerce
    .number()
    .int()
    .min(0)
    .max(Number.MAX_SAFE_INTEGER)
    .optional()
    .describe('Begins with the records that have a higher `seq`; by default, with the next one'),
});
const AuditQuery = EventsQuery.pick({ after: true, limit: true });
const LogQuery = z.strictObject({
  module: name.optional().describe('The module; by default, the log of the agent'),
  lines: count(1, 10_000, 100).describe('The greatest number of lines'),
});

export function nodeRoutes(context: RouteContext): Route[] {
  const { agent } = context;
  return [
    {
      method: 'GET',
      path: '/health',
      role: 'monitor',
      summary: 'Whether the agent answers',
      answer: 'Health',
      open: true,
      handle: () => json({ ok: true }),
    },
    {
      method: 'GET',
      path: '/status',
      role: 'monitor',
      summary: 'The state of this server, its modules and its peers',
      answer: 'NodeStatus',
      handle: async () => {
        await context.upgrade.look();
        return json(agent.status());
      },
    },
    {
      method: 'GET',
      path: '/processes',
      role: 'monitor',
      summary:
        'What runs on this server, by systemd unit or by program, with ports, memory and the module that watches it',
      answer: 'RunningService[]',
      handle: async () => json(await agent.processes()),
    },
    ...reportRoutes(context),
    route({
      method: 'GET',
      path: '/timing',
      role: 'monitor',
      summary:
        'The deadlines in force for the cluster or a mirror, or those that a profile would set',
      answer: 'TimingRow[]',
      query: TimingQuery,
      handle: ({ query: { module, profile } }) =>
        json(agent.timing({ module: module ?? null, profile: profile ?? null })),
    }),
    {
      method: 'GET',
      path: '/detection',
      role: 'monitor',
      summary:
        'Losses, bursts, jitter and silences of the heartbeats, from which timeouts can be chosen',
      answer: 'DetectionStatus',
      handle: () => json(agent.detection()),
    },
    {
      method: 'GET',
      path: '/metrics',
      role: 'monitor',
      summary: 'Metrics in the text format of Prometheus',
      answer: 'metrics',
      handle: () => text(agent.metrics(), metricsType),
    },
    route({
      method: 'POST',
      path: '/shutdown',
      summary: 'Closes the virtual IPs and stops the agent',
      answer: 'null',
      body: Empty,
      handle: async () => {
        await agent.shutdown();
        return json(null);
      },
    }),
  ];
}

/** Routes for what this server reports: events, orders, alerts and logs. */
function reportRoutes({ agent, alerts, audit }: RouteContext): Route[] {
  return [
    route({
      method: 'GET',
      path: '/events',
      role: 'monitor',
      summary: 'The newest records of the event journal',
      answer: 'EventRecord[]',
      query: EventsQuery,
      handle: ({ query: { after, limit, module } }) =>
        json(agent.events({ after, limit, module: module ?? null })),
    }),
    route({
      method: 'GET',
      path: '/audit',
      summary: 'The newest orders that this server received, with who gave them and from where',
      answer: 'AuditRecord[]',
      query: AuditQuery,
      handle: ({ query: { after, limit } }) => json(readAudit(audit, after, limit)),
    }),
    route({
      method: 'POST',
      path: '/alerts/test',
      role: 'control',
      summary:
        'Raises an alert that means nothing and ends after a minute, to see where alerts arrive',
      answer: 'Alert',
      body: Empty,
      handle: ({ caller }) => json(raiseTestAlert(alerts, caller.person ?? '')),
    }),
    route({
      method: 'GET',
      path: '/log',
      role: 'monitor',
      summary: 'The last lines of the user log of a module, or of the log of the agent',
      answer: 'string[]',
      query: LogQuery,
      handle: async ({ query: { module, lines } }) => json(await agent.log(module ?? null, lines)),
    }),
  ];
}
