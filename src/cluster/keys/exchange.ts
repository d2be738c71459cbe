/**
 * Keeps the knowledge about keys equal on all servers, and tells the witness whom to admit. Every server does this in
 * rounds, so nothing depends on the one with the key of the cluster CA.
 */
import { isDeepStrictEqual } from 'node:util';
import { unordered } from '../../agent/journal/order-context.ts';
import { removedAlert } from '../../agent/membership/admission.ts';
import { tellMembers } from '../../arbiter/witness-keys.ts';
import type { WitnessOptions } from '../../arbiter/witness.ts';
import type { AgentClient } from '../../client/client.ts';
import type { Agent } from '../../contract/agent.ts';
import type { KeyReport } from '../../contract/answers/keys.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { unlistedKeyIn } from '../../system/member-list.ts';
import type { Paths } from '../../system/paths.ts';
import { clusterKeys, keyFiles } from '../certificates/pki.ts';
import { connectNode, type NodeAddress, otherNodes } from '../transport/dial.ts';
import type { Keyring } from './keyring.ts';
import {
  entryOf,
  merged,
  nextHeartbeats,
  renewed,
  server,
  StateForm,
  withFoundKey,
  withOrder,
  witness,
} from './state.ts';

export interface ExchangeOptions {
  readonly agent: Pick<Agent, 'node' | 'cluster' | 'status'>;
  readonly paths: Paths;
  readonly keyring: Keyring;
  /** Knows when the cluster.xml in force was set. */
  readonly age: { readonly setMs: number };
  /** False if holdfastd is too old to change the key of the heartbeats. */
  readonly takesTwoKeys: boolean;
  readonly isConnected: (node: number) => boolean;
  /** Called after each round with what needs an administrator, or with null. */
  readonly onTrouble: (trouble: HoldfastError | null) => void;
  /** The port of the API on all servers. */
  readonly port?: number;
}

/** Why a member may not know what this server knows. */
export interface Lag {
  readonly name: string;
  /** `away` and `older` last until the member connects again. For `late`, the round is repeated soon. */
  readonly kind: 'away' | 'older' | 'late';
  readonly reason: string;
  readonly cause?: unknown;
}

const firstPauseMs = 200;
const longestPauseMs = 3000;
/** A witness that was restored or reset cannot call, so it is told again after this time. */
const restMs = 60_000;
const witnessLimitMs = 5000;

const older = (name: string): Lag => ({
  name,
  kind: 'older',
  reason: 'it runs a version before 0.4.0',
});

/** Sends this server's report to another one, which answers once it has stored the news. */
export async function swapReports(client: AgentClient, json: KeyReport): Promise<KeyReport> {
  const report = await client.ask<KeyReport>({ method: 'PUT', path: '/cluster/keys/state', json });
  return { ...report, state: StateForm.parse(report.state) };
}

export class KeyExchange {
  readonly #options: ExchangeOptions;
  #running: Promise<unknown> = Promise.resolve();
  /** The round that waits for the running one. */
  #queued: Promise<readonly Lag[]> | null = null;
  #timer: NodeJS.Timeout | undefined;
  #pauseMs = firstPauseMs;
  #isActive = false;

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  /** How to reach the witness that is the arbiter, or null if there is none. */
  get witness(): WitnessOptions | null {
    const { agent, keyring, paths } = this.#options;
    const { arbiter } = agent.cluster().config;
    if (arbiter?.type !== 'witness') return null;
    const { clusterId } = clusterKeys(keyring.keys.secret);
    return { ...arbiter, clusterId, keyFiles: keyFiles(paths), timeLimitMs: witnessLimitMs };
  }

  /** Starts a round, and repeats it as needed. A server that is not active makes none by itself. */
  wake(isActive: boolean = this.#isActive): void {
    this.#isActive = isActive;
    this.#pauseMs = firstPauseMs;
    this.#schedule(0);
  }

  /** Answers another server's round. */
  async answer(report: KeyReport): Promise<KeyReport> {
    const before = this.#report();
    await this.#learn(report);
    const after = this.#report();
    if (!isDeepStrictEqual(before.state.members, after.state.members)) this.wake();
    // A secret that was made in the meantime may be meant to shut the caller out.
    const known = [before, report].map(({ state }) => state.secret.value);
    return known.includes(after.state.secret.value) ? after : before;
  }

