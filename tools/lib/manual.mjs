/** Builds dist/manual/, the manual as a site that needs neither a server nor a network. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { quietly, root } from './step.mjs';

const folder = join(root, 'dist/manual');

/** The files and folders from which the site is made. */
export const manualSources = [
  'docs',
  'CHANGELOG.md',
  'src/web/manual',
  'src/web/icon.svg',
  'tools/manual',
  'tools/lib/manual.mjs',
  'package-lock.json',
].map((path) => join(root, path));

/** `hash` is that of the sources. It becomes part of the names of scripts and styles, so a browser can keep them. */
export function buildManual(hash) {
  const edition = hash.slice(0, 8).toUpperCase();
  rmSync(folder, { recursive: true, force: true });
  // Browsers load no modules from file://, so this is a classic script.
  quietly('script of the manual', join(root, 'node_modules/.bin/esbuild'), [
    `manual-${edition}=src/web/manual/main.ts`,
    `--outdir=${folder}`,
    '--metafile=dist/.manual.json',
    '--bundle',
    '--minify',
    '--format=iife',
    '--target=chrome111,firefox113,safari16.4',
    '--log-level=warning',
  ]);
  cpSync(join(root, 'node_modules/minisearch/LICENSE.txt'), join(folder, 'minisearch.txt'));
  quietly('manual', 'env', [
    `MANUAL_EDITION=${edition}`,
    process.execPath,
    'node_modules/@11ty/eleventy/cmd.cjs',
    '--config=tools/manual/eleventy.config.mjs',
  ]);
}
