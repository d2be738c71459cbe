/** Runs a mirror with one seed: a world, its faults, safety after each event, and liveness at the end. */
import { type MirrorConfig, mirrorRules, type MirrorRules } from '../core/mirror/machine.ts';
import { type MirrorPace, mirrorProfiles, mirrorTiming } from '../core/mirror/timing.ts';
import { Chance, type SeedResult, Violation } from './kit.ts';
import { defects } from './mirror-application.ts';
import { type MirrorFault, mirrorFaults, planMirrorFault, pullCable } from './mirror-faults.ts';
import { type MirrorNetwork, type MirrorSetting, MirrorWorld } from './mirror-world.ts';

export interface MirrorResult extends SeedResult {
  readonly acknowledged: number;
  readonly epoch: number;
}

export interface MirrorSimOptions {
  readonly rules?: MirrorRules;
  /** If given, only these faults occur. */
  readonly faults?: readonly MirrorFault[];
  /** The application has no replicated directories. */
  readonly noData?: boolean;
  /** The application writes wherever it runs, not only for clients. */
  readonly ownWrites?: boolean;
  /** Many faults of every kind occur at once. */
  readonly storm?: boolean;
  /** If false, only safety is checked. */
  readonly liveness?: boolean;
  /**
   * The application can never run on one of the servers. always: from the beginning, among the faults, and without a
   * maxloop. swap: the service of a whole mirror is swapped to it, with any maxloop, and no operator helps afterwards.
   * engine: like swap, but it is the engine that cannot open there.
   */
  readonly defect?: 'always' | 'swap' | 'engine';
  /** While the faults last, every other attempt to open an engine as primary fails. */
  readonly badMounts?: boolean;
  /**
   * The faults strike a whole mirror, and nobody gives an order afterwards (I7). `withoutArbiter`: the arbiter is lost
   * for good before the first of them.
   */
  readonly unattended?: 'withArbiter' | 'withoutArbiter';
}

/** After these faults, no order is needed. Without the arbiter, they must not take a role away by force. */
const passingFaults: Readonly<Record<'withArbiter' | 'withoutArbiter', readonly MirrorFault[]>> = {
  withArbiter: [
    ...mirrorFaults.filter((kind) => !['swap', 'order', 'failoverOff'].includes(kind)),
    'monitor',
    'cable',
  ],
  withoutArbiter: ['monitor', 'unhealthy', 'hold', 'veto', 'agentKill'],
};

/**
 * With these faults, a copy of a server must change nothing, because they affect neither the arbiter nor its
 * connection to the primary.
 */
export const copyFaults: readonly MirrorFault[] = ['copy', 'pairCut', 'oneWay', 'planeCut', 'swap'];

/** These faults disturb the servers while they replace the arbiter, and let writes to it arrive late. */
export const agreementFaults: readonly MirrorFault[] = [
  ...(['agreement', 'agreement', 'agreement', 'arbiterSlow', 'arbiterCut', 'pairCut'] as const),
  ...(['power', 'bothPower', 'pullAtEffect', 'agentKill', 'persistFail'] as const),
];

/** The mirror must be whole within this time after the last fault. */
export const calmMs = 40_000;

const agentDeadlineMs = 5000;
/** Maximum deviation of each clock. Two clocks differ by at most 1 %, which the grace period allows for. */
const skew = 0.005;

export const calmNetwork: MirrorNetwork = {
  loss: 0,
  duplicate: 0,
  delayMs: 1,
  slow: 0,
  slowMs: 0,
  arbiterSlow: 0,
  arbiterSlowMs: 0,
};

export function mirrorConfig(me: number, pace: MirrorPace = mirrorProfiles.default): MirrorConfig {
  return {
    me,
    peer: 1 - me,
    names: { 0: 'n0', 1: 'n1' },
    hasData: true,
    timing: mirrorTiming(pace),
    defaultPrim: 'alone',
    maxloop: 3,
    loopIntervalMs: 86_400_000,
    mayReboot: false,
    hasHealth: true,
    startMs: 3000,
    healthAction: 'stopstart',
  };
}

export function runMirrorSeed(seed: number, options: MirrorSimOptions = {}): MirrorResult {
  const world = makeWorld(seed, options);
  let rule: string | null = null;
  let text = 'ok';
  try {
    if (options.unattended === undefined) play(world, options);
    else playUnattended(world, options.unattended);
    if (endsWithSwap(options) && !world.checks.isGone()) swapInVain(world, options);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    rule = error.rule;
    text = error.message;
  }
  return {
    seed,
    ok: rule === null,
    rule,
    text: `${text} at ${world.nowMs.toFixed(1)} ms`,
    events: world.events,
    steps: world.steps,
    hash: world.trace.hash,
    virtualMs: world.nowMs,
    acknowledged: world.checks.acknowledgedCount,
    epoch: world.register.newest?.epoch ?? 0,
    trace: world.trace.last(),
  };
}

