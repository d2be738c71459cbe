/** Moves automatic mirrors that run with each other as one: for an operator's swap, and when a follower fails. */
import { setTimeout as delay } from 'node:timers/promises';
import { leaderOf } from '../../config/dependencies.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { causeToMove, wouldStrand } from '../../core/mirror/group.ts';
import { isPrimaryYet, nameOf } from '../../core/mirror/state.ts';
import type { Phase } from '../../core/mirror/types.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { sentenceOf } from '../../messages/wording.ts';
import { scriptTimeoutMs } from '../../module/scripts.ts';
import { AutomaticMirror } from '../mirror/automatic/runner.ts';
import { serviceOn } from '../mirror/automatic/swap.ts';
import type { NodeContext } from '../node-parts.ts';
import { followerObstacle, reachable } from './plan.ts';

type Ports = Pick<NodeContext, 'module' | 'modules' | 'nowMs' | 'record'>;

/** The swap of a single mirror. */
export interface SingleSwap {
  /** Rejects if it needs force. */
  check(module: string): Promise<void>;
  /** Waits for the secondary's backlog, or rejects. */
  prepare(module: string): Promise<void>;
  swap(module: string): Promise<ModuleStatus>;
  /** Includes the verdict. */
  status(module: string): ModuleStatus;
}

const lookMs = 500;
const waitMs = 20;
/** A follower that hangs must not keep its leader from being restarted or moved. */
const stopMs = 30_000;
/** How long a follower may need to change roles and to catch up, apart from its scripts and its application. */
const settleMs = 60_000;
/** The pause after an automatic move that was refused. */
const retryMs = 10_000;
const withApplication: readonly Phase[] = [
  'primStarting',
  'primGate',
  'prim',
  'primStopping',
  'primForcing',
];

export class Groups {
  readonly #ports: Ports;
  /** When each leader was last seen without its application on this server. */
  readonly #absentMs = new WeakMap<AutomaticMirror, number>();
  readonly #moving = new Set<AutomaticMirror>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Call this when the modules have been loaded. */
  start(): void {
    this.#look();
    setInterval(() => this.#look(), lookMs).unref();
  }

  /** Resolves when the applications that run with a module have stopped, so that its own may stop. */
  async untilFollowersStop(module: string, signal: AbortSignal): Promise<void> {
    const followers = this.#followersOf(module);
    const runs = ({ state, inMaintenance }: AutomaticMirror): boolean =>
      withApplication.includes(state.phase) && !inMaintenance;
    await this.#until(stopMs, () => signal.aborted || !followers.some(runs));
  }

  /** Swaps a mirror and all that run with it. Rejects with HF-TOGETHER-001 to -003, or as `single` does. */
  async swap(
    module: string,
    sync: boolean,
    force: boolean,
    single: SingleSwap,
  ): Promise<ModuleStatus> {
    const other = reachable(module, (name) => this.#leaderOf(name)).at(-1) ?? module;
    if (other !== module && !sync) throw new HoldfastError('HF-TOGETHER-003', { module, other });
    const followers = this.#followersOf(other).filter(isServed);
    if (!force) {
      const names = [other, ...followers.map(({ name }) => name)];
      await Promise.all(names.map((name) => single.check(name)));
      await Promise.all(names.map((name) => single.prepare(name)));
      for (const follower of followers) {
        const reason = isInSync(follower)
          ? followerObstacle(single.status(follower.name))
          : 'it has no secondary that is up to date';
        if (reason !== null)
          throw new HoldfastError('HF-TOGETHER-001', { module: follower.name, other, reason });
      }
    }
    const arrivals = followers.filter(isInSync).map((follower) => this.#arrival(follower, other));
    const swapped = await single.swap(other);
    for (const arrived of arrivals) await arrived();
    return other === module ? swapped : single.status(module);
  }

  /** Call this before the swap. The returned function waits until the follower serves on the other server. */
  #arrival(follower: AutomaticMirror, other: string): () => Promise<void> {
    const { name: module, config, state: before } = follower;
    const { me, peer, startMs } = before.config;
    const to = isPrimaryYet(before) ? peer : me;
    const there = () => serviceOn(follower.state, to);
    const { released } = there();
    // Only force moves the leader of such a follower.
    const staysBehind = follower.inMaintenance || !before.durable.failover;
    return async () => {
      const limitMs = staysBehind ? 0 : settleMs + scriptTimeoutMs(config.user, false) + startMs;
      await this.#until(limitMs, () => {
        const now = there();
        const isLost = follower.stopped || (to === peer && follower.state.peer.reach === 'silent');
        return isLost || now.released > released || (now.readiness ?? 'Transient') !== 'Transient';
      });
      const { readiness, failure } = there();
      if (readiness === 'Ready') return this.#until(settleMs, () => isInSync(follower));
      const reason = sentenceOf(failure ?? 'it has not started');
      throw new HoldfastError('HF-TOGETHER-002', {
        module,
        other,
        node: nameOf(before, to),
        reason,
      });
    };
  }

