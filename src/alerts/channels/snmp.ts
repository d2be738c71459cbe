/** The channel `<snmp>`: informs of version 2c or 3, or traps of version 2c. */
import { lookup } from 'node:dns/promises';
import { uptime } from 'node:os';
import snmp, { type Session, type SessionOptions } from 'net-snmp';
import type { SnmpChannel } from '../../config/alerts-model.ts';
import { formatDuration } from '../../config/values.ts';
import type { Deliver, Message } from '../message.ts';
import { codeOf, failure, type Limits, oneByOne, quote, within } from './attempt.ts';
import { notificationOf } from './mib.ts';
import { passphrasesIn, passwordIn } from './secret.ts';

const snmpLimitMs = 10_000;
/** How often a datagram is sent within the time limit, because UDP may lose it. */
const sendings = 3;

type Opener = (address: string, options: Omit<SessionOptions, 'version'>) => Session;

export function openSnmp(
  config: SnmpChannel,
  secret: string | null,
  { limitMs = snmpLimitMs }: Limits,
): Deliver {
  const open = openerOf(config, secret);
  const { host, port, type } = config;
  const silence = () => failure('HF-CHANNEL-012', { limit: formatDuration(limitMs) });
  const send = async (message: Message, over: AbortSignal): Promise<string> => {
    const addresses = await lookup(host, { all: true });
    over.throwIfAborted();
    // Most receivers listen only on IPv4, and UDP gives no sign that the other address should be tried.
    const ipv4 = addresses.find(({ family }) => family === 4);
    // A new session learns the engine id and the clock of the receiver anew, so the receiver may restart at any time.
    const session = open((ipv4 ?? addresses[0])?.address ?? host, {
      transport: ipv4 === undefined ? 'udp6' : 'udp4',
      // The package sends informs of version 3 to both ports.
      port,
      trapPort: port,
      retries: sendings - 1,
      timeout: Math.ceil(limitMs / sendings),
    });
    over.addEventListener('abort', () => session.close());
    // A datagram that cannot be read is no answer.
    session.on('error', () => {});
    const error = await notify(session, type, message);
    if (error === null)
      return type === 'inform' ? 'confirmed' : 'sent, but traps are not confirmed';
    if (error.name === 'RequestTimedOutError') throw silence();
    if (error.name !== 'ResponseInvalidError' && error.name !== 'RequestFailedError') {
      throw failure('HF-CHANNEL-003', { reason: codeOf(error) });
    }
    // The package names the community in one of its errors, but never a passphrase.
    const secrets = config.user === null ? [passwordIn(secret)] : [];
    throw failure('HF-CHANNEL-007', { answer: quote(error.message, secrets) });
  };
  return oneByOne((message) => within(limitMs, (over) => send(message, over), silence()));
}

function openerOf({ user }: SnmpChannel, secret: string | null): Opener {
  if (user === null) {
    const community = passwordIn(secret);
    return (address, options) =>
      snmp.createSession(address, community, { ...options, version: snmp.Version2c });
  }
  const { auth, privacy } = passphrasesIn(secret);
  const account = {
    name: user.name,
    level: snmp.SecurityLevel.authPriv,
    authProtocol: snmp.AuthProtocols[user.auth === 'sha1' ? 'sha' : user.auth],
    authKey: auth,
    privProtocol: snmp.PrivProtocols.aes,
    privKey: privacy,
  };
  return (address, options) =>
    snmp.createV3Session(address, account, { ...options, version: snmp.Version3 });
}

function notify(session: Session, type: SnmpChannel['type'], message: Message) {
  const { oid, values } = notificationOf(message);
  const { Integer, OctetString } = snmp.ObjectType;
  const varbinds = values.map((one) => ({
    ...one,
    type: typeof one.value === 'number' ? Integer : OctetString,
  }));
  // By default, sysUpTime would be that of this process. TimeTicks wrap around after 497 days.
  const upTime = Math.floor(uptime() * 100) % 2 ** 32;
  return new Promise<Error | null>((resolve) => session[type](oid, varbinds, { upTime }, resolve));
}
