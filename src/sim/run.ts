/** Runs a farm with one seed: a world, its faults, safety after each event, and liveness at the end. */
import { type AdmissionRules, admissionRules } from '../core/peers/admission.ts';
import { farmRules, type FarmRules } from '../core/farm/rules.ts';
import type { FarmConfig, FarmTiming } from '../core/farm/machine.ts';
import {
  addedKinds,
  drawBlocked,
  type FaultKind,
  faultKinds,
  planFault,
  planHandover,
  planHearsay,
  planStandby,
  setDeaf,
} from './faults.ts';
import { allGuards, type KeeperGuards } from './keeper.ts';
import { Chance, type SeedResult, Violation } from './kit.ts';
import { inquiryRules } from '../core/peers/inquiry.ts';
import type { SimInquiryRules } from './inquiry.ts';
import { type NetworkOptions, World } from './world.ts';

export interface SimResult extends SeedResult {
  /** See Checks.longestNearMs and the fields after it. */
  readonly longestNearMs: number;
  readonly longestFarMs: number;
  readonly longestTalkMs: number;
}

export interface SimOptions {
  readonly rules?: FarmRules;
  readonly guards?: Partial<KeeperGuards>;
  readonly inquiry?: Partial<SimInquiryRules>;
  readonly admission?: AdmissionRules;
  /** If given, only these faults occur. */
  readonly faults?: readonly FaultKind[];
  /** The servers ask before they judge, with the shortest `ask`, and their views name heirs. */
  readonly asks?: boolean;
  /** Which servers expect heirs without asking: all, as shipped, or all but an older one. */
  readonly heirs?: 'all' | 'mixed';
  /** The farm has floating addresses. Whether and when they preempt depends on the seed. */
  readonly floats?: boolean;
  /** Plans further faults at fixed times. */
  readonly scene?: (world: World) => void;
}

/** The kinds of runs. The same seed gives a different run in each of them. */
export const variants = {
  plain: {},
  ask: { asks: true },
  standby: { asks: true, faults: [], scene: planStandby },
  hearsay: { faults: [], scene: planHearsay },
  handover: { faults: [], scene: planHandover },
  handoverAsk: { asks: true, faults: [], scene: planHandover },
  heirs: { heirs: 'all' },
  heirsMixed: { heirs: 'mixed' },
  heirsStandby: { heirs: 'all', faults: [], scene: planStandby },
  heirsHearsay: { heirs: 'all', faults: [], scene: planHearsay },
  heirsHandover: { heirs: 'all', faults: [], scene: planHandover },
  float: { floats: true },
  floatAsk: { floats: true, asks: true },
} as const satisfies Record<string, SimOptions>;

/** The farm must be whole within this time after the last fault. A peer without a channel expires in it. */
export const calmMs = 8000;

const timing: FarmTiming = {
  heartbeatMs: 50,
  suspectMs: 200,
  leaseMs: 150,
  agentDeadlineMs: 2000,
  drainTimeoutMs: 30000,
};
const askTiming = { askMs: 50, suspectMs: 125, leaseMs: 93, standby: true };
const calmNetwork: NetworkOptions = {
  loss: 0,
  duplicate: 0,
  delayMs: 1,
  slow: 0,
  slowMs: 0,
  skew: 1,
};

export function runSeed(seed: number, options: SimOptions = {}): SimResult {
  const world = makeWorld(seed, options);
  try {
    play(world, options);
    return result(seed, world, null, 'ok');
  } catch (error) {
    if (error instanceof Violation) return result(seed, world, error.rule, error.message);
    throw error;
  }
}

export interface JointStart {
  /** The messages of the farm until it is whole, and at least for a second. */
  readonly messages: number;
  readonly views: number;
  readonly wholeMs: number;
}

/** Returns `count` equal servers, still switched off, on a network without faults. */
export function calmFarm(
  count: number,
  seed: number,
  rules: FarmRules = farmRules,
  more: Partial<FarmConfig> = {},
): World {
  const nodes = Array.from({ length: count }, (_unused, node) => node);
  const groups = [{ name: 'g0', powers: Object.fromEntries(nodes.map((node) => [node, 1])) }];
  return new World(
    seed,
    count,
    (me) => ({ me, nodes, groups, timing, ...more }),
    rules,
    calmNetwork,
    allGuards,
    { ...inquiryRules, frees: true, vouches: true },
    admissionRules,
  );
}

/** Starts the clients, and what watches them and their connections. */
export function startClients(world: World): void {
  world.at(20, { kind: 'clients' });
  world.at(50, { kind: 'packets' });
  world.at(400, { kind: 'walk' });
  world.at(5, { kind: 'sample' });
}

