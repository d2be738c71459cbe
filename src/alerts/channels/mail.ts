/** The channel `<mail>`: one connection and one mail for each attempt. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { hostname } from 'node:os';
import SMTPConnection, { type SMTPConnectionSendInfo } from 'nodemailer/lib/smtp-connection';
import type { MailChannel } from '../../config/alerts-model.ts';
import { type Deliver, DeliveryError, type Message } from '../message.ts';
import {
  codeOf,
  connectionFailure,
  failure,
  type Limits,
  quote,
  together,
  trustIn,
  within,
} from './attempt.ts';
import { type Mail, mailOf } from './mail-text.ts';
import { passwordIn } from './secret.ts';

const mailLimitMs = 30_000;

interface Login {
  readonly user: string;
  readonly pass: string;
}

/** What nodemailer adds to its errors. */
interface SmtpError {
  readonly code?: string | undefined;
  readonly originalCode?: string | undefined;
  readonly command?: string | undefined;
  readonly response?: string | undefined;
  readonly responseCode?: number | undefined;
}

export function openMail(
  config: MailChannel,
  secret: string | null,
  { limitMs = mailLimitMs }: Limits,
): Deliver {
  const login = config.user === null ? null : { user: config.user, pass: passwordIn(secret) };
  const secrets = login === null ? [] : formsOf(login);
  // If the server puts off some recipients, the next attempt with the same mail is only for them.
  let owed: Pick<Mail, 'messageId' | 'to'> | null = null;
  return together((messages) =>
    within(limitMs, async (over) => {
      const whole = await mailOf(config, messages);
      const mail = owed?.messageId === whole.messageId ? { ...whole, ...owed } : whole;
      const sent = await submit(config, login, mail, over).catch(async (error: unknown) => {
        // The recipients who were put off may be refused for good now, and the others have the mail.
        if (mail !== whole && isUnknownRecipient(error as SmtpError)) return null;
        if (error instanceof DeliveryError) throw error;
        const isContent = await refusesContent(error as SmtpError, async () =>
          submit(config, login, await mailOf(config, [standIn(messages[0])]), over),
        );
        throw failureOf(error as SmtpError, secrets, isContent);
      });
      const putOff = sent?.rejectedErrors?.filter((error) => !isUnknownRecipient(error)) ?? [];
      const to = putOff.flatMap(({ recipient }) => recipient ?? []);
      owed = to.length === 0 ? null : { messageId: mail.messageId, to };
      if (owed !== null) {
        const answer = quote(putOff[0]?.response ?? '', secrets);
        throw failure('HF-CHANNEL-011', { recipients: to.join(', '), answer });
      }
      const refused = (sent?.rejected ?? mail.to).join(', ');
      const answer = sent === null ? 'accepted' : quote(sent.response, secrets);
      return refused === '' ? answer : `${answer}, but refused for ${refused}`;
    }),
  );
}

const isUnknownRecipient = ({ command, responseCode = 0 }: SmtpError): boolean =>
  command === 'RCPT TO' && responseCode >= 500;

/** Returns the forms in which a server may repeat the password. */
function formsOf({ user, pass }: Login): string[] {
  const encoded = [pass, `\0${user}\0${pass}`].map((text) => Buffer.from(text).toString('base64'));
  return [pass, ...encoded];
}

async function submit(
  { host, port, tls, ca }: MailChannel,
  login: Login | null,
  { from, to, bytes }: Mail,
  over: AbortSignal,
): Promise<SMTPConnectionSendInfo> {
  const trust = await trustIn(ca);
  over.throwIfAborted();
  // With a socket of our own, the name is resolved as everywhere else on the server, and nothing outlives the attempt.
  const socket = connect({ host, port, noDelay: true, signal: over });
  socket.on('error', () => {});
  await once(socket, 'connect');
  const smtp = new SMTPConnection({
    connection: socket,
    name: ownNameOn(socket),
    host,
    port,
    secure: tls === 'implicit',
    requireTLS: tls === 'starttls',
    ignoreTLS: tls === 'off',
    tls: { host, ...trust },
  });
  over.addEventListener('abort', () => smtp.close());
  return await new Promise((resolve, reject) => {
    const send = (): void =>
      smtp.send({ from, to: [...to] }, bytes, (error, info) => {
        if (error !== null || info === undefined) return reject(error);
        smtp.quit();
        resolve(info);
      });
    smtp.on('error', reject);
    smtp.on('end', () => setImmediate(() => reject(connectionFailure('ECONNRESET'))));
    smtp.connect((error) => {
      if (error !== undefined) reject(error);
      else if (login === null) send();
      else smtp.login({ ...login }, (refusal) => (refusal === null ? send() : reject(refusal)));
    });
  });
}

/** Returns the name for EHLO. Without a full host name, nodemailer would say [127.0.0.1], which strict servers refuse. */
function ownNameOn({ localAddress, localFamily }: Socket): string {
  if (hostname().includes('.')) return hostname();
  return localFamily === 'IPv6' ? `[IPv6:${localAddress}]` : `[${localAddress}]`;
}

/** The enhanced status codes of RFC 3463 for size and content, and the usual words. */
const aboutContent =
  /\b5\.(?:3\.4|2\.3|6\.\d+)\b|too (?:large|big)|message size|content (?:rejected|refused)/i;

/**
 * Returns true if another attempt with the same text would be in vain. Hosted services also refuse the sender only after
 * the text, and with the same codes as a filter. If the answer is unclear, a mail with a harmless text shows which it is.
 */
async function refusesContent(
  { code, command, response = '', responseCode = 0 }: SmtpError,
  sendHarmless: () => Promise<unknown>,
): Promise<boolean> {
  if (code !== 'EMESSAGE' || command !== 'DATA' || responseCode < 500) return false;
  return (
    aboutContent.test(response) ||
    (await sendHarmless().then(
      () => true,
      () => false,
    ))
  );
}

/** Returns what is sent in the place of a refused message. */
const standIn = (message: Message): Message => ({
  ...message,
  id: `${message.id}.refused`,
  kind: 'notice',
  text: 'the mail server has refused the text of a message',
  story: [],
  hint: `Run \`holdfast events\` on ${message.node} to read it.`,
  link: null,
});

function failureOf(
  error: SmtpError,
  secrets: readonly string[],
  isContent: boolean,
): DeliveryError {
  const { code, response } = error;
  if (response === undefined) return connectionFailure(error.originalCode ?? codeOf(error));
  const answer = quote(response, secrets);
  if (code === 'ETLS') return failure('HF-CHANNEL-004', { reason: answer });
  if (code === 'EAUTH') return failure('HF-CHANNEL-007', { answer });
  return failure(
    isContent ? 'HF-CHANNEL-008' : 'HF-CHANNEL-009',
    { answer },
    { isFinal: isContent },
  );
}
