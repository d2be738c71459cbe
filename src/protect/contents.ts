/** Measures a directory and finds the owners of its files, while the application changes them. */
import { statfsSync } from 'node:fs';
import { linesOf, scan, unique } from './commands.ts';

export interface Contents {
  readonly path: string;
  readonly bytes: number;
  /** If this is false, `bytes` is an upper bound: everything that the file system holds. */
  readonly isMeasured: boolean;
  readonly users: readonly string[];
  readonly groups: readonly string[];
  /** False if the search for owners was cut short. */
  readonly isSearched: boolean;
}

const printOwner = ['-printf', '%u:%g\\n'];
const upperLevels = ['-xdev', '-maxdepth', '4', '-name', '.holdfast*', '-prune', '-o'];

/** Rejects with `NoAnswer` if the directory cannot be read. One that is merely huge gets an estimate. */
export async function contentsOf(path: string, limitMs = 45_000): Promise<Contents> {
  const [size, top, below] = await Promise.all([
    scan('du', ['-sxB1', '--exclude=.holdfast*', path], limitMs),
    linesOf('find', path, '-maxdepth', '0', ...printOwner),
    scan('find', [path, ...upperLevels, ...printOwner], limitMs),
  ]);
  const pairs = unique([...top, ...below.lines]).map((pair) => pair.split(':'));
  const { blocks, bfree, bsize } = statfsSync(path);
  return {
    path,
    bytes: size.isWhole ? Number.parseInt(size.lines[0] ?? '', 10) : (blocks - bfree) * bsize,
    isMeasured: size.isWhole,
    users: unique(pairs.map(([user = '']) => user)),
    groups: unique(pairs.map(([, group = '']) => group)),
    isSearched: below.isWhole,
  };
}
