/**
 * Asks a server of a known protocol for a sign that it works: its greeting, or the answer to the smallest request that
 * needs no account. The check says goodbye as the protocol demands, so that the server does not log an error.
 */
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import type { GreetingProtocol } from '../config/model.ts';
import { errnoOf } from '../system/durable.ts';
import { isHangUp, judgeHangUp } from './crowd.ts';
import { Alive } from './poll.ts';
import type { HttpTarget } from './probes.ts';

/**
 * null: more bytes are needed. `why` is null if the server works. `alive`: it has not failed, although it refuses the
 * check. `say` is sent, and the next answer counts.
 */
type Reply =
  | { readonly why: string | null; readonly alive?: Alive['kind'] | undefined }
  | { readonly say: Buffer }
  | null;

interface Talk {
  /** What the check sends first, if the server waits for that. */
  readonly hello?: Buffer;
  readonly judge: (received: Buffer) => Reply;
  readonly goodbye: Buffer | string;
  readonly usesTls?: true;
}

/** A server that has sent this much without a valid answer speaks another protocol. */
const answerMaxBytes = 16_384;
/** How long the server may take to close the connection after the goodbye. */
const partingMs = 1000;
const shownMax = 120;

const works = { why: null } as const;

/** Lines that are neither a success nor a failure. */
type OtherLines = Readonly<Partial<Record<Alive['kind'] | 'preamble', RegExp>>>;

/** Mail and FTP servers have the same codes for a limit as for a fault, so their words decide. */
const limited: OtherLines = {
  busy: /^(4\d\d|530|\* BYE|-ERR)\b.*(too many|busy|overload|too much load|maximum|limit|insufficient)/i,
};

/** Judges the first complete line that is not part of a preamble. */
function byLine(good: RegExp, others = limited): Talk['judge'] {
  return (received) => {
    const lines = received.toString('latin1').split('\n');
    const line = lines.slice(0, -1).find((one) => others.preamble?.test(one) !== true);
    if (line === undefined) return null;
    if (good.test(line)) return works;
    const alive = (['busy', 'unready'] as const).find((kind) => others[kind]?.test(line));
    return { why: `answers "${shown(line)}"`, alive };
  };
}

const plainTalks = {
  smtp: { judge: byLine(/^220[ -]/), goodbye: 'QUIT\r\n' },
  imap: { judge: byLine(/^\* (OK|PREAUTH)\b/i), goodbye: 'a LOGOUT\r\n' },
  pop3: { judge: byLine(/^\+OK\b/i), goodbye: 'QUIT\r\n' },
  ftp: { judge: byLine(/^220[ -]/), goodbye: 'QUIT\r\n' },
  // RFC 4253 allows other lines before the version.
  ssh: {
    judge: byLine(/^SSH-/, { preamble: /^(?!SSH-|Exceeded MaxStartups)/, busy: /^Exceeded/ }),
    goodbye: 'SSH-2.0-holdfast\r\n',
  },
  // A server that demands a password works.
  redis: {
    hello: Buffer.from('PING\r\n'),
    judge: byLine(/^(\+PONG|-NOAUTH|-NOPERM)\b/, {
      busy: /^-(ERR max number of clients|MISCONF|BUSY|OOM)\b/,
      unready: /^-(LOADING|MASTERDOWN)\b/,
    }),
    goodbye: 'QUIT\r\n',
  },
  postgresql: {
    hello: postgresStartup(),
    judge: judgePostgres,
    // A server that has asked for a password logs any other message as an error, but not a hang-up.
    goodbye: '',
  },
  mysql: { judge: judgeMysql, goodbye: Buffer.from([1, 0, 0, 0, 1]) },
  mqtt: {
    // CONNECT of MQTT 3.1.1, with a clean session and no client id, so that it displaces nobody.
    hello: Buffer.from([0x10, 12, 0, 4, ...Buffer.from('MQTT'), 4, 2, 0, 10, 0, 0]),
    judge: judgeMqtt,
    goodbye: Buffer.from([0xe0, 0]),
  },
  smb: { hello: smbNegotiate(), judge: judgeSmb, goodbye: '' },
} satisfies Record<string, Talk>;

