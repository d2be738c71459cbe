/** Remembers which configurations of a module were in force, and who applied them. */
import { join } from 'node:path';
import * as z from 'zod';
import { moduleDirs } from '../../module/name.ts';
import type { Paths } from '../../system/paths.ts';
import type { ConfigVersion } from '../../contract/configuration.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';

/** The number of former configurations that are kept, besides the one in force. */
const formerMax = 3;

/** The newest one comes first, and is in force. */
type Versions = readonly ConfigVersion[];

const versionsKind: StoreKind<Versions> = {
  kind: 'versions',
  version: 1,
  parse: (content) =>
    z
      .array(z.object({ id: z.string(), xml: z.string(), wallMs: z.number(), by: z.string() }))
      .parse(content),
};

const fileOf = (paths: Paths, module: string): string =>
  join(moduleDirs(paths, module).state, 'versions.json');

/**
 * Returns the configurations that were in force before `inForce`, newest first. Those that an older version of
 * Holdfast applied are unknown.
 */
export async function formerVersions(
  paths: Paths,
  module: string,
  inForce: string | null,
): Promise<Versions> {
  const { stored } = await DurableFile.open(fileOf(paths, module), versionsKind);
  return (stored.value ?? []).filter(({ xml }) => xml !== inForce).slice(0, formerMax);
}

/**
 * Remembers that a configuration has come into force. If the file cannot be written, only its history is lost.
 * @param former the text that was in force before, or null
 */
export async function noteVersion(
  paths: Paths,
  module: string,
  version: Omit<ConfigVersion, 'id'>,
  former: string | null,
): Promise<void> {
  const { file, stored } = await DurableFile.open(fileOf(paths, module), versionsKind);
  const known = stored.value ?? [];
  if (known[0]?.xml === version.xml) return;
  // The former one is missing if an older version of Holdfast applied it.
  const before =
    former === null || former === version.xml || known[0]?.xml === former
      ? known
      : [{ id: idAfter(known), xml: former, wallMs: 0, by: '' }, ...known];
  // A configuration that has come back is listed once, at its newest time.
  const others = before.filter(({ xml }) => xml !== version.xml);
  await file.write([{ ...version, id: idAfter(before) }, ...others].slice(0, formerMax + 1));
}

const idAfter = (versions: Versions): string =>
  String(Math.max(0, ...versions.map(({ id }) => Number(id) || 0)) + 1);
