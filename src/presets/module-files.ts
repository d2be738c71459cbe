/** The files that a module receives from presets. It never needs the presets themselves. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { folderEntries } from '../module/package.ts';
import { templateFolder } from '../module/templates.ts';
import { writeZip, type ZipEntry } from '../module/zip.ts';
import { shippedPresets } from './catalogue.ts';
import { hookNames, type Preset } from './preset.ts';

/** Texts by their paths in a module. */
type Files = Record<string, string>;

/** Lists the files as `sha256sum` does, so that an update can tell which ones were edited. */
export const checksumsFile = 'bin/presets/SHA256SUMS';

export const checksumOf = (text: string): string => createHash('sha256').update(text).digest('hex');

/** Returns the scripts through which those of a generic mirror or farm reach the presets. */
function callers(presets: readonly Preset[]): Files {
  const files: Files = {};
  for (const script of ['inspect', ...hookNames]) {
    const names = presets.filter(({ scripts }) => script in scripts).map(({ name }) => name);
    if (names.length === 0) continue;
    const otherwise = script.endsWith('_start') ? 'exit' : 'true';
    const lines =
      script === 'inspect'
        ? ['. "$SAFEUSERBIN/presets/common.sh"', `inspect_presets ${names.join(' ')}`]
        : names.map((name) => `"$SAFEUSERBIN/presets/${name}/${script}" || ${otherwise}`);
    files[`bin/${script}`] = `#!/bin/sh\n${lines.join('\n')}\n`;
  }
  return files;
}

/** Without `hasHooks`, the module only runs the scripts that its checks name. */
export async function presetFiles(presets: readonly Preset[], hasHooks: boolean): Promise<Files> {
  if (presets.length === 0) return {};
  const sorted = presets.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const files = hasHooks ? callers(sorted) : {};
  files['bin/presets/common.sh'] = await readFile(join(shippedPresets, 'common.sh'), 'utf8');
  for (const { name, scripts } of sorted) {
    for (const [path, text] of Object.entries(scripts)) files[`bin/presets/${name}/${path}`] = text;
  }
  const sums = Object.entries(files).map(([path, text]) => `${checksumOf(text)}  ${path}\n`);
  const head = `# presets: ${sorted.map(({ name }) => name).join(' ')}\n`;
  return { ...files, [checksumsFile]: head + sums.join('') };
}

/** Packs a ready-made module with these files, which replace its own. */
export async function templateWith(template: string, files: Files): Promise<Uint8Array> {
  return packedWith(await folderEntries(templateFolder(template)), files);
}

export function packedWith(entries: readonly ZipEntry[], files: Files): Uint8Array {
  const own = entries.filter(({ name }) => !(name in files));
  const added = Object.entries(files).map(([name, text]) => ({
    name,
    directory: false,
    mode: name.startsWith('bin/') ? 0o755 : 0o644,
    data: Buffer.from(text),
  }));
  return writeZip([...own, ...added]);
}
