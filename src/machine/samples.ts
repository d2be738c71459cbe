/** Reads a bounded sample of a directory, which may be huge. */
import { lstatSync } from 'node:fs';
import { safeRealPath } from '../system/safe-path.ts';
import { walk } from '../system/walk.ts';
import { orNull, textOf } from './places.ts';

const limits = { entries: 2000, inFolder: 200, bytes: 1 << 18 };

export const isTransient = (path: string): boolean =>
  /\/(?:te?mp|\.?cache|\.holdfast[^/]*)(?:\/|$)|[/._-](?:pid|lock|lck|tmp)$/i.test(path);

/** Lists a sample of the files below a path, those nearest to it first. */
export function* filesBelow(root: string) {
  const top = orNull(() => lstatSync(root));
  if (top?.isFile()) yield { path: root, stat: top };
  for (const { path, entry, enter } of walk(top?.isDirectory() ? [root] : [], limits)) {
    const stat = entry.isFile() ? orNull(() => lstatSync(path)) : null;
    if (stat?.isFile()) yield { path, stat };
    else if (!isTransient(path.slice(root.length))) enter();
  }
}

/** Reads text files without their comments. Whole applications are compared too, so /etc comes first. */
export function* textsOf(roots: readonly string[]) {
  const rank = (path: string): number => Number(!path.startsWith('/etc/'));
  let bytesLeft = 8 * limits.bytes;
  for (const root of roots.toSorted((a, b) => rank(a) - rank(b))) {
    for (const { path, stat } of filesBelow(orNull(() => safeRealPath(root)) ?? root)) {
      if (stat.size > limits.bytes) continue;
      if ((bytesLeft -= stat.size) < 0) return;
      const text = textOf(path);
      if (!text.includes('\0'))
        yield [path, text.replace(/^[ \t]*(?:[#;%]|--|\/\/).*/gm, '')] as const;
    }
  }
}
