/** What setting a bucket as arbiter needs beyond a change of cluster.xml. */
import { isDeepStrictEqual } from 'node:util';
import { checkBucket } from '../arbiter/bucket-setup.ts';
import { type ArbiterValues, withArbiter } from '../config/arbiter-text.ts';
import type { ClusterConfig } from '../config/model.ts';
import { type ErrorRecord, HoldfastError, messageOf } from '../errors.ts';
import { credentialsIn } from '../system/aws.ts';
import { type ClusterEditor, validCluster } from './cluster-edit.ts';
import type { RouteContext } from './route.ts';

const defaultSecret = 'bucket';

/**
 * Tests new credentials and stores them on all servers. Resolves with the attributes of the bucket,
 * including the name of its secret. Rejects with HF-BUCKET-… or HF-CONFIG-….
 */
export async function storeCredentials(
  { agent, cluster, alertDesk }: Pick<RouteContext, 'agent' | 'cluster' | 'alertDesk'>,
  given: ArbiterValues,
  credentials: string | null,
  by: string,
): Promise<ArbiterValues> {
  const { xml, config } = agent.cluster();
  const named = (secret: string): ArbiterValues =>
    secret === defaultSecret && !given['secret'] ? given : { ...given, secret };
  const clusterWith = (secret: string): ClusterConfig =>
    validCluster(withArbiter(xml, { ...named(secret), type: 'bucket' }));
  const present = config.arbiter?.type === 'bucket' ? config.arbiter.secret : null;
  const wanted = given['secret'] || (present ?? defaultSecret);
  if (credentials === null) return named(wanted);
  try {
    credentialsIn(credentials);
  } catch (error) {
    throw new HoldfastError('HF-BUCKET-005', { reason: messageOf(error) });
  }
  const next = clusterWith(wanted);
  const { clusterId } = cluster;
  await checkBucket(next, { node: agent.node, clusterId, secretOf: () => credentials });
  // The bucket in force keeps its secret, because another server may still refuse the new one.
  const taken = [
    isDeepStrictEqual(next.arbiter, config.arbiter) ? null : present,
    ...[...(config.alerts?.channels ?? []), config.alerts?.beat].map((user) => user?.secret),
  ];
  let name = wanted;
  for (let number = 2; taken.includes(name); number += 1) name = `${defaultSecret}-${number}`;
  await alertDesk.setSecret(name, credentials, by);
  return named(name);
}

/** Lets all servers that are connected test the bucket in force. Resolves with warnings. Rejects with HF-BUCKET-…. */
export async function retestEverywhere({ agent, cluster }: ClusterEditor): Promise<ErrorRecord[]> {
  const others = cluster
    .status()
    .nodes.filter(({ reach, connected }) => reach === 'both' && connected);
  // The race comes first, because the other tests restore the trust in the store.
  const isThere = (name: string): boolean => others.some(({ node }) => node === name);
  const warnings = await cluster.raceForBucket(agent.cluster().xml, isThere);
  await agent.retestArbiter?.();
  const call = { method: 'POST', path: '/cluster/arbiter/retest', json: {} } as const;
  await Promise.all(others.map(({ node }) => cluster.client(node).ask(call)));
  return warnings.map((warning) => warning.toRecord());
}