const talks: Readonly<Record<GreetingProtocol, Talk>> = {
  ...plainTalks,
  smtps: { ...plainTalks.smtp, usesTls: true },
  imaps: { ...plainTalks.imap, usesTls: true },
  pop3s: { ...plainTalks.pop3, usesTls: true },
  mqtts: { ...plainTalks.mqtt, usesTls: true },
};

/** The alerts with which a server demands a client's certificate or key, in TLS 1.3 and before. */
const demandsIdentity = /_ALERT_(CERTIFICATE_REQUIRED|HANDSHAKE_FAILURE)$/;

/**
 * Returns null if the server answers as its protocol demands, otherwise the reason. Rejects with `Alive` while the server
 * reads its data, cannot save it, or has no connection left.
 */
export function probeGreeting(
  protocol: GreetingProtocol,
  { addr, port, from, stream }: Pick<HttpTarget, 'addr' | 'port' | 'from' | 'stream'>,
  signal: AbortSignal,
): Promise<string | null> {
  const { hello, judge, goodbye, usesTls } = talks[protocol];
  const where = `${addr}:${port}`;
  return new Promise((resolve, reject) => {
    const target = { host: addr, port, ...(from && { localAddress: from }) };
    // The check sends no secret, and a restart would not mend a certificate.
    const socket: Duplex = usesTls
      ? connectTls({ ...target, socket: stream, rejectUnauthorized: false })
      : (stream ?? connect(target));
    const onAbort = (): void => void socket.destroy(new Error('given up'));
    signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
    let received = Buffer.alloc(0);
    let isJudged = false;
    const settle = (why: string | null, how?: Alive['kind'] | 'hangUp'): void => {
      if (isJudged) return;
      isJudged = true;
      const text = `${where} ${why}`;
      if (how === undefined) resolve(why === null ? null : text);
      else if (how === 'hangUp') resolve(judgeHangUp(addr, port, text));
      else reject(new Alive(how, text));
    };
    const done: typeof settle = (why, how) => {
      settle(why, how);
      // The goodbye is not part of the check.
      signal.removeEventListener('abort', onAbort);
      socket.removeAllListeners('data').resume();
      socket.end(goodbye);
      const timer = setTimeout(() => socket.destroy(), partingMs);
      timer.unref();
      socket.once('close', () => clearTimeout(timer));
    };
    const opened = usesTls ? 'secureConnect' : 'connect';
    socket.once(opened, () => hello !== undefined && socket.write(hello));
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      const reply = judge(received);
      if (reply === null) {
        if (received.length > answerMaxBytes) done(`does not speak ${protocol}`);
        return;
      }
      if ('why' in reply) return done(reply.why, reply.alive);
      received = Buffer.alloc(0);
      socket.write(reply.say);
    });
    socket.once('end', () => done(`closes the connection without a ${protocol} answer`, 'hangUp'));
    // This handler stays, because the server may reset the connection after the goodbye.
    socket.on('error', (error) => {
      const errno = errnoOf(error);
      if (demandsIdentity.test(errno)) settle(null);
      else settle(errno, isHangUp(errno) ? 'hangUp' : undefined);
      socket.destroy();
    });
  });
}

/**
 * The startup message of protocol 3.0. The user `postgres` exists nearly everywhere, so that the server has nothing to
 * log. Whether it would let this user in makes no difference.
 */
function postgresStartup(): Buffer {
  const fields = ['user', 'postgres', 'database', 'postgres', 'application_name', 'holdfast'];
  const body = Buffer.from(`${fields.join('\0')}\0\0`);
  const head = Buffer.alloc(8);
  head.writeUInt32BE(head.length + body.length, 0);
  head.writeUInt32BE(3 << 16, 4);
  return Buffer.concat([head, body]);
}

/**
 * As in pg_isready, every answer but "cannot connect now" (57P03) means that the server accepts connections. It gives that
 * one while it starts, recovers from a crash or stops. The errors of class 53 mean that it lacks connections, memory or space.
 */
function judgePostgres(received: Buffer): Reply {
  const kind = String.fromCharCode(received[0] ?? 0);
  if (received.length < 5) return null;
  if (kind === 'R') return works;
  if (kind !== 'E') return { why: 'does not speak postgresql' };
  if (received.length < 1 + received.readUInt32BE(1)) return null;
  const fields = received.toString('utf8', 5).split('\0');
  const field = (name: string): string => fields.find((one) => one[0] === name)?.slice(1) ?? '';
  const why = `answers "${shown(field('M'))}"`;
  if (field('C') === '57P03') return { why, alive: 'unready' };
  return field('C').startsWith('53') ? { why, alive: 'busy' } : works;
}

