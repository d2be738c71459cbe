/**
 * One run of a manual mirror with a seed. An operator gives sensible and senseless orders while
 * faults strike. Then the faults end, and the operator brings the mirror back and swaps its roles.
 */
import { manualShown } from '../core/manual/status.ts';
import type { ManualOrder } from '../core/manual/types.ts';
import { type SeedResult, Violation } from './kit.ts';
import { ManualChecks, must } from './manual-checks.ts';
import { ManualServer } from './manual-server.ts';
import { type ManualSimRules, manualSimRules, ManualWorld } from './manual-world.ts';

export interface ManualResult extends SeedResult {
  readonly acknowledged: number;
  readonly wasForced: boolean;
}

const prim: ManualOrder = { verb: 'prim', alone: false, force: false, lacks: '' };
const alone: ManualOrder = { ...prim, alone: true };
const force: ManualOrder = { ...prim, force: true };
const second: ManualOrder = { verb: 'second', way: 'plain' };
const fullsync: ManualOrder = { verb: 'second', way: 'fullsync' };
const discard: ManualOrder = { verb: 'second', way: 'discard' };
const stop: ManualOrder = { verb: 'stop' };

/** Orders that are given one after another, to one server (`here`) and to the other (`there`). */
type Procedure = readonly (readonly ['here' | 'there', ManualOrder])[];

const here = (...orders: ManualOrder[]): Procedure => orders.map((order) => ['here', order]);
const there = (...orders: ManualOrder[]): Procedure => orders.map((order) => ['there', order]);

/** Makes one server primary and the other secondary. If it was the other way round, it is a swap. */
const pairUp = (asPrim: ManualOrder = prim, asSecond: ManualOrder = second): Procedure => [
  ...there(stop),
  ...here(stop),
  ...there(asSecond),
  ...here(asPrim),
];

const plainProcedures: readonly Procedure[] = [
  here(prim),
  here(second),
  here(stop),
  here({ verb: 'forcestop' }),
  here({ verb: 'restart' }),
  here({ verb: 'start' }),
  here(stop, prim),
  here(stop, second),
  pairUp(),
  [...there(stop), ...here(stop, prim), ...there(second)],
];

const forcingProcedures: readonly Procedure[] = [
  here(alone),
  here(alone),
  here(stop, alone),
  here(stop, alone),
  here(stop, force),
  here(stop, { ...force, alone: true }),
  here(stop, discard),
  here(stop, fullsync),
];

/** After this time without faults and orders, even the slowest scripts have ended. */
const restMs = 200_000;

export function runManualSeed(seed: number, rules: ManualSimRules = manualSimRules): ManualResult {
  const run = new ManualRun(seed, rules);
  let violation: Violation | null = null;
  try {
    run.disturb();
    run.recover();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = error;
  }
  const { world, checks } = run;
  return {
    seed,
    ok: violation === null,
    rule: violation?.rule ?? null,
    text: violation?.message ?? 'all promises were kept',
    events: world.events,
    steps: world.steps,
    hash: world.trace.hash,
    virtualMs: world.nowMs,
    trace: world.trace.last(),
    acknowledged: checks.acknowledged,
    wasForced: checks.wasForced,
  };
}

class ManualRun {
  readonly world: ManualWorld;
  readonly checks = new ManualChecks();
  readonly #first: ManualServer;
  #writes = 0;
  /** Procedures that began in an earlier round are given up. */
  #round = 0;

  constructor(seed: number, rules: ManualSimRules) {
    this.world = new ManualWorld(seed, rules);
    const one = new ManualServer(this.world, this.checks, 0);
    const other = new ManualServer(this.world, this.checks, 1);
    [one.peer, other.peer] = [other, one];
    [one.engine.peer, other.engine.peer] = [other.engine, one.engine];
    this.checks.servers.push(one, other);
    this.#first = one;
    one.startAgent();
    other.startAgent();
  }

