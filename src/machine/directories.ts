/** Looks at the directories that a mirror will replicate, in a process of its own (system/subprocess.ts). */
import { readdir } from 'node:fs/promises';
import { messageOf } from '../errors.ts';
import { errnoOf } from '../system/durable.ts';
import type { Prerequisite } from '../contract/configuration.ts';
import { readFstab, readMounts } from '../system/mounts.ts';
import { inFolder, isUnsafe, makeFolders } from '../system/safe-path.ts';

export interface Place {
  readonly prerequisite: Prerequisite;
  readonly hasFiles: boolean;
}

const met = (text: string): Prerequisite => ({ state: 'met', text, command: '' });

export interface DirectoriesOrder {
  readonly dirs: readonly string[];
  /** Creates those that are missing. */
  readonly doIt: boolean;
}

export function lookAtDirectories({ dirs, doIt }: DirectoriesOrder): Promise<readonly Place[]> {
  return Promise.all(dirs.map((dir) => lookAt(dir, doIt)));
}

/** Looks at a directory that will be replicated. */
async function lookAt(dir: string, doIt: boolean): Promise<Place> {
  const none = (prerequisite: Prerequisite): Place => ({ prerequisite, hasFiles: false });
  const absent = unmountedAbove(dir);
  if (absent !== null) {
    const text = `The file system of ${absent} is not mounted, although /etc/fstab names it.`;
    return none({ state: 'missing', text, command: `mount ${absent}` });
  }
  try {
    const own = /^(?:lost\+found|\.holdfast.*)$/;
    const hasFiles = (await inFolder(dir, (at) => readdir(at))).some((name) => !own.test(name));
    return { prerequisite: met(`${dir} ${hasFiles ? 'contains files' : 'is empty'}.`), hasFiles };
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') {
      const why = isUnsafe(error) ? messageOf(error) : errnoOf(error);
      const text = `${dir} cannot be used as a directory (${why}).`;
      return none({ state: 'missing', text, command: `ls -ld ${dir}` });
    }
  }
  if (!doIt) {
    const text = `${dir} does not exist. Holdfast creates it when the module is installed.`;
    return none({ state: 'automatic', text, command: '' });
  }
  try {
    makeFolders(dir);
    return none(met(`${dir} was created.`));
  } catch (error) {
    const text = `${dir} does not exist, and cannot be created (${errnoOf(error)}).`;
    return none({ state: 'missing', text, command: `mkdir -p ${dir}` });
  }
}

/** Returns the mount point above a directory at which a file system of /etc/fstab is missing, or null. */
function unmountedAbove(dir: string): string | null {
  const mounted = readMounts().map(({ point }) => point);
  const wanted = readFstab().map(({ point }) => point);
  const isAbove = (point: string): boolean => dir === point || dir.startsWith(`${point}/`);
  return wanted.find((point) => isAbove(point) && !mounted.includes(point)) ?? null;
}
