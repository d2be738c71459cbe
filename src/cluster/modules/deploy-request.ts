/** Hands a deployment to the agent, where it continues if the command is interrupted. */
import { type AgentClient, errorOf } from '../../client/client.ts';
import type { Deployed, DeployOrder } from '../../contract/deployment.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import { ManyErrors } from './all-or-none.ts';

/** The first copy of a mirror may take days. */
const timeoutMs = 7 * 24 * 3600_000;

export async function requestDeployment(
  client: AgentClient,
  module: string,
  order: DeployOrder,
  paths?: Paths,
): Promise<Deployed> {
  const path = `/cluster/modules/${encodeURIComponent(module)}/deploy`;
  const call = { method: 'POST', path, json: order, timeoutMs } as const;
  try {
    return await client.ask<Deployed>(call);
  } catch (error) {
    const codeOf = (cause: unknown) => (cause instanceof HoldfastError ? cause.code : null);
    // An older agent may hang up on a large order before its refusal has been read.
    const code =
      codeOf(error) === 'HF-API-010'
        ? await client.ask({ ...call, json: {} }).catch(codeOf)
        : codeOf(error);
    if (code !== 'HF-API-003') {
      const isGone = codeOf(error) === 'HF-API-010';
      throw isGone ? new HoldfastError('HF-SETUP-011', { module }, null, error) : error;
    }
  }
  // The agent is older than this command, which therefore does the same work itself.
  const { runOrder } = await import('./start-modes.ts');
  return runOrder({ module, client, paths, on: (node, work) => work(client.onNode(node)) }, order);
}

export const errorFrom = (error: ErrorRecord): HoldfastError =>
  errorOf(Buffer.from(JSON.stringify({ error })), 400);

/** Throws the errors of a deployment, if there are any. A single one keeps its exit code. */
export function throwErrors(errors: readonly ErrorRecord[]): void {
  const [first, second] = errors;
  if (first !== undefined) throw second === undefined ? errorFrom(first) : new ManyErrors(errors);
}