/** Starts `count` servers within `spreadMs`, on a network without faults, and counts what that takes. */
export function runJointStart(count: number, seed: number, spreadMs: number): JointStart {
  const world = calmFarm(count, seed);
  for (const node of world.nodes) {
    world.do(world.chance.between(0, spreadMs), `n${node.id} on`, () => node.powerOn());
  }
  world.run(spreadMs, null);
  const whole = world.run(calmMs, () => world.checks.unsettled() === null);
  if (!whole) throw new Violation('not whole', world.checks.unsettled() ?? 'late');
  const wholeMs = world.nowMs;
  world.run(Math.max(wholeMs, 1000), null);
  return { messages: world.messages, views: world.node(0).state.epochMax, wholeMs };
}

function result(seed: number, world: World, rule: string | null, text: string): SimResult {
  return {
    seed,
    ok: rule === null,
    rule,
    text: `${text} at ${world.nowMs.toFixed(1)} ms`,
    events: world.events,
    steps: world.steps,
    hash: world.trace.hash,
    virtualMs: world.nowMs,
    longestNearMs: world.checks.longestNearMs,
    longestFarMs: world.checks.longestFarMs,
    longestTalkMs: world.checks.longestTalkMs,
    trace: world.trace.last(),
  };
}

function makeWorld(seed: number, options: SimOptions): World {
  const draw = new Chance(seed ^ 0x5bd1e995);
  const count = draw.pick([2, 2, 3, 3, 3, 4, 5]);
  const groupCount = draw.is(0.2) && options.floats !== true ? 2 : 1;
  const drainTimeoutMs = draw.is(0.1) ? 500 : timing.drainTimeoutMs;
  const groups = Array.from({ length: groupCount }, (_unused, g) => ({
    name: `g${g}`,
    powers: Object.fromEntries(
      Array.from({ length: count }, (_u, node) => [node, draw.pick([1, 1, 1, 2, 64])]),
    ),
  }));
  const network: NetworkOptions = {
    loss: draw.is(0.4) ? draw.between(0, 0.3) : 0,
    duplicate: draw.is(0.3) ? draw.between(0, 0.3) : 0,
    delayMs: draw.pick([0.3, 1, 1, 5]),
    slow: draw.is(0.3) ? draw.between(0, 0.2) : 0,
    slowMs: draw.between(5, 120),
    skew: draw.is(0.7) ? 1 : 0,
  };
  const nodes = Array.from({ length: count }, (_unused, node) => node);
  const float = { preempt: draw.is(0.5), preemptDelayMs: draw.pick([0, 0, 700]) };
  const makeConfig = (me: number): FarmConfig => ({
    me,
    nodes,
    groups,
    ...(options.floats === true && { float }),
    timing: {
      ...timing,
      standby: options.heirs === 'all' || (options.heirs === 'mixed' && me !== seed % count),
      ...(options.asks === true ? askTiming : {}),
      drainTimeoutMs,
    },
  });
  const rules = options.rules ?? farmRules;
  const world = new World(
    seed,
    count,
    makeConfig,
    rules,
    network,
    { ...allGuards, ...options.guards },
    { ...inquiryRules, frees: true, vouches: true, ...options.inquiry },
    options.admission ?? admissionRules,
  );
  world.clients.checkHolders = drainTimeoutMs > 1000 && options.floats !== true;
  return world;
}

/**
 * Checks again after a while. A holder may be released at exactly this moment. In that case, the next check must
 * find the farm whole.
 */
function mustLast(world: World, forMs: number, missing: () => string | null, rule: string): void {
  world.run(world.nowMs + forMs, null);
  const still = world.run(world.nowMs + 200, () => missing() === null);
  const what = missing();
  if (!still && what !== null) throw new Violation(rule, what);
}

/** Checks that a link that stays cut does not take the farm down: the other servers serve every client. */
function playLasting(world: World): void {
  const { chance } = world;
  const count = world.nodes.length;
  const from = chance.below(count);
  const to = (from + 1 + chance.below(count - 1)) % count;
  const both = chance.is(0.5);
  const set = (on: boolean): void => {
    world.setCut(from, to, on);
    if (both) world.setCut(to, from, on);
  };
  world.record(9, 'fault', `lasting cut ${from}->${to}${both ? ', both ways' : ''}`);
  set(true);
  const served = world.run(world.nowMs + calmMs, () => world.checks.unserved() === null);
  if (!served) throw new Violation('not served', world.checks.unserved() ?? 'late');
  mustLast(world, 1000, () => world.checks.unserved(), 'served, then not');
  set(false);
}

/**
 * Checks that all servers serve when heartbeats are lost but their agents can talk. A server that is cut off in one
 * direction may be silent.
 */
function playBlocked(world: World, chance: Chance): void {
  const ways = drawBlocked(chance, world.nodes.length);
  // Of two servers, only the one that is heard continues, whatever its power.
  if (ways.length === 1 && world.nodes.length === 2) return;
  const set = (on: boolean): void => {
    for (const [from, to] of ways) world.setBlocked(from, to, on);
  };
  world.record(9, 'fault', `lasting block ${ways.map((way) => way.join('->')).join(' ')}`);
  set(true);
  const missing = (): string | null =>
    ways.length === 1 ? world.checks.unserved() : world.checks.unsettled();
  // Everything still looks well until heartbeats are missed.
  world.run(world.nowMs + 1000, null);
  const served = world.run(world.nowMs + calmMs, () => missing() === null);
  if (!served) throw new Violation('not served', missing() ?? 'late');
  mustLast(world, 1000, missing, 'served, then not');
  set(false);
}

