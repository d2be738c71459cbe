/** Faults of a simulated mirror, drawn from the seed. Each seed has its own mixture, and every fault ends. */
import type { MirrorVerb } from '../core/mirror/machine.ts';
import { allLinked } from '../core/mirror/messages.ts';
import type { MirrorNode } from './mirror-node.ts';
import { arbiter, type MirrorWorld, type Plane, planes } from './mirror-world.ts';

export const mirrorFaults = [
  'pairCut',
  'oneWay',
  'planeCut',
  'arbiterCut',
  'isolate',
  'arbiterDown',
  'arbiterSlow',
  'power',
  'bothPower',
  'keeperKill',
  'keeperPause',
  'agentKill',
  'agentPause',
  'freeze',
  'enginePause',
  'engineLoss',
  'diskSlow',
  'diskFail',
  'persistFail',
  'scriptFail',
  'unhealthy',
  'veto',
  'hold',
  'swap',
  'order',
  'failoverOff',
  'pullAtEffect',
] as const;
/**
 * Faults that occur only on request. wipe: the arbiter comes back empty, as a restored one must. An operator may
 * then be needed. restore: the arbiter comes back with a backup and does not say so. Nobody can notice that while
 * the server that knows more is away. move: a new arbiter takes its place, and one server learns of it before the
 * other. copy: a copy of a server is switched on. Nothing can be guaranteed if the original stands still, or cannot
 * reach the arbiter, for longer than the copy waits. It is therefore combined with faults of the network between
 * the two servers. guestPause: a server freezes together with its clock, so that its lease can outlive a takeover.
 * cable: a server loses its link to the clients, and with it whatever else uses that cable. monitor: a check fails
 * once, and asks for an action. agreement: the arbiter is away, and an operator stops a server or makes one primary.
 */
export type MirrorFault =
  | (typeof mirrorFaults)[number]
  | 'wipe'
  | 'restore'
  | 'move'
  | 'copy'
  | 'cable'
  | 'monitor'
  | 'agreement'
  | 'guestPause';

/** Plans one fault, which begins at fromMs and is over by untilMs. */
export function planMirrorFault(
  world: MirrorWorld,
  kind: MirrorFault,
  fromMs: number,
  untilMs: number,
): void {
  const { chance } = world;
  const id = chance.below(2);
  const node = world.node(id);
  // Most faults are short compared with the timeouts, about as long, or much longer.
  const lengthMs = chance.pick([50, 400, 1500, 4000, 10000]) * (0.5 + chance.unit());
  const endMs = Math.min(fromMs + lengthMs, untilMs);
  const pair = (what: string, set: (on: boolean) => void): void => {
    world.at(fromMs, () => {
      world.record('fault', `${kind} ${what}`);
      set(true);
    });
    world.at(endMs, () => {
      world.record('fault', `${kind} ${what} ends`);
      set(false);
    });
  };
  const once = (what: string, act: () => void): void =>
    world.at(fromMs, () => {
      world.record('fault', `${kind} ${what}`);
      act();
    });
  switch (kind) {
    case 'pairCut':
      return pair('', (on) => cutAll(world, id, 1 - id, on, true));
    case 'oneWay':
      return pair(`n${id}->`, (on) => cutAll(world, id, 1 - id, on, false));
    case 'planeCut': {
      const plane: Plane = chance.pick(['beat', 'talk', 'stream']);
      const both = chance.is(0.5);
      return pair(`${plane} n${id}->${both ? ' both ways' : ''}`, (on) => {
        world.cut(plane, id, 1 - id, on);
        if (both) world.cut(plane, 1 - id, id, on);
      });
    }
    case 'arbiterCut': {
      const [there, back] = chance.pick([
        [true, true],
        [true, false],
        [false, true],
      ] as const);
      return pair(`n${id}`, (on) => {
        if (there) world.cut('arbiter', id, arbiter, on);
        if (back) world.cut('arbiter', arbiter, id, on);
      });
    }
    case 'isolate':
      return pair(`n${id}`, (on) => {
        cutAll(world, id, 1 - id, on, true);
        world.cut('arbiter', id, arbiter, on);
        world.cut('arbiter', arbiter, id, on);
      });
    case 'cable': {
      const carries = planes.filter(() => chance.is(0.4));
      return pair(`n${id} ${carries.join()}`, (on) => pullCable(node, on, carries));
    }
    case 'arbiterDown':
      return pair('', (on) => (world.register.down = on));
    case 'agreement': {
      const verbs: MirrorVerb[] = [chance.pick(['stop', 'stopstart']), 'prim', 'prim'];
      let atMs = fromMs;
      for (const verb of verbs) {
        const ordered = world.node(chance.below(2));
        atMs += chance.pick([50, 1200, 3000]) * chance.unit();
        if (atMs < untilMs) world.at(atMs, () => ordered.order(verb));
      }
      const backMs = Math.min(atMs + lengthMs, untilMs);
      world.at(backMs, () => (world.register.down = false));
      // The new primary may be lost before it has replaced the register.
      if (chance.is(0.5) && backMs < untilMs) planMirrorFault(world, 'power', backMs, untilMs);
      return once('', () => (world.register.down = true));
    }
    case 'arbiterSlow': {
      const ms = chance.pick([200, 900, 3000]);
      return pair(`${ms} ms`, (on) => (world.arbiterMs = on ? ms : 1));
    }
    case 'wipe':
      return once('', () => (world.register.record = null));
    case 'move':
      return pair(`n${id}`, (on) => (on ? world.moveArbiter(id) : world.followArbiter(1 - id)));
    case 'restore':
      return once('', () => restore(world));
    case 'copy':
      return once(`n${id}`, () => world.copyServer(id));
    default:
      return planOnNode(world, kind, node, { pair, once, endMs });
  }
}