/** The errors for too many connections, in all or of one user, and for a lack of memory or threads. */
const mysqlBusy: readonly number[] = [1040, 1203, 1041, 1135];

/** The server asks for a login by another method, as MySQL 8 does for every unknown user. */
const mysqlSwitch = 0xfe;

/**
 * The server greets first. The check then tries to log in and waits until it is refused, because MySQL blocks hosts that
 * often disconnect before that.
 */
function judgeMysql(received: Buffer): Reply {
  if (received.length < 5) return null;
  const size = received.readUIntLE(0, 3);
  if (size > answerMaxBytes) return { why: 'does not speak mysql' };
  if (received.length < 4 + size) return null;
  const sequence = received[3] ?? 0;
  const kind = received[4];
  if (kind === 0xff) {
    const why = `answers "${shown(received.toString('utf8', 7).replace(/^#\w{5}/, ''))}"`;
    if (size >= 3 && mysqlBusy.includes(received.readUInt16LE(5))) return { why, alive: 'busy' };
    if (sequence === 0) return { why };
  }
  if (sequence > 0) return kind === mysqlSwitch ? { say: mysqlNothing(sequence + 1) } : works;
  return kind === 10 ? { say: mysqlLogin() } : { why: 'does not speak mysql' };
}

/** An empty packet: no password, whatever the method. */
function mysqlNothing(sequence: number): Buffer {
  return Buffer.from([0, 0, 0, sequence]);
}

/** A login without a password (HandshakeResponse41). */
function mysqlLogin(): Buffer {
  const longPassword = 0x1;
  const protocol41 = 0x200;
  const secureConnection = 0x8000;
  const pluginAuth = 0x80000;
  const head = Buffer.alloc(32);
  head.writeUInt32LE(longPassword | protocol41 | secureConnection | pluginAuth, 0);
  head.writeUInt32LE(answerMaxBytes, 4);
  head[8] = 45; // utf8mb4
  const body = Buffer.concat([head, Buffer.from('holdfast\0\0mysql_native_password\0')]);
  const frame = Buffer.alloc(4);
  frame.writeUIntLE(body.length, 0, 3);
  frame[3] = 1;
  return Buffer.concat([frame, body]);
}

/** A broker that refuses the client works, unless its CONNACK says "server unavailable". */
function judgeMqtt(received: Buffer): Reply {
  if (received[0] !== 0x20) return { why: 'does not speak mqtt' };
  if (received.length < 4) return null;
  return received[3] === 3 ? { why: 'answers "server unavailable"', alive: 'unready' } : works;
}

/** The request NEGOTIATE of SMB 2 and 3, which precedes the login. */
function smbNegotiate(): Buffer {
  const header = Buffer.alloc(64);
  header.write('\xfeSMB', 'latin1');
  header.writeUInt16LE(header.length, 4);
  // 2.0.2, 2.1, 3.0 and 3.0.2
  const dialects = Buffer.from([0x02, 2, 0x10, 2, 0x00, 3, 0x02, 3]);
  const signingEnabled = 1;
  const request = Buffer.alloc(36);
  request.writeUInt16LE(request.length, 0);
  request.writeUInt16LE(dialects.length / 2, 2);
  request.writeUInt16LE(signingEnabled, 4);
  const frame = Buffer.alloc(4);
  frame.writeUInt32BE(header.length + request.length + dialects.length);
  return Buffer.concat([frame, header, request, dialects]);
}

/** A server that demands another dialect works, and so does one that does not admit this host. */
function judgeSmb(received: Buffer): Reply {
  const sessionRefused = 0x83;
  if (received[0] === sessionRefused) return works;
  if (received.length < 8) return null;
  return received.toString('latin1', 5, 8) === 'SMB' ? works : { why: 'does not speak smb' };
}

/** The printable part of an answer, short enough for a message. */
function shown(text: string): string {
  return text
    .replace(/[^\x20-\x7e\u00a0-\uffff]+/g, ' ')
    .trim()
    .slice(0, shownMax);
}
