/** Describes files by checksums, so that servers can compare them without showing their content. */
import { createHmac } from 'node:crypto';
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { trait } from '../../core/protection/traits.ts';
import type { Trait } from '../../contract/protection.ts';
import { inFolder, readRegular } from '../../system/safe-path.ts';
import { isMisleading, isPublic } from '../observation/influence.ts';
import { isWithin, orNull } from '../places.ts';

/** This applies to each compared path. Files beyond it are compared by their size. */
const bytesMax = 8 << 20;
/** A directory with more files is described by one trait, because traits travel between the servers. */
const namedMax = 100;

/** What editors, package managers and interpreters leave behind. */
export const leftover =
  /~$|^#.*#$|^(?:__pycache__|\.git)$|\.(?:sw[op]|bak|old|orig|tmp|pid|log|(?:dpkg|ucf)-\w+|rpm(?:new|save))$/;

/** The key keeps those who see the checksum of a file from guessing a password in it. */
export const checksumOf = (key: string, content: string | Uint8Array): string =>
  `checksum ${createHmac('sha256', key).update(content).digest('hex').slice(0, 12)}`;

/** Returns the names that are compared. A compiled table, as of Postfix, differs even if its source does not. */
function namesIn(folder: string): readonly string[] {
  const names = new Set(orNull(() => inFolder(folder, (at) => readdirSync(at))));
  const isCompiled = (name: string): boolean =>
    names.has(/^(.+)\.(?:db|lmdb|cdb)$/.exec(name)?.[1] ?? '');
  return [...names].filter((name) => !leftover.test(name) && !isCompiled(name)).sort();
}

/** Returns the traits of a file or of a directory, which people know as `label`. Returns null if it has too many files. */
export function traitsOfPath(
  root: string,
  label: string,
  ignored: readonly string[],
  key: string,
  entriesMax = 1000,
): readonly Trait[] | null {
  const traits: Trait[] = [];
  const paths = [root];
  const entered = new Set<string>();
  let bytesLeft = bytesMax;
  let newestMs = 0;
  for (const path of paths) {
    if (isWithin(path, ignored)) continue;
    const real = orNull(() => realpathSync.native(path));
    if (real === null || entered.has(real) || isWithin(real, ignored)) continue;
    // Even the names and sizes of root's files are not for a user's link to publish.
    if (real !== path && !isPublic(real) && isMisleading(path)) continue;
    const stat = orNull(() => statSync(real));
    const modifiedWallMs = Math.round(stat?.mtimeMs ?? 0);
    newestMs = Math.max(newestMs, modifiedWallMs);
    if (stat?.isDirectory() === true) {
      entered.add(real);
      const names = namesIn(real);
      if (paths.length + names.length > entriesMax) return null;
      paths.push(...names.map((name) => join(path, name)));
    } else if (stat?.isFile() === true) {
      const isRead = stat.size > 0 && stat.size <= bytesLeft;
      const content = isRead ? orNull(() => readRegular(real)) : null;
      bytesLeft -= content?.length ?? 0;
      const what = content === null ? `${stat.size} bytes` : checksumOf(key, content);
      const value = (stat.mode & 0o100) === 0 ? what : `${what} (executable)`;
      const found = trait('fileTrait', { path: label + path.slice(root.length) }, value);
      traits.push({ ...found, modifiedWallMs });
    }
  }
  if (traits.length <= namedMax) return traits;
  // Every version must arrive at the same checksum, so it covers only these fields.
  const value = checksumOf(key, JSON.stringify(traits, ['name', 'value', 'blocksSwap']));
  return [{ ...trait('directoryTrait', { path: label }, value), modifiedWallMs: newestMs }];
}