  /** Makes a round that begins after this call. Resolves with the members that lag behind. */
  round(): Promise<readonly Lag[]> {
    const { agent, onTrouble } = this.#options;
    this.#queued ??= this.#running.then(async () => {
      this.#queued = null;
      const lags = await unordered(() => this.#round()).catch((cause: unknown): Lag[] => [
        { name: agent.node, kind: 'late', reason: messageOf(cause), cause },
      ]);
      onTrouble(lags.map((lag) => this.#troubleOf(lag)).find((one) => one !== null) ?? null);
      const isLate = lags.some(({ kind }) => kind === 'late');
      this.#schedule(isLate ? this.#pauseMs : restMs);
      this.#pauseMs = isLate ? Math.min(2 * this.#pauseMs, longestPauseMs) : firstPauseMs;
      return lags;
    });
    this.#running = this.#queued;
    return this.#queued;
  }

  #schedule(afterMs: number): void {
    clearTimeout(this.#timer);
    if (!this.#isActive) return;
    if (afterMs === 0) void this.round();
    // The others would record each call of a removed server as a refused order.
    else if (!this.#options.agent.status().alerts.some(({ id }) => id === removedAlert))
      this.#timer = setTimeout(() => void this.round(), afterMs).unref();
  }

  async #round(): Promise<Lag[]> {
    const { agent, keyring, age } = this.#options;
    const { config } = agent.cluster();
    await keyring.follow(config, age.setMs);
    const peers = otherNodes(config, agent.node);
    const answers = await Promise.all(peers.map((peer) => this.#ask(peer)));
    const lags = answers.filter((answer) => 'reason' in answer);
    const reports = answers.filter((answer) => 'state' in answer);
    // An older server could replace a member without listing the new key.
    const mayList = lags.every(({ kind }) => kind !== 'older');
    if (mayList) await this.#listOwnKey(peers.length === 0);
    const ofWitness = await this.#tellWitness(mayList, lags.length === 0);
    if (lags.every(({ kind }) => kind === 'older')) await this.#stepHeartbeats(reports, mayList);
    const behind = reports
      .filter((report) => !this.#agrees(report))
      .map(({ name, signature }): Lag => {
        const what = signature === config.signature ? 'the latest keys' : 'the same cluster.xml';
        return { name, kind: 'late', reason: `it does not have ${what} yet` };
      });
    return [...lags, ...behind, ...ofWitness];
  }

  async #ask(peer: NodeAddress): Promise<Lag | (KeyReport & { name: string })> {
    const { keyring, port, isConnected } = this.#options;
    const { name } = peer;
    try {
      const report = await swapReports(connectNode(peer, keyring.keys, port), this.#report());
      await this.#learn(report);
      return { ...report, name };
    } catch (error) {
      if (error instanceof HoldfastError && error.code === 'HF-API-003') return older(name);
      // The API of a starting agent answers some time after its channel.
      const kind = isConnected(peer.id) ? 'late' : 'away';
      return { name, kind, reason: messageOf(error), cause: error };
    }
  }

  #report(): KeyReport {
    const { agent, keyring, takesTwoKeys } = this.#options;
    return { state: keyring.state, signature: agent.cluster().config.signature, takesTwoKeys };
  }

  async #learn({ state, signature }: KeyReport): Promise<void> {
    const { agent, keyring, age } = this.#options;
    const { config } = agent.cluster();
    await keyring.follow(config, age.setMs);
    await keyring.change((own) => merged(own, state, signature === config.signature));
  }

  #agrees({ state, signature }: KeyReport): boolean {
    const own = this.#report();
    return signature === own.signature && isDeepStrictEqual(state, own.state);
  }

  #listOwnKey(isAlone: boolean): Promise<void> {
    const { agent, keyring } = this.#options;
    return keyring.change((state) => {
      const [entry, key] = [entryOf(state, server(agent.node)), keyring.ownKey];
      // A single server follows its host name, perhaps back to one that it had before a renewal.
      const isOutdated = isAlone && keyring.standing(agent.node, key) !== 'listed';
      if (isOutdated) return withOrder(state, renewed(entry, [key]), Date.now());
      return withFoundKey(state, entry, key);
    });
  }

  /** Takes the next step if all other servers have stored the present one. Older ones know only the first secret. */
  #stepHeartbeats(reports: readonly KeyReport[], areAllNew: boolean): Promise<void> {
    const { keyring } = this.#options;
    const mayLeave = areAllNew && [this.#report(), ...reports].every((one) => one.takesTwoKeys);
    return keyring.change((state) => {
      if (!reports.every((report) => this.#agrees(report))) return state;
      const first = Buffer.from(keyring.keys.secret).toString('hex');
      const wanted = mayLeave ? state.secret.value : first;
      let { heartbeats } = state;
      for (let next; (next = nextHeartbeats(heartbeats, wanted)) !== null;) {
        heartbeats = next;
        if (reports.length > 0) break;
      }
      return { ...state, heartbeats };
    });
  }

  async #tellWitness(mayList: boolean, haveAllAnswered: boolean): Promise<Lag[]> {
    const { agent, keyring } = this.#options;
    const options = this.witness;
    if (options === null) return [];
    const { name } = options;
    try {
      const { outcome, key } = await tellMembers(options, keyring.list);
      if (mayList) await keyring.change((state) => withFoundKey(state, witness(name), key));
      if (outcome === 'stored') return [];
      if (outcome === 'unsupported') return [older(name)];
      if (haveAllAnswered) {
        // No server knows the witness's list, so all were restored from backups. Theirs counts from now on.
        await keyring.change((state) => ({
          ...withOrder(state, entryOf(state, server(agent.node)), Date.now()),
          clusterMs: Math.max(state.clusterMs, Date.now()),
        }));
      }
      return [{ name, kind: 'late', reason: 'it has a newer member list' }];
    } catch (cause) {
      return [{ name, kind: 'late', reason: messageOf(cause), cause }];
    }
  }

  #troubleOf({ name, cause }: Lag): HoldfastError | null {
    const { agent, keyring } = this.#options;
    if (name === agent.node) return cause instanceof HoldfastError ? cause : null;
    const key = unlistedKeyIn(cause);
    // Another server may have vouched for the key in the same round.
    if (key === null || keyring.state.members.some(({ keys }) => keys.includes(key))) return null;
    return new HoldfastError('HF-KEYS-001', { node: agent.node, name, key });
  }
}
