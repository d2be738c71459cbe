import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../../../src/system/version.ts';
import { type Cleanup, launch, loopback, type Place } from './process.ts';

/** Makes the programs of Net-SNMP read HOLDFAST-MIB. Debian lacks the IETF's base modules, but net-snmp has them. */
export const mibOptions: readonly string[] = [
  '-M',
  ['packaging', 'node_modules/net-snmp/lib/mibs'].map((path) => join(packageRoot, path)).join(':'),
  '-m',
  'HOLDFAST-MIB:SNMPv2-MIB',
];

/** The secrets that the receiver accepts: the community, and those of its users, who are named like their protocols. */
export const snmpSecrets = {
  community: 'night-shift',
  sha1: 'one phrase for both',
  sha256: 'the first phrase\nthe second phrase',
  sha512: 'grüne Wiese 512',
} as const;

/** The objects of a notification in their order, such as `holdfastCode`, with their values as Net-SNMP prints them. */
export type ReceivedTrap = Readonly<Record<string, string>>;

export interface TrapReceiver {
  readonly port: number;
  traps(): ReceivedTrap[];
  stop(): Promise<void>;
}

async function freeUdpPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, loopback.addr);
  await once(socket, 'listening');
  const { port } = socket.address();
  await once(socket.close(), 'close');
  return port;
}

/** Starts Debian's snmptrapd. Each start has another engine id. */
export async function startSnmptrapd(
  t: Cleanup,
  options: { readonly place?: Place; readonly port?: number } = {},
): Promise<TrapReceiver> {
  const { addr, enter } = options.place ?? loopback;
  const port = options.port ?? (await freeUdpPort());
  const running = launch(t, (folder) => {
    const users = Object.entries({ sha1: 'SHA', sha256: 'SHA-256', sha512: 'SHA-512' });
    const lines = users.flatMap(([user, protocol]) => {
      const [auth, privacy = auth] = snmpSecrets[user as keyof typeof snmpSecrets].split('\n');
      const create = `createUser ${user} ${protocol} "${auth}" AES "${privacy}"`;
      return [create, `authUser log ${user} priv`];
    });
    const config = join(folder, 'test.conf');
    writeFileSync(config, [`authCommunity log ${snmpSecrets.community}`, ...lines, ''].join('\n'));
    const program = ['env', `SNMP_PERSISTENT_DIR=${folder}`, 'snmptrapd', '-f', '-n', '-X'];
    const output = ['-Lo', '-OsQ', '-F', 'trap\\t%v\\n'];
    return [
      ...enter,
      ...program,
      '-C',
      '-c',
      config,
      ...mibOptions,
      ...output,
      `udp:${addr}:${port}`,
    ];
  });
  await running.ready(() => running.output().includes('NET-SNMP version'));
  const traps = () =>
    Array.from(running.output().matchAll(/^trap\t([^\n]*)\n/gm), ([, line = '']) => {
      const pairs = line
        .split('\t')
        .map((pair) => /^(\w+)\S* = ?(.*)$/s.exec(pair)?.slice(1) ?? []);
      return Object.fromEntries(pairs) as ReceivedTrap;
    });
  return { port, traps, stop: () => running.stop() };
}
