/** Runs Debian's named for one zone. It does no recursion and asks no other server. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { DnsConfig } from '../../../src/config/dns-model.ts';
import { execute } from '../../../src/system/spawn.ts';
import { eventually } from '../module/helpers.ts';
import { freePort } from '../ports.ts';

export const zone = 'example.test';

export function keygen(name: string, algorithm = 'hmac-sha256'): string {
  return execFileSync('/usr/sbin/tsig-keygen', ['-a', algorithm, name], { encoding: 'utf8' });
}

/** The keys that may change the zone, by name. The server also knows `reader`, which may not. */
const writers = { holdfast: 'hmac-sha256', short: 'hmac-sha1', long: 'hmac-sha512' };

/** Writes the files of a server into a new folder, with NAME.key for each key. */
export function prepareNamed(addr: string, port: number): { dir: string; argv: string[] } {
  // This is where Debian's AppArmor profile lets named write.
  const cache = '/var/cache/bind';
  const dir = mkdtempSync(
    join(process.getuid?.() === 0 && existsSync(cache) ? cache : tmpdir(), 'holdfast-'),
  );
  const keys = Object.entries({ ...writers, reader: 'hmac-sha256' }).map(([name, algorithm]) => {
    writeFileSync(join(dir, `${name}.key`), keygen(name, algorithm), { mode: 0o600 });
    return `include "${dir}/${name}.key";`;
  });
  const grants = Object.keys(writers).map((name) => `grant ${name} zonesub A AAAA TXT;`);
  const conf = `${keys.join('\n')}
options {
  directory "${dir}"; pid-file none; session-keyfile none;
  listen-on port ${port} { ${addr}; }; listen-on-v6 { none; };
  recursion no; dnssec-validation no; notify no;
};
controls { };
zone "${zone}" { type primary; file "zone"; update-policy { ${grants.join(' ')} }; };
`;
  const records = `$TTL 300
@ SOA ns admin 1 3600 600 86400 1
@ NS ns
ns A ${addr}
old A 192.0.2.98
old A 192.0.2.99
old AAAA 2001:db8::99
old MX 10 ns
alias CNAME ns
_holdfast.noted TXT "somebody's note"
*.wild A 192.0.2.97
*.wild TXT "v=spf1 -all"
away NS ns
`;
  writeFileSync(join(dir, 'named.conf'), conf);
  writeFileSync(join(dir, 'zone'), records);
  return { dir, argv: ['/usr/sbin/named', '-g', '-4', '-n', '1', '-c', join(dir, 'named.conf')] };
}

/** Resolves when named has said that it serves. */
export async function untilRunning(log: NodeJS.ReadableStream | null): Promise<void> {
  let said = '';
  log?.on('data', (data: Buffer) => {
    said += data.toString();
  });
  await eventually(() => / running\n/.test(said), 'named runs').catch(() => assert.fail(said));
}

export { freePort };

export interface Named {
  readonly dir: string;
  readonly port: number;
  /** Returns a configuration in which db1 has an IPv4 and an IPv6 address, and the others only the first kind. */
  config(labels: string, change?: Partial<DnsConfig>): DnsConfig;
  /** Returns "TTL TYPE DATA" for each record of a name, as dig reads it. */
  records(label: string): Promise<string[]>;
  /** Changes the zone with nsupdate, as an operator would. */
  byHand(command: string): void;
  end(): Promise<void>;
}

export async function startNamed(): Promise<Named> {
  const port = await freePort();
  const { dir, argv } = prepareNamed('127.0.0.1', port);
  const child = spawn(argv[0] ?? '', argv.slice(1), { stdio: ['ignore', 'ignore', 'pipe'] });
  const ended = once(child, 'close');
  const end = async (): Promise<void> => {
    child.kill('SIGKILL');
    await ended;
    rmSync(dir, { recursive: true });
  };
  await untilRunning(child.stderr).catch(async (error: unknown) => {
    await end();
    throw error;
  });
  const keyFile = join(dir, 'holdfast.key');
  const addresses = [
    { node: 'db1', addr: '192.0.2.1' },
    { node: 'db1', addr: '2001:db8::1' },
    { node: 'db2', addr: '198.51.100.2' },
    { node: 'dr1', addr: '203.0.113.3' },
  ];
  return {
    dir,
    port,
    end,
    config: (labels, change = {}) => ({
      ...{ zone, servers: ['127.0.0.1'], port, keyFile, ttlS: 7, timeoutMs: 20_000 },
      names: labels.split(' ').map((label) => ({ name: `${label}.${zone}`, addresses })),
      ...change,
    }),
    records: async (label) => {
      const options = ['+tcp', '+norecurse', '+noall', '+answer', '+time=20'];
      const question = ['-r', '@127.0.0.1', '-p', `${port}`, `${label}.${zone}`, 'ANY'];
      const { error, stdout } = await execute('dig', [...question, ...options]);
      assert.equal(error, null);
      const lines = stdout.split('\n').filter((line) => line !== '');
      return lines.map((line) => line.replace(/^\S+\s+(\d+)\s+IN\s+(\S+)\s+/, '$1 $2 ')).sort();
    },
    byHand: (command) => {
      const input = `server 127.0.0.1 ${port}\nzone ${zone}\n${command}\nsend\n`;
      execFileSync('nsupdate', ['-v', '-k', keyFile], { input });
    },
  };
}