const endsWithSwap = ({ defect }: MirrorSimOptions): boolean =>
  defect === 'swap' || defect === 'engine';

function makeWorld(seed: number, options: MirrorSimOptions): MirrorWorld {
  const draw = new Chance(seed ^ 0x5bd1e995);
  const hasCopies = options.faults?.includes('copy') === true;
  const network: MirrorNetwork = {
    loss: draw.is(0.3) ? draw.between(0, 0.3) : 0,
    duplicate: draw.is(0.3) ? draw.between(0, 0.3) : 0,
    delayMs: draw.pick([0.3, 1, 1, 5, 40]),
    slow: draw.is(0.4) ? draw.between(0, 0.2) : 0,
    slowMs: draw.pick([20, 120, 800]),
    arbiterSlow: draw.is(0.3) && !hasCopies ? draw.between(0, 0.3) : 0,
    arbiterSlowMs: draw.pick([200, 2000, 8000]),
  };
  const pace = draw.pick([mirrorProfiles.default, mirrorProfiles.default, mirrorProfiles.vm]);
  const isSwapper = draw.is(0.2);
  const hasHealth = draw.is(0.5);
  const maxloop = draw.pick(endsWithSwap(options) ? [0, 1, 100] : [3, 3, 100]);
  const defaultPrim = draw.pick(['alone', 'alone', 'lastprim', 0, 1] as const);
  const setting: MirrorSetting = {
    rules: options.rules ?? mirrorRules,
    timing: { ...pace, agentDeadlineMs },
    config: (me) => ({
      ...mirrorConfig(me, pace),
      hasData: options.noData !== true,
      hasHealth,
      healthAction: isSwapper ? 'swap' : 'stopstart',
      maxloop,
      keepsTrying: options.defect === 'always' || options.unattended !== undefined,
      defaultPrim: typeof defaultPrim === 'number' ? { node: defaultPrim } : defaultPrim,
    }),
    ownWrites: options.ownWrites === true,
    skew: draw.is(0.7) ? skew : 0,
  };
  return new MirrorWorld(seed, setting, network);
}

/** Returns a mirror without faults that has become whole, with server 0 as primary. */
export function wholeMirror(
  seed: number,
  pace: MirrorPace = mirrorProfiles.default,
  rules: MirrorRules = mirrorRules,
): MirrorWorld {
  const setting: MirrorSetting = {
    rules,
    timing: { ...pace, agentDeadlineMs },
    config: (me) => mirrorConfig(me, pace),
    ownWrites: false,
    skew,
  };
  const world = new MirrorWorld(seed, setting, calmNetwork);
  for (const node of world.nodes) {
    node.wanted = true;
    node.powerOn();
  }
  world.after(100, () => world.node(0).order('prim'));
  const whole = world.run(20_000, () => world.checks.unsettled() === null);
  if (!whole) throw new Violation('not whole', world.checks.unsettled() ?? 'late');
  world.run(world.nowMs + 1000 + world.chance.between(0, 500), null);
  world.checks.silentMs = 0;
  return world;
}

/**
 * Starts the mirror for the first time: one server is ordered to become primary, and the other one is just started.
 */
function begin(world: MirrorWorld): void {
  const { chance } = world;
  const first = chance.below(2);
  for (const node of world.nodes) {
    const onMs = chance.between(0, 200);
    world.at(onMs, () => node.powerOn());
    world.at(onMs + chance.between(1, 400), () => {
      node.wanted = true;
      node.order(node.id === first ? 'prim' : chance.pick(['start', 'second']));
    });
  }
}

function play(world: MirrorWorld, options: MirrorSimOptions): void {
  const { chance } = world;
  const storm = options.storm === true;
  const faults = options.faults ?? mirrorFaults.filter(() => storm || chance.is(0.3));
  begin(world);
  if (options.defect === 'always') breakApp(world, 0);
  if (options.badMounts === true) for (const { app } of world.nodes) app.mountFailure = 0.5;
  const early = chance.is(0.15);
  const quietMs = early ? 0 : 2500;
  const endMs = quietMs + 1000 + chance.between(500, 12_000);
  const few = faults.length === 0 ? 0 : 1 + chance.below(8);
  const count = storm ? 10 + chance.below(40) : few;
  for (let n = 0; n < count; n++) {
    const fromMs = chance.between(quietMs, endMs - 100);
    planMirrorFault(world, chance.pick(faults), fromMs, endMs);
  }
  world.run(endMs + 5, null);
  if (options.liveness === false) {
    world.run(endMs + 3000, null);
    return;
  }
  // The only disk that had everything is broken. Its content is lost, and an operator has to decide.
  if (world.checks.isGone()) return;
  calm(world);
  if (options.defect === 'always') return mustServe(world, 1);
  // Messages that were in transit may still arrive, and disturb the mirror once more.
  for (let tries = 3; tries > 0; tries--) {
    const whole = world.run(world.nowMs + calmMs, () => world.checks.unsettled() === null);
    // A swap that was in progress when the disk broke may have taken effect since.
    if (!whole && world.checks.isGone()) return;
    if (!whole) throw new Violation('not whole again', world.checks.unsettled() ?? 'late');
    world.run(world.nowMs + 1300, null);
    if (world.checks.unsettled() === null) return;
  }
  throw new Violation('whole, then not', world.checks.unsettled() ?? 'now and then');
}

