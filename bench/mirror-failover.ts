/**
 * `mirror-failover [--rounds N] [--profiles A,B] [--faults A,B] [--volume]`:
 * measures how long clients go without an answer when the primary of a mirror loses its power, when its daemon is
 * killed, and during a swap. It compares Holdfast with other products that bear the same stalls, taking turns within
 * one run. docs/reference/benchmarks.md explains what each figure includes.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { mirrorProfiles } from '../src/core/mirror/timing.ts';
import { restOf } from './failover/footprint.ts';
import { keepalived } from './failover/keepalived.ts';
import { pacemaker } from './failover/pacemaker.ts';
import { peerFacts } from './failover/peers.ts';
import { ucarp } from './failover/ucarp.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { DaemonPair } from './takeover/daemon.ts';
import { type Round, triggers } from './takeover/figures.ts';
import { clusterTimings, HoldfastPair, type Profile } from './takeover/holdfast.ts';
import { type Contestant, roundOf } from './takeover/rig.ts';
import {
  type Cost,
  costTableOf,
  plotsOf,
  type Row,
  tablesOf,
  targetsOf,
  withVolume,
} from './takeover/tables.ts';

const profiles = ['default', 'fast'] as const satisfies readonly Profile[];
/** How long the servers calm down after the last round, and how long they are then watched. */
const restMs = 10_000;

/**
 * Returns the longest keepalived interval that bears no longer a stall of the primary than the
 * mirror does. A stall may begin just before a heartbeat is due. The mirror therefore bears one
 * pulse less than the silence after which it claims, and keepalived two of its three intervals (RFC
 * 5798, section 6.1). VRRPv3 only supports intervals of whole hundredths of a second.
 */
function advertOf(profile: Profile): number {
  const stallMs = mirrorProfiles[profile].claimMs - clusterTimings[profile].heartbeatMs;
  return 10 * Math.floor(stallMs / 20);
}

/**
 * Compares all products at the same tolerance of stalls. Each of them has one fault in turn, so that all
 * are measured under the same load.
 */
async function contest(
  run: Run,
  profile: Profile,
  rounds: number,
): Promise<{ readonly rows: readonly Row[]; readonly costs: readonly Cost[] }> {
  const faults = run.some('faults', triggers);
  const advertMs = advertOf(profile);
  // ucarp has only one setting, so it is measured once.
  const others = [
    ...(profile === 'default' ? [ucarp()] : []),
    pacemaker(mirrorProfiles[profile].claimMs),
  ];
  const peers = [keepalived(advertMs), ...(run.withPeers ? others : [])];
  const contestants: readonly (readonly [string, () => Promise<Contestant>])[] = [
    [`Holdfast ${profile}`, () => HoldfastPair.up(profile)],
    ...peers.map((peer) => [peer.title, () => DaemonPair.up(peer)] as const),
    ...(run.has('volume')
      ? [
          [
            `Holdfast ${profile}${withVolume}`,
            () => HoldfastPair.up(profile, undefined, true),
          ] as const,
        ]
      : []),
  ];
  const sides: { title: string; contestant: Contestant; found: Round[] }[] = [];
  const ends = [];
  for (const [title, up] of contestants) {
    run.say(`${title}: building the lab`);
    const contestant = await up();
    ends.push(run.atEnd(() => contestant.lab.down()));
    sides.push({ title, contestant, found: [] });
  }
  for (let number = 1; number <= rounds; number++) {
    for (const trigger of faults) {
      const failed: (() => Promise<void>)[] = [];
      for (const { title, contestant, found } of sides) {
        const round = await roundOf(contestant, trigger);
        found.push(round);
        failed.push(() => contestant.restore(contestant.lab.host(round.victim), trigger));
        const what = `${title}: ${trigger} of ${round.victim}: ${round.gapMs.toFixed(1)} ms`;
        run.say(what, number, rounds);
      }
      // Restores all of them together after the last measurement, because starting takes processor
      // time.
      await Promise.all(failed.map((restore) => restore()));
    }
  }
  run.say('at rest');
  await delay(restMs);
  // Only Holdfast and keepalived are watched. Each lab begins with its two servers.
  const costs = await Promise.all(
    sides.slice(0, 2).map(async ({ title, contestant }) => ({
      title,
      ...(await restOf(contestant.lab.hosts.slice(0, 2), restMs)),
    })),
  );
  for (const end of ends) await end();
  const rows = faults.flatMap((trigger) =>
    sides.map(({ title, found }) => ({
      title,
      profile,
      trigger,
      rounds: found.filter((round) => round.trigger === trigger),
    })),
  );
  return { rows, costs };
}

export const bench: Bench = {
  name: 'mirror-failover',
  needsRoot: true,
  options: {
    rounds: { type: 'string' },
    profiles: { type: 'string' },
    faults: { type: 'string' },
    volume: { type: 'boolean' },
  },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 3 : 20, 1, 1000);
    const rows: Row[] = [];
    const costs: Cost[] = [];
    for (const profile of run.some('profiles', profiles)) {
      const found = await contest(run, profile, rounds);
      rows.push(...found.rows);
      costs.push(...found.costs);
    }
    return {
      title: `how long clients wait while the primary changes; ${rounds} rounds each`,
      tables: [...tablesOf(rows), costTableOf(costs)],
      targets: targetsOf(rows),
      plots: plotsOf(rows),
      facts: {
        ...peerFacts(run),
        order: 'no seed: faults and contestants in turn; no warm-up: all rounds count',
      },
    };
  },
};
