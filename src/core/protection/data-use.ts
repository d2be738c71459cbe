/**
 * Decides whether an application uses the data that it used on another server. A file that it
 * leaves alone proves nothing, because it may open it later, or may have rotated it. Only a
 * substitute counts: something that it uses in the place of that file.
 */

export interface UsedFile {
  readonly path: string;
  /** A process has it open or mapped. Otherwise, it has only been changed since the start. */
  readonly isOpen: boolean;
  /** The start has used it, and not a client's request. */
  readonly isEarly: boolean;
}

/** A path in the configuration, the command line or the environment. */
export interface PathSetting {
  /** A checksum of its source and of the word before it. */
  readonly key: string;
  readonly path: string;
}

export interface DataUse {
  readonly node: string;
  /** The host's name and its machine id, after which applications name their data. */
  readonly identity: readonly string[];
  readonly files: readonly UsedFile[];
  readonly settings: readonly PathSetting[];
}

export interface Substitute {
  readonly path: string;
  readonly original: string;
}

export interface Copy {
  readonly dirs: readonly string[];
  readonly kindOf: (path: string) => 'file' | 'folder' | null;
}

const isBelow = (path: string, folder: string): boolean => `${path}/`.startsWith(`${folder}/`);
const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);
const folderOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));
const typeOf = (path: string): string => /\.[a-z]\w*$/i.exec(path)?.[0] ?? '';
export const isLog = (path: string): boolean =>
  /\/logs?\/|[/._-](?:log|out|err)[\d.-]*$/i.test(path);

/** Returns a path without the counters, dates and ids in which the generations of a file differ. */
const shapeOf = (path: string): string =>
  path
    .replace(/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi, '#')
    .replace(/[\da-z]+/gi, (word) =>
      /\d/.test(word) && /^[\da-f]+$|.{16}/i.test(word) ? '#' : word.replace(/\d+/g, '#'),
    );

/** Returns the name that the other server would give to a file below `dir`. */
function asNamedThere(path: string, dir: string, here: DataUse, there: DataUse): string {
  const renamed = here.identity.reduce((text, own, at) => {
    const word = new RegExp(`(?<![\\da-z])${RegExp.escape(own)}(?![\\da-z])`, 'gi');
    return own === '' ? text : text.replace(word, () => there.identity[at] || own);
  }, path.slice(dir.length));
  return dir + renamed;
}

function substituteIn(dir: string, there: DataUse, here: DataUse, copy: Copy): Substitute | null {
  const pathsOf = ({ files }: DataUse) => new Set(files.map(({ path }) => path));
  const [theirs, ours] = [pathsOf(there), pathsOf(here)];
  const isLeft = (path: string): boolean => !ours.has(path) && copy.kindOf(path) === 'file';
  const originals = there.files.filter(({ path }) => isBelow(path, dir));
  const left = originals.filter(({ path }) => isLeft(path));
  const sharedCount = originals.filter(({ path }) => ours.has(path) && !isLog(path)).length;
  const fresh = here.files.filter(({ path }) => !theirs.has(path));

  // So short a name may be part of a path by chance.
  const isDistinct = here.identity.every((name) => name === '' || name.length > 2);
  // The application may see this server's name on both, or keep data about each of them.
  const usesOurName = originals.some(({ path }) => asNamedThere(path, dir, here, there) !== path);
  const namesakes = (usesOurName ? [] : fresh)
    .filter(({ path }) => isBelow(path, dir) && !isLog(path.slice(dir.length)))
    .map(({ path }) => ({ path, original: asNamedThere(path, dir, here, there) }))
    .filter(({ original }) => (isDistinct || theirs.has(original)) && isLeft(original));
  const inOwnFolder = namesakes.find(({ path, original }) => folderOf(path) !== folderOf(original));
  if (inOwnFolder !== undefined) return inOwnFolder;

  const shapes = new Set([...theirs].map(shapeOf));
  const twins = fresh.flatMap(({ path, isOpen, isEarly }) => {
    const isOutside = !copy.dirs.some((one) => isBelow(path, one));
    if (!isOutside && (!isEarly || !isBelow(path, dir) || shapes.has(shapeOf(path)))) return [];
    const isAlike = (one: UsedFile): boolean => shapeOf(nameOf(one.path)) === shapeOf(nameOf(path));
    // Several files of one name are a collection, such as mailboxes, and this is one more of them.
    const kinds = new Set(originals.filter(isAlike).map((one) => shapeOf(one.path)));
    if (!isOutside && kinds.size > 1) return [];
    const mayBeRenamed = isOpen && sharedCount === 0 && !isLog(path) && !shapes.has(shapeOf(path));
    const original =
      left.find((one) => isAlike(one) && (isOutside || one.isOpen || one.isEarly)) ??
      left.find((one) => mayBeRenamed && one.isOpen && typeOf(one.path) === typeOf(path));
    return original === undefined ? [] : { path, original: original.path };
  });
  // A database that has opened its tables may still name a few other files after its host.
  const all = [...namesakes, ...twins];
  return new Set(all.map(({ path }) => path)).size >= sharedCount ? (all[0] ?? null) : null;
}

/** Finds a setting that named replicated data, and names something else here. */
export function redirectedSetting(
  there: Pick<DataUse, 'files' | 'settings'>,
  here: Pick<DataUse, 'files' | 'settings'>,
  { dirs, kindOf }: Copy,
): Substitute | null {
  for (const { key, path: original } of there.settings) {
    const isMeant = ({ path }: { readonly path: string }): boolean => path === original;
    if (!dirs.some((dir) => isBelow(original, dir)) || isLog(original)) continue;
    if (kindOf(original) !== 'folder' && !there.files.some(isMeant)) continue;
    if (here.files.some(({ path }) => isBelow(path, original))) continue;
    const values = here.settings.filter((one) => one.key === key);
    const other = values.find(
      ({ path }) => !there.settings.some((one) => one.key === key && one.path === path),
    );
    if (other !== undefined && !values.some(isMeant)) return { path: other.path, original };
  }
  return null;
}

/** Returns what the application uses here in the place of the data that it used there, or null. */
export function findSubstitute(there: DataUse, here: DataUse, copy: Copy): Substitute | null {
  const [found] = copy.dirs.flatMap((dir) => substituteIn(dir, there, here, copy) ?? []);
  return found ?? redirectedSetting(there, here, copy);
}
