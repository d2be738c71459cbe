/**
 * Keeps the links that `systemctl disable` removes although they have nothing to do with the boot:
 * aliases, and those by which one unit of an application pulls in another.
 */
import { lstatSync } from 'node:fs';
import { mkdir, readdir, readlink, rm, rmdir, symlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { ifMissing, syncDirectory } from '../system/durable.ts';
import type { UnitLink } from './record.ts';

const enabledIn = '/etc/systemd/system';
/** systemd follows a link here, but does not count its unit as enabled. */
const keptIn = '/usr/local/lib/systemd/system';

/** Returns the links that would replace those of these units. */
export async function linksToKeep(units: readonly string[]): Promise<UnitLink[]> {
  const folders = units.flatMap((unit) =>
    ['wants', 'requires', 'upholds'].map((kind) => `${unit}.${kind}`),
  );
  const links: UnitLink[] = [];
  for (const folder of ['', ...folders]) {
    const dir = join(enabledIn, folder);
    for (const name of await ifMissing(readdir(dir), [])) {
      const target = await readlink(join(dir, name)).catch(() => null);
      if (target === null) continue;
      const isAlias = !units.includes(name) && units.includes(basename(target));
      if (folder === '' ? isAlias : units.includes(name))
        links.push({ path: join(keptIn, folder, name), target: resolve(dir, target) });
    }
  }
  return links;
}

export async function addLinks(links: readonly UnitLink[]): Promise<void> {
  for (const { path, target } of links) {
    await mkdir(dirname(path), { recursive: true });
    await symlink(target, path);
    await syncDirectory(dirname(path));
  }
}

export async function removeLinks(links: readonly UnitLink[]): Promise<void> {
  for (const { path } of links) {
    await rm(path, { force: true });
    await rmdir(dirname(path)).catch(() => undefined);
  }
}

/** Generators, such as Podman's Quadlet, and packages put units into the boot here. */
const unmanaged = ['/run/systemd/generator', '/lib/systemd/system'];

/** `systemctl disable` cannot remove such links. Returns the paths at which an empty file masks them. */
export async function bootMasks(units: readonly string[]): Promise<string[]> {
  const masks = new Set<string>();
  for (const dir of unmanaged) {
    for (const folder of await ifMissing(readdir(dir), [])) {
      const target = /^(.+\.target)\.(?:wants|requires|upholds)$/.exec(folder)?.[1];
      if (target === undefined || units.includes(target)) continue;
      for (const name of await readdir(join(dir, folder))) {
        const path = join(enabledIn, folder, name);
        const isLink = (await readlink(path).catch(() => null)) !== null;
        if (units.includes(name) && !isLink) masks.add(path);
      }
    }
  }
  return [...masks];
}

export const isBootMask = (path: string): boolean =>
  /\.target\.(?:wants|requires|upholds)$/.test(dirname(path));

export const missingLinks = (links: readonly UnitLink[] = []): UnitLink[] =>
  links.filter(({ path }) => lstatSync(path, { throwIfNoEntry: false }) === undefined);

/** Returns the files of these units that are links, which `systemctl disable` removes too. */
export async function linkedFiles(units: readonly string[]): Promise<UnitLink[]> {
  const links: UnitLink[] = [];
  for (const path of units.map((unit) => join(enabledIn, unit))) {
    const target = await readlink(path).catch(() => null);
    if (target !== null) links.push({ path, target });
  }
  return links;
}
