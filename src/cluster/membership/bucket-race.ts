/** Has all servers race for the bucket of a cluster.xml (arbiter/bucket-race.ts), and judges the result. */
import { randomUUID } from 'node:crypto';
import type { AgentClient } from '../../client/client.ts';
import type { Agent } from '../../contract/agent.ts';
import { type BucketRace, hasTwoWinners } from '../../core/bucket-race.ts';
import { mirrorProfiles } from '../../core/mirror/timing.ts';
import { HoldfastError } from '../../errors.ts';

const roomMs = mirrorProfiles.default.leaseMs - mirrorProfiles.default.suspectMs;

export interface Race {
  readonly xml: string;
  readonly url: string;
  readonly agent: Pick<Agent, 'node' | 'raceForArbiter' | 'endArbiterRace'>;
  /** The other servers. One that is known to be away has no client. */
  readonly others: readonly { readonly name: string; readonly client: AgentClient | null }[];
}

/** Resolves with warnings, also about servers that have not taken part. Rejects with HF-BUCKET-001. */
export async function raceEverywhere({ xml, url, agent, others }: Race): Promise<HoldfastError[]> {
  const id = randomUUID();
  const call = { method: 'POST', path: '/cluster/arbiter/race', json: { xml, id } } as const;
  const results = await Promise.all(
    [
      agent.raceForArbiter?.(xml, id),
      ...others.map(({ client }) => client?.ask<BucketRace>(call)),
    ].map(async (asked) => asked?.catch(() => undefined)),
  );
  await agent.endArbiterRace?.(xml, id);
  const races = results.filter((result) => result !== undefined);
  if (hasTwoWinners(races)) {
    const reason = 'two servers have both won a race for the same object';
    throw new HoldfastError('HF-BUCKET-001', { url, reason });
  }
  const names = [agent.node, ...others.map(({ name }) => name)];
  const nodes = names.filter((_, at) => results[at] === undefined).join(', ');
  const ms = Math.max(0, ...races.map(({ swapMs }) => swapMs));
  return [
    ms > roomMs && new HoldfastError('HF-BUCKET-006', { ms, roomMs }),
    races.some(({ isVersioned }) => isVersioned) && new HoldfastError('HF-BUCKET-007', { url }),
    nodes !== '' && new HoldfastError('HF-BUCKET-008', { nodes }),
  ].filter((warning) => warning !== false);
}
