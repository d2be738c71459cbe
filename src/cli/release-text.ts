/** Says that a server runs another release than the installed one, and what to do next. */
import type { AgentClient, ClusterNodeStatus, ClusterStatus } from '../client/client.ts';
import type { NodeStatus } from '../contract/agent.ts';
import type { ReleaseStatus } from '../contract/upgrade.ts';

/** A server that hangs must not hold up the status of the cluster. */
const answerMs = 3000;

/** Returns one line, or an empty text if the server runs what is installed. */
export function releaseText(node: string, release: ReleaseStatus | undefined): string {
  if (release === undefined || release.next === null) return '';
  const old = release.parts
    .filter(({ isInstalled }) => !isInstalled)
    .map(({ part, module }) => (module === null ? part : `${part} of ${module}`));
  const next =
    release.next === 'upgrade'
      ? "`holdfast upgrade -H '*'` restarts one server after the other"
      : `run \`holdfast upgrade agent\` on ${node}`;
  return `${node} runs ${release.runs}, installed ${release.installed} (still running: ${old.join(', ')}); next: ${next}\n`;
}

export interface ClusterWithReleases extends ClusterStatus {
  readonly nodes: readonly (ClusterNodeStatus & { readonly release?: ReleaseStatus })[];
}

/** Adds the release of each server that reports one. */
export async function withReleases(
  client: AgentClient,
  status: ClusterStatus,
): Promise<ClusterWithReleases> {
  const nodes = status.nodes.map(async (one) => {
    if (!one.connected) return one;
    const call = { method: 'GET', path: '/status', timeoutMs: answerMs } as const;
    try {
      const { release } = await client.onNode(one.node).ask<NodeStatus>(call);
      return release === undefined ? one : { ...one, release };
    } catch {
      return one;
    }
  });
  return { ...status, nodes: await Promise.all(nodes) };
}

/** Returns the lines of all servers after an empty one, or an empty text. */
export function releasesText({ nodes }: ClusterWithReleases): string {
  const lines = nodes.map(({ node, release }) => releaseText(node, release)).join('');
  return lines === '' ? '' : `\n${lines}`;
}
