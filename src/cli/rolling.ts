/**
 * Leads `holdfast upgrade`: plans the order, has one server after the other restart itself, and waits for each. It
 * keeps no state of its own, so a second run finds out from the servers what is left to do.
 */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { AgentClient } from '../client/client.ts';
import { HoldfastError } from '../errors.ts';
import type { NodeStatus } from '../contract/agent.ts';
import { isAway, type UpgradeStatus } from '../contract/upgrade.ts';
import { noteFile, takeLead } from '../agent/state/upgrade-lock.ts';
import { planRestarts, restartOf } from '../agent/upgrade/restart-plan.ts';
import { duration } from './format.ts';
import type { Io } from './io.ts';
import {
  clusterStateText,
  interruptionText,
  phaseTexts,
  planText,
  type ServerReport,
} from './rolling-text.ts';

export interface RollOptions {
  /** The value of `-H`. */
  readonly host: string | undefined;
  readonly force: boolean;
  /** Restarts also the servers that run the installed release. */
  readonly always: boolean;
  readonly isDryRun: boolean;
  /** How long a server may take from the end of its drain until its modules are ready. */
  readonly timeoutMs: number;
  /** Prints progress. */
  readonly say: (text: string) => void;
}

interface Seen {
  readonly status: NodeStatus;
  /** Null if the agent is too old to know the route. */
  readonly upgrade: UpgradeStatus | null;
}

const lookMs = 250;
/** How long to wait for a server that may be restarting, or for the cluster to settle after a restart. */
const settleMs = 30_000;
/** An agent holds the lock for a moment whenever it is asked about it. */
const lockTries = 4;

export class Roll {
  /** The servers in the order of their restarts. */
  readonly servers: ServerReport[] = [];
  readonly #io: Io;
  readonly #options: RollOptions;
  readonly #client: AgentClient;
  readonly #interrupt: AbortSignal;
  #me = '';
  #all: readonly string[] = [];

  constructor(io: Io, options: RollOptions) {
    this.#io = io;
    this.#options = options;
    this.#client = io.connect();
    this.#interrupt = io.untilInterrupt();
  }

