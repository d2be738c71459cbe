/** Asks and orders this server's libvirt. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { execute } from '../system/spawn.ts';

const env = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C.UTF-8',
};

/** Returns what virsh prints. A limit of 0 means none. Throws HF-GUEST-003. */
export async function virshWithin(limitMs: number, ...words: readonly string[]): Promise<string> {
  const args = ['--quiet', '--connect', 'qemu:///system', ...words];
  const options = { env, cwd: '/', timeout: limitMs, killSignal: 'SIGKILL' } as const;
  const { error, stdout, stderr } = await execute('virsh', args, options);
  if (error === null) return stdout.trim();
  const said = stderr
    .replace(/^error: /gm, '')
    .trim()
    .replace(/\s*\n\s*/g, ': ');
  const otherwise = error.code === 'ENOENT' ? 'virsh is not installed' : 'it gives no answer';
  const command = words[0] ?? '';
  throw new HoldfastError('HF-GUEST-003', { command, reason: said || otherwise }, null, error);
}

export const virsh = (...words: readonly string[]): Promise<string> =>
  virshWithin(60_000, ...words);

/** Gives virsh a text in a file, whose path follows the words. */
export async function virshWith(xml: string, ...words: readonly string[]): Promise<string> {
  const folder = await mkdtemp('/run/holdfast-virsh-');
  try {
    await writeFile(join(folder, 'input.xml'), xml);
    return await virsh(...words, join(folder, 'input.xml'));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Resolves with libvirt's reason if a question or an order fails, and otherwise with null. */
export const failureOf = (work: Promise<unknown>): Promise<string | null> =>
  work.then(
    () => null,
    (error: Error) => error.message.replace(/^`virsh .*?` has failed: /, ''),
  );

/** Starts libvirt if somebody has stopped it. If that fails, the next question says so. */
export async function wakeLibvirt(): Promise<void> {
  if ((await failureOf(virshWithin(10_000, 'uri'))) === null) return;
  await execute('systemctl', ['start', 'libvirtd.service'], { env, timeout: 60_000 });
}

export const namesIn = (list: string): string[] => list.split('\n').filter((name) => name !== '');

/** Returns the names of the guests that run or are paused. */
export const activeGuests = async (): Promise<string[]> => namesIn(await virsh('list', '--name'));

/** Returns a state with its reason, such as `shut off (crashed)`. */
export const stateOf = (guest: string, limitMs = 60_000): Promise<string> =>
  virshWithin(limitMs, 'domstate', '--reason', '--domain', guest);

export const runningXml = (guest: string, limitMs = 60_000): Promise<string> =>
  virshWithin(limitMs, 'dumpxml', '--domain', guest);

/** Sends QEMU a command for which libvirt has no call, and returns its answer. */
export async function askQemu<T>(
  guest: string,
  execute: string,
  args = {},
): Promise<T | undefined> {
  const command = JSON.stringify({ execute, arguments: args });
  const answer = await virsh('qemu-monitor-command', '--domain', guest, command);
  return (JSON.parse(answer) as { return?: T }).return;
}
