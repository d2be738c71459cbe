/** Mail servers from Debian's package postfix. They need root. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { freePort } from '../../checkers/servers.ts';
import type { Certificate } from './certificate.ts';
import { type Cleanup, launch, loopback, type Place, type Running } from './process.ts';

export interface ReceivedMail {
  /** The decoded headers by their names in lower case. `delivered-to` is the recipient of this copy. */
  readonly headers: Readonly<Record<string, string>>;
  readonly text: string;
}

export interface MailServer {
  /** One port for each value of `tls` of a channel. */
  readonly ports: Readonly<Record<'starttls' | 'implicit' | 'off', number>>;
  readonly login: { readonly user: string; readonly password: string };
  /** Returns one mail for each recipient, in no particular order. */
  mails(): ReceivedMail[];
}

const login = { user: 'holdfast', password: 'correct horse bättery' } as const;
const queues = 'incoming active deferred defer bounce trace flush hold corrupt private public';
const services = [
  'cleanup unix n - n - 0 cleanup',
  'qmgr unix n - n 300 1 qmgr',
  'tlsmgr unix - - n - 1 tlsmgr',
  'rewrite unix - - n - - trivial-rewrite',
  'proxymap unix - - n - - proxymap',
  'virtual unix - n n - - virtual',
  'postlog unix-dgram n - n - 1 postlogd',
];

/**
 * Starts an instance of Postfix that takes mail for example.org, and passes nothing on. It refuses unknown@ for good,
 * puts off full@, and refuses a mail that contains the word "forbidden".
 */
export async function startPostfix(
  t: Cleanup,
  tls: Certificate,
  { addr, enter }: Place = loopback,
): Promise<MailServer> {
  const free = new Set<number>();
  while (free.size < 3) free.add(await freePort());
  const [starttls = 0, implicit = 0, off = 0] = free;
  const running = launch(t, (folder) => {
    const listeners = [
      `${addr}:${starttls} inet n - n - - smtpd -o smtpd_tls_security_level=may`,
      `${addr}:${implicit} inet n - n - - smtpd -o smtpd_tls_wrappermode=yes`,
      `${addr}:${off} inet n - n - - smtpd`,
    ];
    for (const [name, lines] of [
      ['main.cf', settingsOf(folder, tls, addr)],
      ['master.cf', [...listeners, ...services]],
    ] as const) {
      writeFileSync(join(folder, name), `${lines.join('\n')}\n`);
      // Postfix waits until a file that was just changed has settled.
      utimesSync(join(folder, name), 1, 1);
    }
    const owned = [...queues.split(' '), 'data', 'mail'].map((name) => join(folder, name));
    for (const path of [...owned, join(folder, 'pid')]) mkdirSync(path);
    execFileSync('chown', ['postfix:', ...owned]);
    execFileSync('chown', ['nobody:', join(folder, 'mail')]);
    return [...enter, '/usr/lib/postfix/sbin/master', '-c', folder];
  });
  const { folder } = running;
  await servePasswords(t, join(folder, 'private/auth'));
  await running.ready(() => [...free].every((port) => listens(running, port)));
  const box = join(folder, 'mail/box/new');
  const mails = () =>
    (existsSync(box) ? readdirSync(box) : []).map((name) => parseMail(join(box, name)));
  return { ports: { starttls, implicit, off }, login, mails };
}

function settingsOf(folder: string, { cert, key }: Certificate, addr: string): string[] {
  const nobody = (option: string) => execFileSync('id', [option, 'nobody'], { encoding: 'utf8' });
  return Object.entries({
    compatibility_level: '3.6',
    queue_directory: folder,
    data_directory: join(folder, 'data'),
    maillog_file: join(folder, 'log'),
    maillog_file_prefixes: folder,
    myhostname: 'mx.example.org',
    mydestination: '',
    inet_protocols: 'ipv4',
    inet_interfaces: addr,
    alias_maps: '',
    default_transport: 'error',
    in_flow_delay: '0',
    smtpd_peername_lookup: 'no',
    smtpd_client_connection_count_limit: '0',
    virtual_mailbox_domains: 'example.org',
    virtual_mailbox_base: join(folder, 'mail'),
    virtual_mailbox_maps: 'static:box/',
    virtual_uid_maps: `static:${nobody('-u').trim()}`,
    virtual_gid_maps: `static:${nobody('-g').trim()}`,
    smtpd_relay_restrictions: 'reject_unauth_destination',
    smtpd_recipient_restrictions:
      'check_recipient_access inline:{ {unknown@ = 550 no such user}, {full@ = 452 mailbox full} }',
    body_checks: 'regexp:{ {/forbidden/ REJECT not this} }',
    smtpd_tls_chain_files: `${key} ${cert}`,
    smtpd_sasl_auth_enable: 'yes',
    smtpd_sasl_type: 'dovecot',
    smtpd_sasl_path: 'private/auth',
  }).map(([name, value]) => `${name} = ${value}`);
}

/** Looks into the program's own network namespace, to which the test may have no route. */
function listens({ pid }: Running, port: number): boolean {
  const hex = port.toString(16).toUpperCase().padStart(4, '0');
  return readFileSync(`/proc/${pid}/net/tcp`, 'utf8').includes(`:${hex} 00000000:0000 0A`);
}

/** Postfix leaves passwords to another program. This one speaks as much of Dovecot's protocol as it needs. */
async function servePasswords(t: Cleanup, path: string): Promise<void> {
  const right = Buffer.from(`\0${login.user}\0${login.password}`).toString('base64');
  const server = createServer((socket) => {
    socket.unref().write('VERSION\t1\t0\nMECH\tPLAIN\tplaintext\nSPID\t1\nCUID\t1\nDONE\n');
    const lines = createInterface(socket).on('error', () => {});
    lines.on('line', (line) => {
      const [command, id, ...fields] = line.split('\t');
      const verdict = fields.includes(`resp=${right}`) ? 'OK' : 'FAIL';
      if (command === 'AUTH') socket.write(`${verdict}\t${id}\tuser=${login.user}\n`);
    });
  });
  t.after(() => server.close());
  await once(server.listen(path), 'listening');
  chmodSync(path, 0o666);
}

/** Python reads the mail, so that it is not decoded by the package that has encoded it. */
const parser = `
import email, email.policy, json, sys
mail = email.message_from_binary_file(open(sys.argv[1], 'rb'), policy=email.policy.default)
headers = {name.lower(): str(value).strip() for name, value in mail.items()}
print(json.dumps({'headers': headers, 'text': mail.get_content()}))`;
const parsed = new Map<string, ReceivedMail>();

function parseMail(path: string): ReceivedMail {
  const read = () =>
    execFileSync('/usr/bin/python3', ['-S', '-c', parser, path], { encoding: 'utf8' });
  const mail = parsed.get(path) ?? (JSON.parse(read()) as ReceivedMail);
  parsed.set(path, mail);
  return mail;
}

/** Starts smtp-sink, whose options make it misbehave, and returns its port. It speaks no TLS, and keeps nothing. */
export async function startSmtpSink(t: Cleanup, options: readonly string[]): Promise<number> {
  const port = await freePort();
  const address = `${loopback.addr}:${port}`;
  const running = launch(t, () => ['smtp-sink', '-u', 'nobody', ...options, address, '10']);
  await running.ready(() => listens(running, port));
  return port;
}
