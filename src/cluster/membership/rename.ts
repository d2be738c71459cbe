/**
 * Renames a server while its modules run. The server with the key of the cluster CA lets all servers check and store
 * the plan, and gives the new cluster.xml to the server that is renamed. From there, the file spreads like any newer
 * one, and each agent that receives it is replaced. Heartbeats, views and the records of mirrors use ids, which stay.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { inSubprocess } from '../../system/subprocess.ts';
import { parseClusterConfig } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { parseModuleConfig } from '../../config/module.ts';
import { renamedCluster, renamedModule } from '../../config/renamed.ts';
import { HoldfastError } from '../../errors.ts';
import { storeCluster } from '../../agent/state/cluster-file.ts';
import { moduleDirs } from '../../module/name.ts';
import type { RenameView, Renaming } from '../../contract/answers/servers.ts';
import type { AgentClient } from '../../client/client.ts';
import { checkNodeName, checkPair, type signRenamed } from '../certificates/pki.ts';
import { isSilence, type ServerPorts } from './ports.ts';
import { finishRename, isRenamed, prepareRename, readPlan, RenamePlan } from './rename-files.ts';

export const RenameStep = RenamePlan.extend({ step: z.enum(['check', 'prepare', 'finish']) });
export type RenameStep = z.infer<typeof RenameStep>;

/** How long an agent that is being replaced may take before the next server gets the new file anyway. */
const returnMs = 60_000;
const signMs = 60_000;
/** Larger files among the scripts are programs, which are not searched for the name. */
const scriptBytes = 1024 * 1024;

export class Renamer {
  readonly #ports: ServerPorts;

  constructor(ports: ServerPorts) {
    this.#ports = ports;
  }

