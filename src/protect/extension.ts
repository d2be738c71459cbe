/**
 * Carries out an extension of a module. The server that serves tries it first, and undoes it after a
 * failure or a crash. Once it serves with it, the others owe it, and are asked until they have it.
 */
import { deploy, type Observer, runStage } from '../cluster/modules/deployment.ts';
import { isAutomaticPrimary } from '../contract/primary.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { type Attempt, copyProgress, notReady } from './apply.ts';
import { deliverJobs } from './job-courier.ts';
import type { ServerState } from './local-server.ts';
import type { Extension } from './record.ts';
import { ask, type Team } from './servers.ts';

/**
 * Decides about a committed extension that replaces the other server's copy. While this server was
 * down, an operator may have made that one primary, and its data is then the newer.
 */
export function courseOf(own: ServerState, other: ServerState): 'deliver' | 'takeBack' | 'wait' {
  if (!isAutomaticPrimary(other.status)) return isAutomaticPrimary(own.status) ? 'deliver' : 'wait';
  return own.status?.signature === other.status?.signature ? 'deliver' : 'takeBack';
}

/** Starts a mirror whose primary has forgotten its copy for a wider directory, and has undone that. */
async function startAnew(team: Team, module: string, node: string): Promise<void> {
  const { agent, cluster } = team;
  const stateOf = async (name: string) => (await ask(team, name, { step: 'state', module })).status;
  const [own, other] = [await stateOf(agent.node), await stateOf(node)];
  const [isIdle, isOtherIdle] = [own, other].map((one) =>
    ['STOP', 'WAIT'].includes(one?.state ?? ''),
  );
  if ((other?.pair?.promised ?? 0) > (own?.pair?.promised ?? 0)) {
    await cluster.client(node).command(module, 'start');
    if (isIdle) await agent.second(module, 'fullsync');
  } else {
    if (isIdle) await agent.prim(module, false, true);
    if (isOtherIdle) await cluster.client(node).second(module, 'fullsync');
  }
}

/** Continues or undoes what the record of this server has open. Rejects while a server is silent. */
export async function settleExtension(team: Team, module: string): Promise<void> {
  const { local, agent } = team;
  await local.withExtension(module, (steps) => steps.takeBack());
  const record = (await local.records()).find(({ plan }) => plan.module === module);
  if (record?.open === undefined) return;
  const { extension, phase } = record.open;
  const others = record.plan.servers.filter((node) => node !== agent.node);
  if (phase === 'committed') {
    const stateOf = (node: string) => ask(team, node, { step: 'state', module });
    for (const node of extension.restarts ? others : []) {
      const other = await stateOf(node);
      const course = courseOf(await stateOf(agent.node), other);
      if (course === 'wait') throw notReady(agent.node, 'it is not primary');
      if (course === 'deliver') continue;
      await local.withExtension(module, (steps) => steps.enter('trial'));
      return settleExtension(team, module);
    }
    for (const node of [...others, agent.node])
      await ask(team, node, { step: 'extend', module, extension });
  } else if (extension.inner?.length) {
    for (const node of others) await startAnew(team, module, node);
  } else if (extension.restarts) {
    for (const node of others) await team.cluster.client(node).command(module, 'start');
  }
  await local.withExtension(module, (steps) => steps.close());
}

export async function extend(team: Team, extension: Extension, attempt: Attempt): Promise<void> {
  const { local, agent } = team;
  const { module, servers } = extension.assignment.plan;
  const { restarts, units } = extension;
  const others = servers.filter((node) => node !== agent.node);
  const observer: Observer = {
    signal: attempt.signal,
    status: async (node) => (await ask(team, node, { step: 'state', module })).status,
    notReady,
  };
  const nodes = [agent.node];
  // The arbiter must know that the secondary has left, or it could take over without the new data.
  const leaving = {
    nodes,
    start: () => Promise.all(others.map((node) => ask(team, node, { step: 'stop', module }))),
    isReady: ({ state }: { readonly state: string }) => state === 'ALONE',
  };
  const trial = {
    nodes: restarts || units.length > 0 ? nodes : [],
    start() {
      attempt.tell('start', `${restarts ? 'restarting' : 'changing the module'} on ${agent.node}`);
      return local.withExtension(module, (steps) => steps.attempt(extension));
    },
  };
  await deploy({
    ...observer,
    install: () => local.withExtension(module, (steps) => steps.open(extension)),
    stages: async () => (restarts ? [leaving, trial] : [trial]),
    commit: () => local.withExtension(module, (steps) => steps.enter('committed')),
    async undo(cause) {
      attempt.tell('undo', 'undoing the changes');
      const values = { module, reason: messageOf(cause) };
      const rest = await settleExtension(team, module).then(() => null, messageOf);
      return rest === null
        ? new HoldfastError('HF-PROTECT-062', values, null, cause)
        : new HoldfastError('HF-PROTECT-021', { ...values, rest }, null, cause);
    },
  });
  try {
    await settleExtension(team, module);
    for (const node of others) {
      await runStage(observer, {
        nodes: restarts ? [node] : [],
        start: () => deliverJobs(team, module, node, extension.replacesJobs),
        advance: () => copyProgress(team, extension.assignment, node, attempt),
      });
    }
  } catch (cause) {
    const values = { module, node: agent.node, reason: messageOf(cause) };
    throw new HoldfastError('HF-PROTECT-063', values, null, cause);
  }
}
