import { randomBytes } from 'node:crypto';
import { chmod, lstat, mkdir, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { decodeText } from '../config/text.ts';
import { HoldfastError } from '../errors.ts';
import type { Paths } from '../system/paths.ts';
import { errnoOf, replaceFile, syncDirectory, writeSynced, ifMissing } from '../system/durable.ts';
import { type FileChange, undoExchange } from './exchange.ts';
import { journalFileOf } from './journal-file.ts';
import { checkModuleName, isModuleName, type ModuleDirs, moduleDirs } from './name.ts';
import { deflatedEntry, readZip, writeZip, type ZipEntry } from './zip.ts';

/**
 * A module consists of scripts and configuration. The largest known ones have a few dozen files.
 */
export const maxEntries = 1000;
export const maxUnpackedBytes = 64 * 1024 * 1024;
/** Number of previous configurations kept per module. */
export const keptConfigurations = 3;

const userconfig = 'conf/userconfig.xml';
/**
 * A script that starts the application needs its counterpart. `start_second` needs none, because it
 * often only prepares something, as in SafeKit.
 */
const pairs = [
  ['start_prim', 'stop_prim'],
  ['start_both', 'stop_both'],
] as const;

/**
 * Checks a .safe archive without unpacking it to disk, and returns its entries. Throws
 * HF-MODULE-010 to -018.
 */
export function readPackage(name: string, archive: Uint8Array): readonly ZipEntry[] {
  checkModuleName(name);
  const entries = readZip(archive, { entries: maxEntries, bytes: maxUnpackedBytes });
  checkContent(name, entries);
  return entries;
}

/** Returns the userconfig.xml in an archive, so that it can be checked before installation. */
export function packagedConfig(name: string, archive: Uint8Array): string {
  const entry = readPackage(name, archive).find((one) => one.name === userconfig);
  return textOf(entry?.data ?? new Uint8Array());
}

/**
 * Installs an archive as module `name`. The archive is unpacked next to the module's folder, made
 * durable and then renamed. A crash leaves the old module, the new one, or a state that
 * `recoverModules` repairs. With `replace`, the previous userconfig.xml goes into the history. The
 * caller must have made sure that the module is stopped.
 */
export async function installPackage(
  paths: Paths,
  name: string,
  archive: Uint8Array,
  replace: boolean,
): Promise<void> {
  const dirs = moduleDirs(paths, name);
  const entries = readPackage(name, archive);
  const former = await readFormer(dirs);
  if (former.exists && !replace) throw new HoldfastError('HF-MODULE-003', { name });
  const nonce = randomBytes(6).toString('hex');
  const fresh = join(paths.modules, `.${name}.${nonce}.new`);
  const old = join(paths.modules, `.${name}.${nonce}.old`);
  try {
    await mkdir(paths.modules, { recursive: true, mode: 0o755 });
    await writeTree(fresh, entries);
    if (former.config !== null) await remember(dirs, former.config);
    if (former.exists) await rename(dirs.root, old);
    await rename(fresh, dirs.root);
    await syncDirectory(paths.modules);
  } catch (error) {
    await rm(fresh, { recursive: true, force: true }).catch(() => undefined);
    // If this fails too, `recoverModules` does it at the next start.
    if (former.exists && !(await exists(dirs.root))) {
      await rename(old, dirs.root).catch(() => undefined);
    }
    throw new HoldfastError('HF-MODULE-020', { name, reason: errnoOf(error) }, null, error);
  }
  await rm(old, { recursive: true, force: true }).catch(() => undefined);
}

/** Returns the changes that give an installed module the files of an archive, for `exchangeFiles`. */
export async function packageChanges(
  paths: Paths,
  name: string,
  archive: Uint8Array,
): Promise<readonly FileChange[]> {
  const files = readPackage(name, archive)
    .filter(({ directory }) => !directory)
    .map(installedFile);
  const present = await filesBelow(moduleDirs(paths, name).root, '');
  const gone = present.filter(
    (path) => !files.some((file) => `${file.path}/`.startsWith(`${path}/`)),
  );
  return [...files, ...gone.map((path) => ({ path, data: null }))];
}

/** Returns whether an installed module has exactly the files that an archive would give it. */
export async function hasPackage(
  paths: Paths,
  name: string,
  archive: Uint8Array,
): Promise<boolean> {
  const { root } = moduleDirs(paths, name);
  if (!(await exists(root))) return false;
  for (const { path, data, mode } of await packageChanges(paths, name, archive)) {
    const file = join(root, path);
    const found = await lstat(file).catch(() => null);
    if (data === null || !found?.isFile() || (found.mode & 0o7777) !== mode) return false;
    const wanted = Buffer.from(data);
    if (found.size !== wanted.length || !wanted.equals(await readFile(file))) return false;
  }
  return true;
}

/** Lists everything but folders, without following links. */
async function filesBelow(root: string, below: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const item of await readdir(join(root, below), { withFileTypes: true })) {
    const path = join(below, item.name);
    found.push(...(item.isDirectory() ? await filesBelow(root, path) : [path]));
  }
  return found;
}

