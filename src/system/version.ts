import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The folder that contains package.json, found from this file wherever it was compiled to. */
export const packageRoot: string = folderAbove(fileURLToPath(import.meta.url), 'package.json');

function folderAbove(file: string, name: string): string {
  const folder = dirname(file);
  if (existsSync(join(folder, name))) return folder;
  if (folder === file) throw new Error(`${name} of the installation is missing`);
  return folderAbove(folder, name);
}

/** In a package, the folder that contains `releases` and the link `current`; otherwise null. */
export const packageBase: string | null =
  basename(dirname(packageRoot)) === 'releases' && existsSync(join(packageRoot, 'release'))
    ? dirname(dirname(packageRoot))
    : null;

/** The version of the product, from package.json. */
export const version: string = (
  JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { version: string }
).version;
