/** Reads the presets that are shipped and those of the administrator, and finds that of a unit. */
import { isUtf8 } from 'node:buffer';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { HoldfastError, messageOf } from '../errors.ts';
import { ifMissing } from '../system/durable.ts';
import { paths } from '../system/paths.ts';
import { packageRoot } from '../system/version.ts';
import { Description, hookNames, type Preset } from './preset.ts';

export const shippedPresets = join(packageRoot, 'presets');
export const ownPresets = (): string => join(paths().etc, 'presets');

export const isOwn = ({ folder }: Preset): boolean => !folder.startsWith(shippedPresets);

const descriptionFile = 'preset.json';
const bytesMax = 128 * 1024;
/** What editors, packages and version control leave in a folder. */
const leftover = /(^|\/)[.#]|(~|\.(bak|old|orig|dpkg-\w+))$/;

/**
 * Returns the presets with these names, or all. Those of the administrator come first, and hide
 * shipped ones of the same name. Throws HF-PROTECT-040.
 */
export async function readPresets(
  names: readonly string[] | null = null,
  roots = [ownPresets(), shippedPresets],
): Promise<Preset[]> {
  const folders = new Map<string, string>();
  for (const root of roots) {
    for (const entry of (await ifMissing(readdir(root), [])).sort()) {
      const [name, folder] = [entry.toLowerCase(), join(root, entry)];
      if (folders.has(name) || leftover.test(name) || names?.includes(name) === false) continue;
      if ((await stat(folder).catch(() => null))?.isDirectory()) folders.set(name, folder);
    }
  }
  const all = [...folders].map(([name, folder]) =>
    readPreset(name, folder).catch((error: unknown) => {
      throw new HoldfastError('HF-PROTECT-040', { folder, reason: messageOf(error) });
    }),
  );
  return Promise.all(all);
}

async function readPreset(name: string, folder: string): Promise<Preset> {
  if (!/^\w[\w.-]*$/.test(name) || name === 'none')
    throw new Error('its name may only have letters, digits, "_", "-" and ".", and not be "none"');
  const texts = await textsIn(folder);
  const used = new Set<string>();
  const use = (file: string): string => {
    const text = texts.get(file);
    if (text === undefined) throw new Error(`it has no file ${file}`);
    used.add(file);
    return text.replace(/^\uFEFF/, '').replaceAll('\r\n', '\n');
  };
  const description = parseDescription(use(descriptionFile));
  const files = (description.files ?? []).map(({ path, from, unless }) => ({
    path,
    text: use(from),
    ...(unless !== undefined && { unless: use(unless) }),
  }));
  const scripts = Object.fromEntries([...texts].filter(([file]) => !used.has(file)));
  return { ...description, name, folder, files, scripts };
}

async function textsIn(folder: string): Promise<Map<string, string>> {
  const texts = new Map<string, string>();
  for (const name of (await readdir(folder, { recursive: true })).sort()) {
    const entry = leftover.test(name) ? null : await stat(join(folder, name));
    if (entry === null || !entry.isFile()) continue;
    const data = entry.size > bytesMax ? null : await readFile(join(folder, name));
    if (data === null || !isUtf8(data))
      throw new Error(`${name} is not a text in UTF-8 of at most ${bytesMax / 1024} KiB`);
    const text = data.toString();
    texts.set(name, text);
    if (!['inspect', 'ready', 'after_release', 'is_optional', ...hookNames].includes(name))
      continue;
    if (!/^#![^\r\n]+\n/.test(text))
      throw new Error(`${name} must begin with a line such as #!/bin/sh, without a BOM or CR LF`);
    if ((entry.mode & 0o100) === 0) throw new Error(`${name} is not executable`);
  }
  return texts;
}

function parseDescription(text: string) {
  let content: unknown;
  try {
    content = JSON.parse(text.replaceAll('\u00a0', ' '));
  } catch (cause) {
    throw new Error(`${descriptionFile} is not JSON: ${messageOf(cause)}`, { cause });
  }
  const { data, error } = Description.safeParse(content);
  if (error === undefined) return data;
  const [issue] = error.issues;
  const parts = [descriptionFile, issue?.path.join('.'), issue?.message];
  throw new Error(parts.filter(Boolean).join(': '));
}

const plain = (unit: string): string => unit.toLowerCase().replace(/@?\.service$|@$/, '');

/** Returns whether a preset names a unit, or the template of which it is an instance. */
export const namesUnit = ({ units = [] }: Preset, unit: string): boolean =>
  units.some((one) => [plain(unit), plain(unit).replace(/@.*/, '')].includes(plain(one)));

/** Returns the preset of a unit, given its name and the name or path of its program. */
export function presetOf(all: readonly Preset[], unit: string, program = ''): Preset | undefined {
  return (
    all.find((one) => isOwn(one) && namesUnit(one, unit)) ??
    // A container may be named after the application in it.
    all.find(({ programs }) => programs?.includes(basename(program))) ??
    all.find((one) => namesUnit(one, unit))
  );
}