/** Reads everything in a folder. */
export async function folderEntries(folder: string): Promise<readonly ZipEntry[]> {
  const found: ZipEntry[] = [];
  await collect(folder, '', found);
  return found;
}

/** Packs an installed module as a .safe archive. The same module always gives the same bytes. */
export async function packageModule(paths: Paths, name: string): Promise<Uint8Array> {
  const dirs = moduleDirs(paths, name);
  if (!(await exists(dirs.userconfig))) throw new HoldfastError('HF-MODULE-002', { name });
  return packageFolder(name, dirs.root);
}

/**
 * Packs a folder with conf/ and bin/, such as one in `modules/`, as a .safe archive. Leaves out an
 * archive that `module package` wrote into that folder; otherwise each archive would contain the
 * previous one.
 * @param xml replaces the userconfig.xml of the folder
 */
export async function packageFolder(
  name: string,
  folder: string,
  xml: string | null = null,
): Promise<Uint8Array> {
  const entries = (await folderEntries(folder)).filter((entry) => entry.name !== `${name}.safe`);
  checkContent(name, entries);
  return pack(entries, xml);
}

/** Returns an archive with another userconfig.xml. */
export function withConfig(name: string, archive: Uint8Array, xml: string): Promise<Uint8Array> {
  return pack(readPackage(name, archive), xml);
}

async function pack(files: readonly ZipEntry[], xml: string | null): Promise<Uint8Array> {
  const entries = files.map((entry) =>
    xml === null || entry.name !== userconfig ? entry : { ...entry, data: Buffer.from(xml) },
  );
  return writeZip(await Promise.all(entries.map(deflatedEntry)));
}

/**
 * Decodes a file. If its encoding is unknown it is read as UTF-8; wrong characters are then mostly
 * in comments.
 */
function textOf(bytes: Uint8Array): string {
  return decodeText(bytes) ?? Buffer.from(bytes).toString('utf8');
}

/** Removes an installed module, its state and its history. Its user logs stay. */
export async function uninstallModule(paths: Paths, name: string): Promise<void> {
  const dirs = moduleDirs(paths, name);
  if (!(await exists(dirs.root))) throw new HoldfastError('HF-MODULE-002', { name });
  const old = join(paths.modules, `.${name}.${randomBytes(6).toString('hex')}.gone`);
  try {
    await rename(dirs.root, old);
    await syncDirectory(paths.modules);
    await rm(old, { recursive: true, force: true });
    const journal = await journalFileOf(dirs);
    await rm(dirs.state, { recursive: true, force: true });
    // A broken device must not prevent the removal.
    if (journal !== null) await rm(journal).catch(() => undefined);
  } catch (error) {
    throw new HoldfastError('HF-MODULE-020', { name, reason: errnoOf(error) }, null, error);
  }
}

/** Returns the names of the installed modules, sorted. */
export async function listModules(paths: Paths): Promise<readonly string[]> {
  const names: string[] = [];
  for (const entry of await ifMissing(readdir(paths.modules), [])) {
    if (isModuleName(entry) && (await exists(moduleDirs(paths, entry).userconfig))) {
      names.push(entry);
    }
  }
  return names.sort();
}

