/** Finds the files of an application that are named after its server. */
import { walk } from '../../system/walk.ts';
import { isDisposable, isWithin } from '../places.ts';

/** This copy outlasts Holdfast, and AppArmor's base profile lets programs load it. */
export const nameLibrary = '/usr/lib/holdfast-host-name.so';

const limits = { entries: 5000, inFolder: 500 };
/** A maildir uses the name only to make those of its files unique, and a log may have any name. */
const irrelevant = /^(?:\.holdfast|\d{9,}\.)|[._-](?:log|out|err)[\d.-]*$/i;

function patternOf(host: string): RegExp {
  const label = /^[\w-]*/.exec(host)?.[0] ?? '';
  if (['', 'localhost'].includes(label)) return /(?!)/;
  // On a server called "db", this is no reason to suspect "main.db".
  const before = /^[a-z]{1,4}$/i.test(label) ? '[a-z0-9.]' : '[a-z0-9]';
  return new RegExp(`(?<!${before})${label}(?![a-z0-9])`, 'i');
}

/** Returns a file or a folder that is named after the host, or null. */
export function namedAfter(host: string, dirs: readonly string[], ignored: readonly string[]) {
  const pattern = patternOf(host);
  // The upper levels come first, where an application keeps its identity.
  for (const { path, entry, enter } of walk(dirs, limits)) {
    const { name } = entry;
    if (irrelevant.test(name) || isDisposable(`./${name}`) || isWithin(path, ignored)) continue;
    if (pattern.test(name)) return path;
    enter();
  }
  return null;
}
