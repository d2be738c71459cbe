/** The present and the earlier versions of the templates, and the one from which a module was made. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import * as z from 'zod';
import { folderEntries } from '../../module/package.ts';
import { templateFolder, templateNames } from '../../module/templates.ts';
import { packageRoot } from '../../system/version.ts';
import { moduleXml } from './service-module.ts';
import type { StoreKind } from '../../system/store.ts';
import { distance } from './merge.ts';

/** Texts by their path in the module. */
export type Files = Readonly<Record<string, string>>;

export interface TemplateVersion {
  readonly template: string;
  readonly files: Files;
}

export const userconfig = 'conf/userconfig.xml';

/** The template of the modules of `holdfast watch`: the files of `light`, with one check of each kind. */
export const watchTemplate = 'watch';

/** The first comment of a module of `holdfast protect` tells whether its requests have been chosen. */
export const protectComments = {
  withoutRequests:
    'Written by `holdfast protect`. To change it, edit this file and run `holdfast config`.',
  withRequests:
    'Written by `holdfast protect`, which has tried the checks. After an edit, run `holdfast config`.',
};

export const lacksRequests = (xml: string | null): boolean =>
  xml?.includes(protectComments.withoutRequests) === true;

/** tools/template-history.mjs appends to this file. */
export const historyFile = join(packageRoot, 'schema/template-history.json.br');

/** The version from which a module was installed, or to which it was last updated. */
export const originKind: StoreKind<TemplateVersion> = {
  kind: 'template',
  version: 1,
  parse: (content) =>
    z.object({ template: z.string(), files: z.record(z.string(), z.string()) }).parse(content),
};

/** Returns the recorded versions, oldest first. */
export async function earlierVersions(): Promise<readonly TemplateVersion[]> {
  return JSON.parse(
    brotliDecompressSync(await readFile(historyFile)).toString(),
  ) as TemplateVersion[];
}

export async function presentVersions(): Promise<readonly TemplateVersion[]> {
  const versions = await Promise.all(
    (await templateNames()).map(async (template) => {
      const entries = (await folderEntries(templateFolder(template))).filter(
        ({ directory }) => !directory,
      );
      return {
        template,
        files: Object.fromEntries(
          entries.map(({ name, data }) => [name, Buffer.from(data).toString()]),
        ),
      };
    }),
  );
  const sample = moduleXml('sample.service', [
    { kind: 'tcp', port: 1, addr: null },
    { kind: 'greeting', port: 2, addr: null, protocol: 'redis' },
    { kind: 'http', port: 3, addr: null, path: '/', tls: false, status: null },
  ]);
  const light = versions.find(({ template }) => template === 'light');
  return [
    ...versions,
    { template: watchTemplate, files: { ...light?.files, [userconfig]: sample } },
  ];
}

const headOf = (files: Files): string | undefined =>
  /<!--[^]*?-->/.exec(files[userconfig] ?? '')?.[0];

/**
 * Counts the files that a module has in common with a version; the first comment stands for userconfig.xml. Returns 0
 * for a module of the user's own that has only borrowed a few scripts.
 */
export function likeness(installed: Files, { files }: TemplateVersion): number {
  const paths = Object.keys(files);
  const same = paths.filter((path) =>
    path === userconfig ? headOf(files) === headOf(installed) : files[path] === installed[path],
  );
  const isNamed = same.includes(userconfig) || same.includes('README.md');
  return isNamed || 2 * same.length > paths.length ? same.length : 0;
}

/** Returns the version that a module resembles most, the later one of equals, or null if it resembles none. */
export function closestVersion(
  installed: Files,
  versions: readonly TemplateVersion[],
): TemplateVersion | null {
  const most = Math.max(1, ...versions.map((one) => likeness(installed, one)));
  const alike = versions.filter((one) => likeness(installed, one) === most);
  // A version may differ from the one before only by a new file.
  const missing = ({ files }: TemplateVersion): number =>
    Object.keys(files).filter((path) => !(path in installed)).length;
  const fewest = Math.min(...alike.map(missing));
  return closestIn(
    userconfig,
    installed,
    alike.filter((one) => missing(one) === fewest),
  );
}

/** Does the same for the words of one file. */
export function closestIn(
  path: string,
  installed: Files,
  versions: readonly TemplateVersion[],
): TemplateVersion | null {
  const distances = versions.map(({ files }) => distance(files[path] ?? '', installed[path] ?? ''));
  return versions[distances.lastIndexOf(Math.min(...distances))] ?? null;
}
