/** The last step of `protect`, whose outcome shows only in the verdict. */
import { isEngine } from '../machine/observation/rules.ts';
import { modulePath } from '../agent/upgrade/moves.ts';
import type { ProtectPlan } from '../contract/protect.ts';
import { unlessSilent } from '../cluster/modules/reach.ts';
import { type Design, needsProof } from './design.ts';
import type { Team } from './servers.ts';

/** A rehearsal that takes longer continues by itself. */
const timeoutMs = 600_000;

export const rehearsalSteps = (design: Design): string[] =>
  needsProof(design) && !design.app.units.some(isEngine)
    ? [`Rehearse a takeover on ${design.servers[1]}, in a sandbox that clients do not notice.`]
    : [];

/** Never rejects: the standby repeats a rehearsal that could not begin. */
export async function rehearse(
  { agent, cluster }: Team,
  { module, servers }: ProtectPlan,
): Promise<void> {
  const node = servers.find((name) => name !== agent.node) ?? '';
  const call = {
    method: 'POST',
    path: `${modulePath(module)}/drill`,
    json: { here: true },
    timeoutMs,
  } as const;
  await unlessSilent(agent, node, cluster.client(node).ask(call)).catch(() => null);
}
