import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Cleanup, launch } from './process.ts';

export interface Journald {
  /** A command that runs another one where this journald is the system's. */
  readonly enter: readonly string[];
  /** The path of its socket for streams of lines. */
  readonly stream: string;
  stop(): Promise<void>;
  /** Returns the entries with such a field, for example "MESSAGE_ID=…". A repeated field is an array. */
  entries(match: string): Record<string, string | string[]>[];
}

/** Starts systemd-journald in namespaces of its own, so that it touches nothing of the machine. Needs root. */
export async function startJournald(t: Cleanup): Promise<Journald> {
  const running = launch(t, (folder) => {
    const settings = ['Storage=volatile', 'ReadKMsg=no', 'Audit=', 'ForwardToWall=no'];
    writeFileSync(join(folder, 'test.conf'), ['[Journal]', ...settings, ''].join('\n'));
    writeFileSync(join(folder, 'machine-id'), `${'ab'.repeat(16)}\n`);
    const script = `set -e
      mount -t tmpfs none /run
      mount -t tmpfs none /var/log
      mount --bind "$0/machine-id" /etc/machine-id
      mkdir -p /run/systemd/journald.conf.d
      cp "$0/test.conf" /run/systemd/journald.conf.d/
      touch "$0/apart"
      exec /lib/systemd/systemd-journald`;
    return ['unshare', '--mount', '--net', 'sh', '-c', script, folder];
  });
  const socket = `/proc/${running.pid}/root/run/systemd/journal/socket`;
  await running.ready(() => existsSync(join(running.folder, 'apart')) && existsSync(socket));
  const enter = ['--mount', `--target=${running.pid}`];
  const entries = (match: string) => {
    const args = [...enter, 'journalctl', '--quiet', '--all', '--output=json', match];
    const lines = execFileSync('nsenter', args, { encoding: 'utf8', stdio: 'pipe' }).split('\n');
    return lines
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as Record<string, string | string[]>);
  };
  const stream = join(socket, '../stdout');
  return { enter: ['nsenter', ...enter], entries, stream, stop: () => running.stop() };
}
