/** Faults drawn from the seed. Each seed has its own mixture of faults (swarm testing), and every fault ends. */
import type { Chance } from './kit.ts';
import type { SimNode } from './node.ts';
import type { World } from './world.ts';

export type FaultKind =
  | 'oneWay'
  | 'pairCut'
  | 'partition'
  | 'deaf'
  | 'crash'
  | 'keeperKill'
  | 'keeperPause'
  | 'agentKill'
  | 'agentPause'
  | 'freeze'
  | 'drain'
  | 'power'
  | 'ready'
  | 'restartModule'
  | 'beatsBlocked'
  | 'removed'
  | 'hearsNobody';

export const faultKinds: readonly FaultKind[] = [
  'oneWay',
  'pairCut',
  'partition',
  'deaf',
  'crash',
  'keeperKill',
  'keeperPause',
  'agentKill',
  'agentPause',
  'freeze',
  'drain',
  'power',
  'ready',
  'restartModule',
];

/**
 * Faults that were added later. They are drawn separately, so that seeds without them stay the same. beatsBlocked:
 * only heartbeats are lost, and the channel between the agents stays open. removed: the other servers' cluster.xml
 * no longer contains a server, which does not know that. hearsNobody: a server's firewall drops incoming
 * heartbeats, but all others hear it. This one is drawn separately again (run.ts).
 */
export const addedKinds: readonly FaultKind[] = ['beatsBlocked', 'removed'];

/** Plans one fault, which begins at fromMs and is over by untilMs. */
export function planFault(
  world: World,
  kind: FaultKind,
  fromMs: number,
  untilMs: number,
  chance: Chance = world.chance,
): void {
  const count = world.nodes.length;
  const id = chance.below(count);
  const other = (id + 1 + chance.below(count - 1)) % count;
  const node = world.node(id);
  const endMs = chance.between(fromMs, untilMs);
  const pair = (what: string, begin: () => void, end: () => void): void => {
    world.do(fromMs, `${kind} ${what}`, begin);
    world.do(endMs, `${kind} ${what} ends`, end);
  };
  switch (kind) {
    case 'oneWay':
      pair(
        `${id}->${other}`,
        () => world.setCut(id, other, true),
        () => world.setCut(id, other, false),
      );
      return;
    case 'pairCut':
      pair(
        `${id}-${other}`,
        () => cutPair(world, id, other, true),
        () => cutPair(world, id, other, false),
      );
      return;
    case 'deaf': {
      const set = (on: boolean) => () => cutInto(world, id, on);
      pair(`${id}`, set(true), set(false));
      return;
    }
    case 'partition':
      planPartition(world, fromMs, endMs);
      return;
    case 'crash':
      pair(
        `n${id}`,
        () => node.up && node.powerOff(),
        () => !node.up && node.powerOn(),
      );
      return;
    case 'keeperKill':
      world.do(fromMs, `keeperKill n${id}`, () => {
        node.stopAgent();
        node.stopKeeper();
        node.upset++;
      });
      world.do(fromMs + chance.between(1, 400), `keeper n${id} starts`, () => {
        if (!node.up || node.frozen || node.keeper !== null) return;
        node.startKeeper();
        node.startAgent();
      });
      return;
    case 'keeperPause':
      pair(
        `n${id}`,
        () => (node.keeperPaused = true),
        () => node.resumeKeeper(),
      );
      return;
    case 'agentKill':
      world.do(fromMs, `agentKill n${id}`, () => node.stopAgent());
      world.do(fromMs + chance.between(20, 600), `agent n${id} starts`, () => {
        if (node.up && !node.frozen) node.startAgent();
      });
      return;
    case 'agentPause':
      pair(
        `n${id}`,
        () => node.pauseAgent(),
        () => node.resumeAgent(),
      );
      return;
    case 'freeze':
      pair(
        `n${id}`,
        () => freeze(world, id, true),
        () => freeze(world, id, false),
      );
      return;
    case 'beatsBlocked': {
      const ways = drawBlocked(chance, count);
      const set = (on: boolean) => () => {
        for (const [from, to] of ways) world.setBlocked(from, to, on);
      };
      pair(ways.map((way) => way.join('->')).join(' '), set(true), set(false));
      return;
    }
    case 'hearsNobody': {
      const set = (on: boolean) => () => setDeaf(world, id, on);
      pair(`n${id}`, set(true), set(false));
      return;
    }
    case 'removed':
      planRemoval(world, id, other, fromMs, endMs);
      return;
    default:
      planWish(world, kind, id, fromMs, endMs);
  }
}

/**
 * Only one server is removed at a time. It calls the others every 100 ms, and once more when it is back in the
 * file.
 */