/**
 * Repairs what a crash interrupted: restores a module that was moved aside but not replaced, and
 * removes leftovers. Must be called once at start, before modules are read. Returns what it did,
 * for the log.
 */
export async function recoverModules(paths: Paths): Promise<readonly string[]> {
  const done: string[] = [];
  const leftover = /^\.(.+)\.[0-9a-f]{12}\.(new|old|gone|undo)$/;
  const entries = await ifMissing(readdir(paths.modules), []);
  for (const entry of entries) {
    const found = leftover.exec(entry);
    if (found === null) continue;
    const [, name = '', kind] = found;
    const path = join(paths.modules, entry);
    const place = join(paths.modules, name);
    if (kind === 'old' && isModuleName(name) && !(await exists(place))) {
      await rename(path, place);
      done.push(`module ${name} was restored after an interrupted installation`);
    } else if (kind === 'undo' && isModuleName(name)) {
      const failure = await undoExchange(place, path).then(() => null, errnoOf);
      const outcome = failure === null ? 'was cleaned up' : `cannot be taken back: ${failure}`;
      done.push(`an interrupted change of the files of module ${name} ${outcome}`);
    } else {
      await rm(path, { recursive: true, force: true });
      done.push(`leftover ${entry} was removed`);
    }
  }
  if (done.length > 0) await syncDirectory(paths.modules);
  return done;
}

/** Returns the userconfig.xml of an installed module. Throws HF-MODULE-002. */
export async function readUserconfig(paths: Paths, name: string): Promise<string> {
  try {
    return textOf(await readFile(moduleDirs(paths, name).userconfig));
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error;
    throw new HoldfastError('HF-MODULE-002', { name });
  }
}

/**
 * Stores an already checked configuration as that of the module. The previous one goes into the
 * history, which keeps the last three. Throws HF-MODULE-002 or -020.
 */
export async function writeUserconfig(paths: Paths, name: string, xml: string): Promise<void> {
  const dirs = moduleDirs(paths, name);
  const former = await readUserconfig(paths, name);
  if (former === xml) return;
  try {
    await remember(dirs, former);
    await replaceFile(dirs.userconfig, xml, 0o644);
  } catch (error) {
    throw new HoldfastError('HF-MODULE-020', { name, reason: errnoOf(error) }, null, error);
  }
}

/** Returns the previous configurations, newest first. */
export async function configHistory(paths: Paths, name: string): Promise<readonly string[]> {
  const dirs = moduleDirs(paths, name);
  const texts: string[] = [];
  for (const number of (await historyNumbers(dirs)).reverse()) {
    texts.push(await readFile(historyFile(dirs, number), 'utf8'));
  }
  return texts;
}

/** Adds a userconfig.xml to the history. */
export async function remember(dirs: ModuleDirs, xml: string): Promise<void> {
  await mkdir(dirs.history, { recursive: true, mode: 0o711 });
  const numbers = await historyNumbers(dirs);
  await replaceFile(historyFile(dirs, (numbers.at(-1) ?? 0) + 1), xml, 0o600);
  for (const number of numbers.slice(0, Math.max(0, numbers.length + 1 - keptConfigurations))) {
    await rm(historyFile(dirs, number), { force: true });
  }
}

async function historyNumbers(dirs: ModuleDirs): Promise<number[]> {
  const numbers: number[] = [];
  for (const entry of await ifMissing(readdir(dirs.history), [])) {
    const found = /^userconfig\.(\d{1,9})\.xml$/.exec(entry);
    if (found !== null) numbers.push(Number(found[1]));
  }
  return numbers.sort((a, b) => a - b);
}

function historyFile(dirs: ModuleDirs, number: number): string {
  return join(dirs.history, `userconfig.${number}.xml`);
}

