/**
 * Decides when a server without a BGP session leaves its clients to others. It does so only for a
 * server that has lastingly been better, so a router or a daemon that restarts moves nothing.
 */

export const routeTiming = {
  /** Without BFD, the servers notice the loss of a router up to a keepalive of 3 s apart. */
  graceMs: 4000,
  /** The same after the daemon has ended, since it may only be restarting. */
  restartMs: 10_000,
  /** A session that has returned counts after this time. The others need it to return too. */
  steadyMs: 10_000,
} as const;

export interface RouteFitness {
  /** How many address families lack a steady session. The other servers are told this. */
  readonly lacks: number;
  /** When so many were last seen without a session. */
  readonly lackedMs: number;
  readonly hasDaemonEnded: boolean;
  readonly yields: boolean;
  /** Since when `yields` ought to change. */
  readonly dueSinceMs: number | null;
}

export interface RouteFacts {
  readonly nowMs: number;
  /** How many address families have no session now. */
  readonly lacks: number;
  readonly isDaemonRunning: boolean;
  /** True until a member has started and knows the others. */
  readonly isStarting: boolean;
  /** Returns whether servers that lack at most so many could serve the clients of this one. */
  readonly hasStandIn: (lacksMax: number) => boolean;
}

export const routeFit: RouteFitness = {
  lacks: 0,
  lackedMs: 0,
  hasDaemonEnded: false,
  yields: false,
  dueSinceMs: null,
};

export function routeStep(before: RouteFitness, facts: RouteFacts): RouteFitness {
  const { nowMs, hasStandIn } = facts;
  const isUnsteady = facts.lacks < before.lacks && nowMs - before.lackedMs < routeTiming.steadyMs;
  const state = {
    ...before,
    ...(isUnsteady ? {} : { lacks: facts.lacks, lackedMs: nowMs }),
    hasDaemonEnded: before.hasDaemonEnded || !facts.isDaemonRunning,
    dueSinceMs: null,
  };
  if (state.lacks === 0) return routeFit;
  if (facts.isStarting) return state;
  if (!hasStandIn(Infinity)) return { ...state, yields: false };
  // Among equals, everything stays as it is.
  const isDue = state.yields ? !hasStandIn(state.lacks) : hasStandIn(facts.lacks - 1);
  // A session that flaps must not begin its grace anew each time.
  const isPaused = isUnsteady && !state.yields && hasStandIn(state.lacks - 1);
  if (!isDue) return isPaused ? { ...state, dueSinceMs: before.dueSinceMs } : state;
  const dueSinceMs = before.dueSinceMs ?? nowMs;
  const graceMs = state.hasDaemonEnded ? routeTiming.restartMs : routeTiming.graceMs;
  if (nowMs - dueSinceMs < graceMs) return { ...state, dueSinceMs };
  return { ...state, yields: !state.yields };
}
