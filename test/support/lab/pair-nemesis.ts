/**
 * A long test run of an automatic mirror. Clients write to its virtual IP (pair-workloads.ts), and a
 * seed selects the faults of the servers, their processes, their networks and the witness. Each server
 * must return to its role within a time limit, every read must contain all acknowledged data exactly
 * once, and two servers must never answer at the same time (set-check.ts, append-check.ts). A job on
 * both servers writes to the directory whatever their roles are (role-blind-job.ts).
 *
 * Two things are not tested here. The wall clock does not jump, because the hosts of a lab share it.
 * And a power cut does not lose cached disk pages, because all hosts run on one kernel (the random
 * test of the engine covers that).
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, lstatSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { AgentOptions, Host } from '../../../src/lab/host.ts';
import { builtFile } from '../../../src/native/load.ts';
import { replicaProgram } from '../../../src/native/replica.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { outages } from '../arbiter/store-proxy.ts';
import { randomOf } from '../replica/prefix.ts';
import { dir, module, Pair } from './pair-support.ts';
import type { Workload } from './pair-workloads.ts';
import { RoleBlindJob } from './role-blind-job.ts';
import { twoAnswerers } from './set-check.ts';
import { agentCommand as agent, eventually } from './support.ts';

/** A bug that the run must find. */
export interface Planted {
  /** A rule of core/mirror/rules.ts that is switched off in the agents. */
  readonly rule?: string;
  /** The bug of holdfast-replica-faulty. */
  readonly engine?: string;
  /**
   * The faults that make the bug harmful: each with its host (s1 is the primary) and the time until
   * the next one.
   */
  readonly plan: readonly (readonly [fault: string, host: 's1' | 's2', ms: number])[];
  /** Replaces the profile's `suspect`, if the plan must end before a server notices its faults. */
  readonly suspect?: string;
}

export interface PairNemesisOptions {
  readonly workload: Workload;
  /** Puts MinIO in the place of the witness, and adds the faults of an object store. */
  readonly arbiter?: 'bucket';
  /** Keeps the arbiter away for half of the time, during which an operator orders `prim` after each step. */
  readonly isHalfAway?: boolean;
  /** The number of steps, unless `forMs` ends the run earlier. */
  readonly steps: number;
  readonly forMs?: number;
  readonly planted?: Planted;
  readonly say?: (text: string) => void;
}

export interface PairNemesisResult {
  readonly seed: number;
  readonly steps: readonly string[];
  readonly answers: number;
  readonly problems: readonly string[];
}

type Undo = () => Promise<void>;
type Random = (limit: number) => number;

interface Fault {
  readonly name: string;
  /** The fault can also affect a server that is powered off. */
  readonly network?: true;
  /** The fault leaves a server without its agent. */
  readonly downs?: true;
  /** Causes the fault. Resolves with a function that ends it. */
  readonly begin: (host: Host, other: Host) => Promise<Undo>;
}

interface Open {
  readonly key: string;
  readonly host: Host;
  /** Whether the server has no agent until the fault is undone. */
  readonly isDown: boolean;
  readonly undo: Undo;
}

const heldMs = [100, 400, 1200, 2500, 5000] as const;
const settledMs = 90_000;
const mostTold = 20;
const holdfastd = /^\S*holdfastd /;
const engine = /holdfast-replica/;
const nothing: Undo = () => Promise.resolve();

class PairNemesis {
  readonly steps: string[] = [];
  readonly #pair: Pair;
  readonly #workload: Workload;
  readonly #job = new RoleBlindJob();
  readonly #random: Random;
  readonly #say: (text: string) => void;
  /** The faults that have not been undone yet, with their servers. */
  #open: Open[] = [];
  #isAway = false;
  /** How long the arbiter has been kept away. */
  awayMs = 0;

  constructor(pair: Pair, random: Random, options: PairNemesisOptions) {
    this.#pair = pair;
    this.#workload = options.workload;
    this.#random = random;
    this.#say = options.say ?? (() => undefined);
  }

