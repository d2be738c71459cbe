/** Derives advice on timeouts from the heartbeats that the nodes of a cluster have counted. */
import {
  type Counts,
  type Expected,
  longerMs,
  lostCountMin,
  perYear,
  proposedCount,
  type Silences,
  silencesBeyond,
  sumOf,
} from '../../core/peers/false-suspicions.ts';
import { type MirrorProfile, mirrorProfiles, paceOfProfile } from '../../core/mirror/timing.ts';
import type { DetectionStatus } from '../../contract/agent.ts';

/** A timeout and what it costs in the whole cluster. */
export interface TimeoutRow {
  /** `slost_count 3`, or `timing="fast"` for a mirror. */
  readonly name: string;
  readonly intervals: number;
  readonly suspectMs: number;
  /** Silences in the sample that would have made a living server suspect. */
  readonly seen: number;
  /**
   * Expected false suspicions per year: with all networks together, and with each network alone.
   */
  readonly yearly: Expected;
  readonly alone: Readonly<Record<string, Expected>>;
}

export interface Advice {
  readonly heartbeatMs: number;
  readonly lostCount: number;
  /** The mean time for which one server has been watched by another. */
  readonly watchedMs: number;
  readonly rows: readonly TimeoutRow[];
  /**
   * The slost_count to set and the fastest profile for mirrors; null if no value is good enough.
   */
  readonly proposed: number | null;
  readonly profile: keyof typeof mirrorProfiles | null;
  /**
   * A shorter slost_count that may be good enough, and how much longer to measure to be sure; null
   * if there is none.
   */
  readonly shorter: { readonly lostCount: number; readonly watchMs: number | null } | null;
}

/** Timeouts that are always shown, in addition to the one in force and the proposed one. */
const shown = [2, 3, 4, 6, 10];

/**
 * Returns what was counted after `before`. Counters that were reset in between are returned
 * unchanged.
 */
export function since(
  now: readonly DetectionStatus[],
  before: readonly DetectionStatus[],
): readonly DetectionStatus[] {
  return now.map((status) => {
    const former = before.find((one) => one.node === status.node && one.sinceMs === status.sinceMs);
    if (former === undefined) return status;
    return {
      ...status,
      latenessUs: less(status.latenessUs, former.latenessUs),
      leasesLapsed: status.leasesLapsed - former.leasesLapsed,
      peers: status.peers.map((peer) => {
        const was = former.peers.find((one) => one.node === peer.node);
        if (was === undefined) return peer;
        const lans = peer.lans.map((lan) => {
          const lanWas = was.lans.find((one) => one.name === lan.name);
          if (lanWas === undefined) return lan;
          return {
            ...lan,
            silences: sumOf([lan.silences], [lanWas.silences]),
            bursts: less(lan.bursts, lanWas.bursts),
            received: lan.received - lanWas.received,
            lost: lan.lost - lanWas.lost,
          };
        });
        return { ...peer, silences: sumOf([peer.silences], [was.silences]), lans };
      }),
    };
  });
}

function less(now: Counts, before: Counts): Counts {
  const was = new Map(before);
  return now
    .map(([from, count]) => [from, count - (was.get(from) ?? 0)] as const)
    .filter(([, count]) => count > 0);
}

/**
 * Returns the cost of each timeout, and the shortest one with at most `yearlyMax` false suspicions
 * per year.
 */
export function adviceOf(nodes: readonly DetectionStatus[], yearlyMax: number): Advice {
  const { heartbeatMs = 0, lostCount = lostCountMin } = nodes[0] ?? {};
  const peers = nodes.flatMap((node) => node.peers);
  const together = sumOf(peers.map(({ silences }) => silences));
  const byLan = new Map<string, Silences[]>();
  for (const lan of peers.flatMap(({ lans }) => lans)) {
    byLan.set(lan.name, [...(byLan.get(lan.name) ?? []), lan.silences]);
  }
  const pairs = peers.length;
  const row = (name: string, intervals: number): TimeoutRow => ({
    name,
    intervals,
    suspectMs: intervals * heartbeatMs,
    seen: silencesBeyond(together, intervals),
    yearly: perYear(together, heartbeatMs, intervals, pairs),
    alone: Object.fromEntries(
      [...byLan].map(([lan, all]) => [
        lan,
        perYear(sumOf(all), heartbeatMs, intervals, all.length),
      ]),
    ),
  });
  const watchedMs = pairs === 0 ? 0 : together.watchedMs / pairs;
  // cluster.xml refuses a slost_count that ends before the questions of `ask` do.
  const asked = nodes[0]?.askSuspectMs;
  const allowed = (count: number | null) =>
    count === null || asked === undefined ? count : Math.max(count, Math.ceil(asked / heartbeatMs));
  const likely = allowed(proposedCount(together, heartbeatMs, pairs, yearlyMax));
  const sure = allowed(proposedCount(together, heartbeatMs, pairs, yearlyMax, 'high'));
  const isTooShort = likely !== null && likely > lostCount;
  // The timeout in force stays, unless the sample shows that it is too short or is long enough to
  // justify a shorter one.
  const proposed =
    likely === null || isTooShort ? (sure ?? likely) : Math.min(lostCount, sure ?? lostCount);
  const isOpen = likely !== null && proposed !== null && likely < proposed && !isTooShort;
  const shorter = isOpen
    ? {
        lostCount: likely,
        watchMs: longerMs(together, heartbeatMs, pairs, yearlyMax, likely),
      }
    : null;
  const counts = [...new Set([...shown, lostCount, ...(proposed === null ? [] : [proposed])])];
  const detectMs = (proposed ?? lostCount) * heartbeatMs;
  const profiles = (Object.keys(mirrorProfiles) as MirrorProfile[]).map((name) =>
    row(name, paceOfProfile(name, heartbeatMs, detectMs).suspectMs / heartbeatMs),
  );
  const shortest = proposed ?? Number.POSITIVE_INFINITY;
  // A profile that is faster than the default one needs a sample long enough to justify it.
  const bearable = profiles.find(
    ({ name, intervals, yearly }) =>
      intervals >= shortest && yearly[name === 'fast' ? 'high' : 'value'] <= yearlyMax,
  );
  return {
    heartbeatMs,
    lostCount,
    watchedMs,
    rows: [
      ...counts.sort((a, b) => a - b).map((count) => row(`slost_count ${count}`, count)),
      ...profiles.map((profile) => ({ ...profile, name: `mirror, timing="${profile.name}"` })),
    ],
    proposed,
    shorter,
    profile: (bearable?.name ?? null) as Advice['profile'],
  };
}
