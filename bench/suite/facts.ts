/** Describes the machine and the version of the code that produced a result. */
import { execFileSync } from 'node:child_process';
import os from 'node:os';
import { packageRoot, version } from '../../src/system/version.ts';

function said(command: string, args: readonly string[]): string | null {
  try {
    return execFileSync(command, args, { cwd: packageRoot, stdio: ['ignore', 'pipe', 'ignore'] })
      .toString()
      .trim();
  } catch {
    // git is not installed, or the program runs from a package, which has no history.
    return null;
  }
}

function commit(): string {
  const hash = said('git', ['rev-parse', '--short', 'HEAD']);
  if (hash === null) return '';
  // Changes in docs/ do not count: with --docs, each benchmark writes its result there before the
  // next one runs.
  const changes = said('git', ['status', '--porcelain', '--', '.', ':!docs']);
  return ` (${hash}${changes === '' ? '' : '+changes'})`;
}

function disk(): string {
  const [source = 'unknown', kind = ''] =
    said('findmnt', ['-no', 'SOURCE,FSTYPE', '-T', os.tmpdir()])?.split(/\s+/) ?? [];
  const model = said('lsblk', ['-dno', 'MODEL', source]) ?? '';
  return [source, kind, model].filter((word) => word !== '').join(' ');
}

export function machineFacts(): Readonly<Record<string, string>> {
  return {
    machine: `${os.cpus().length} x ${os.cpus()[0]?.model.trim() ?? 'unknown CPU'}, ${Math.round(os.totalmem() / 2 ** 30)} GiB`,
    kernel: `Linux ${os.release()}`,
    disk: disk(),
    node: process.version,
    holdfast: `${version}${commit()}`,
  };
}

export const loadNow = (): string => (os.loadavg()[0] ?? 0).toFixed(1);

/**
 * Returns, for example, "keepalived 2.2.7", or says that it is not installed. The command must
 * print its version.
 */
export function versionOf(name: string, command: string, args: readonly string[]): string {
  const text = said('sh', ['-c', '"$@" 2>&1', 'sh', command, ...args]);
  return `${name} ${/\d+\.\d[\w.]*/.exec(text ?? '')?.[0] ?? 'not installed'}`;
}
