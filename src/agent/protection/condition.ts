/** Reduces the status and the alerts of a module on this server to what the verdict needs. */
import type { Alert, ModuleStatus } from '../../contract/agent.ts';
import type { Condition } from '../../core/protection/types.ts';
import { asReason, isReason, type Why } from '../../messages/reason.ts';

export interface Surroundings {
  readonly alerts: readonly Alert[];
  /** The names of all modules of this server. */
  readonly modules: readonly string[];
  /** Why a mirror would refuse the primary role. */
  readonly refusal: Why | null;
  /** Why the last probe of the arbiter has failed. */
  readonly probeFault: string | null;
}

export function conditionOf(status: ModuleStatus, around: Surroundings): Condition {
  const { state, readiness, farm, pair, failure } = status;
  const obstacle = around.refusal ?? failure?.reason ?? null;
  const hasFault = pair?.arbiter.state === 'silent' || pair?.arbiter.state === 'bad';
  // A primary keeps its role while an administrator has stopped its application.
  const isSilent = status.resources['mirror.ready'] === 'down';
  return {
    state,
    readiness,
    serves: serves(status) && status.float?.priority !== 0 && !isSilent,
    draining: farm?.draining ?? false,
    groups: farm?.groups.filter(({ power }) => power > 0).map(({ name }) => name) ?? [],
    failover: pair?.failover ?? true,
    maintenance: (status.maintenance ?? null) !== null,
    obstacle: obstacle === null ? null : asReason(obstacle),
    arbiterFault: hasFault ? pair.arbiter.why : around.probeFault,
    probeFailed: around.probeFault !== null,
    alerts: around.alerts.flatMap(({ id, message }) => {
      const topic = topicOf(id, status, around.modules);
      return topic === null || topic === 'risk' ? [] : { topic, message };
    }),
  };
}

/** Returns whether a module answers clients on this server. */
export function serves({
  state,
  readiness,
  farm,
  cards = [],
  reasons = [],
}: ModuleStatus): boolean {
  if (state === 'PRIM' || state === 'ALONE') {
    // The primary of a manual mirror is not Ready while it brings the other copy up to date.
    return readiness === 'Ready' || reasons.some((one) => isReason(one, 'resyncing'));
  }
  const hasLinks = cards.every((address) => address.cards.some(({ link }) => link));
  return state === 'UP' && readiness === 'Ready' && farm?.serving !== false && hasLinks;
}

/** Returns null if an alert does not concern the module. */
function topicOf(
  id: string,
  { name, pair }: ModuleStatus,
  modules: readonly string[],
): string | null {
  if (id === 'arbiter.fence') return pair === null ? null : 'fence';
  if (/^peer\.\d+\.module\.(.+)$/.exec(id)?.[1] === name) return 'different';
  const isOf = (module: string): boolean => id.startsWith(`module.${module}.`);
  // Names may contain dots, so the alert belongs to the module with the longest name that fits.
  if (!isOf(name) || modules.some((other) => other.length > name.length && isOf(other)))
    return null;
  // The alerts of monitors keep their colon, because `disk:` is not `disk`.
  return /^[^.:]*:?/.exec(id.slice(`module.${name}.`.length))?.[0] ?? null;
}
