/** Reads the files of the repository for the rules. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The root of the repository, relative to dist/test/support/house. */
export const root = fileURLToPath(new URL('../../../../', import.meta.url));

export interface Source {
  /** Relative to the root of the repository, with `/` as separator. */
  readonly path: string;
  readonly text: string;
}

/** A violation of a rule in the form `path:line: what`. */
export type Finding = string;

function pathsBelow(folder: string): string[] {
  const full = join(root, folder);
  if (!existsSync(full)) return [];
  return readdirSync(full, { withFileTypes: true }).flatMap((entry) => {
    const path = posix.join(folder, entry.name);
    return entry.isDirectory() ? pathsBelow(path) : [path];
  });
}

function isFolder(path: string): boolean {
  return statSync(join(root, path), { throwIfNoEntry: false })?.isDirectory() === true;
}

/** Returns all files in the given folders, or the given files, whose name ends in one of `ends`. */
export function sources(folders: readonly string[], ends: readonly string[]): Source[] {
  return folders
    .flatMap((path) => (isFolder(path) ? pathsBelow(path) : [path]))
    .filter((path) => ends.some((end) => path.endsWith(end)) && existsSync(join(root, path)))
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }));
}

/** Yields each line with its number, starting at 1. */
export function* numbered(text: string): Generator<readonly [number, string]> {
  let number = 0;
  for (const line of text.split('\n')) yield [(number += 1), line];
}

/** Returns the text of a file of the repository. */
export function read(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}
