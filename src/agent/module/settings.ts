/** Translates the configuration of a farm module for its machine, and determines which changes require a stop. */
import type { ModuleConfig } from '../../config/model.ts';
import { isConflict } from '../../core/farm/balancing.ts';
import type { ModuleSettings } from '../../core/module/machine.ts';
import { balancingOf, groupsOf } from '../farm/filter-rules.ts';
import { noticeMsOf } from '../farm/notice.ts';

/** Maximum time between closing the gate and stopping the application. */
const closeTimeoutMs = 2000;

export function settingsOf(config: ModuleConfig): ModuleSettings {
  return {
    maxloop: config.service.maxloop,
    loopIntervalMs: config.service.loopIntervalMs,
    keepsTrying: config.service.keepsTrying,
    mayReboot: config.service.automaticReboot,
    hasHealth: config.ready !== null,
    healthAction: config.ready?.action ?? 'noaction',
    // A server of a farm leaves its clients to the others for as long as its application does not answer.
    startMs: config.service.mode === 'light' ? (config.ready?.startTimeoutMs ?? 0) : 0,
    closeTimeoutMs: closeTimeoutMs + noticeMsOf(config),
  };
}

/**
 * Returns the first difference that cannot be applied while the module is running, or null if there
 * is none.
 */
export function stopNeededFor(now: ModuleConfig, next: ModuleConfig): string | null {
  const differs = (a: unknown, b: unknown): boolean => JSON.stringify(a) !== JSON.stringify(b);
  if (now.service.mode !== next.service.mode) return 'mode';
  // A running farm stays on its device. Other networks may be added in any order.
  const [own] = now.farmLans;
  if (own !== undefined && !next.farmLans.includes(own)) return 'farm networks';
  if (differs(withoutLines(now.vip?.interfaces), withoutLines(next.vip?.interfaces))) {
    return 'virtual interfaces and addresses, including their hook';
  }
  const names = (config: ModuleConfig) => config.vip?.groups.map((group) => group.name) ?? [];
  if (differs(names(now), names(next))) return 'load-balancing groups';
  return null;
}

/** Returns true if the next configuration puts some clients into other buckets. */
export function movesClients(now: ModuleConfig, next: ModuleConfig): boolean {
  return isConflict(balancingOf(groupsOf(now)), balancingOf(groupsOf(next)));
}

/** Removes line numbers, because moving a line is not a change. */
function withoutLines(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value ?? null, (key, item: unknown) => (key === 'line' ? undefined : item)),
  );
}
