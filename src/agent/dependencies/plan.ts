/** What dependencies mean for a planned move, as far as the statuses of one server tell. It is pure. */
import type { ModuleStatus } from '../../contract/agent.ts';

/** The standby would refuse the primary role, failover is off, or the module is in maintenance. */
const obstacles = ['HF-RISK-009', 'HF-RISK-016', 'HF-RISK-017'];

/** Returns why a follower would not move with its leader although its copy is up to date, or null. */
export function followerObstacle({ runsWith, protection }: ModuleStatus): string | null {
  if (runsWith === undefined) return null;
  return protection?.risks.find(({ reason }) => obstacles.includes(reason.code))?.text ?? null;
}

/** Returns a module followed by all those that `next` leads to, directly or not. */
export function reachable(
  name: string,
  next: (name: string) => readonly string[],
): readonly string[] {
  const found = new Set([name]);
  for (const one of found) for (const other of next(one)) found.add(other);
  return [...found];
}

/** Returns a module and all those that move when it does. */
export function withFollowers(name: string, modules: readonly ModuleStatus[]): readonly string[] {
  return reachable(name, (leader) =>
    modules.flatMap((one) => (one.runsWith === leader ? one.name : [])),
  );
}

/** Returns the swaps that need an order, because followers do not. Each comes before those that its start relies on. */
export function swapOrder<S extends { readonly module: string }>(
  swaps: readonly S[],
  modules: readonly ModuleStatus[],
): readonly S[] {
  const byName = new Map(modules.map((one) => [one.name, one]));
  const needs = (name: string): readonly string[] => [
    ...withFollowers(name, modules),
    ...[byName.get(name)?.runsWith ?? [], byName.get(name)?.runsAfter ?? []].flat(),
  ];
  const depth = ({ module }: S): number => reachable(module, needs).length;
  return swaps
    .filter(({ module }) => byName.get(module)?.runsWith === undefined)
    .toSorted((one, other) => depth(other) - depth(one));
}