function planRemoval(
  world: World,
  id: number,
  writer: number,
  fromMs: number,
  endMs: number,
): void {
  let isMine = false;
  world.do(fromMs, `removed n${id} by n${writer}`, () => {
    isMine = world.removed === null;
    if (isMine) world.setRemoved(id, writer, true);
  });
  for (let at = fromMs + 20; at < endMs; at += 100) {
    world.do(at, `n${id} calls`, () => isMine && world.call(id));
  }
  world.do(endMs, `removed n${id} ends`, () => isMine && world.setRemoved(id, writer, false));
  world.do(endMs + 300, `n${id} calls`, () => isMine && world.call(id));
}

/**
 * Chooses whose heartbeats are blocked: those of one pair, in one or both directions, those of a server whose
 * address has changed, or all.
 */
export function drawBlocked(chance: Chance, count: number): (readonly [number, number])[] {
  const id = chance.below(count);
  const other = (id + 1 + chance.below(count - 1)) % count;
  const kind = chance.pick(['one way', 'pair', 'server', 'all'] as const);
  const ways: (readonly [number, number])[] = [];
  for (let from = 0; from < count; from++) {
    for (let to = 0; to < count; to++) {
      if (from === to) continue;
      const isPair = [from, to].every((node) => node === id || node === other);
      const isMeant =
        kind === 'one way'
          ? from === id && to === other
          : kind === 'pair'
            ? isPair
            : kind === 'all' || from === id || to === id;
      if (isMeant) ways.push([from, to]);
    }
  }
  return ways;
}

/** Drops all heartbeats to this server. Its own still arrive, and so do all messages between agents. */
export function setDeaf(world: World, id: number, on: boolean): void {
  for (const { id: from } of world.nodes) if (from !== id) world.setBlocked(from, id, on);
}

/** Drops everything that other servers send to this one. */
function cutInto(world: World, id: number, on: boolean): void {
  for (const { id: from } of world.nodes) if (from !== id) world.setCut(from, id, on);
}

function cutPair(world: World, a: number, b: number, on: boolean): void {
  world.setCut(a, b, on);
  world.setCut(b, a, on);
}

function planPartition(world: World, fromMs: number, endMs: number): void {
  const count = world.nodes.length;
  const mask = 1 + world.chance.below(2 ** count - 2);
  const inside = (node: number): boolean => ((mask >> node) & 1) === 1;
  const set = (on: boolean) => () => {
    for (let a = 0; a < count; a++) {
      const bit = inside(a) ? 1 : 0;
      // Partitions may overlap. A node's side is the combination of its sides in all of them.
      world.side[a] = (world.side[a] ?? 0) + (on ? bit : -bit) * 2 ** (mask % 7) * 1;
      for (let b = 0; b < a; b++) if (inside(a) !== inside(b)) cutPair(world, a, b, on);
    }
    if (!on) world.filterChanged();
  };
  world.do(fromMs, `partition ${mask.toString(2)}`, set(true));
  world.do(endMs, `partition ${mask.toString(2)} heals`, set(false));
}

function setGate(node: SimNode, on: boolean): void {
  node.gate = on;
  node.gateShutMs = node.world.nowMs;
  node.take({ kind: 'ready', nowMs: node.nowMs, on });
}

/**
 * Stops the leader's heartbeat thread just before a frozen server wakes up. Chance seldom draws this. The leader
 * then closes, so that it gives its buckets away without a handover.
 */
export function planStandstill(world: World): void {
  const leader = world.node(0);
  const last = world.nodes.length - 1;
  world.do(1200, `freeze n${last}`, () => freeze(world, last, true));
  world.do(1700, 'keeperPause n0', () => (leader.keeperPaused = true));
  world.do(1705, `freeze n${last} ends`, () => freeze(world, last, false));
  world.do(2250, 'not ready n0', () => setGate(leader, false));
  world.do(2600, 'keeperPause n0 ends', () => leader.resumeKeeper());
}

/**
 * Loses one server, and adds further faults at the moment of the first vote. The heirs serve for only a few
 * milliseconds before the next view, and chance seldom hits those.
 */
export function planStandby(world: World): void {
  const { chance } = world;
  const untilMs = 2000;
  const loss = chance.pick([
    'crash',
    'crash',
    'freeze',
    'keeperPause',
    'partition',
    'beatsBlocked',
  ] as const);
  planFault(world, loss, chance.between(1200, 1400), untilMs);
  const kinds = [
    ...faultKinds,
    'agentPause',
    'agentPause',
    'power',
    'power',
    'beatsBlocked',
  ] as const;
  strikeWhen(
    world,
    () => world.nodes.some(({ filter }) => filter.standbyKey !== ''),
    kinds,
    untilMs,
  );
}