/** Pulls the cable between a server and the clients, or plugs it in again. `carries` is what else it is used for. */
export function pullCable(node: MirrorNode, on: boolean, carries: readonly Plane[]): void {
  const { world, id } = node;
  for (const plane of carries) {
    const other = plane === 'arbiter' ? arbiter : 1 - id;
    world.cut(plane, id, other, on);
    world.cut(plane, other, id, on);
  }
  const pulled = { ...allLinked, down: ['eth0'], cutsStream: carries.includes('stream') };
  node.take({ kind: 'links', links: on ? pulled : allLinked });
}

/** A disk whose writes take longer than this is reported as stalled. */
const stallMs = 1000;

/** Makes each write take up to `ms` from now on. */
export function slowDisk(node: MirrorNode, ms: number): void {
  const why = ms > stallMs ? 'its disk has not completed any request for 1 s' : null;
  const isNews = why !== null || node.diskSlowMs > stallMs;
  node.diskSlowMs = ms;
  if (isNews) node.take({ kind: 'stall', why });
}

/** Pauses or resumes a virtual machine. Its hypervisor either keeps the packets that arrive meanwhile, or drops them. */
export function pauseGuest(node: MirrorNode, on: boolean, drops: boolean): void {
  if (drops) cutAll(node.world, 1 - node.id, node.id, on, false);
  node.freeze(on, true);
}

interface Plan {
  readonly pair: (what: string, set: (on: boolean) => void) => void;
  readonly once: (what: string, act: () => void) => void;
  readonly endMs: number;
}