  #look(): void {
    const mirrors = this.#mirrors();
    const leaders = new Set(mirrors.flatMap(({ name }) => this.#leaderOf(name)));
    for (const mirror of mirrors) {
      const isFirst = leaders.has(mirror.name) && leaderOf(mirror.config) === null;
      if (isFirst) this.#lead(mirror);
      else mirror.stay(false);
    }
  }

  #lead(leader: AutomaticMirror): void {
    const followers = this.#followersOf(leader.name);
    leader.stay(followers.some((one) => wouldStrand(one) || one.hasLongBacklog));
    if (leader.state.phase !== 'prim') this.#absentMs.set(leader, this.#ports.nowMs());
    const cause = causeToMove(leader, followers, this.#absentMs.get(leader) ?? 0);
    if (cause === null || this.#moving.has(leader)) return;
    void this.#move(
      leader,
      `${cause.follower}, which runs with it, fails on this server: ${sentenceOf(cause.why)}`,
    );
  }

  async #move(leader: AutomaticMirror, by: string): Promise<void> {
    const { record } = this.#ports;
    const { name } = leader;
    this.#moving.add(leader);
    record(name, 'check', `${name} moves, because ${by}`, { event: 'action', action: 'swap', by });
    try {
      await leader.swap(true);
    } catch (error) {
      record(name, 'refusal', messageOf(error));
      await delay(retryMs, null, { ref: false });
    }
    this.#moving.delete(leader);
  }

  #mirrors(): readonly AutomaticMirror[] {
    return [...this.#ports.modules()].flatMap(([, one]) =>
      one instanceof AutomaticMirror ? one : [],
    );
  }

  #leaderOf(module: string): readonly string[] {
    const hosted = this.#ports.module(module);
    const leader = hosted instanceof AutomaticMirror ? leaderOf(hosted.config) : null;
    return leader === null ? [] : [leader];
  }

  /** Includes the followers of followers, in the order in which they start. */
  #followersOf(module: string): readonly AutomaticMirror[] {
    const mirrors = this.#mirrors();
    const next = (leader: string) =>
      mirrors.flatMap(({ name, config }) => (leaderOf(config) === leader ? name : []));
    const [, ...names] = reachable(module, next);
    return names.flatMap((name) => mirrors.filter((one) => one.name === name));
  }

  async #until(limitMs: number, isSo: () => boolean): Promise<void> {
    const { nowMs } = this.#ports;
    for (const byMs = nowMs() + limitMs; !isSo() && nowMs() < byMs;) await delay(waitMs);
  }
}

function isServed({ state }: AutomaticMirror): boolean {
  return [state.config.me, state.config.peer].some(
    (node) => serviceOn(state, node).readiness === 'Ready',
  );
}

function isInSync(mirror: AutomaticMirror): boolean {
  const own = mirror.status();
  return ['PRIM', 'SECOND'].every((role) =>
    [own, own.pair?.peer].some((one) => one?.state === role && one.readiness === 'Ready'),
  );
}
