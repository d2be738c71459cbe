/** What the `<module>` checks of several modules mean together. */
import { HoldfastError } from '../errors.ts';
import type { CheckConfig, ModuleConfig } from './model.ts';

type ModuleCheck = Extract<CheckConfig, { kind: 'module' }>;

/** Returns the checks without which a module does not start. One with an address may mean another cluster. */
export function dependenciesOf({ checks }: ModuleConfig): readonly ModuleCheck[] {
  return checks.flatMap((one) =>
    one.kind === 'module' && one.when === 'pre' && one.addr === null ? one : [],
  );
}

/** Returns the name of the module with which this one runs, or null. */
export function leaderOf(module: ModuleConfig): string | null {
  return dependenciesOf(module).find(({ run }) => run === 'with')?.name ?? null;
}

/** Returns what is wrong with the dependencies once `module` joins the others. */
export function dependencyFaults(
  module: ModuleConfig,
  others: readonly ModuleConfig[],
  file: string,
): HoldfastError[] {
  const all = new Map([...others, module].map((one) => [one.name, one]));
  const errors: HoldfastError[] = [];
  for (const { name: other, run, line } of dependenciesOf(module)) {
    const [values, place] = [
      { module: module.name, other },
      { file, line },
    ];
    const circle = pathBetween(all, other, module.name, new Set());
    const [first, leader] = [leaderOf(module) ?? other, all.get(other)];
    if (circle !== null) {
      const path = [module.name, ...circle].join(' -> ');
      errors.push(new HoldfastError('HF-CONFIG-460', { path }, place));
    } else if (run !== 'with') continue;
    else if (first !== other)
      errors.push(new HoldfastError('HF-CONFIG-462', { ...values, other: first }, place));
    else if (leader === undefined) errors.push(new HoldfastError('HF-CONFIG-464', values, place));
    else if (!canRunTogether(module, leader))
      errors.push(new HoldfastError('HF-CONFIG-461', values, place));
  }
  return errors;
}

function canRunTogether(one: ModuleConfig, other: ModuleConfig): boolean {
  if (one.service.mode !== 'mirror' || other.service.mode !== 'mirror') return false;
  return (one.servers ?? []).every((id) => other.servers?.includes(id) ?? true);
}

function pathBetween(
  all: ReadonlyMap<string, ModuleConfig>,
  from: string,
  to: string,
  seen: Set<string>,
): readonly string[] | null {
  if (from === to) return [to];
  const module = all.get(from);
  if (module === undefined || seen.has(from)) return null;
  seen.add(from);
  for (const { name } of dependenciesOf(module)) {
    const rest = pathBetween(all, name, to, seen);
    if (rest !== null) return [from, ...rest];
  }
  return null;
}
