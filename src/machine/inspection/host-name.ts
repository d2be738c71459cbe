/** Finds the files of an application that are named after its server. */
import { opendirSync } from 'node:fs';
import { join } from 'node:path';
import { isDisposable, isWithin, orNull } from '../places.ts';

/** This copy outlasts Holdfast, and AppArmor's base profile lets programs load it. */
export const nameLibrary = '/usr/lib/holdfast-host-name.so';

const entriesMax = { all: 5000, folder: 500 };
/** A maildir uses the name only to make those of its files unique, and a log may have any name. */
const irrelevant = /^(?:\.holdfast|\d{9,}\.)|[._-](?:log|out|err)[\d.-]*$/i;

/** Yields the upper levels first, where an application keeps its identity. */
function* entriesIn(dirs: readonly string[], ignored: readonly string[]) {
  const queue = [...dirs];
  let left = entriesMax.all;
  for (const dir of queue) {
    const folder = left > 0 ? orNull(() => opendirSync(dir)) : null;
    try {
      for (let count = 0; count < entriesMax.folder; count++, left--) {
        const entry = orNull(() => folder?.readSync());
        if (!entry) break;
        const { name } = entry;
        const path = join(dir, name);
        if (irrelevant.test(name) || isDisposable(`./${name}`) || isWithin(path, ignored)) continue;
        if (entry.isDirectory()) queue.push(path);
        yield { name, path };
      }
    } finally {
      folder?.closeSync();
    }
  }
}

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
  for (const { name, path } of entriesIn(dirs, ignored)) if (pattern.test(name)) return path;
  return null;
}
