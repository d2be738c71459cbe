/** Finds the service that an operator means. */
import { nearest } from '../../config/suggest.ts';
import { nameOf } from '../../core/checks/services.ts';
import { HoldfastError } from '../../errors.ts';
import type { RunningService } from '../../contract/agent.ts';

const nearestMax = 3;

/**
 * Accepts the name of a unit with or without `.service`, in any case, or the name of a process.
 * @throws HF-CLI-030, -031, -032
 */
export function chooseService(
  services: readonly RunningService[],
  given: string,
): RunningService & { readonly unit: string } {
  const name = given.trim();
  const wanted = name.toLowerCase().replace(/\.service$/, '');
  const plain = (unit: string): string => unit.toLowerCase().replace(/\.service$/, '');
  const ways: readonly ((one: RunningService) => boolean)[] = [
    ({ unit }) => unit !== null && plain(unit) === wanted,
    ({ aliases }) => aliases.some((alias) => plain(alias) === wanted),
    // Debian runs the databases of postgresql.service as postgresql@15-main.service.
    ({ unit }) => unit !== null && plain(unit).startsWith(`${wanted}@`),
    // `redis` is redis-server on Debian, and `mysql` is mysqld elsewhere.
    ({ unit }) => unit !== null && [`${wanted}-server`, `${wanted}d`].includes(plain(unit)),
    ({ main }) => main.name.toLowerCase() === wanted.slice(0, 15),
    ({ processes }) => processes.some((one) => one.name.toLowerCase() === wanted.slice(0, 15)),
  ];
  const found = ways.map((way) => services.filter(way)).find((some) => some.length > 0) ?? [];
  const units = found.filter(({ unit }) => unit !== null);
  const [only, ...others] = units.length > 0 ? units : found;
  if (only === undefined) {
    throw new HoldfastError('HF-CLI-030', { name, suggestion: nearestTo(services, wanted) });
  }
  if (others.length > 0) {
    const all = [only, ...others].map(nameOf).join(', ');
    throw new HoldfastError('HF-CLI-031', { name, units: all });
  }
  const { unit } = only;
  if (unit === null) throw new HoldfastError('HF-CLI-032', { name: nameOf(only) });
  return { ...only, unit };
}

/** Returns `; the nearest names are nginx and ngircd`, or nothing. */
function nearestTo(services: readonly RunningService[], wanted: string): string {
  const names = new Set(services.flatMap((one) => [nameOf(one), one.main.name]));
  const containing = [...names].filter(
    (name) => wanted.length > 2 && name.toLowerCase().includes(wanted),
  );
  const near = new Set(containing.slice(0, nearestMax));
  for (let left = new Set(names); near.size < nearestMax;) {
    const next = nearest(wanted, left);
    if (next === null) break;
    near.add(next);
    left = new Set([...left].filter((name) => name !== next));
  }
  if (near.size === 0) return '';
  return `; did you mean ${[...near].join(' or ')}?`;
}