function planOnNode(
  world: MirrorWorld,
  kind: MirrorFault,
  node: MirrorNode,
  { pair, once, endMs }: Plan,
): void {
  const { chance } = world;
  const name = `n${node.id}`;
  switch (kind) {
    case 'power':
      return pair(name, (on) => (on ? node.powerOff() : node.powerOn()));
    case 'bothPower': {
      const lateMs = chance.pick([0, 5, 2000]) * chance.unit();
      return pair('', (on) => {
        for (const one of world.nodes) {
          const act = (): void => (on ? one.powerOff() : one.powerOn());
          world.after(one === node ? 0 : lateMs, act);
        }
      });
    }
    case 'pullAtEffect':
      // The power fails between two effects of one step, or while something is being written.
      return once(name, () => {
        node.pullAfter = 1 + chance.below(30);
        world.at(endMs, () => {
          node.pullAfter = 0;
          node.powerOn();
        });
      });
    case 'keeperKill':
    case 'agentKill': {
      const downMs = chance.pick([5, 300, 3000]) * chance.unit();
      return once(name, () => {
        if (kind === 'keeperKill') node.killKeeper();
        else node.killAgent();
        world.after(downMs, () => {
          node.startKeeper();
          node.startAgent();
        });
      });
    }
    case 'keeperPause':
      return pair(name, (on) => node.pause(node.beats, on));
    case 'agentPause':
      return pair(name, (on) => node.pause(node.agent, on));
    case 'enginePause':
      return pair(name, (on) => node.pause(node.engines, on));
    case 'freeze':
      return pair(name, (on) => node.freeze(on));
    case 'guestPause': {
      const drops = chance.is(0.5);
      return pair(name, (on) => pauseGuest(node, on, drops));
    }
    case 'engineLoss':
      return once(name, () => node.loseEngine());
    case 'diskSlow': {
      const ms = chance.pick([20, 300, 2000]);
      return pair(`${name} ${ms} ms`, (on) => slowDisk(node, on ? ms : 0));
    }
    case 'diskFail':
      return once(name, () => failDisk(world, node));
    case 'persistFail':
      return pair(name, (on) => (node.persistFails = on));
    case 'scriptFail':
      return pair(name, (on) => (node.app.scriptFails = on));
    case 'unhealthy':
      return pair(name, (on) => {
        node.app.healthy = !on;
        node.tellHealth(50);
      });
    default:
      return planWish(world, kind, node, { pair, once, endMs });
  }
}

/** Plans an action of an operator or a checker. */
function planWish(
  world: MirrorWorld,
  kind: MirrorFault,
  node: MirrorNode,
  { pair, once }: Plan,
): void {
  const { chance } = world;
  const name = `n${node.id}`;
  switch (kind) {
    case 'veto':
      return pair(name, (on) =>
        node.take({ kind: 'veto', why: on ? 'the router is silent' : null }),
      );
    case 'hold':
      return pair(name, (on) => node.take({ kind: 'hold', why: on ? 'a checker waits' : null }));
    case 'swap': {
      const verb = chance.is(0.8) ? 'swap' : 'swapNosync';
      return once(`${name} ${verb}`, () => node.order(verb, chance.is(0.2) ? 'a rule' : null));
    }
    case 'monitor': {
      const verb = chance.pick(['restart', 'restart', 'stopstart', 'swap'] as const);
      return once(`${name} ${verb}`, () => node.order(verb, 'a check'));
    }
    case 'order': {
      const verb: MirrorVerb = chance.pick([
        'stop',
        'forcestop',
        'stopstart',
        'restart',
        'start',
        'prim',
        'second',
      ]);
      return once(`${name} ${verb}`, () => node.order(verb));
    }
    case 'failoverOff':
      return pair(name, (on) => node.order(on ? 'failoverOff' : 'failoverOn'));
    default:
      throw new Error(`no such fault ${kind}`);
  }
}

function cutAll(world: MirrorWorld, from: number, to: number, on: boolean, both: boolean): void {
  for (const plane of planes) {
    world.cut(plane, from, to, on);
    if (both) world.cut(plane, to, from, on);
  }
}

/** Breaks a disk, but only if another disk in sync survives. Otherwise nothing could be guaranteed. */
function failDisk(world: MirrorWorld, node: MirrorNode): void {
  const { newest } = world;
  const other = world.node(1 - node.id);
  const otherCounts = newest !== null && newest.inSync.includes(other.id);
  if (!otherCounts || other.copy.state !== 'inSync' || other.lostDisk) return;
  node.engineRuns(() => node.engine.fail());
}

/** Brings the arbiter back with a backup. */
function restore(world: MirrorWorld): void {
  const { register } = world;
  const older = register.past[world.chance.below(register.past.length)];
  if (older !== undefined) register.record = older;
}