  #pick<T>(of: readonly T[]): T {
    const chosen = of[this.#random(of.length)];
    if (chosen === undefined) throw new Error('nothing to pick from');
    return chosen;
  }

  #note(text: string): void {
    const line = `${Math.round(performance.now())} ${text}`;
    this.steps.push(line);
    this.#say(line);
  }

  async clients(): Promise<void> {
    await this.#workload.begin(this.#pair);
    await this.#served();
    await this.#startJob();
  }

  async #startJob(): Promise<void> {
    for (const host of [this.#pair.a, this.#pair.b]) await this.#job.start(host);
  }

  /** Waits until one more write is acknowledged. */
  async #served(): Promise<void> {
    const before = this.#workload.acknowledged;
    const look = async (): Promise<true | null> =>
      this.#workload.acknowledged > before ? true : null;
    await eventually('a write to be acknowledged', look, settledMs);
  }

  /**
   * Waits until faults of the lab are active. They need no separate undo, because all of them are
   * ended together.
   */
  async #healing(ids: Promise<readonly number[]>): Promise<Undo> {
    await ids;
    return () => Promise.resolve();
  }

  async #pause(host: Host, match: RegExp): Promise<Undo> {
    const found = host.processes().filter(({ command }) => match.test(command));
    return this.#healing(
      this.#pair.lab.pause(
        host.name,
        found.map(({ id }) => id),
      ),
    );
  }

  #kill(host: Host, match: RegExp): Promise<Undo> {
    host.kill(match);
    return Promise.resolve(nothing);
  }

  async #power(host: Host): Promise<Undo> {
    await host.power();
    return () => this.#pair.boot(host);
  }

  /**
   * Restarts a killed holdfastd as a service manager does: only after all of its processes have
   * ended.
   */
  async #killDaemon(host: Host): Promise<Undo> {
    host.kill(holdfastd);
    return async () => {
      await eventually('the agent of a killed holdfastd to end', async () =>
        host.processes().some(({ command }) => agent.test(command)) ? null : true,
      );
      await this.#pair.cluster.startAgent(host);
    };
  }

  async #killWitness(): Promise<Undo> {
    this.#pair.stopWitness();
    return () => this.#pair.startWitness();
  }

  async #pauseWitness(): Promise<Undo> {
    this.#pair.pauseWitness('SIGSTOP');
    return async () => this.#pair.pauseWitness('SIGCONT');
  }

  /** Runs a command. It may be refused or get no answer in time, and both are acceptable. */
  async #order(work: Promise<unknown>): Promise<Undo> {
    await Promise.race([work.catch(() => undefined), delay(5000)]);
    return nothing;
  }

  /**
   * Stops the module. A module that is still stopping refuses to start, so the start is repeated.
   */
  async #stopped(host: Host): Promise<Undo> {
    // Uses a new client each time, because the server may lose its power in the meantime, and
    // another agent answers then.
    const order = async (verb: 'start' | 'stop'): Promise<unknown> =>
      this.#pair.cluster.client(host).command(module, verb);
    this.#job.stop(host);
    await this.#order(order('stop'));
    const start = async (): Promise<true | null> => {
      const taken = order('start').then(
        () => true as const,
        () => null,
      );
      return Promise.race([taken, delay(5000, true as const)]);
    };
    return async () => {
      await eventually(`${host.name} to take a start`, start, settledMs);
    };
  }

  #faults(): readonly Fault[] {
    const { lab, cluster } = this.#pair;
    const cut = (ids: Promise<readonly number[]>): Promise<Undo> => this.#healing(ids);
    const way = (): 'to' | 'from' => this.#pick(['to', 'from']);
    return [
      {
        name: 'cut',
        network: true,
        begin: (host, other) => cut(lab.cut(host.name, other.name, way())),
      },
      {
        name: 'cut from witness',
        network: true,
        begin: (host) => cut(lab.cut(host.name, 'wit', way())),
      },
      { name: 'isolated', network: true, begin: (host) => cut(lab.cutAll(host.name, way())) },
      {
        name: 'loss',
        network: true,
        begin: (host) => cut(lab.loss(host.name, 5 + this.#random(60))),
      },
      {
        name: 'delay',
        network: true,
        begin: (host) => cut(lab.delay(host.name, 1 + this.#random(300))),
      },
      { name: 'unplug', network: true, begin: (host) => cut(lab.unplug(host.name)) },
      { name: 'pause agent', begin: (host) => this.#pause(host, agent) },
      { name: 'pause holdfastd', begin: (host) => this.#pause(host, holdfastd) },
      { name: 'pause engine', begin: (host) => this.#pause(host, engine) },
      { name: 'pause application', begin: (host) => this.#pause(host, this.#workload.application) },
      { name: 'pause all', begin: (host) => cut(lab.pause(host.name)) },
      { name: 'kill agent', begin: (host) => this.#kill(host, agent) },
      { name: 'kill holdfastd', downs: true, begin: (host) => this.#killDaemon(host) },
      { name: 'kill engine', begin: (host) => this.#kill(host, engine) },
      { name: 'kill worker', begin: (host) => this.#kill(host, /holdfast-replica --worker/) },
      { name: 'kill application', begin: (host) => this.#kill(host, this.#workload.application) },
      { name: 'power', downs: true, begin: (host) => this.#power(host) },
      { name: 'power', downs: true, begin: (host) => this.#power(host) },
      { name: 'witness killed', begin: () => this.#killWitness() },
      { name: 'witness paused', begin: () => this.#pauseWitness() },
      {
        name: 'swap',
        begin: (host) => this.#order(cluster.client(host).swap(module, true)),
      },
      { name: 'stop', begin: (host) => this.#stopped(host) },
      ...this.#storeFaults(),
    ];
  }

  /** The store matters only when a record must change, so each of its faults has a partition too. */
  #storeFaults(): readonly Fault[] {
    const { bucket, lab } = this.#pair;
    if (bucket === null) return [];
    return outages.map((outage) => ({
      name: `store ${outage}, and partition`,
      network: true,
      begin: async (host, other) => {
        bucket.setFault(outage);
        await lab.cut(host.name, other.name, 'both');
        return async () => bucket.setFault(null);
      },
    }));
  }

  /** Causes a random fault on a random server. */
  async #any(): Promise<void> {
    const { a, b } = this.#pair;
    const host = this.#random(2) === 0 ? a : b;
    const faults = this.#faults().filter(
      ({ name }) => !this.#isAway || !name.startsWith('witness'),
    );
    await this.#begin(this.#pick(faults), host);
  }

  /** Skips faults that are already active, and those of processes on a server without power. */
  async #begin(fault: Fault, host: Host): Promise<void> {
    const other = host.name === this.#pair.a.name ? this.#pair.b : this.#pair.a;
    const isWitness = fault.name.startsWith('witness');
    const key = isWitness ? 'witness' : `${fault.name} of ${host.name}`;
    if (this.#open.some((one) => one.key === key)) return;
    const isDown = this.#open.some((one) => one.host.name === host.name && one.isDown);
    if (isDown && !isWitness && fault.network !== true) return;
    this.#note(key === 'witness' ? fault.name : key);
    const undo = await fault.begin(host, other);
    const downs = fault.downs === true;
    if (undo !== nothing) this.#open.push({ key, undo, host, isDown: downs });
  }

  async planned(plan: Planted['plan']): Promise<void> {
    for (const [name, host, ms] of plan) {
      const fault = this.#faults().find((one) => one.name === name);
      if (fault === undefined) throw new Error(`no such fault: ${name}`);
      await this.#begin(fault, this.#pair.lab.host(host));
      await delay(ms);
    }
  }

  async heal(): Promise<void> {
    if (this.#open.length > 0) this.#note(`undone: ${this.#open.map(({ key }) => key).join(', ')}`);
    // Before anything is restarted, because suspended processes cannot end.
    await this.#pair.lab.heal();
    // A server without an agent accepts no commands, so agents are restored first.
    const inTurn = this.#open.toSorted((a, b) => Number(b.isDown) - Number(a.isDown));
    for (const { undo } of inTurn) await undo();
    this.#open = [];
  }

  /** Waits until one server is primary, the other one follows, and a client gets an answer. */
  async settled(): Promise<void> {
    const beganMs = performance.now();
    await this.#pair.settled(settledMs);
    await this.#served();
    const lost = await this.wrong();
    if (lost.length > 0) throw new Error(lost.join('\n'));
    await this.#startJob();
    this.#note(`settled in ${Math.round(performance.now() - beganMs)} ms`);
  }

  async step(): Promise<void> {
    await delay(this.#random(800));
    const count = 1 + this.#random(3);
    for (let i = 0; i < count; i++) {
      await this.#any();
      await delay(this.#random(600));
    }
    await delay(this.#pick(heldMs));
    await this.heal();
    if (!this.#isAway && this.#random(3) > 0) await this.settled();
  }

  /** Takes three steps without the arbiter. The order after each may reach either server, whatever its state. */
  async stepsWithoutArbiter(): Promise<void> {
    const { a, b, cluster } = this.#pair;
    const beganMs = performance.now();
    this.#note('the arbiter is away');
    this.#pair.stopWitness();
    this.#isAway = true;
    for (let i = 0; i < 3; i++) {
      await this.step();
      await delay(2000);
      const host = this.#pick([a, b]);
      await this.#order(cluster.client(host).prim(module, false));
      const before = this.#workload.acknowledged;
      await delay(1500);
      this.#note(`prim on ${host.name}, then ${this.#workload.acknowledged - before} writes`);
    }
    this.#isAway = false;
    await this.#pair.startWitness();
    this.awayMs += performance.now() - beganMs;
    this.#note(`the arbiter is back, after ${Math.round(this.awayMs / 1000)} s away in all`);
    await this.settled();
  }

  /** Returns the errors in the data that the primary currently has. */
  async wrong(): Promise<readonly string[]> {
    const primary = await this.#primary();
    const lost = (await this.#job.lost(primary)).map((line) => `the job's line ${line} is lost`);
    return [...(await this.#workload.wrong(primary)), ...lost].slice(0, mostTold);
  }

  async #primary(): Promise<Host> {
    const { a, b } = this.#pair;
    // The state may be ALONE, if the primary has lost the other server again.
    return /^(PRIM|ALONE)$/.test((await this.#pair.status(a)).state) ? a : b;
  }

  /** Compares everything that the clients know with the data on each server. */
  async check(): Promise<readonly string[]> {
    const { a, b, cluster } = this.#pair;
    const workload = this.#workload;
    // An agent that has just started may need a moment until it knows the other server.
    await eventually('a swap to be carried out', async () => {
      const client = cluster.client(await this.#primary());
      return client.swap(module, true).then(
        () => true,
        () => null,
      );
    });
    await this.settled();
    for (const host of [a, b]) this.#job.stop(host);
    await workload.end();
    const problems = [...(await this.wrong())];
    // The data that the application writes when it ends must also be on both servers. Automatic
    // takeovers are switched off for this.
    const primary = await this.#primary();
    const secondary = primary === a ? b : a;
    await cluster.client(secondary).failover(module, false);
    for (const host of [primary, secondary]) await cluster.client(host).command(module, 'stop');
    problems.push(...(await workload.wrongAtRest(a)).slice(0, mostTold));
    problems.push(...workload.wrongEver().slice(0, mostTold), ...twoAnswerers(workload.answers));
    return [...problems, ...unlike(a.kept(dir), b.kept(dir))];
  }
}

/** Returns the differences between the two copies, when nothing is running any more. */
function unlike(one: string, two: string): readonly string[] {
  const argv = ['-rq', '--no-dereference', '--exclude=.holdfast*', one, two];
  const { status, stdout, stderr } = spawnSync('diff', argv, { encoding: 'utf8' });
  if (status === 0) return [];
  return ['the two copies differ', ...`${stdout}${stderr}`.trim().split('\n').slice(0, mostTold)];
}

/** Performs one run. Rejects only if something fails that is not under test. */
export async function pairNemesisRun(
  seed: number,
  options: PairNemesisOptions,
): Promise<PairNemesisResult> {
  const { planted, workload, forMs = Infinity } = options;
  const heart = planted?.suspect === undefined ? '<heart' : `<heart suspect="${planted.suspect}"`;
  const pair = await Pair.up({
    ...workload.mirror,
    ...(options.arbiter && { arbiter: options.arbiter }),
    // Repeated faults are the purpose of this test, so they must not stop the module.
    edit: (xml, lab) =>
      (workload.mirror.edit?.(xml, lab) ?? xml)
        .replace('loop_interval="24h"', 'loop_interval="0"')
        .replace('<heart', heart),
    ...(planted === undefined ? {} : { agent: plantedAgent(planted) }),
  });
  const nemesis = new PairNemesis(pair, randomOf(seed), options);
  const problems: string[] = [];
  try {
    if (planted?.engine !== undefined) await faultyEngine(pair.a);
    await pair.ready();
    const sniffer = await pair.lab.sniff();
    await nemesis.clients();
    await nemesis.planned(planted?.plan ?? []);
    const beganMs = performance.now();
    const passedMs = () => performance.now() - beganMs;
    for (let i = 0; i < options.steps && passedMs() < forMs; i++) {
      const isDue = options.isHalfAway === true && nemesis.awayMs <= passedMs() / 2;
      await (isDue ? nemesis.stepsWithoutArbiter() : nemesis.step());
    }
    const seen = twoAnswerers(workload.answers);
    if (seen.length > 0) throw new Error('two primaries');
    await nemesis.heal();
    await nemesis.settled();
    problems.push(...(await nemesis.check()));
    const { doubles } = await sniffer.stop();
    if (doubles > 0) problems.push(`${doubles} connections were answered by two servers`);
  } catch (error) {
    problems.push(...twoAnswerers(workload.answers), String(error));
  }
  if (problems.length > 0 && planted === undefined)
    problems.push(`kept in ${await keep(pair, workload, seed, [...nemesis.steps, ...problems])}`);
  await pair.down();
  return { seed, steps: nemesis.steps, answers: workload.answers.length, problems };
}

function plantedAgent({ rule, engine }: Planted): AgentOptions {
  const env = engine === undefined ? {} : { HOLDFAST_FAULTS: engine };
  if (rule === undefined) return { env };
  // Uses the agent in its separately compiled files instead of the bundled program, so that the
  // module loaded before it can change the rules.
  const agent = join(packageRoot, 'dist/src/agent.js');
  const node = [process.execPath, `--import=${join(import.meta.dirname, 'set-planted.js')}`, agent];
  return { argv: [builtFile('holdfastd'), '--', ...node], env: { ...env, HOLDFAST_PLANTED: rule } };
}

/**
 * Replaces the engine of a server with the one that contains planted bugs, until the server loses
 * its power.
 */
async function faultyEngine(host: Host): Promise<void> {
  await host.exec(['mount', '--bind', builtFile('holdfast-replica-faulty'), replicaProgram]);
}

/** Copies the files of a failed run to a permanent place. */
async function keep(
  pair: Pair,
  workload: Workload,
  seed: number,
  lines: readonly string[],
): Promise<string> {
  const folder = `/tmp/holdfast-pair-nemesis-${seed}`;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'steps'), `${lines.join('\n')}\n`);
  writeFileSync(join(folder, 'said'), `${workload.said.join('\n')}\n`);
  // Sockets cannot be copied.
  const filter = (path: string): boolean => !lstatSync(path).isSocket();
  const copy = { recursive: true, filter };
  for (const host of [pair.a, pair.b]) {
    const story = await pair.story(host, 1000).catch(String);
    writeFileSync(join(folder, `${host.name}.events`), `${story}\n`);
    cpSync(join(pair.lab.dir, 'disks', host.name), join(folder, `${host.name}.disk`), copy);
    copyFileSync(host.agentLog, join(folder, `${host.name}.agent.log`));
  }
  return folder;
}
