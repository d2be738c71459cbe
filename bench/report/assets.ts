/** Provides scripts and styles as text, for a page that works offline. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';

const library = dirname(createRequire(import.meta.url).resolve('uplot'));
const own = join(packageRoot, 'bench/report/assets');

const textOf = (...files: readonly string[]) =>
  files.map((file) => readFileSync(file, 'utf8')).join('\n');

export const pageScript = (): string =>
  textOf(join(library, 'uPlot.iife.min.js'), join(own, 'plots.js'));

export const pageStyle = (): string =>
  textOf(join(library, 'uPlot.min.css'), join(own, 'page.css'));
