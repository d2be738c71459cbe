/** The channel `<mail>`: one connection and one mail for each attempt. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { hostname } from 'node:os';
import SMTPConnection, { type SMTPConnectionSendInfo } from 'nodemailer/lib/smtp-connection';
import type { MailChannel } from '../../config/alerts-model.ts';
import { type Deliver, DeliveryError } from '../message.ts';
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
      const sent = await submit(config, login, mail, over).catch((error: unknown) => {
        // The recipients who were put off may be refused for good now, and the others have the mail.
        if (mail !== whole && isUnknownRecipient(error as SmtpError)) return null;
        throw error instanceof DeliveryError ? error : failureOf(error as SmtpError, secrets);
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

function failureOf(error: SmtpError, secrets: readonly string[]): DeliveryError {
  const { code, command, response, responseCode = 0 } = error;
  if (response === undefined) return connectionFailure(error.originalCode ?? codeOf(error));
  const answer = quote(response, secrets);
  if (code === 'ETLS') return failure('HF-CHANNEL-004', { reason: answer });
  if (code === 'EAUTH') return failure('HF-CHANNEL-007', { answer });
  // Before the content, a server can refuse only the sender, the recipients or this server, all of which can be mended.
  const isContent = code === 'EMESSAGE' && command === 'DATA' && responseCode >= 500;
  return failure(
    isContent ? 'HF-CHANNEL-008' : 'HF-CHANNEL-009',
    { answer },
    { isFinal: isContent },
  );
}
