/**
 * Derives all times of a mirror from three values, which count from the last heartbeat: when the primary gives up its
 * secondary, when its lease ends, and when the secondary claims. Safety depends only on the grace period, which
 * outlasts the lease in whichever order the three come (docs/decisions/the-order-of-deadlines.md).
 */

export interface MirrorTiming {
  /** Silence on all networks after which a peer is suspect. src/agent/peers/peer-heartbeats.ts measures it. */
  readonly suspectMs: number;
  /** How long a secondary waits before it claims, so that the primary wins if only the connection is cut. */
  readonly headStartMs: number;
  /** L: how long the virtual IP may answer after a renewal of its lease. */
  readonly leaseMs: number;
  /** G: time from the last answered heartbeat until the old primary's lease has surely expired. */
  readonly graceMs: number;
  /** How long a starting server waits for the other one to report. */
  readonly askMs: number;
  /**
   * Time between attempts to reach an arbiter that does not answer (retryMs), and between reads of the register
   * while waiting (pollMs).
   */
  readonly retryMs: number;
  readonly pollMs: number;
  /** How long a secondary that wants to leave waits for the primary's permission. */
  readonly leaveMs: number;
  /** How long a server that has stopped being primary waits for the other one to take over. */
  readonly handOverMs: number;
  /** How long a link to the clients must be missing before the service moves. */
  readonly linkMs: number;
  /** If both servers had lost a link, how long that of the secondary must be back before the service moves. */
  readonly linkBackMs: number;
  /** How long a link must be back before defaultprim returns the service to its server. */
  readonly linkHomeMs: number;
  /** Maximum time between two status messages to the peer. */
  readonly statusMs: number;
  /**
   * How often a primary reads the register. It notices a missing register before it needs it, and answers in time
   * if another server asks there whether any server is serving.
   */
  readonly lookMs: number;
  /** How long a server that has just started waits for that answer; see clone-detection.ts. */
  readonly callMs: number;
  /** How long it waits after an answer before it asks again. */
  readonly callAgainMs: number;
}

/** Maximum ratio between the rates of two clocks: they may differ by 1 %. The host raises an alert above that. */
const rate = 1.01;
/**
 * δ: how long a packet that the old primary sent before its lease ended may be in transit. Nothing else can be
 * late: the kernel checks the lease for each packet, and the grace period counts from the same moment as the lease,
 * or from a later one.
 */
const slackMs = 50;

export interface MirrorPace {
  readonly heartbeatMs: number;
  readonly suspectMs: number;
  readonly leaseMs: number;
  /** Silence after which the secondary asks for the next epoch. */
  readonly claimMs: number;
}

/**
 * The predefined profiles. fast: two dedicated networks, real-time scheduling permitted. vm: tolerates pauses of
 * one or two seconds (snapshots, live migration). wan: long distances.
 */
export const mirrorProfiles = {
  fast: { heartbeatMs: 20, suspectMs: 100, leaseMs: 150, claimMs: 150 },
  default: { heartbeatMs: 100, suspectMs: 500, leaseMs: 700, claimMs: 750 },
  vm: { heartbeatMs: 200, suspectMs: 2400, leaseMs: 3600, claimMs: 3120 },
  wan: { heartbeatMs: 500, suspectMs: 6000, leaseMs: 9000, claimMs: 7800 },
} as const satisfies Readonly<Record<string, MirrorPace>>;

export type MirrorProfile = keyof typeof mirrorProfiles;

/** How many times as long the suspicion of a profile may become, to fit a cluster with slower heartbeats. */
const stretchMax = { fast: 2, default: 2, vm: 1, wan: 1 } as const satisfies Record<
  MirrorProfile,
  number
>;

/** Minimum time before a peer is suspect, in heartbeats. */
const heartbeatsMin = 4;

/** Returns the pace that follows from a time of suspicion alone. */
export function paceOfSuspect(heartbeatMs: number, suspectMs: number): MirrorPace {
  const times = (factor: number): number => Math.round(suspectMs * factor);
  return { heartbeatMs, suspectMs, leaseMs: times(1.5), claimMs: times(1.3) };
}

/**
 * Returns the pace of a profile in a cluster that notices a silence after `detectMs`. A mirror cannot notice it
 * sooner, so the profile is stretched if necessary. If even that is too little, the result is shorter than `detectMs`.
 */
export function paceOfProfile(
  name: MirrorProfile,
  heartbeatMs: number,
  detectMs: number,
): MirrorPace {
  const profile = mirrorProfiles[name];
  const leastMs = Math.max(detectMs, heartbeatsMin * heartbeatMs);
  if (leastMs <= profile.suspectMs) return { ...profile, heartbeatMs };
  const slower = paceOfSuspect(
    heartbeatMs,
    Math.min(leastMs, profile.suspectMs * stretchMax[name]),
  );
  return { ...slower, claimMs: Math.max(slower.claimMs, profile.claimMs) };
}

/**
 * Returns how long after its last sign of life a server may still answer for the virtual IP, if its lease lasts
 * leaseMs.
 */
export function graceOf(leaseMs: number): number {
  return Math.ceil(leaseMs * rate + slackMs);
}

/** Derives all times from a pace. */
export function mirrorTiming({ suspectMs, leaseMs, claimMs }: MirrorPace): MirrorTiming {
  return {
    suspectMs,
    headStartMs: claimMs - suspectMs,
    leaseMs,
    graceMs: graceOf(leaseMs),
    // Longer than a secondary takes to claim, so that it can go first.
    askMs: Math.max(2 * suspectMs, 2000) + 1000,
    retryMs: Math.max(50, Math.round(suspectMs / 5)),
    pollMs: 1000,
    leaveMs: Math.max(2 * suspectMs, 2000),
    handOverMs: 10_000 + suspectMs,
    // A secondary that hears nothing more has claimed by then, and has had a head start of its own.
    linkMs: Math.max(1000, 2 * claimMs - suspectMs),
    linkBackMs: 3000,
    linkHomeMs: 15_000,
    statusMs: 1000,
    lookMs: 2000,
    // One lookMs, and a second each for the call and the answer if the register is far away.
    callMs: 4000,
    callAgainMs: 60_000,
  };
}

export interface TimingFault {
  readonly what: 'lease_below_suspect' | 'suspect_below_heartbeats' | 'no_room_for_the_arbiter';
  readonly text: string;
}

/**
 * Minimum time between suspicion and the end of the lease, for a degrade at the arbiter. With less, the virtual IP
 * closes meanwhile.
 */
const arbiterMinMs = 50;

/** Returns what is wrong with a configured pace; empty if nothing is. */
export function timingFaults(pace: MirrorPace, arbiterMs = 0): readonly TimingFault[] {
  const { heartbeatMs, suspectMs, leaseMs } = pace;
  const faults: TimingFault[] = [];
  if (suspectMs < heartbeatsMin * heartbeatMs) {
    const text = `suspect after ${suspectMs} ms is less than ${heartbeatsMin} heartbeats of ${heartbeatMs} ms`;
    faults.push({ what: 'suspect_below_heartbeats', text });
  }
  if (leaseMs <= suspectMs) {
    const text = `a lease of ${leaseMs} ms ends before the peer is suspect, after ${suspectMs} ms`;
    faults.push({ what: 'lease_below_suspect', text });
  } else if (leaseMs - suspectMs < Math.max(arbiterMinMs, 3 * arbiterMs)) {
    const text = `${leaseMs - suspectMs} ms between suspicion and the end of the lease are too few for the arbiter`;
    faults.push({ what: 'no_room_for_the_arbiter', text });
  }
  return faults;
}
