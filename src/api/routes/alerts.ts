/** Routes for the delivery of alerts. */
import * as z from 'zod';
import { secretChars, silenceMaxMs } from '../../alerts/limits.ts';
import { channelSettings, removeChannel, setChannel } from '../channel-form.ts';
import { attributes, count, json, name, type Route, route, type RouteContext } from '../route.ts';

const line = (most: number) =>
  z
    .string()
    .max(most)
    .regex(/^\P{Cc}*$/u, 'one line of text');
const LogQuery = z.strictObject({
  limit: count(1, 1000, 100).describe('The greatest number of attempts'),
});
const TestBody = z.strictObject({ channel: name.optional().describe('By default, all channels') });
const SilenceBody = z.strictObject({
  pattern: line(200)
    .min(1)
    .describe('A key, a key without its server, or a code; * stands for any text'),
  forMs: z.int().min(0).max(silenceMaxMs).describe('How long it lasts; 0 ends it'),
  reason: line(256).default(''),
});
const SecretBody = z.strictObject({
  name: name.regex(/^[\w.-]+$/, 'letters, digits, "_", "-" and "."'),
  value: z.string().min(1).max(secretChars).nullable().describe('Null removes the secret'),
});
const ChannelBody = z.strictObject({
  kind: z.enum(['mail', 'snmp', 'webhook', 'exec', 'journald']),
  values: attributes
    .refine((values) => !('name' in values), 'the name belongs in the path')
    .describe('Its attributes in cluster.xml, except the name'),
  severity: z
    .enum(['info', 'warning', 'critical'])
    .nullable()
    .default(null)
    .describe(
      'The least severity that it gets; with null, a channel keeps its routes, and a new one gets everything',
    ),
  secret: z
    .string()
    .min(1)
    .max(secretChars)
    .nullable()
    .default(null)
    .describe('The value of its secret; null keeps the stored one'),
  isNew: z.boolean().default(false).describe('Refuse to replace a channel with this name'),
});

export function alertRoutes(context: RouteContext): Route[] {
  return [...deliveryRoutes(context), ...channelRoutes(context)];
}

function channelRoutes(context: RouteContext): Route[] {
  const nameIn = (params: Readonly<Record<string, string>>): string =>
    params['channel']?.trim() ?? '';
  return [
    {
      method: 'GET',
      path: '/alerts/channels',
      summary: 'The settings of the channels, without the values of their secrets',
      answer: 'ChannelSettings',
      handle: () => json(channelSettings(context)),
    },
    route({
      method: 'PUT',
      path: '/alerts/channels/:channel',
      summary:
        'Adds or replaces a channel in the cluster.xml of all servers, and stores its secret',
      answer: 'ClusterStatus',
      body: ChannelBody,
      shown: ['kind', 'severity'],
      handle: async ({ params, body: order, caller }) =>
        json(await setChannel(context, nameIn(params), order, caller.person ?? '')),
    }),
    {
      method: 'DELETE',
      path: '/alerts/channels/:channel',
      summary: 'Removes a channel and its routes from the cluster.xml of all servers',
      answer: 'ClusterStatus',
      handle: async ({ params }) => json(await removeChannel(context, nameIn(params))),
    },
  ];
}

function deliveryRoutes({ alertDesk: commands }: RouteContext): Route[] {
  return [
    {
      method: 'GET',
      path: '/alerts',
      role: 'monitor',
      summary: 'The alerts of this server with their next steps, its channels, and the silences',
      answer: 'AlertList',
      handle: () => json(commands.list()),
    },
    route({
      method: 'GET',
      path: '/alerts/log',
      role: 'monitor',
      summary: 'The newest attempts of this server to deliver messages, with the answers',
      answer: 'Attempt[]',
      query: LogQuery,
      handle: ({ query }) => json(commands.log(query.limit)),
    }),
    route({
      method: 'POST',
      path: '/alerts/channels/test',
      role: 'control',
      summary: 'Sends a begin and an end from this server, and reports what each receiver answers',
      answer: 'ChannelTest[]',
      body: TestBody,
      shown: ['channel'],
      handle: async ({ body: { channel }, caller }) =>
        json(await commands.test(channel ?? null, caller.person ?? '')),
    }),
    route({
      method: 'PUT',
      path: '/alerts/silence',
      role: 'control',
      summary: 'Keeps all servers from sending some alerts for a time, or ends such a silence',
      answer: 'SettingChanged',
      body: SilenceBody,
      shown: ['pattern', 'forMs', 'reason'],
      handle: async ({ body: { pattern, forMs, reason }, caller }) =>
        json(await commands.silence(pattern, forMs, reason, caller.person ?? '')),
    }),
    route({
      method: 'PUT',
      path: '/alerts/secret',
      summary: 'Stores the secret of a channel on all servers, or removes it',
      answer: 'SettingChanged',
      body: SecretBody,
      shown: ['name'],
      handle: async ({ body: secret, caller }) =>
        json(await commands.setSecret(secret.name, secret.value, caller.person ?? '')),
    }),
  ];
}
