/** Refuses a bucket, or new credentials for it, before the cluster relies on them. */
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { BucketConfig, ClusterConfig } from '../config/model.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { credentialsIn } from '../system/aws.ts';
import type { SecretUser } from '../system/secret.ts';
import { raceForBucket } from './bucket-race.ts';
import type { BucketRace } from '../core/bucket-race.ts';
import type { BucketAccess } from './bucket-store.ts';
import { testBucket, type TestResult } from './bucket-test.ts';
import { whyMisplaced } from './place.ts';

/** The server that tests. */
export interface Tester {
  readonly node: string;
  readonly clusterId: string;
  readonly secretOf: (name: string) => string | null;
}

/** How long a secret that was just stored on another server may take to arrive. */
const arrivalMs = 1000;

export const isUnsafe = (error: unknown): boolean =>
  error instanceof HoldfastError && error.code === 'HF-BUCKET-001';

/** Throws HF-BUCKET-001 or -002. */
export function mustHavePassed(result: TestResult, { url }: BucketConfig, node: string): void {
  if (result.outcome === 'passed') return;
  const code = result.outcome === 'unsafe' ? 'HF-BUCKET-001' : 'HF-BUCKET-002';
  throw new HoldfastError(code, { url, node, reason: result.why });
}

/** Tests the bucket of a configuration, if it has one. Rejects with HF-BUCKET-001 to -003. */
export async function checkBucket(cluster: ClusterConfig, tester: Tester): Promise<void> {
  const { arbiter: config } = cluster;
  if (config?.type !== 'bucket') return;
  const result = await testBucket(accessTo(cluster, tester));
  const why = whyMisplaced(cluster);
  mustHavePassed(why === null ? result : { outcome: 'failed', why }, config, tester.node);
}

/** Returns this server's access to the bucket of a configuration. Throws HF-BUCKET-003 or -009. */
export function accessTo(
  cluster: ClusterConfig | null,
  { node, clusterId, secretOf }: Tester,
): BucketAccess {
  const config = cluster?.arbiter;
  if (config?.type !== 'bucket') throw new HoldfastError('HF-BUCKET-009');
  const secret = secretOf(config.secret);
  if (secret === null) throw new HoldfastError('HF-BUCKET-003', { node, name: config.secret });
  return { config, clusterId, secret: () => secret };
}

/** Takes part in a race for the bucket of a configuration. Rejects with HF-BUCKET-002, -003 or -009. */
export async function joinRace(
  cluster: ClusterConfig | null,
  tester: Tester,
  id: string,
): Promise<BucketRace> {
  const access = accessTo(cluster, tester);
  return raceForBucket(access, id).catch((error: unknown) => {
    const values = { url: access.config.url, node: tester.node, reason: messageOf(error) };
    throw new HoldfastError('HF-BUCKET-002', values);
  });
}

/** Tests a bucket only if it is new, so that a store that is down prevents no other change. */
export async function checkNewBucket(
  former: ClusterConfig,
  next: ClusterConfig,
  tester: Tester,
): Promise<void> {
  const { arbiter } = next;
  if (arbiter?.type !== 'bucket' || isDeepStrictEqual(arbiter, former.arbiter)) return;
  const tried = tester.secretOf(arbiter.secret);
  try {
    await checkBucket(next, tester);
  } catch (error) {
    if (isUnsafe(error)) throw error;
    await delay(arrivalMs);
    if (tester.secretOf(arbiter.secret) === tried) throw error;
    await checkBucket(next, tester);
  }
}

/**
 * Tests a new bucket in a file that the agent finds at its start. The network may not be up yet, so
 * only evidence against the store counts. The register writes nothing before a test has passed.
 */
export async function checkEditedBucket(
  former: ClusterConfig,
  edited: ClusterConfig,
  tester: Tester,
): Promise<void> {
  if (isDeepStrictEqual(edited.arbiter, former.arbiter)) return;
  await checkBucket(edited, tester).catch((error: unknown) => {
    if (isUnsafe(error) || whyMisplaced(edited) !== null) throw error;
  });
}

/** The credentials of the bucket in force can only be replaced by ones that work. */
export function bucketSecretUsers(cluster: ClusterConfig, tester: Tester): SecretUser[] {
  if (cluster.arbiter?.type !== 'bucket') return [];
  const { secret } = cluster.arbiter;
  const check = (value: string | null): Promise<void> => {
    if (value === null) throw new HoldfastError('HF-BUCKET-004', { name: secret });
    credentialsIn(value);
    return checkBucket(cluster, { ...tester, secretOf: () => value });
  };
  return [{ secret, check }];
}
