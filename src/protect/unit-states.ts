/** Reads which units of an application are enabled and active. */
import { isEnabled, readUnits, unique } from './commands.ts';
import type { UnitStates } from './record.ts';
import { workersOf } from './units.ts';

/** Adds the workers of these units, and whatever would start them on this server. */
export async function withHelpers(names: readonly string[]): Promise<string[]> {
  const units = await readUnits(names);
  const workers = (await workersOf(units)).map(({ id }) => id);
  return unique([...units.flatMap(({ words }) => words('TriggeredBy')), ...names, ...workers]);
}

export async function statesOf(names: readonly string[]): Promise<UnitStates> {
  const units = await readUnits(await withHelpers(names));
  const enabled = await Promise.all(units.map(isEnabled));
  return {
    enabled: units.filter((_, at) => enabled[at]).map(({ id }) => id),
    active: units.filter(({ isActive }) => isActive).map(({ id }) => id),
  };
}

export const joinedStates = (one: UnitStates, other: UnitStates): UnitStates => ({
  enabled: unique([...one.enabled, ...other.enabled]),
  active: unique([...one.active, ...other.active]),
});

/** A timer that has been removed or masked since must not keep its application from starting. */
export async function withoutLostTimers({ enabled, active }: UnitStates): Promise<UnitStates> {
  const timers = await readUnits([...enabled, ...active].filter((id) => id.endsWith('.timer')));
  const isThere = (unit: string): boolean =>
    timers.every(({ id, field }) => id !== unit || field('LoadState') === 'loaded');
  return { enabled: enabled.filter(isThere), active: active.filter(isThere) };
}
