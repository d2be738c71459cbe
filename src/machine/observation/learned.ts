/** What the servers of a module have learned together. It only grows, so they all come to agree. */
import type { KeptEqual } from '../../contract/observation.ts';
import { isWithin } from '../places.ts';

export const nothingLearned: KeptEqual = { paths: [], ignored: [], packages: [] };

const union = (a: readonly string[], b: readonly string[]): string[] =>
  [...new Set([...a, ...b])].sort();

export const merged = (a: KeptEqual, b: KeptEqual): KeptEqual => ({
  paths: union(a.paths, b.paths),
  ignored: union(a.ignored, b.ignored),
  packages: union(a.packages, b.packages),
});

export const sizeOf = ({ paths, ignored, packages }: KeptEqual): number =>
  paths.length + ignored.length + packages.length;

/** Returns the directories above a path, from the outermost, followed by the path itself. */
export const stepsTo = (path: string): string[] =>
  Array.from(path.matchAll(/\/[^/]+/g), (name) => path.slice(0, name.index + name[0].length));

/** Drops the paths that lie within others. */
export function outermostOf(paths: readonly string[]): string[] {
  const all = new Set(paths);
  return [...all].filter((path) => stepsTo(path).every((one) => one === path || !all.has(one)));
}

/** What the configuration of a module says about paths. */
export interface Settings {
  readonly dirs: readonly string[];
  readonly compared: readonly string[];
  readonly ignored: readonly string[];
}

/** Combines the configuration with what has been learned. */
export function keptEqualBy({ dirs, compared, ignored }: Settings, learned: KeptEqual): KeptEqual {
  const settled = [...dirs, ...ignored, ...compared];
  const more = outermostOf(learned.paths).filter((path) => !isWithin(path, settled));
  return {
    paths: [...compared, ...more],
    ignored: [...ignored, ...dirs, ...learned.ignored],
    packages: learned.packages,
  };
}
