/** The volumes of a mirror. To the engine, each is a replicated directory with one file, its *store*. */
import { paths } from '../system/paths.ts';
import type { ModuleConfig } from './model.ts';

export interface Volume {
  /** Where the application finds its files. */
  readonly dir: string;
  readonly store: string;
  readonly bytes: number;
}

/** Maximum number of directories and stores in a module. The replication engine keeps a descriptor and a mount for each. */
export const directoriesMax = 16;

/** The upper bound is the largest file of ext4. */
export const volumeBytes = { low: 64 * 2 ** 20, high: 16_000 * 2 ** 30 } as const;

/** Returns the name of a volume's store. Different directories get different names. */
export const storeNameOf = (dir: string): string =>
  dir.slice(1).replace(/[-_/]/g, (sign) => (sign === '/' ? '-' : `_${sign}`));

export const defaultStoreOf = (dir: string): string =>
  `${paths().state}-volumes/${storeNameOf(dir)}`;

export const volumesOf = ({ rfs }: Pick<ModuleConfig, 'rfs'>): Volume[] =>
  rfs?.directories.flatMap(({ dir: store, volume }) => (volume ? { ...volume, store } : [])) ?? [];
