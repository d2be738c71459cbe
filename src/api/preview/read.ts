/** Collects what is known about a module on all servers, and judges an order with it. */
import { swapBlocker } from '../../agent/policy/swap.ts';
import { HoldfastError } from '../../errors.ts';
import type { Agent } from '../../contract/agent.ts';
import type { Preview } from '../../contract/answers/operation.ts';
import type { ClusterOverview } from '../overview/overview.ts';
import { preview } from './effect.ts';
import { lastTimes, othersWith, type PreviewVerb } from './situation.ts';

/** How long a preview waits for an inspection. */
const inspectionMs = 3000;

/** Returns what an order would do on this server. Throws HF-MODULE-002. */
export async function readPreview(
  agent: Agent,
  overview: ClusterOverview,
  name: string,
  verb: PreviewVerb,
): Promise<Preview> {
  const read = () => agent.status().modules.find((status) => status.name === name);
  const known = verb.startsWith('swap') ? read() : undefined;
  // The cause of a refusal may have been removed since the last inspection.
  if (known && swapBlocker(known)) await agent.protection?.inspect(name, inspectionMs);
  const { servers } = await overview.read();
  const module = read();
  if (module === undefined) throw new HoldfastError('HF-MODULE-002', { name });
  return preview(verb, {
    node: agent.node,
    module,
    others: othersWith(name, agent.node, servers),
    ...lastTimes(agent.events({ after: 0, limit: 1000, module: name })),
    lostMs: lostMs(agent, name),
  });
}

function lostMs(agent: Agent, module: string): number | null {
  try {
    const rows = agent.timing({ module, profile: null });
    return rows.find(({ name }) => name === 'worst gap, server lost')?.ms ?? null;
  } catch {
    return null; // Without a valid configuration, the module has no deadlines.
  }
}
