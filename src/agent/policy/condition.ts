/** Reduces the status and the alerts of a module on this server to what the verdict needs. */
import { fill } from '../../messages/placeholders.ts';
import { parseAlertId, type ParsedAlertId, topicOf } from '../../messages/alert-ids.ts';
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
  /** A swap needs no power switch, and may be the way to get one repaired. */
  readonly isFenced?: boolean;
  readonly nameOf?: (node: number) => string | undefined;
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
    probeFailed: around.probeFault !== null && around.isFenced !== true,
    failedChecks: failedChecks(status),
    alerts: around.alerts.flatMap(({ id, message }) => {
      const alert = parseAlertId(id, around.modules);
      const stalls = stallsWrites(alert, status, around);
      if (!stalls && !concerns(alert, status)) return [];
      const { kind, values } = alert;
      return {
        topic: fill(topicOf(kind), values),
        message,
        endangers: stalls || kind.endangers === 'yes',
      };
    }),
  };
}

function failedChecks(status: ModuleStatus): readonly string[] {
  const { mode, resources, float } = status;
  // What keeps a mirror or a light module from serving is reported as its state or its obstacle.
  if (mode !== 'farm' && !serves(status)) return [];
  const tracks = (float?.tracks ?? []).map(({ name, state }) => [name, state] as const);
  return [...Object.entries(resources), ...tracks].flatMap(([name, state]) =>
    state === 'down' && name !== 'mirror.ready' ? name : [],
  );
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

/** The engine notices the loss of its network only after `sendtimeout`, but the heartbeats do so at once. */
function stallsWrites(
  { name, values }: ParsedAlertId,
  { replica }: ModuleStatus,
  around: Surroundings,
): boolean {
  const isOwn = replica !== null && values.lan === replica.lan;
  return name === 'lanDown' && isOwn && around.nameOf?.(Number(values.peer)) === replica.peer;
}

function concerns({ name, kind, values }: ParsedAlertId, status: ModuleStatus): boolean {
  const { farm, pair } = status;
  // This alert follows from the verdict, so it is no evidence for it.
  if (name === 'risk') return false;
  if (values.module !== undefined) return values.module === status.name;
  if (kind.endangers !== 'yes') return false;
  if (values.device !== undefined) return values.device === (farm ?? pair?.vip)?.device;
  // Only automatic mirrors use a power switch.
  return name !== 'fence' || pair !== null;
}
