/** Notices when an application is restarted or reloaded, and whether a compared file has changed. */
import { watch } from 'node:fs';
import { execute } from '../../system/spawn.ts';
import { runsFolder } from '../../system/units.ts';
import { orNull } from '../places.ts';

export interface Watched {
  readonly units: readonly string[];
  /** Their lists of processes. systemd writes to one for each command, such as that of a reload. */
  readonly groups: readonly string[];
  readonly paths: readonly string[];
  readonly ignored: readonly string[];
}

export function watchRestarts(
  { units, groups, paths, ignored }: Watched,
  sinceWallMs: number,
  signal: AbortSignal,
  onRestart: (hasChanged: boolean) => void,
): void {
  const pruned = ignored.flatMap((path) => [
    '-path',
    path.replace(/[\\*?[]/g, '\\$&'),
    '-prune',
    '-o',
  ]);
  const newer = ['-newerct', `@${sinceWallMs / 1000}`, '-print', '-quit'];
  let searches = Promise.resolve();
  let isQueued = false;
  const search = async (): Promise<void> => {
    isQueued = false;
    const args = ['-H', ...paths, '-xdev', ...pruned, ...newer];
    const { stdout } = await execute('find', args, { cwd: '/', timeout: 60_000, signal });
    onRestart(stdout !== '' && !signal.aborted);
  };
  for (const path of [runsFolder, ...groups]) {
    const onEvent = (_: string, name: string | null): void => {
      if (isQueued || (path === runsFolder && units.every((one) => name !== `invocation:${one}`)))
        return;
      isQueued = true;
      searches = searches.then(search);
    };
    orNull(() => watch(path, { persistent: false, signal }, onEvent).on('error', () => null));
  }
}