/** Checks I7. */
function playUnattended(world: MirrorWorld, kind: keyof typeof passingFaults): void {
  const { chance, checks, network } = world;
  world.network = calmNetwork;
  begin(world);
  world.run(calmMs / 2, null);
  if (kind === 'withArbiter') world.network = network;
  else world.register.down = true;
  const endMs = world.nowMs + chance.between(1500, 20_000);
  for (let count = 1 + chance.below(8); count > 0; count--) {
    const fromMs = chance.between(world.nowMs, endMs - 100);
    planMirrorFault(world, chance.pick(passingFaults[kind]), fromMs, endMs);
  }
  world.run(endMs + 5, null);
  if (checks.isGone()) return;
  endFaults(world);
  world.register.down = kind === 'withoutArbiter';
  world.run(world.nowMs + calmMs, null);
  const before = checks.acknowledgedCount;
  world.run(world.nowMs + 1000, null);
  const isServed = world.nodes.some(({ answers }) => answers) && checks.acknowledgedCount > before;
  if (!isServed && !checks.isGone())
    throw new Violation('not served', checks.unsettled() ?? 'late');
}

function breakApp(world: MirrorWorld, id: number): void {
  const { app, config } = world.node(id);
  app.defect = world.chance.pick(defects.filter((one) => one !== 'mute' || config.hasHealth));
  world.record('fault', `the application of n${id} is broken: ${app.defect}`);
}

function swapInVain(world: MirrorWorld, { defect }: MirrorSimOptions): void {
  // The simulated operator is still looking, and defaultprim may move the service.
  world.run(world.nowMs + calmMs / 2, null);
  const sound = world.register.record?.primary ?? 0;
  if (defect === 'engine') world.node(1 - sound).app.mountFailure = 1;
  else breakApp(world, 1 - sound);
  if (world.chance.is(0.3)) for (const node of world.nodes) node.order('failoverOff');
  world.node(world.chance.below(2)).order('swap');
  mustServe(world, sound);
}

/** Checks I5. The service must also stay there for longer than any pause between two attempts. */
function mustServe(world: MirrorWorld, id: number): void {
  const node = world.node(id);
  world.run(world.nowMs + calmMs, null);
  if (world.checks.isGone()) return;
  const state = (): string => world.checks.unsettled() ?? 'late';
  if (!node.answers) throw new Violation('the sound server does not serve', state());
  if (world.run(world.nowMs + calmMs, () => !node.answers)) {
    throw new Violation('the service leaves the sound server', state());
  }
}

function endFaults(world: MirrorWorld): void {
  world.record('fault', 'all over');
  world.network = calmNetwork;
  world.heal();
  world.register.down = false;
  world.arbiterMs = 1;
  for (const node of world.nodes) {
    node.mend();
    node.app.mountFailure = 0;
    if (node.state.links.down.length > 0) pullCable(node, false, []);
  }
}

/** Ends all faults. An operator starts once whatever was stopped. */
function calm(world: MirrorWorld): void {
  endFaults(world);
  for (const node of world.nodes) {
    world.after(50, () => node.order('failoverOn'));
    startWhenStopped(world, node.id, looksMax);
  }
}

const looksMax = 20;

/** Acts as the operator: runs `start` if the module was stopped, and `prim` if there has never been a primary. */
function startWhenStopped(world: MirrorWorld, id: number, looks: number): void {
  if (looks === 0) return;
  world.after(500, () => {
    const node = world.node(id);
    const { phase, parked } = node.state;
    if (phase === 'stopped' || parked !== null || looks === looksMax) node.order('start');
    const { record } = world.register;
    const first = record === null ? 0 : record.primary;
    // Its first copy was never made, so nothing can be lost.
    const isBlank = world.checks.acknowledgedCount === 0 && world.node(first).copy.state === 'none';
    if (phase === 'waiting' && id === first && isBlank) {
      node.order(record === null ? 'prim' : 'primforce');
    }
    // Its hint says so, if an agreement has been interrupted.
    const { arbiterBad, durable } = node.state;
    const isAbandoned = arbiterBad !== null && (record?.incarnation ?? 0) < durable.incarnation;
    if (phase === 'waiting' && isAbandoned && looks % 10 === 1 + 5 * id) node.order('prim');
    startWhenStopped(world, id, looks - 1);
  });
}