  disturb(): void {
    const { world, checks } = this;
    const { chance } = world;
    if (chance.is(0.7)) {
      this.#give(this.#first, pairUp());
      world.run(3000);
    }
    world.endanger();
    // Without forcing orders, nothing excuses a second primary or a lost write.
    const procedures = chance.is(0.4)
      ? plainProcedures
      : [...plainProcedures, ...forcingProcedures];
    const faultShare = chance.between(0, 0.4);
    const monitorShare = chance.pick([0, 0.5, 1]);
    for (let left = 5 + chance.below(35); left > 0; left--) {
      const server = chance.pick(checks.servers);
      if (chance.is(faultShare)) this.#strike(server);
      else this.#give(server, chance.pick(procedures));
      // Two operators may be at work, who know nothing of each other.
      if (chance.is(0.25)) this.#give(chance.pick(checks.servers), chance.pick(procedures));
      const pauseMs = chance.between(0, chance.pick([20, 300, 3000, 10_000]));
      for (const one of checks.servers)
        world.after(pauseMs * chance.unit(), () => this.#write(one));
      if (chance.is(monitorShare)) world.after(pauseMs * chance.unit(), () => this.#monitor());
      world.run(pauseMs);
    }
  }

  recover(): void {
    const { world, checks } = this;
    const first = this.#first;
    this.#round++;
    world.calm();
    first.engine.reconnect();
    this.#rest();
    for (const { agent } of checks.servers) agent?.onMonitor({ kind: 'hold', why: null });
    this.#rest();
    let primary = checks.servers.find((server) => this.#becomesWhole(server, pairUp()));
    if (primary === undefined) {
      must(checks.wasForced, 'whole', first, 'needs force, although nothing was ever forced');
      const isWhole = this.#becomesWhole(first, pairUp(force, fullsync));
      must(isWhole, 'whole', first, 'does not become whole even by force');
      primary = first;
    }
    must(this.#becomesWhole(primary.peer, pairUp()), 'whole', primary.peer, 'the swap fails');
  }

  /** Returns whether both servers are ready after the procedure, and a write is acknowledged. */
  #becomesWhole(primary: ManualServer, procedure: Procedure): boolean {
    const before = this.checks.acknowledged;
    this.#give(primary, procedure);
    this.#rest();
    this.#write(primary);
    this.#rest();
    const shown = [primary, primary.peer].map(({ agent }) => {
      if (agent === null) return '';
      const { state, readiness } = manualShown(agent.state, agent.facts);
      return `${state} ${readiness}`;
    });
    return shown.join() === 'PRIM Ready,SECOND Ready' && this.checks.acknowledged > before;
  }

  #rest(): void {
    this.world.run(restMs);
    for (const server of this.checks.servers) this.checks.rests(server);
  }

  #give(server: ManualServer, [step, ...rest]: Procedure, round = this.#round): void {
    if (step === undefined || round !== this.#round) return;
    const [where, order] = step;
    const { agent, id } = where === 'here' ? server : server.peer;
    if (agent === null) return;
    this.world.note(id, `is ordered ${textOf(order)}`);
    agent.order(order, () => this.#give(server, rest, round));
  }

  #write(server: ManualServer): void {
    if (server.application !== 'prim') return;
    const id = ++this.#writes;
    server.engine.write(id, () => this.checks.acknowledges(server, id));
  }

  #monitor(): void {
    const { chance } = this.world;
    const { agent } = chance.pick(this.checks.servers);
    const verb = chance.pick([
      'restart',
      'restart',
      'stopstart',
      'reboot',
      'stop',
      'wait',
    ] as const);
    if (verb === 'wait') agent?.onMonitor({ kind: 'hold', why: chance.is(0.3) ? 'ping' : null });
    else agent?.onMonitor({ kind: 'fault', verb, by: 'tcp', canRepair: chance.is(0.2) });
  }

  #strike(server: ManualServer): void {
    const { world } = this;
    const { chance, passes } = world;
    const fault = chance.pick(['agent', 'engine', 'power', 'network', 'network'] as const);
    if (fault === 'agent') return server.killAgent();
    if (fault === 'engine') return server.killEngine();
    if (fault === 'power') return server.losePower();
    passes.agents = chance.is(0.5);
    passes.stream = chance.is(0.5);
    world.note(server.id, `the network passes ${JSON.stringify(passes)}`);
    server.engine.reconnect();
  }
}

function textOf(order: ManualOrder): string {
  if (order.verb === 'second') return `second ${order.way}`;
  if (order.verb !== 'prim') return order.verb;
  return `prim${order.alone ? ' --alone' : ''}${order.force ? ' --force' : ''}`;
}