/** Plans up to four faults for the first moment between 1200 and 1700 ms at which `isTime` is true. */
function strikeWhen(
  world: World,
  isTime: () => boolean,
  kinds: readonly FaultKind[],
  untilMs: number,
): void {
  const { chance } = world;
  const watch = (): void => {
    if (!isTime()) {
      if (world.nowMs < 1700) world.do(world.nowMs + 0.25, '', watch);
      return;
    }
    for (let left = 1 + chance.below(4); left > 0; left--) {
      planFault(world, chance.pick(kinds), world.nowMs + chance.pick([0, 0, 1, 5, 50]), untilMs);
    }
  };
  world.do(1200, '', watch);
}

/** Moves buckets as planned, and adds faults while they are being handed over, which takes only milliseconds. */
export function planHandover(world: World): void {
  const { chance } = world;
  const untilMs = 2600;
  planFault(world, chance.pick(['drain', 'power']), chance.between(1200, 1400), untilMs);
  const isRelayed = chance.is(0.7);
  const isTime = () => world.nodes.some(({ state }) => state.view?.moves?.relayed === isRelayed);
  strikeWhen(world, isTime, [...faultKinds, 'agentPause', 'agentKill', 'drain', 'power'], untilMs);
}

/**
 * Makes one server deaf and cuts a second one off from it, so that only a third one can know that both serve. Further
 * faults strike early enough for that knowledge to count. Chance seldom draws all this at once.
 */
export function planHearsay(world: World): void {
  const { chance } = world;
  const count = world.nodes.length;
  const id = chance.below(count);
  const other = (id + 1 + chance.below(count - 1)) % count;
  const deafen = chance.pick([setDeaf, cutInto]);
  const untilMs = 2690;
  world.do(chance.between(800, 1200), `pairCut ${id}-${other}`, () =>
    cutPair(world, id, other, true),
  );
  world.do(chance.between(800, 1200), `${deafen === setDeaf ? 'hearsNobody' : 'deaf'} n${id}`, () =>
    deafen(world, id, true),
  );
  world.do(untilMs, 'both end', () => {
    cutPair(world, id, other, false);
    deafen(world, id, false);
  });
  for (let left = 1 + chance.below(2); left > 0; left--) {
    planFault(
      world,
      chance.pick(faultKinds),
      chance.between(700, 1300),
      chance.pick([1650, untilMs]),
    );
  }
}

function freeze(world: World, id: number, on: boolean): void {
  const node = world.node(id);
  if (!node.up) {
    node.frozen = false;
    return;
  }
  if (on) {
    node.frozen = true;
    node.keeperPaused = true;
    node.pauseAgent();
    return;
  }
  node.frozen = false;
  // The threads of a server that wakes up run in any order.
  const agentFirst = world.chance.is(0.5);
  if (agentFirst) node.resumeAgent();
  node.resumeKeeper();
  if (!agentFirst) node.resumeAgent();
  if (node.keeper === null) node.startKeeper();
  node.startAgent();
  world.filterChanged();
}

/** Plans an action of an operator or of the application. */
function planWish(world: World, kind: FaultKind, id: number, fromMs: number, endMs: number): void {
  const { chance } = world;
  const node = world.node(id);
  const groups = node.config.groups.length;
  switch (kind) {
    case 'drain':
      world.do(fromMs, `drain n${id}`, () =>
        node.take({ kind: 'drain', nowMs: node.nowMs, on: true }),
      );
      world.do(endMs, `undrain n${id}`, () =>
        node.take({ kind: 'drain', nowMs: node.nowMs, on: false }),
      );
      return;
    case 'power': {
      const power = drawPower(chance);
      const group = chance.is(0.5) ? null : chance.below(groups);
      world.do(fromMs, `power n${id} ${group} = ${power}`, () =>
        node.take({ kind: 'power', nowMs: node.nowMs, group, power }),
      );
      return;
    }
    case 'ready': {
      const set = (on: boolean) => () => setGate(node, on);
      world.do(fromMs, `not ready n${id}`, set(false));
      world.do(endMs, `ready n${id}`, set(true));
      return;
    }
    case 'restartModule':
      world.do(fromMs, `stop n${id}`, () => {
        node.upset++;
        node.take({ kind: 'stop', nowMs: node.nowMs });
      });
      world.do(Math.max(endMs, fromMs + 50), `start n${id}`, () => {
        // A server that was taken out refuses the order (HF-AGENT-016).
        if (!node.agentUp || node.isOut) return;
        node.flows = [];
        node.when(() => node.startModule(null));
      });
      return;
    default:
  }
}

function drawPower(chance: Chance): number {
  return chance.pick([0, 1, 1, 2, 3, 7, 64, 64 * 64, 2 ** 24]);
}
