/** Real object stores from conda-forge: MinIO honours conditional writes, and rclone does not. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

const packages = ['minio-server=2025.01.20.14.49.07', 'rclone=1.73.3'];
const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'holdfast');
const prefix = join(cache, packages.join('-').replaceAll('=', '-'));
const installed = join(prefix, 'installed');

/** The reason why tests with these stores cannot run here, or false if they can. */
export const noStores: string | false =
  !existsSync(installed) &&
  spawnSync('micromamba', ['--version']).status !== 0 &&
  'there is no micromamba to install MinIO and rclone';

export const keyId = 'TESTKEYOFHOLDFAST';
export const secretKey = 'made/up+for0the0tests0of0buckets';
export const credentials = `${keyId} ${secretKey}`;
export const bucketName = 'arbiter';

export type StoreName = 'minio' | 'rclone';

function install(): void {
  mkdirSync(cache, { recursive: true });
  const create = ['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix];
  const from = ['--override-channels', '--channel', 'conda-forge'];
  // Several test files may get here at once.
  const once = ['sh', '-c', '[ -e "$0" ] || { "$@" && touch "$0"; }', installed];
  execFileSync('flock', [`${prefix}.lock`, ...once, ...create, ...from, ...packages]);
}

/**
 * Returns the command of a store that keeps everything in a folder, has one bucket, and contacts
 * nobody. MinIO speaks TLS if that folder has certs/public.crt and certs/private.key.
 */
export function storeCommand(
  name: StoreName,
  listen: string,
  folder: string,
  variables: readonly string[] = [],
): string[] {
  if (!existsSync(installed)) install();
  const data = join(folder, 'data');
  mkdirSync(join(data, bucketName), { recursive: true });
  const env = ['env', '-i', `HOME=${folder}`, 'PATH=/usr/bin:/bin'];
  const program = join(prefix, 'bin', name);
  if (name === 'rclone') {
    const key = ['--auth-key', `${keyId},${secretKey}`];
    return [...env, program, 'serve', 's3', '--quiet', '--addr', listen, ...key, data];
  }
  return [
    ...[...env, 'MINIO_UPDATE=off', 'MINIO_CALLHOME_ENABLE=off', 'MINIO_BROWSER=off'],
    ...[`MINIO_ROOT_USER=${keyId}`, `MINIO_ROOT_PASSWORD=${secretKey}`, ...variables],
    ...[program, 'server', '--quiet', '--address', listen],
    ...['--certs-dir', join(folder, 'certs'), data],
  ];
}
