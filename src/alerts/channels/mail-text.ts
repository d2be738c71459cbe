/** Writes the mail for one or more messages. */
import { domainToASCII } from 'node:url';
import MailComposer from 'nodemailer/lib/mail-composer';
import type { MailChannel } from '../../config/alerts-model.ts';
import type { Message } from '../message.ts';
import { cut, digestOf, explanationOf, factsOf, gravestOf, headlineOf, oneLine } from './words.ts';

const subjectBytesMax = 200;

export interface Mail {
  readonly messageId: string;
  /** The addresses as SMTP needs them. */
  readonly from: string;
  readonly to: readonly string[];
  readonly bytes: Buffer;
}

export async function mailOf(
  config: MailChannel,
  messages: readonly [Message, ...Message[]],
): Promise<Mail> {
  const [first] = messages;
  const domain = domainToASCII(config.from.split('@')[1] ?? '') || 'holdfast.invalid';
  const idOf = (id: string): string => `<${id}.${first.clusterId}@${domain}>`;
  // Mailboxes drop a mail whose id they know, so a mail with further messages needs another id.
  const all = messages.map(({ id }) => id).join(' ');
  const messageId = idOf(messages.length === 1 ? first.id : `${first.id}.${digestOf(all)}`);
  // A mail with several begins refers to each of them, which puts it into one thread with their ends.
  const begins = new Set(messages.map(({ beginId }) => idOf(beginId)));
  begins.delete(messageId);
  const reply = messages.find(({ id, beginId }) => id !== beginId);
  const node = new MailComposer({
    from: { name: 'Holdfast', address: quoted(config.from) },
    to: config.to.map((address) => ({ name: '', address: quoted(address) })),
    subject: subjectOf(messages),
    messageId,
    references: [...begins],
    ...(reply === undefined ? {} : { inReplyTo: idOf(reply.beginId) }),
    headers: { 'Auto-Submitted': 'auto-generated', 'X-Auto-Response-Suppress': 'All' },
    text: `${messages.map(paragraphOf).join(`\n\n${'-'.repeat(40)}\n\n`)}\n`,
    textEncoding: 'quoted-printable',
    disableFileAccess: true,
    disableUrlAccess: true,
  }).compile();
  const { from, to } = node.getEnvelope();
  return { messageId, from: from || config.from, to, bytes: await node.build() };
}

/** nodemailer would silently leave out an address that begins with a dot, unless its local part is in quotes. */
const quoted = (address: string): string => address.replace(/^\.[^@]*/, '"$&"');

function subjectOf(messages: readonly [Message, ...Message[]]): string {
  const more = messages.length === 1 ? '' : ` (and ${messages.length - 1} more)`;
  // Mail programs would decode a text that looks like an encoded word of RFC 2047.
  const headline = headlineOf(gravestOf(messages)).replaceAll('=?', '= ?');
  return cut(headline, subjectBytesMax) + more;
}

function paragraphOf(message: Message): string {
  const link = message.link === null ? [] : [['Console', oneLine(message.link)] as const];
  const facts = [...factsOf(message), ...link].map(
    ([label, value]) => `${label}:`.padEnd(9) + value,
  );
  return [[headlineOf(message)], explanationOf(message), facts]
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}