  /**
   * Takes a renaming one stage further; a trial only checks it. Rejects with HF-CLUSTER-008 to -010, -060 to -063, or
   * HF-API-007.
   */
  async advance(from: string, to: string, isTrial: boolean): Promise<Renaming> {
    const { agent, cluster } = this.#ports;
    const ca = cluster().authority();
    checkNodeName(to);
    const { config, xml } = agent.cluster();
    const node = [from, to].flatMap((name) => config.nodes.filter((one) => one.name === name))[0];
    if (node === undefined) throw new HoldfastError('HF-API-007', { node: from });
    const rival = config.nodes.find((one) => one !== node && isSameName(one.name, to));
    if (rival !== undefined || from === to) throw new HoldfastError('HF-CLUSTER-063', { name: to });
    const plan = { id: node.id, from, to, certs: null };
    const views = await this.#onAll(() => ({ ...plan, step: 'check' }));
    const all = (list: (view: RenameView) => readonly string[]): string[] => [
      ...new Set([...views.values()].flatMap(list)),
    ];
    const answer = (stage: Renaming['stage']): Renaming => ({
      ...{ from, to, stage, modules: all(({ modules }) => modules) },
      ...{ scripts: all(({ scripts }) => scripts), alone: all(({ alone }) => alone) },
    });
    const applied = [...views.values()].filter(({ isApplied }) => isApplied);
    if (applied.length === views.size) {
      if (!applied.some(({ isPrepared }) => isPrepared)) return answer('done');
      if (isTrial) return answer('begun');
      await this.#onAll(() => ({ ...plan, step: 'finish' }));
      return answer('done');
    }
    if (applied.length > 0) return answer('begun');
    for (const [name, { signature }] of views) {
      if (signature === config.signature) continue;
      throw new HoldfastError('HF-CLUSTER-060', { node: name, reason: 'has another cluster.xml' });
    }
    if (isTrial) return answer('possible');
    const addrs = config.lans.flatMap(({ nodes }) => nodes.filter((at) => at.node === node.id));
    const cert = views.get(from)?.cert ?? '';
    const order = { ca, cert, from, to, addrs: [...new Set(addrs.map(({ addr }) => addr))] };
    const certs = await inSubprocess<typeof signRenamed>('rename', order, signMs);
    await this.#onAll((name) => ({
      ...plan,
      certs: name === from ? certs : null,
      step: 'prepare',
    }));
    if (agent.cluster().xml !== xml) {
      const reason = 'has received another cluster.xml in the meantime';
      throw new HoldfastError('HF-CLUSTER-060', { node: agent.node, reason });
    }
    await this.#begin(from, renamedCluster(xml, from, to));
    return answer('begun');
  }

  async #begin(node: string, xml: string): Promise<void> {
    const service = this.#ports.cluster();
    try {
      if (node === this.#ports.agent.node) await service.apply(xml, 'node', false, service.nextMs);
      else await service.client(node).applyClusterXml(xml, 'node', false, service.nextMs);
    } catch (error) {
      // The agent there ends instead of answering.
      if (!isSilence(error)) throw error;
    }
  }

  async #onAll(stepOf: (node: string) => RenameStep): Promise<Map<string, RenameView>> {
    const { agent, cluster } = this.#ports;
    const ask = async (node: string): Promise<RenameView> => {
      const json = stepOf(node);
      if (node === agent.node) return this.step(json);
      const client = cluster().client(node);
      try {
        return await client.ask({ method: 'PUT', path: '/cluster/rename/step', json });
      } catch (error) {
        const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
        if (!isOld && !isSilence(error)) throw error;
        const reason = isOld ? 'runs a version of Holdfast that is too old' : 'does not answer';
        throw new HoldfastError('HF-CLUSTER-060', { node, reason }, null, error);
      }
    };
    const names = agent.cluster().config.nodes.map(({ name }) => name);
    return new Map(await Promise.all(names.map(async (name) => [name, await ask(name)] as const)));
  }

  /** Carries out one step on this server. */
  async step({ step, ...plan }: RenameStep): Promise<RenameView> {
    const { agent, paths, keys } = this.#ports;
    const { config } = agent.cluster();
    checkNodeName(plan.from);
    checkNodeName(plan.to);
    const isApplied = isRenamed(config, plan);
    const modules = isApplied ? [] : await this.#check(plan);
    if (step === 'prepare' && !isApplied) {
      const certs = plan.from === agent.node ? [plan.certs?.both, plan.certs?.final] : [];
      if (certs.some((cert = '') => checkPair({ cert, key: keys.key }, keys.caCert) !== plan.to)) {
        throw new HoldfastError('HF-CLUSTER-007', { reason: 'it is for another name' });
      }
      await this.#ports.keyService?.rename(plan.from, plan.to);
      prepareRename(paths, config, certs.length > 0 ? plan : { ...plan, certs: null });
    }
    if (step === 'finish' && isApplied) finishRename(paths, config);
    const stored = readPlan(paths);
    const statuses = agent.status().modules;
    return {
      signature: config.signature,
      isApplied,
      isPrepared: stored?.from === plan.from && stored.to === plan.to,
      cert: keys.cert,
      modules,
      scripts: statuses.flatMap(({ name }) => this.#scriptsWith(name, plan.from)),
      alone: statuses.filter((one) => one.state === 'ALONE').map(({ name }) => name),
    };
  }

  /** Returns the modules that name the server. Rejects if one of them could not follow. */
  async #check({ from, to }: RenamePlan): Promise<string[]> {
    const { agent } = this.#ports;
    const present = agent.cluster();
    const { config: next, errors } = parseClusterConfig(renamedCluster(present.xml, from, to));
    if (next === null) throw errors[0] ?? new Error('a cluster.xml without errors is none');
    const parse = (name: string, xml: string, cluster: ClusterConfig, node: string) =>
      parseModuleConfig(xml, { name, cluster, env: { ...process.env, HOLDFAST_NODE: node } });
    const named: string[] = [];
    for (const { name: module, state } of agent.status().modules) {
      const { xml, inForce } = await agent.storedConfig(module);
      if (renamedModule(xml, from, to) !== xml) named.push(module);
      const now =
        inForce === null ? null : parse(module, inForce, present.config, agent.node).config;
      if (inForce === null || now === null) continue;
      // The claim to a name in DNS names the primary, and only a new epoch replaces it.
      const isPrimary = agent.node === from && (state === 'PRIM' || state === 'ALONE');
      if (isPrimary && now.dns !== null)
        throw new HoldfastError('HF-CLUSTER-062', { module, node: from });
      const me = agent.node === from ? to : agent.node;
      const [error] = parse(module, renamedModule(inForce, from, to), next, me).errors;
      if (error === undefined) continue;
      throw new HoldfastError('HF-CLUSTER-061', {
        module,
        node: agent.node,
        reason: error.message,
      });
    }
    return named;
  }

  #scriptsWith(module: string, name: string): string[] {
    const { bin } = moduleDirs(this.#ports.paths, module);
    const mentions = (file: string): boolean => {
      const found = statSync(join(bin, file), { throwIfNoEntry: false });
      if (found?.isFile() !== true || found.size > scriptBytes) return false;
      return readFileSync(join(bin, file), 'latin1')
        .split(/[^\w.-]+/)
        .includes(name);
    };
    const files = statSync(bin, { throwIfNoEntry: false }) === undefined ? [] : readdirSync(bin);
    return files.filter(mentions).map((file) => `${module}/bin/${file}`);
  }

  /** If a cluster.xml brings the name that was planned, stores it and ends this agent. Otherwise does nothing. */
  async intercept(xml: string, setMs: number): Promise<void> {
    const { agent, paths, age, restart } = this.#ports;
    const plan = readPlan(paths);
    if (plan === null || isRenamed(agent.cluster().config, plan)) return;
    const { config } = parseClusterConfig(xml);
    if (config === null || !isRenamed(config, plan)) return;
    await storeCluster(paths, xml);
    await age.set(config, setMs);
    await restart(`${plan.from} is called ${plan.to} from now on`);
  }

  /** During a renaming, waits for the next agent of a server, so that only one at a time is replaced. */
  async awaitReturn(client: AgentClient): Promise<void> {
    if (readPlan(this.#ports.paths) === null) return;
    const endMs = performance.now() + returnMs;
    while (performance.now() < endMs) {
      await delay(200);
      if ((await client.clusterStatus().catch(() => null)) !== null) return;
    }
  }
}

const isSameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();
