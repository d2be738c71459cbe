/** Messages and channels for the tests of channels. */
import assert from 'node:assert/strict';
import { DeliveryError, type Message } from '../../../src/alerts/message.ts';
import type { ChannelConfig } from '../../../src/config/alerts-model.ts';
import { parseClusterConfig } from '../../../src/config/index.ts';
import { clusterXml, config } from '../config/fixtures.ts';
import { lacks } from '../privileges.ts';

export const forRoot = { skip: lacks('namespaces') };
/** The time limit for a receiver that never answers. No test expects anything to succeed within it. */
export const impatient = { limitMs: 150 };

export const begin: Message = {
  id: 'db1-17.begin',
  beginId: 'db1-17.begin',
  key: 'db1/module.crm.alone',
  kind: 'begin',
  code: 'HF-ALERT-101',
  severity: 'critical',
  cluster: 'shop',
  clusterId: 'c0ffee12',
  node: 'db1',
  module: 'crm',
  text: 'crm has no second copy',
  story: ['db2 is silent.', 'Clients waited 1.8 s.'],
  hint: 'Start db2.',
  sinceWallMs: Date.UTC(2026, 0, 2, 3, 4, 5),
  wallMs: Date.UTC(2026, 0, 2, 3, 4, 5),
  link: 'https://ha.example.org/#/alerts',
  isTest: false,
};

/** Another server reports the end. */
export const end: Message = {
  ...begin,
  id: 'db2-40.end',
  kind: 'end',
  node: 'db2',
  story: [],
  wallMs: begin.wallMs + 60_000,
};

export function notice(id: string, change: Partial<Message> = {}): Message {
  const news = { key: `db1/${id}`, severity: 'info', module: null, link: null } as const;
  return { ...begin, id, beginId: id, kind: 'notice', ...news, ...change };
}

/** What a script might print: it means something in mail, chats, shells or the journal. */
export const oddText =
  'Größe 💾\r\nBcc: x@example.org\nPRIORITY=0\0 <!channel> @here *b* [a](b) & $(id) {{DATE(1)}} =?utf-8?q?x?= \ud800';
/** The same as channels show it. */
export const oddLine =
  'Größe 💾 Bcc: x@example.org PRIORITY=0  <!channel> @here *b* [a](b) & $(id) {{DATE(1)}} =?utf-8?q?x?= \ufffd';

/** Returns the channel that this element of cluster.xml defines. */
export function channelOf<Kind extends ChannelConfig['kind']>(kind: Kind, attributes = '') {
  const xml = clusterXml.replace('</cluster>', `<alerts><${kind} ${attributes}/></alerts>$&`);
  return config(parseClusterConfig(xml)).alerts?.channels[0] as ChannelConfig & { kind: Kind };
}

/** Asserts that an attempt fails with such a message, and whether for good. Returns the error. */
export async function fails(
  attempt: Promise<string>,
  message: RegExp,
  isFinal = false,
): Promise<DeliveryError> {
  const error: unknown = await attempt.catch((reason: unknown) => reason);
  assert.ok(error instanceof DeliveryError, String(error));
  assert.match(error.message, message);
  assert.equal(error.isFinal, isFinal, error.message);
  return error;
}