/**
 * The longest time that a client may be without a server. Noticing a loss takes less, and settling again takes
 * longer.
 */
const gapMaxMs = 250;

/** Like World.run, but also checks that no bucket is without a server for long. */
function runServed(world: World, forMs: number, done: (() => boolean) | null): boolean {
  const untilMs = world.nowMs + forMs;
  let servedMs = world.nowMs;
  while (world.nowMs < untilMs) {
    world.run(world.nowMs + 10, null);
    const missing = world.checks.unanswered();
    if (missing === null) servedMs = world.nowMs;
    else if (world.nowMs - servedMs > gapMaxMs) throw new Violation('nobody serves', missing);
    if (done?.() === true) return true;
  }
  return false;
}

/**
 * Checks a server that hears nobody. It leaves the farm to the others if there are two of them. Of two servers, the
 * one that is heard may continue alone. Neither this nor its end may leave a client without a server.
 */
function playDeaf(world: World, chance: Chance): void {
  // The farm may have been only partly whole when the faults ended.
  if (!world.run(world.nowMs + calmMs, () => world.checks.unsettled() === null)) return;
  const id = chance.below(world.nodes.length);
  world.record(9, 'fault', `n${id} hears nobody from now on`);
  setDeaf(world, id, true);
  const heirs = world.checks.heirsOf(id);
  if (heirs === 'cannot') {
    setDeaf(world, id, false);
    return;
  }
  if (heirs === 'must') {
    // It takes over everything before it learns more, although it cannot serve everything.
    world.run(world.nowMs + 1000, null);
    const served = world.run(world.nowMs + calmMs, () => world.checks.unanswered() === null);
    if (!served) throw new Violation('not served', world.checks.unanswered() ?? 'late');
  } else if (world.nodes.length > 2) {
    const missing = (): string | null => world.checks.unserved() ?? world.checks.serves(id);
    const served = runServed(world, calmMs, () => missing() === null);
    if (!served) throw new Violation('not served', missing() ?? 'late');
  }
  runServed(world, 1500, null);
  setDeaf(world, id, false);
  runServed(world, 1500, null);
}

function play(world: World, options: SimOptions): void {
  const { chance } = world;
  const added = new Chance(world.seed ^ 0x1b873593);
  const faults = options.faults ?? faultKinds.filter(() => chance.is(0.4));
  startClients(world);
  for (const node of world.nodes) {
    world.do(chance.between(0, 300), `n${node.id} on`, () => node.powerOn());
  }
  const faultsEndMs = 1500 + chance.between(500, 3500);
  options.scene?.(world);
  const faultCount = faults.length === 0 ? 0 : 1 + chance.below(7);
  for (let n = 0; n < faultCount; n++) {
    const fromMs = chance.between(chance.is(0.2) ? 100 : 1200, faultsEndMs - 100);
    planFault(world, chance.pick(faults), fromMs, faultsEndMs);
  }
  const addedCount = options.faults === undefined && added.is(0.3) ? 1 + added.below(3) : 0;
  for (let n = 0; n < addedCount; n++) {
    const fromMs = added.between(1000, faultsEndMs - 100);
    planFault(world, added.pick(addedKinds), fromMs, faultsEndMs, added);
  }
  const deaf = new Chance(world.seed ^ 0x7f4a7c15);
  if (options.faults === undefined && deaf.is(0.1)) {
    planFault(world, 'hearsNobody', deaf.between(1000, faultsEndMs - 100), faultsEndMs, deaf);
  }
  world.run(faultsEndMs + 700, null);
  // Ends all faults, and starts everything that is still down.
  world.options = calmNetwork;
  for (const node of world.nodes) {
    if (!node.up) node.powerOn();
    else if (node.keeper === null) {
      node.startKeeper();
      node.startAgent();
    } else node.startAgent();
    if (node.agentUp && node.state.role === 'stopped') {
      node.when(() => node.startModule(null));
    }
  }
  if (world.nodes.length > 2 && chance.is(0.15)) playLasting(world);
  if (options.faults === undefined ? added.is(0.1) : faults.includes('beatsBlocked')) {
    playBlocked(world, added);
  }
  if (options.faults === undefined ? deaf.is(0.1) : faults.includes('hearsNobody')) {
    playDeaf(world, deaf);
  }
  const whole = world.run(world.nowMs + calmMs, () => world.checks.unsettled() === null);
  if (!whole) throw new Violation('not whole again', world.checks.unsettled() ?? 'late');
  mustLast(world, 300, () => world.checks.unsettled(), 'whole, then not');
}
