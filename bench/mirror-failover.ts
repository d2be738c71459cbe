/**
 * `mirror-failover [--rounds N] [--profiles A,B]`: measures how long clients go without an answer
 * when the primary of a mirror loses its power, when its daemon is killed, and during a swap. It
 * compares Holdfast with other products that bear the same stalls, taking turns within one
 * run. docs/reference/benchmarks.md explains what each figure includes.
 */
import { mirrorProfiles } from '../src/core/mirror/timing.ts';
import { keepalived } from './failover/keepalived.ts';
import { pacemaker } from './failover/pacemaker.ts';
import { peerFacts } from './failover/peers.ts';
import { ucarp } from './failover/ucarp.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { DaemonPair } from './takeover/daemon.ts';
import { type Round, triggers } from './takeover/figures.ts';
import { clusterTimings, HoldfastPair, type Profile } from './takeover/holdfast.ts';
import { type Contestant, roundOf } from './takeover/rig.ts';
import { plotsOf, type Row, tablesOf, targetsOf } from './takeover/tables.ts';

const profiles = ['default', 'fast'] as const satisfies readonly Profile[];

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
async function contest(run: Run, profile: Profile, rounds: number): Promise<readonly Row[]> {
  const advertMs = advertOf(profile);
  const others = [ucarp(), pacemaker(mirrorProfiles[profile].claimMs)];
  const peers = [keepalived(advertMs), ...(run.withPeers ? others : [])];
  const contestants: readonly (readonly [string, () => Promise<Contestant>])[] = [
    [`Holdfast ${profile}`, () => HoldfastPair.up(profile)],
    ...peers.map((peer) => [peer.title, () => DaemonPair.up(peer)] as const),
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
    for (const trigger of triggers) {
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
  for (const end of ends) await end();
  return triggers.flatMap((trigger) =>
    sides.map(({ title, found }) => ({
      title,
      profile,
      trigger,
      rounds: found.filter((round) => round.trigger === trigger),
    })),
  );
}

export const bench: Bench = {
  name: 'mirror-failover',
  needsRoot: true,
  options: { rounds: { type: 'string' }, profiles: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 3 : 20, 1, 1000);
    const rows: Row[] = [];
    for (const profile of run.some('profiles', profiles)) {
      rows.push(...(await contest(run, profile, rounds)));
    }
    return {
      title: `how long clients wait while the primary changes; ${rounds} rounds each`,
      tables: tablesOf(rows),
      targets: targetsOf(rows),
      plots: plotsOf(rows),
      facts: {
        ...peerFacts(run),
        order: 'no seed: faults and contestants in turn; no warm-up: all rounds count',
      },
    };
  },
};
