/** The ready-made modules that come with this package. */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { packageRoot } from '../system/version.ts';

const root = join(packageRoot, 'modules');

export interface TemplateFiles {
  readonly name: string;
  /** The folder with conf/ and bin/. */
  readonly folder: string;
  readonly readme: string;
  readonly xml: string;
}

/** Returns the folder of a ready-made module, which may not exist. */
export const templateFolder = (name: string): string => join(root, name);

/** Returns the names of the ready-made modules, sorted. */
export async function templateNames(): Promise<readonly string[]> {
  if (!existsSync(root)) return [];
  const entries = await readdir(root, { withFileTypes: true });
  return entries
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name)
    .sort();
}

/** Reads a ready-made module. Throws HF-MODULE-032. */
export async function readTemplate(name: string): Promise<TemplateFiles> {
  const names = await templateNames();
  if (!names.includes(name)) {
    throw new HoldfastError('HF-MODULE-032', { name, templates: names.join(', ') || 'none' });
  }
  const folder = templateFolder(name);
  const readme = await readFile(join(folder, 'README.md'), 'utf8').catch(() => '');
  return { name, folder, readme, xml: await readFile(join(folder, 'conf/userconfig.xml'), 'utf8') };
}

/** Returns the first sentence below the title of a Markdown text, in one line. */
export function firstSentence(markdown: string): string {
  const blocks = markdown.split(/\r?\n\s*\r?\n/).map((block) => block.trim());
  const text = blocks.find((block) => block !== '' && !block.startsWith('#')) ?? '';
  const line = text.replace(/\s+/g, ' ');
  return /^.*?[.!?](?= |$)/.exec(line)?.[0] ?? line;
}
