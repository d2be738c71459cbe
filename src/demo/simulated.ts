/**
 * The story of the demo in the simulator, for a process that may not build a lab. The simulator checks its safety rules
 * after every event, and throws a Violation if one is broken.
 */
import { farmRules } from '../core/farm/rules.ts';
import { bucketCount, tableFlag } from '../core/farm/types.ts';
import { shownOf } from '../core/mirror/status.ts';
import { mirrorProfiles } from '../core/mirror/timing.ts';
import { mirrorRules } from '../core/mirror/machine.ts';
import { Violation } from '../sim/kit.ts';
import { wholeMirror } from '../sim/mirror-run.ts';
import type { SimNode } from '../sim/node.ts';
import { calmFarm, startClients } from '../sim/run.ts';
import { mark, say, type Verdict } from './report.ts';

const seed = 1;
/** How long each phase lasts, in simulated time. */
const phaseMs = 10_000;

/** Every line has the label, so that none can be quoted as a measurement. */
const tell = (text: string): void => say(`[simulation] ${text}`);
const nameOf = ({ id }: { readonly id: number }): string => `s${id + 1}`;

/** Plays both parts. Returns whether all promises were kept. Tests pass rules with planted bugs. */
export function showSimulation(farm = farmRules, mirror = mirrorRules): boolean {
  tell("Holdfast's real state machines decide. Servers, network, disks, applications and time");
  tell('are simulated, so the figures below are not measurements.');
  const kept = [() => playFarm(farm), () => playMirror(mirror)].map((play) => {
    say('');
    const verdicts = judge(play);
    for (const { isGood, text } of verdicts) tell(`${mark(isGood)} ${text}`);
    return verdicts.every(({ isGood }) => isGood);
  });
  return !kept.includes(false);
}

/** `play` returns the promises that were checked while it ran. */
function judge(play: () => readonly string[]): readonly Verdict[] {
  try {
    return play().map((text) => ({ isGood: true, text }));
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return [{ isGood: false, text: error.message }];
  }
}

/** Returns the fraction of all clients that a server's filter accepts. */
function shareOf(node: SimNode): number {
  if (!node.leaseLive) return 0;
  const flags = Array.from({ length: bucketCount }, (_, bucket) => node.flagsOf(0, bucket));
  return flags.filter((each) => (each & tableFlag.own) !== 0).length / bucketCount;
}

function playFarm(rules: typeof farmRules): readonly string[] {
  tell('a farm of three servers, with clients that keep connecting');
  const world = calmFarm(3, seed, rules);
  const [s1, s2, s3] = [world.node(0), world.node(1), world.node(2)];
  const phase = (name: string, members: readonly SimNode[], act: () => void): void => {
    world.do(world.nowMs, name, act);
    let gapMs = 0;
    for (let ms = 0; ms < phaseMs; ms++) {
      world.run(world.nowMs + 1, null);
      if (world.checks.unanswered() !== null) gapMs++;
    }
    const shares = members.map((node) => `${nameOf(node)} ${(100 * shareOf(node)).toFixed(1)} %`);
    tell(`${name.padEnd(20)} clients: ${shares.join(', ')}; some had no server for ${gapMs} ms`);
    const isEven = members.every((node) => Math.abs(shareOf(node) * members.length - 1) < 0.01);
    const wrong = isEven ? world.checks.unanswered() : 'the shares are not equal';
    if (wrong !== null) throw new Violation('not served', wrong);
  };
  s1.powerOn();
  s2.powerOn();
  world.run(phaseMs, null);
  startClients(world);
  phase('two servers', [s1, s2], () => {});
  phase('s3 joins', [s1, s2, s3], () => s3.powerOn());
  phase('s2 leaves', [s1, s3], () => s2.take({ kind: 'stop', nowMs: s2.nowMs }));
  phase('s2 returns', [s1, s2, s3], () => s2.startModule(null));
  phase('power of s3 pulled', [s1, s2], () => s3.powerOff());
  return [
    'after each change, the servers shared all clients equally',
    'no member reset a connection of another one',
    'no client belonged to two servers at once',
  ];
}

function playMirror(rules: typeof mirrorRules): readonly string[] {
  tell('a mirror of two servers that decide by a witness, with a client that keeps writing');
  const world = wholeMirror(seed, mirrorProfiles.default, rules);
  const { checks, nodes } = world;
  const [s1, s2] = nodes;
  const phase = (name: string, wanted: string, act: () => void): void => {
    const before = checks.acknowledgedCount;
    checks.silentMs = 0;
    act();
    world.run(world.nowMs + phaseMs, null);
    const writes = checks.acknowledgedCount - before;
    const states = nodes
      .map((node) => `${nameOf(node)} ${node.up ? shownOf(node.state).state : 'off'}`)
      .join(', ');
    // Without a change of the primary, `silentMs` is only the time between two events.
    const isSilent = checks.silentMs > world.setting.timing.heartbeatMs;
    const gap = isSilent ? `; the virtual IP was silent for ${Math.round(checks.silentMs)} ms` : '';
    tell(`${name.padEnd(20)} ${states}; ${writes} writes acknowledged${gap}`);
    if (states !== wanted || writes === 0) {
      throw new Violation('not served', `expected ${wanted}, and acknowledged writes`);
    }
  };
  phase('a client commits', 's1 PRIM, s2 SECOND', () => {});
  phase('power of s1 pulled', 's1 off, s2 ALONE', () => s1.powerOff());
  phase('s1 returns', 's1 SECOND, s2 PRIM', () => s1.powerOn());
  phase('swap back to s1', 's1 PRIM, s2 SECOND', () => s2.order('swap'));
  return [
    `none of ${checks.acknowledgedCount} acknowledged writes was lost`,
    'two servers never answered for the virtual IP at once',
    's1 came back, caught up, and is primary again',
  ];
}
