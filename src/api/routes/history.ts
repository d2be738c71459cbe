/** Routes for what happened in the past: takeovers, runs of scripts, figures, and quarantined files. */
import * as z from 'zod';
import { slotsKept } from '../../core/network/idle-address.ts';
import { lastChange } from '../overview/last-change.ts';
import { count, json, of, type Route, route, type RouteContext } from '../route.ts';

const HistoryQuery = z.strictObject({
  span: z.enum(['1h', '7d']).default('1h').describe('The last hour by 5 s, or 7 days by 5 min'),
});
const TrafficQuery = z.strictObject({
  slots: count(1, slotsKept, slotsKept).describe('How many of the last 5 minutes are listed'),
});
const ChangeQuery = z.strictObject({
  from: z
    .enum(['all', 'own'])
    .default('all')
    .describe(
      'Whether the other server that was involved is asked, or only the journal of this one',
    ),
});
const folder = z.string().min(1).max(64);
const QuarantineQuery = z.strictObject({
  folder: folder.optional().describe('The folder of which the files are listed'),
});
const RestoreBody = z.strictObject({
  folder,
  paths: z.array(z.string().min(1).max(12_288)).max(1000).default([]),
});

export function historyRoutes(context: RouteContext): Route[] {
  const { past } = context;
  return [
    route({
      method: 'GET',
      path: '/history',
      role: 'monitor',
      summary:
        'Figures of this server over time: processor, memory, disks, lost heartbeats; span: 1h (by 5 s) or 7d (by 5 min)',
      answer: 'History',
      query: HistoryQuery,
      handle: ({ query }) => json(past.history(null, query.span)),
    }),
    {
      method: 'GET',
      path: '/usage',
      role: 'monitor',
      summary: 'The present load of this server, and the space on its disks',
      answer: 'Usage',
      handle: () => json(past.usage()),
    },
    route({
      method: 'GET',
      path: '/traffic',
      role: 'monitor',
      summary:
        'When client packets reached the virtual IPs, by 5 min; the servers of a module learn this from each other',
      answer: 'AddressTraffic[]',
      query: TrafficQuery,
      handle: ({ query }) => json(past.traffic.list(query.slots)),
    }),
    {
      method: 'GET',
      path: '/modules/:module/takeovers',
      role: 'monitor',
      summary:
        'When the service moved to this server or returned on it, newest first, with the parts of the time that clients waited',
      answer: 'Takeover[]',
      handle: ({ params }) => json(past.takeovers(of(params))),
    },
    route({
      method: 'GET',
      path: '/modules/:module/last-change',
      role: 'monitor',
      summary:
        'The last change of roles in one sentence, with its cause and times; null if none is known',
      answer: 'RoleChange | null',
      query: ChangeQuery,
      handle: async ({ params, query }) => {
        const isOwn = query.from === 'own';
        return json(isOwn ? past.lastChange(of(params)) : await lastChange(context, of(params)));
      },
    }),
    {
      method: 'GET',
      path: '/modules/:module/runs',
      role: 'monitor',
      summary: 'The last 50 runs of the scripts on this server, newest first',
      answer: 'ScriptRun[]',
      handle: ({ params }) => json(past.runs(of(params))),
    },
    {
      method: 'GET',
      path: '/modules/:module/runs/:id',
      role: 'monitor',
      summary: 'One run of a script, with the end of its output',
      answer: 'ScriptRun',
      handle: async ({ params }) => json(await past.run(of(params), params['id'] ?? '')),
    },
    route({
      method: 'GET',
      path: '/modules/:module/history',
      role: 'monitor',
      summary: 'Figures of a module over time on this server; span: 1h (by 5 s) or 7d (by 5 min)',
      answer: 'History',
      query: HistoryQuery,
      handle: ({ params, query }) => json(past.history(of(params), query.span)),
    }),
    route({
      method: 'GET',
      path: '/modules/:module/quarantine',
      role: 'monitor',
      summary:
        'What resynchronisations removed from this server; folder: also the files in this folder',
      answer: 'QuarantineView[]',
      query: QuarantineQuery,
      handle: async ({ params, query: { folder: named } }) =>
        json(await past.quarantine(of(params), named ?? null)),
    }),
    route({
      method: 'POST',
      path: '/modules/:module/quarantine/restore',
      role: 'admin',
      summary:
        'Copies files from a folder of the quarantine back to where they were; paths: names from its list, or none for all',
      answer: 'RestoredFiles',
      body: RestoreBody,
      handle: async ({ params, body: { folder: named, paths } }) =>
        json({ restored: await past.restore(of(params), named, paths) }),
    }),
  ];
}