function checkContent(name: string, entries: readonly ZipEntry[]): void {
  const files = new Set<string>();
  for (const entry of entries) if (!entry.directory) files.add(entry.name);
  if (!files.has(userconfig)) throw new HoldfastError('HF-MODULE-017', { entry: userconfig });
  for (const [start, stop] of pairs) {
    if (files.has(`bin/${start}`) && !files.has(`bin/${stop}`)) {
      throw new HoldfastError('HF-MODULE-018', { name, start, stop });
    }
  }
}

/**
 * Returns a file of an archive as it is installed. Files in bin/ always become executable, because archives made
 * on Windows lack these bits, and scripts there get Unix line ends. Set-id bits and write
 * permission for others are never taken over.
 */
function installedFile({ name: path, data, mode }: ZipEntry): {
  path: string;
  data: Uint8Array;
  mode: number;
} {
  const wanted = mode === 0 ? 0o644 : (mode & 0o755) | 0o600;
  if (!path.startsWith('bin/')) return { path, data, mode: wanted };
  return { path, data: plainScript(data), mode: wanted | 0o111 };
}

/** Writes entries into a new folder. */
async function writeTree(root: string, entries: readonly ZipEntry[]): Promise<void> {
  const folders = new Set<string>();
  await makeFolders(root, root, folders);
  for (const entry of entries) {
    const path = join(root, entry.name);
    await makeFolders(root, entry.directory ? path : dirname(path), folders);
    if (entry.directory) continue;
    const { data, mode } = installedFile(entry);
    await writeSynced(path, data, mode);
  }
  for (const folder of folders) await syncDirectory(folder);
}

/**
 * Removes from a script what Windows editors add: a byte order mark, and the CR at line ends.
 * Returns other files unchanged.
 */
function plainScript(data: Uint8Array): Uint8Array {
  const start = Buffer.from(data.subarray(0, 256)).toString('latin1');
  const [first = ''] = start.split('\n', 1);
  const isMarked = first.startsWith('\xef\xbb\xbf#!');
  if (!isMarked && !(first.startsWith('#!') && first.endsWith('\r'))) return data;
  // Latin 1 keeps every byte as it is.
  const text = Buffer.from(data)
    .toString('latin1')
    .slice(isMarked ? 3 : 0);
  return Buffer.from(text.replaceAll('\r\n', '\n'), 'latin1');
}

async function makeFolders(root: string, path: string, known: Set<string>): Promise<void> {
  if (known.has(path)) return;
  if (path !== root) await makeFolders(root, dirname(path), known);
  await mkdir(path, { mode: 0o755 });
  await chmod(path, 0o755);
  known.add(path);
}

/** Adds everything in root/below to `into`: folders before their content, sorted by name. */
async function collect(root: string, below: string, into: ZipEntry[]): Promise<void> {
  const listed = await readdir(join(root, below), { withFileTypes: true });
  for (const item of listed.sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const name = below === '' ? item.name : `${below}/${item.name}`;
    if (into.length >= maxEntries) {
      throw new HoldfastError('HF-MODULE-014', { count: into.length + 1, limit: maxEntries });
    }
    if (item.isDirectory()) {
      into.push({ name, directory: true, mode: 0o755, data: new Uint8Array() });
      await collect(root, name, into);
    } else if (item.isFile()) {
      const { size, mode } = await stat(join(root, name));
      if (into.reduce((sum, entry) => sum + entry.data.length, size) > maxUnpackedBytes) {
        throw new HoldfastError('HF-MODULE-015', { limit: maxUnpackedBytes, entry: name });
      }
      const data = await readFile(join(root, name));
      into.push({ name, directory: false, mode: mode & 0o777, data });
    } else {
      throw new HoldfastError('HF-MODULE-012', { entry: name, type: 'link or special file' });
    }
  }
}

async function readFormer(dirs: ModuleDirs): Promise<{ exists: boolean; config: string | null }> {
  if (!(await exists(dirs.root))) return { exists: false, config: null };
  const config = (await exists(dirs.userconfig)) ? await readFile(dirs.userconfig, 'utf8') : null;
  return { exists: true, config };
}

async function exists(path: string): Promise<boolean> {
  return (await ifMissing<unknown>(stat(path), null)) !== null;
}
