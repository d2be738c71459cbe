/** Completes the list of `holdfast files` with what only `sync` knows. */
import { isWithin } from '../../machine/places.ts';
import { listOf } from '../../agent/observation/findings.ts';
import type { outline } from '../../sync/selection.ts';
import type { UsedFile } from '../../contract/observation.ts';

export function withApproval(
  files: readonly UsedFile[],
  { roots, withheld, links }: Awaited<ReturnType<typeof outline>>,
): UsedFile[] {
  const equal = files.flatMap(({ path, treatment }) => (treatment === 'keptEqual' ? path : []));
  const further = roots.filter((path) => !isWithin(path, equal));
  const all = listOf([
    ...files.filter(({ path, treatment }) => treatment !== 'ignored' || !further.includes(path)),
    ...further.map((path) => ({ path, rule: 'reached' as const })),
    ...[...new Set(links.map(({ path }) => path))].map((path) => ({ path, rule: 'link' as const })),
  ]);
  return all.map((one) => {
    const target = one.rule === 'link' && links.find(({ path }) => path === one.path)?.name;
    if (target) return { ...one, text: `${one.text}: ${target}` };
    const held = withheld.find(({ path }) => isWithin(one.path, [path]));
    if (held === undefined || (one.rule !== 'read' && one.rule !== 'reached')) return one;
    const command = held.cause === 'unapproved' ? 'sync' : 'sync --include';
    return {
      ...one,
      needsApproval: true,
      text: `${one.text}; only compared until \`${command}\` approves it`,
    };
  });
}