  async run(): Promise<void> {
    const nodes = await this.#chosen();
    const release = this.#options.isDryRun ? null : await this.#lead();
    try {
      this.#plan(nodes, await this.#finishFormer(nodes));
      const planned = this.servers.filter(({ outcome }) => outcome === 'planned');
      const moved = planned.flatMap(({ swaps }) => swaps.map(({ module }) => module));
      const drained = planned.flatMap(({ drains }) => drains);
      this.#options.say(interruptionText(moved, drained) + this.servers.map(planText).join(''));
      if (this.#options.isDryRun) return;
      const risks = this.servers.flatMap((server) => server.risks);
      if (risks.length > 0 && !this.#options.force) {
        throw new HoldfastError('HF-UPGRADE-104', { risks: risks.join('; ') });
      }
      for (const server of this.servers) {
        if (server.outcome === 'planned') await this.#telling(() => this.#restart(server));
      }
    } finally {
      release?.();
    }
  }

  /** Returns the servers that the command line names. Throws HF-API-007. */
  async #chosen(): Promise<readonly string[]> {
    const ask = () => this.#client.clusterStatus();
    const isRestarting = existsSync(noteFile(this.#io.paths.run));
    const early = isRestarting ? await this.#within(() => ask().catch(() => null)) : null;
    const cluster = early ?? (await ask());
    this.#me = cluster.node;
    this.#all = cluster.nodes.map(({ node }) => node);
    const host = this.#options.host?.trim() ?? this.#me;
    if (host === '*') return this.#all;
    const names = host.split(',').flatMap((name) => name.trim() || []);
    const found = (names.length === 0 ? [host] : names).map((name) => {
      const alike = this.#all.find((node) => node.toLowerCase() === name.toLowerCase());
      if (alike === undefined) throw new HoldfastError('HF-API-007', { node: name });
      return this.#all.includes(name) ? name : alike;
    });
    return [...new Set(found)];
  }

  async #lead(): Promise<() => void> {
    for (let tries = 0; tries < lockTries; tries++) {
      const release = takeLead(this.#io.paths.run);
      if (release !== null) return release;
      await this.#pause();
    }
    throw new HoldfastError('HF-UPGRADE-102', { node: this.#me });
  }

  /** Waits for the restart that an interrupted run has left, and returns the cluster as it is then. */
  async #finishFormer(nodes: readonly string[]): Promise<ReadonlyMap<string, Seen>> {
    const { isDryRun, say } = this.#options;
    const seen = await this.#survey(nodes);
    for (const [node, { upgrade }] of seen) {
      const isTaken = upgrade?.isLeading === true && (isDryRun || node !== this.#me);
      if (isTaken) throw new HoldfastError('HF-UPGRADE-102', { node });
    }
    const [node] = [...seen].find(([, { upgrade }]) => isAway(upgrade?.step ?? null)) ?? [];
    if (node === undefined) return seen;
    if (isDryRun) throw new HoldfastError('HF-UPGRADE-102', { node });
    say(`${node}: continuing with the restart that an earlier upgrade began\n`);
    await this.#telling(() => this.#follow(node));
    return this.#survey(nodes);
  }

  #plan(nodes: readonly string[], seen: ReadonlyMap<string, Seen>): void {
    const releases = new Map<string, Pick<ServerReport, 'runs' | 'installed'>>();
    const current: ServerReport[] = [];
    for (const [node, { status, upgrade }] of seen) {
      if (!nodes.includes(node)) continue;
      if (upgrade === null || status.release === undefined) {
        throw new HoldfastError('HF-UPGRADE-103', { node, version: status.version });
      }
      const { runs, installed, next } = status.release;
      if (next === 'upgrade agent' && !this.#options.force) {
        throw new HoldfastError('HF-UPGRADE-105', { node, installed });
      }
      if (next === null && !this.#options.always) {
        const nothing = { drains: [], swaps: [], risks: [] };
        current.push({ node, ...nothing, runs, installed, outcome: 'upToDate' });
      } else if (upgrade.obstacle !== null) throw new HoldfastError('HF-UPGRADE-101', { node });
      else releases.set(node, { runs, installed });
    }
    const statuses = [...seen.values()].map(({ status }) => status);
    this.servers.push(...current);
    for (const restart of planRestarts([...releases.keys()], statuses, this.#me)) {
      const { runs = '', installed = '' } = releases.get(restart.node) ?? {};
      this.servers.push({ ...restart, runs, installed, outcome: 'planned' });
    }
  }

  async #restart(server: ServerReport): Promise<void> {
    const { node } = server;
    // --force accepts what the plan has shown, and nothing that has gone wrong since.
    let risks: readonly string[] = [];
    const isSafe = await this.#within(async () => {
      const statuses = [...(await this.#survey([node])).values()].map(({ status }) => status);
      const now = statuses.flatMap((one) => (one.node === node ? restartOf(one, statuses) : []));
      risks = now.flatMap((one) => one.risks).filter((risk) => !server.risks.includes(risk));
      return risks.length === 0 ? true : null;
    });
    if (isSafe === null) throw new HoldfastError('HF-UPGRADE-104', { risks: risks.join('; ') });
    if (this.#interrupt.aborted) throw new HoldfastError('HF-UPGRADE-109');
    const json = { force: server.risks.length > 0 };
    const call = { method: 'POST', path: '/upgrade', json, timeoutMs: 2 * settleMs } as const;
    await this.#client.onNode(node).ask<UpgradeStatus>(call);
    server.outcome = 'unfinished';
    await this.#follow(node);
    server.outcome = 'upgraded';
  }

  /** Waits until a server is back. Throws HF-UPGRADE-106, -107 or -108. */
  async #follow(node: string): Promise<void> {
    const { say, timeoutMs } = this.#options;
    const startMs = performance.now();
    let byMs = startMs + timeoutMs;
    let said = '';
    for (; ; await this.#pause()) {
      // If this server is the one that restarts, its own agent is away, too.
      const seen = await this.#see(node).catch(() => null);
      const step = seen?.upgrade?.step ?? null;
      const reason = seen === null ? 'its agent does not answer' : (step?.reasons.join('; ') ?? '');
      if (seen !== null && step === null) {
        const { version, release } = seen.status;
        const { runs = version, installed = 'the installed release', next } = release ?? {};
        if (next !== null) throw new HoldfastError('HF-UPGRADE-108', { node, runs, installed });
        return say(
          `${node}: runs ${runs}, and is back after ${duration(performance.now() - startMs)}\n`,
        );
      }
      if (step?.phase === 'undone') throw new HoldfastError('HF-UPGRADE-107', { node, reason });
      if (step?.phase === 'failed') throw new HoldfastError('HF-UPGRADE-106', { node, reason });
      // A drain has a limit of its own.
      if (step?.phase === 'draining') byMs = performance.now() + timeoutMs;
      if (performance.now() > byMs) {
        const late = `after ${duration(timeoutMs)}, ${reason || `it is still ${step?.phase}`}`;
        throw new HoldfastError('HF-UPGRADE-106', { node, reason: late });
      }
      const text = phaseTexts[step?.phase ?? 'restarting'] ?? said;
      if (text !== said) say(`${node}: ${text}\n`);
      said = text;
    }
  }

  /** Does the work, and shows the state of the cluster if it fails. */
  async #telling(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#interrupt.aborted) throw error;
      const ask = (node: string) => this.#client.onNode(node).status();
      const all = this.#all.map(async (node) => [node, await ask(node).catch(() => null)] as const);
      this.#options.say(clusterStateText(new Map(await Promise.all(all)), this.#io.color));
      throw error;
    }
  }

  /** Returns the servers that answer. Throws HF-UPGRADE-110 if one of those that are `needed` does not. */
  async #survey(needed: readonly string[]): Promise<ReadonlyMap<string, Seen>> {
    const all = this.#all.map(async (node) => {
      let reason = '';
      const see = () =>
        this.#see(node).catch((error: Error) => {
          if (reason === '' && needed.includes(node)) this.#options.say(`waiting for ${node}\n`);
          reason = error.message;
          return null;
        });
      const seen = needed.includes(node) ? await this.#within(see) : await see();
      if (seen !== null) return [[node, seen] as const];
      if (needed.includes(node)) throw new HoldfastError('HF-UPGRADE-110', { node, reason });
      return [];
    });
    return new Map((await Promise.all(all)).flat());
  }

  async #see(node: string): Promise<Seen> {
    const client = this.#client.onNode(node);
    const upgrade = await client
      .ask<UpgradeStatus>({ method: 'GET', path: '/upgrade' })
      .catch((error: unknown) => {
        if (error instanceof HoldfastError && error.code === 'HF-API-003') return null;
        throw error;
      });
    // The status comes second, so that it is not older than the end of a restart.
    const status = await client.status();
    if (upgrade !== null && status.release === undefined) {
      throw new Error('it has not found out yet which release is installed');
    }
    return { upgrade, status };
  }

  /** Repeats `look` until it returns something, and returns null if that takes too long. */
  async #within<T>(look: () => Promise<T | null>): Promise<T | null> {
    const byMs = performance.now() + Math.min(settleMs, this.#options.timeoutMs);
    for (; ; await this.#pause()) {
      const found = await look();
      if (found !== null || performance.now() > byMs) return found;
    }
  }

  /** Throws HF-UPGRADE-109 after Ctrl-C. */
  async #pause(): Promise<void> {
    await delay(lookMs);
    if (this.#interrupt.aborted) throw new HoldfastError('HF-UPGRADE-109');
  }
}
