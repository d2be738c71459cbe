/** Real object stores from conda-forge: MinIO honours conditional writes, and rclone does not. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fromConda, noConda } from '../conda.ts';

const packages = ['minio-server=2025.01.20.14.49.07', 'rclone=1.73.3'];

/** The reason why tests with these stores cannot run here, or false if they can. */
export const noStores = noConda;

export const keyId = 'TESTKEYOFHOLDFAST';
export const secretKey = 'made/up+for0the0tests0of0buckets';
export const credentials = `${keyId} ${secretKey}`;
export const bucketName = 'arbiter';

export type StoreName = 'minio' | 'rclone';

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
  const data = join(folder, 'data');
  mkdirSync(join(data, bucketName), { recursive: true });
  const env = ['env', '-i', `HOME=${folder}`, 'PATH=/usr/bin:/bin'];
  const program = join(fromConda(packages), 'bin', name);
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
