/** Where the manual is on this machine, as a site that a browser can open. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { packageBase, packageRoot } from './version.ts';

export const manualFolder: string = join(packageRoot, 'dist/manual');

/** Returns the address of the entry that explains a code. In the Debian package, it stays valid after an update. */
export function manualEntry(code: string): string {
  const folder = packageBase === null ? manualFolder : '/usr/share/doc/holdfast/html';
  return `${pathToFileURL(folder).href}/reference/errors.html#${code.toLowerCase()}`;
}
