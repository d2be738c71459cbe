/** cluster rename: gives a server another name while its modules run. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { Renaming } from '../../contract/answers/servers.ts';
import type { AgentClient } from '../../client/client.ts';
import { isSilence } from '../../cluster/membership/ports.ts';
import { HoldfastError } from '../../errors.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { authorityOf, clusterOrder, spelled } from '../servers.ts';

interface RenameOptions extends CommonOptions {
  readonly dryRun?: boolean;
}

/** How long the agent of each server may take to be replaced. */
const eachMs = 60_000;

export function renameCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('rename')
      .description('give a server another name while its modules keep running'),
  )
    .argument('<node>', 'the server')
    .argument('<name>', 'its new name')
    .option('--dry-run', 'only check it, and show what would happen');
  act(run, command, async (options: RenameOptions, typed = '', name = '') => {
    const client = run.io.connect();
    const to = name.trim();
    const status = await client.clusterStatus();
    const found = spelled(status, typed);
    // After an interruption, this server may already know only the new name.
    const from = found === null || found === to ? typed.trim() : found;
    const order = async (isTrial: boolean): Promise<Renaming> =>
      clusterOrder(await authorityOf(client), 'rename', { from, to, isTrial });
    let state = await order(true);
    const isJson = options.json === true;
    if (!isJson) run.io.out(planText(state));
    if (options.dryRun !== true && state.stage !== 'done') {
      if (state.stage === 'possible') {
        // If the server that takes the order is the one that is renamed, its agent ends instead of answering.
        await order(false).catch((error: unknown) => {
          if (!isSilence(error)) throw error;
        });
      }
      const isSpread = await untilSpread(client, to, eachMs * status.nodes.length);
      const stage = isSpread ? (await order(false)).stage : 'begun';
      if (stage !== 'done') throw new HoldfastError('HF-CLUSTER-064', { from, to });
      state = { ...state, stage };
      if (!isJson)
        run.io.out(
          `${from} is called ${to} now; make a new backup with \`holdfast cluster backup\`\n`,
        );
    }
    if (isJson) printJson(run.io, state);
  });
}

function planText({ from, to, stage, modules, scripts, alone }: Renaming): string {
  if (stage === 'done')
    return `the cluster has no server ${from}, and already has ${to}; nothing was changed\n`;
  const lines = [
    stage === 'begun'
      ? `the renaming of ${from} to ${to} has begun earlier, and is continued`
      : `to rename ${from} to ${to}, the agents are replaced one after the other; the modules keep running`,
    ...modules.map((module) => `${module}: its userconfig.xml gets the new name`),
    ...alone.map(
      (module) =>
        `${module}: it runs without a secondary, so its clients may wait for a few seconds`,
    ),
    ...scripts.map((script) => `${script} contains "${from}", and is not changed; check it`),
  ];
  return `${lines.join('\n')}\n`;
}

/** Waits until every server answers with a cluster.xml that has the name. Returns false if that takes too long. */
async function untilSpread(client: AgentClient, name: string, limitMs: number): Promise<boolean> {
  const isSpread = async (): Promise<boolean> => {
    const { nodes, signature } = await client.clusterStatus();
    if (!nodes.some(({ node }) => node === name)) return false;
    const all = await Promise.all(nodes.map(({ node }) => client.onNode(node).clusterStatus()));
    return all.every((status) => status.signature === signature);
  };
  for (const endMs = performance.now() + limitMs; performance.now() < endMs; await delay(250)) {
    // The agents do not answer while they are being replaced.
    if (await isSpread().catch(() => false)) return true;
  }
  return false;
}
